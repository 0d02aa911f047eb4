/**
 * Reads JSON text without parsing it. This keeps the original spelling: large numbers, digits and the order of keys.
 */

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
