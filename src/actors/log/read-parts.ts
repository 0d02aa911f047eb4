/** Reads a large message from the log, for the readers that get its stub (see ../message/content-parts.ts). */
import { invariant } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { hasCode } from "../../base/errors.ts";
import type { Log } from "../../storage/index.ts";
import { Assembly, headOfPart, isPart, partIdOf, partsOf } from "../message/content-parts.ts";
import { rangeAt, TRIMMED_POSITION } from "../partition/state/turn-index.ts";

/** Parts that are read and copied at once. Other work on the thread runs between two reads. */
const PARTS_PER_READ = 8;

/** Returns the whole envelope, or undefined if the log no longer has all parts. */
export async function readWhole(
  log: Pick<Log, "readRanges">,
  partition: number,
  stub: Buffer,
): Promise<Buffer | undefined> {
  const parts = partsOf(stub, 0);
  if (parts.some(({ position }) => position === TRIMMED_POSITION)) return undefined;
  let assembly: Assembly | undefined;
  try {
    for (let from = 0; from < parts.length; from += PARTS_PER_READ) {
      const some = parts.slice(from, from + PARTS_PER_READ);
      const ranges = some.map(({ position, length }) => rangeAt(position, length));
      for (const bytes of await log.readRanges(partition, ranges)) {
        const part = asBuffer(bytes);
        invariant(
          isPart(part, 0) && headOfPart(part, 0).id === partIdOf(stub, 0),
          "a stub lists its own parts",
        );
        (assembly ??= Assembly.for(part, 0)).add(part, 0);
      }
    }
  } catch (error) {
    if (!hasCode(error, "STORAGE_CORRUPT")) throw error;
    return undefined;
  }
  return assembly?.finish(stub, 0);
}
