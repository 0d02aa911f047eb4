/** Replaces positions in stack traces of a bundled program by positions in the author's files. */
import { SourceMap } from "node:module";
import { LruCache } from "../../../base/collections/lru-cache.ts";
import type { SourceFrame, StackFrame } from "../../contract/stack-frame.ts";
import { blamePackage } from "./failure.ts";
import { PROGRAM_FILE } from "./quickjs-guest.ts";

/** Matches the files of the agent runtime in a source map. Their stack frames are hidden from authors. */
const RUNTIME_SOURCE = /^(\.\/)?caxton:/;
const FRAME = new RegExp(`^\\s*at .*?(\\(?${PROGRAM_FILE.replace(".", "\\.")}:(\\d+):(\\d+)\\)?)`);

/** Maximum number of parsed source maps in the cache. A node runs few programs at a time. */
const MAPS_MAX = 32;
const maps = new LruCache<string, SourceMap>(MAPS_MAX);

export function mapTrace(text: string, sourceMap: string): string {
  if (!text.includes(`${PROGRAM_FILE}:`)) return text;
  const map = parsed(sourceMap);
  const lines = text.split("\n").map((line) => {
    const [, position, row, column] = FRAME.exec(line) ?? [];
    if (position === undefined) return line;
    const found = originOf(map, Number(row), Number(column));
    return found && line.replace(position, `(${found.file}:${found.line}:${found.column})`);
  });
  return blamePackage(lines.filter((line) => line !== undefined).join("\n"));
}

export function locate(stack: readonly StackFrame[], sourceMap: string): SourceFrame[] {
  return stack.flatMap(({ name, file, line, column = 1 }) => {
    const found = file === PROGRAM_FILE && originOf(parsed(sourceMap), line, column);
    return found ? { name, ...found, isInPackage: found.file.includes("node_modules/") } : [];
  });
}

/** Returns undefined for a position in the runtime. */
function originOf(
  map: SourceMap,
  line: number,
  column: number,
): Required<Omit<StackFrame, "name">> | undefined {
  const entry = map.findEntry(line - 1, column - 1);
  if (!("originalSource" in entry) || RUNTIME_SOURCE.test(entry.originalSource)) return undefined;
  const { originalSource: file, originalLine, originalColumn } = entry;
  return { file, line: originalLine + 1, column: originalColumn + 1 };
}

function parsed(sourceMap: string): SourceMap {
  type Payload = ConstructorParameters<typeof SourceMap>[0];
  return (
    maps.get(sourceMap) ?? maps.set(sourceMap, new SourceMap(JSON.parse(sourceMap) as Payload))
  );
}
