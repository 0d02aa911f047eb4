/**
 * Overwrites secrets in responses, because some servers return the headers that they got. A secret is found as it is, with the
 * escapes of JSON, URLs and HTML in any mixture, and in base64.
 */
import { maxOf } from "../../../base/collections/long-lists.ts";
import type { SecretValues } from "./secrets.ts";

/** Minimum length of secrets that are masked. A response may contain a shorter text by chance. */
const MASKED_LENGTH_MIN = 8;
/** Length of the longest form of a character. */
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

  /** Only errors are searched for base64. A success may have an id that is stored as a secret in a JWT or a cursor, which must stay valid. */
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

  /** Returns the number of bytes at the end of a part with which a secret may begin. */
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

/** Encoders leave letters and digits as they are. */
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

/** Returns the characters that depend only on the secret, for each offset that it can have in a longer encoded text. */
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

/** Finds candidates quickly. An expression for all of a long secret would be too large. */
function startOf(pattern: Pattern): RegExp {
  const literal = (form: string): string => form.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&");
  const [first, ...rest] = pattern
    .slice(0, MASKED_LENGTH_MIN)
    .map((forms) => `(?:${forms.map(literal).join("|")})`);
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
