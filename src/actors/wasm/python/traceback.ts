/**
 * Adds the lines of source code to tracebacks of Python. An actor's memory has only compiled code, so Python itself can't
 * show them.
 */
import type { SourceFrame, StackFrame } from "../../contract/stack-frame.ts";

/** Matches the files of the runtime and of Python's import, as `_HIDDEN` in sdk/python/runtime/caxton/failure.py does. */
const RUNTIME_FILE = /^(caxton\/|<frozen importlib|\/lib\/importlib|\/lib\/_caxton_boot)/;
/** Matches a frame of a traceback. The margin may contain `|`, which Python prints before the frames of an exception in an ExceptionGroup. */
const FRAME = /^([ |]+)File "(.+)", line (\d+)(, in .+)?$/;

/** Returns the text with the line of code below each frame. `sources` has the agent's files as JSON, keyed by path. */
export function addSourceLines(text: string, sources: string): string {
  if (!text.includes(' File "')) return text;
  const files = JSON.parse(sources) as Readonly<Record<string, string>>;
  const lines = text.split("\n").flatMap((line) => {
    const [, margin, path, row, place] = FRAME.exec(line) ?? [];
    // The frame of a syntax error has no ", in …" part. Python already shows the line of code for such a frame.
    if (path === undefined || place === undefined || !Object.hasOwn(files, path)) return [line];
    const code = files[path]!.split("\n")[Number(row) - 1]?.trim() ?? "";
    return code === "" ? [line] : [line, `${margin}  ${code}`];
  });
  return lines.join("\n");
}

export function locate(stack: readonly StackFrame[], sources: string): SourceFrame[] {
  const files = JSON.parse(sources) as object;
  return stack
    .filter(({ file }) => !RUNTIME_FILE.test(file))
    .map((frame) => ({ ...frame, isInPackage: !Object.hasOwn(files, frame.file) }));
}
