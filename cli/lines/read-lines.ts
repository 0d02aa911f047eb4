/** Splits a file or a pipe into numbered lines, in bounded memory. */
import { ensureError } from "../../src/base/errors.ts";
import { UsageError } from "../usage-error.ts";

/** Holds the JSON of the largest message that a server can be set to accept. */
export const LINE_BYTES_MAX = 96 * 1024 * 1024;
const LINE_FEED = 0x0a;
const BYTE_ORDER_MARK = Buffer.from("\uFEFF");
const WHITE_SPACE: ReadonlySet<number | undefined> = new Set(Buffer.from(" \t\r"));

export interface Line {
  /** Counts from 1, as editors do. */
  readonly number: number;
  /** Has no white space around it. A line that is too long is cut, but still exceeds LINE_BYTES_MAX. */
  readonly bytes: Buffer;
  /** True for a last line without a line feed. */
  readonly isOpen?: boolean;
}

/** Yields the lines that each read completes, except for blank ones. */
export async function* readLines(
  input: AsyncIterable<Buffer>,
  name: string,
): AsyncGenerator<Line[]> {
  let number = 0;
  let parts: Buffer[] = [];
  let length = 0;
  const add = (part: Buffer): void => {
    if (length > LINE_BYTES_MAX) return;
    parts.push(part);
    length += part.length;
  };
  const endLine = (lines: Line[]): void => {
    const whole = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
    const bytes = length > LINE_BYTES_MAX ? whole : trimmed(whole);
    number++;
    if (bytes.length > 0) lines.push({ number, bytes });
    parts = [];
    length = 0;
  };
  try {
    for await (const chunk of input) {
      const lines: Line[] = [];
      let from = 0;
      for (let end; (end = chunk.indexOf(LINE_FEED, from)) >= 0; from = end + 1) {
        add(chunk.subarray(from, end));
        endLine(lines);
      }
      if (from < chunk.length) add(chunk.subarray(from));
      yield lines;
    }
  } catch (error) {
    throw new UsageError(`Can't read ${name}: ${ensureError(error).message}`);
  }
  const last: Line[] = [];
  endLine(last);
  yield last.map((line) => ({ ...line, isOpen: true }));
}

/** Any line can begin with a byte-order mark, if files were joined with cat(1). */
function trimmed(line: Buffer): Buffer {
  const { length } = BYTE_ORDER_MARK;
  let from =
    line[0] === BYTE_ORDER_MARK[0] && line.subarray(0, length).equals(BYTE_ORDER_MARK) ? length : 0;
  let to = line.length;
  while (WHITE_SPACE.has(line[from])) from++;
  while (to > from && WHITE_SPACE.has(line[to - 1])) to--;
  return line.subarray(from, to);
}
