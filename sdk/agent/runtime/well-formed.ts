/** Throws if a key or a name has half of a surrogate pair. UTF-8 has no such characters, so different keys would become one. */
export function wellFormed<Text>(text: Text, what: string): Text {
  // Programs in JavaScript may pass any value.
  if (String(text).isWellFormed()) return text;
  throw new TypeError(`${what} has half of a surrogate pair`);
}
