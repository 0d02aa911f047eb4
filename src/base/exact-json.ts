/**
 * Reads JSON without changing it. After `parseExactly`, ids of 64 bits and amounts such as 1.10 keep their digits when the
 * result is written with JSON.stringify. `memberText` keeps white space and the order of keys too, for contents that pass through.
 */

/** A number that would lose digits as a JavaScript number. JSON.stringify writes its text. */
export interface ExactNumber {
  readonly rawJSON: string;
}

type Reviver = (key: string, value: unknown, context: { readonly source: string }) => unknown;

/** These functions are part of ES2026, which the compiler does not know yet. */
const { rawJSON, isRawJSON, parse } = JSON as unknown as {
  readonly rawJSON: (text: string) => ExactNumber;
  readonly isRawJSON: (value: unknown) => value is ExactNumber;
  readonly parse: (text: string, reviver: Reviver) => unknown;
};

export const isExactNumber = isRawJSON;

export function parseExactly(json: string): unknown {
  return parse(json, (_, value, { source }) =>
    typeof value === "number" && String(value) !== source ? rawJSON(source) : value,
  );
}

const NONE = -1;

/**
 * Returns the text of a member's value in a JSON object, which must be valid. Undefined if there is no such member. If
 * several members have the name, returns the value of the last one, as JSON.parse does.
 */
export function memberText(json: string, name: string): string | undefined {
  let found: string | undefined;
  let depth = 0;
  let key = "";
  let valueAt = NONE;
  for (let at = 0; at < json.length; at++) {
    const char = json[at]!;
    switch (char) {
      case '"': {
        const end = stringEnd(json, at);
        if (depth === 1 && valueAt === NONE) key = JSON.parse(json.slice(at, end + 1)) as string;
        at = end;
        break;
      }
      case ":":
        if (depth === 1) valueAt = at + 1;
        break;
      case "{":
      case "[":
        depth++;
        break;
      case ",":
      case "}":
      case "]":
        if (depth === 1) {
          if (key === name && valueAt !== NONE) found = json.slice(valueAt, at).trim();
          valueAt = NONE;
        }
        if (char !== ",") depth--;
        break;
      default:
    }
  }
  return found;
}

/** Returns the texts of the items of a JSON list, which must be valid. An empty list has one empty text. */
export function itemTexts(json: string): string[] {
  const texts: string[] = [];
  let [depth, from] = [0, 0];
  for (let at = 0; at < json.length; at++) {
    const char = json[at];
    if (char === '"') at = stringEnd(json, at);
    else if (char === "[" || char === "{") {
      if (++depth === 1) from = at + 1;
    } else if (char === "," ? depth === 1 : (char === "]" || char === "}") && --depth === 0) {
      texts.push(json.slice(from, at));
      from = at + 1;
    }
  }
  return texts;
}

/** Returns the depth of nested lists and objects. */
export function depthOf(json: string): number {
  let depth = 0;
  let deepest = 0;
  for (let at = 0; at < json.length; at++) {
    const char = json[at];
    if (char === '"') at = stringEnd(json, at);
    else if (char === "[" || char === "{") deepest = Math.max(deepest, ++depth);
    else if (char === "]" || char === "}") depth--;
  }
  return deepest;
}

/** Returns the position of the closing quote of the string that starts at `start`. */
function stringEnd(json: string, start: number): number {
  let at = start + 1;
  while (json[at] !== '"') at += json[at] === "\\" ? 2 : 1;
  return at;
}
