/** Compares two texts line by line. */
import { diff } from "node:util";

/** Maximum number of lines that are compared, because the memory for it is quadratic. More are shown as replaced. */
const COMPARED_LINES_MAX = 4000;
const SIGNS = { 1: "-", 0: " ", [-1]: "+" } as const;

/** Returns the lines that differ, and `context` lines around them. Each begins with `-`, `+` or a space; `…` is a gap. */
export function unifiedDiff(before: string, after: string, context: number): string[] {
  const lines = signedLines(linesOf(before), linesOf(after));
  const isShown = (at: number): boolean =>
    lines.slice(Math.max(0, at - context), at + context + 1).some((line) => line[0] !== " ");
  const shown = [...lines.keys()].filter(isShown);
  return shown.flatMap((at, i) => {
    const hasGap = context > 0 && i > 0 && shown[i - 1] !== at - 1;
    return hasGap ? ["…", lines[at]!] : [lines[at]!];
  });
}

function signedLines(before: readonly string[], after: readonly string[]): string[] {
  const shorter = Math.min(before.length, after.length);
  let start = 0;
  while (start < shorter && before[start] === after[start]) start++;
  let end = 0;
  while (start + end < shorter && before.at(-1 - end) === after.at(-1 - end)) end++;
  const removed = before.slice(start, before.length - end);
  const added = after.slice(start, after.length - end);
  // `diff` throws if both lists are empty.
  const middle =
    removed.length === 0 || removed.length + added.length > COMPARED_LINES_MAX
      ? [...signed("-", removed), ...signed("+", added)]
      : diff(removed, added).map(([change, line]) => SIGNS[change] + line);
  const last = before.slice(before.length - end);
  return [...signed(" ", before.slice(0, start)), ...middle, ...signed(" ", last)];
}

function signed(sign: string, lines: readonly string[]): string[] {
  return lines.map((line) => sign + line);
}

function linesOf(text: string): string[] {
  return text === "" ? [] : text.replace(/\n$/, "").split("\n");
}
