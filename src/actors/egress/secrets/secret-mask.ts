/**
 * Overwrites secrets in responses, because some servers return the headers that they got. A secret is found as it is, with the
 * escapes of JSON, URLs and HTML in any mixture, and in base64.
 */
import { maxOf } from "../../../base/collections/long-lists.ts";
import type { SecretValues } from "./secrets.ts";

/** Minimum length of secrets that are masked. A response may contain a shorter text by chance. */
const MASKED_LENGTH_MIN = 8;
/** Length of the longest escaped form of one character (see `formsOf`). */
const FORM_LENGTH_MAX = 7;
const ENTITIES: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&apos;",
  " ": "+",
  "\t": "\\t",
};

/** A text to find, as the forms that each of its characters can have. */
type Pattern = readonly (readonly string[])[];

export class SecretMask {
  readonly #patterns: readonly { readonly pattern: Pattern; readonly start: RegExp }[];

  /** Masks base64 forms only in error responses. In a successful one, a JWT or cursor may encode an id that is also a secret, and must stay valid. */
  constructor(secrets: SecretValues, isError: boolean) {
    const texts = [...secrets.values()].flatMap((secret) =>
      isError ? [secret, ...base64Forms(secret)] : secret,
    );
    this.#patterns = [...new Set(texts)]
      .filter(({ length }) => length >= MASKED_LENGTH_MIN)
      .map((text) => {
        const pattern = text.split("").map(formsOf);
        return { pattern, start: startOf(pattern) };
      });
  }

  apply(bytes: Buffer): void {
    if (this.#patterns.length === 0) return;
    const text = bytes.toString("latin1");
    for (const { pattern, start } of this.#patterns) {
      for (const { index } of text.matchAll(start)) {
        const end = endOf(pattern, text, index);
        if (typeof end === "number") bytes.fill("*", index, end);
      }
    }
  }

  /** Returns how many bytes at the end of `part` could be the start of a secret that continues in the next part. */
  openBytes(part: Buffer): number {
    let open = 0;
    for (const { pattern } of this.#patterns) {
      const text = part.subarray(-pattern.length * FORM_LENGTH_MAX).toString("latin1");
      for (let at = 0; text.length - at > open; at++) {
        if (!pattern[0]!.some((form) => form[0] === text[at])) continue;
        if (endOf(pattern, text, at) === "open") open = text.length - at;
      }
    }
    return open;
  }
}

/** Returns a character's plain and escaped forms. Letters and digits have only the plain one, because encoders never escape them. */
function formsOf(character: string): string[] {
  if (/[a-z\d]/i.test(character)) return [character];
  const code = character.charCodeAt(0);
  const hex = code.toString(16).padStart(2, "0");
  const numbered = [hex, hex.toUpperCase()].flatMap((digits) => [
    `%${digits}`,
    `%25${digits}`,
    `\\u00${digits}`,
    `\\\\u00${digits}`,
    `&#x${digits};`,
  ]);
  const escaped = ["", "\\", "\\\\", "\\\\\\"].map((slashes) => slashes + character);
  const decimal = [`&#${code};`, `&#0${code};`];
  return [...new Set([...escaped, ...numbered, ...decimal, ENTITIES[character] ?? character])];
}

/** Returns the secret in base64 for each of its 3 possible alignments in a longer text, without the edge characters that depend on that text. */
function base64Forms(secret: string): string[] {
  if (secret.length < MASKED_LENGTH_MIN) return [];
  return [0, 1, 2].flatMap((offset) => {
    const bytes = Buffer.concat([Buffer.alloc(offset), Buffer.from(secret)]);
    const [from, to] = [Math.ceil((offset * 4) / 3), Math.floor((bytes.length * 4) / 3)];
    return [bytes.toString("base64"), bytes.toString("base64url")].map((text) =>
      text.slice(from, to),
    );
  });
}

/** Returns a regex for the pattern's first characters, to find candidates quickly. A regex for the whole of a long secret would be too large. */
function startOf(pattern: Pattern): RegExp {
  const [first, ...rest] = pattern
    .slice(0, MASKED_LENGTH_MIN)
    .map((forms) => `(?:${forms.map((form) => RegExp.escape(form)).join("|")})`);
  return new RegExp(`${first}(?=${rest.join("")})`, "g");
}

/** Returns the end of the match that begins at `start`, "open" if the text ends within a match, or undefined. */
function endOf(pattern: Pattern, text: string, start: number): number | "open" | undefined {
  // A form can be the start of another one, as % is of %25, so there can be several positions.
  let positions = [start];
  let isOpen = false;
  for (const forms of pattern) {
    const next: number[] = [];
    for (const at of positions) {
      for (const form of forms) {
        const end = at + form.length;
        if (end > text.length) isOpen ||= form.startsWith(text.slice(at));
        else if (text.startsWith(form, at) && !next.includes(end)) next.push(end);
      }
    }
    if (next.length === 0) return isOpen ? "open" : undefined;
    positions = next;
  }
  return maxOf(positions);
}
