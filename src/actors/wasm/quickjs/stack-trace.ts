/** Replaces positions in stack traces of a bundled program by positions in the author's files. */
import { SourceMap } from "node:module";
import { LruCache } from "../../../base/collections/lru-cache.ts";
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
    const entry = map.findEntry(Number(row) - 1, Number(column) - 1);
    if (!("originalSource" in entry)) return undefined;
    const { originalSource, originalLine, originalColumn } = entry;
    if (RUNTIME_SOURCE.test(originalSource)) return undefined;
    const shown = `(${originalSource}:${originalLine + 1}:${originalColumn + 1})`;
    return line.replace(position, shown);
  });
  return blamePackage(lines.filter((line) => line !== undefined).join("\n"));
}

function parsed(sourceMap: string): SourceMap {
  type Payload = ConstructorParameters<typeof SourceMap>[0];
  return (
    maps.get(sourceMap) ?? maps.set(sourceMap, new SourceMap(JSON.parse(sourceMap) as Payload))
  );
}
