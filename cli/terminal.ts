/**
 * Writes to standard output and standard error. All output of the commands passes here, and is escaped here.
 *
 * Colours are the only escape codes that pass, so a text from outside is escaped before it is put next to a styled one. The
 * functions of output.ts do that.
 */
import { printable } from "../src/base/printable.ts";

const STYLE_CODE = /(\x1b\[\d{1,2}m)/;

/** Escape codes for full-screen views. */
const CONTROLS = {
  /** Switches to the alternate screen, hides the cursor and cuts long lines. */
  enter: "\x1b[?1049h\x1b[?25l\x1b[?7l",
  leave: "\x1b[?7h\x1b[?25h\x1b[?1049l",
  clear: "\x1b[2J\x1b[H",
} as const;
const HOME = "\x1b[H";
const CLEAR_LINE = "\x1b[K";
const CLEAR_BELOW = "\x1b[J";

/** Writes a text, or a content. A pipe or a file gets the bytes of a content unchanged. */
export function writeOut(chunk: string | Uint8Array): void {
  if (typeof chunk === "string") process.stdout.write(withStylesOnly(chunk));
  else if (!process.stdout.isTTY) process.stdout.write(chunk);
  else {
    const text = printable(Buffer.from(chunk).toString());
    process.stdout.write(text.endsWith("\n") ? text : `${text}\n`);
  }
}

export function writeError(text: string): void {
  process.stderr.write(printable(text));
}

export function controlScreen(control: keyof typeof CONTROLS): void {
  process.stdout.write(CONTROLS[control]);
}

/** Overwrites the screen with one write, so that it does not flicker. */
export function writeScreen(lines: readonly string[]): void {
  const drawn = lines.map((line) => `${withStylesOnly(line)}${CLEAR_LINE}`);
  process.stdout.write(`${HOME}${drawn.join("\r\n")}${CLEAR_BELOW}`);
}

function withStylesOnly(text: string): string {
  // The parts with odd indexes are the codes.
  const parts = text.split(STYLE_CODE);
  return parts.map((part, index) => (index % 2 === 0 ? printable(part) : part)).join("");
}
