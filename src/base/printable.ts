/**
 * Escapes text for a terminal. Agents and clients choose keys, contents, log lines and error texts, and none of them may
 * control the terminal, reorder what it shows, or pass for a line of Caxton's own.
 */

/** Control characters except tab and line feed, the separators of lines and paragraphs, and the controls of direction. */
const UNSAFE = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\p{Bidi_Control}]/gu;
/** Deeper than the lines that Caxton prints below an error. */
const CONTINUATION = "\n    ";

/** Escapes a text that stands alone, such as a reply. Keeps its line breaks and tabs. */
export function printable(text: string): string {
  return text
    .replaceAll("\r\n", "\n")
    .replace(UNSAFE, (unsafe) =>
      unsafe > "\xff" ? `\\u${hex(unsafe, 4)}` : `\\x${hex(unsafe, 2)}`,
    );
}

/** Escapes a text that is one entry among others, such as an error or a log line. Indents all lines but the first. */
export function printableEntry(text: string): string {
  return printable(text).replaceAll("\n", CONTINUATION);
}

/** Escapes a text that must stay on its line and in its column. */
export function printableCell(text: string): string {
  return printable(text.replaceAll("\r", "\\r").replaceAll("\n", "\\n").replaceAll("\t", "\\t"));
}

/** Escapes what `JSON.stringify` leaves raw. The result has the same value. */
export function printableJson(json: string): string {
  return json.replace(UNSAFE, (unsafe) => `\\u${hex(unsafe, 4)}`);
}

export function isPrintable(text: string): boolean {
  return text.search(UNSAFE) < 0;
}

function hex(character: string, digits: number): string {
  return character.charCodeAt(0).toString(16).padStart(digits, "0");
}
