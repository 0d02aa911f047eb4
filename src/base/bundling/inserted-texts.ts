const INSERTED = /\/\*<\*\/.*?\/\*>\*\//g;

/** Marks a text that the node inserts into a function, so that an upgrade can compare the function with one that an earlier release has built. */
export function insertedText(text: string): string {
  return `/*<*/${text}/*>*/`;
}

export function withoutInsertedTexts(code: string): string {
  return code.replaceAll(INSERTED, "");
}

/** Replaces the inserted texts by spaces, so that all positions stay the same. */
export function blankInsertedTexts(code: string): string {
  return code.replaceAll(INSERTED, (text) => " ".repeat(text.length));
}
