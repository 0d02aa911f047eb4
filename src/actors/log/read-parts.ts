/** Reads a large message from the log, for the readers that get its stub (see ../message/content-parts.ts). */
import { asBuffer } from "../../base/bytes.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import type { Log } from "../../storage/index.ts";
import { Assembly, headOfPart, isPart, partIdOf, partsOf } from "../message/content-parts.ts";
import { rangeAt, sequenceOf, TRIMMED_POSITION } from "../partition/state/turn-index.ts";

/** Parts that are read and copied at once. Other work on the thread runs between two reads. */
const PARTS_PER_READ = 8;

export type PartsLog = Pick<Log, "readRanges" | "scan">;

/** Returns the whole envelope, or undefined if its parts were trimmed. Rejects with STORAGE_CORRUPT if they are damaged. */
export async function readWhole(
  log: PartsLog,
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
        if (!isPart(part, 0) || headOfPart(part, 0).id !== partIdOf(stub, 0))
          throw damaged(partition, stub);
        (assembly ??= Assembly.for(part, 0)).add(part, 0);
      }
    }
  } catch (error) {
    // The log reports a trimmed frame with the same code as a damaged one.
    const first = sequenceOf(parts[0]!.position);
    if (hasCode(error, "STORAGE_CORRUPT") && (await isTrimmed(log, partition, first)))
      return undefined;
    throw error;
  }
  const envelope = assembly?.finish(stub, 0);
  if (envelope === undefined) throw damaged(partition, stub);
  return envelope;
}

async function isTrimmed(log: PartsLog, partition: number, sequence: number): Promise<boolean> {
  for await (const oldest of log.scan(partition, sequence)) return oldest.sequence > sequence;
  return false;
}

function damaged(partition: number, stub: Buffer): CaxtonError {
  const text = `The parts of the large content ${partIdOf(stub, 0)} in the log of partition ${partition} are damaged.`;
  return new CaxtonError("STORAGE_CORRUPT", text);
}
