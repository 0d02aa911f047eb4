/** Reads the sleeping actors of a past state from the blobs of its checkpoint. */
import {
  type AgentShare,
  type BlobReading,
  listSleepers,
  type PartitionRecovery,
  type PartitionState,
  type RangeSource,
  readFrom,
  type SleeperPage,
} from "../../actors/partition/index.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";

/** Keys that one read of the index lists. */
const PAGE_KEYS = 4096;
/** Readings that run at the same time. An archive may take long for each. */
const CONCURRENT_READINGS = 32;

/** Rejects with HISTORY_UNAVAILABLE if a blob can't be read, because retention may have deleted it. */
async function readPast<T>(blobs: RangeSource, reading: BlobReading<T>): Promise<T> {
  try {
    return await readFrom(blobs, reading);
  } catch (error) {
    if (!hasCode(error, "ACTOR_UNREADABLE")) throw error;
    throw new CaxtonError("HISTORY_UNAVAILABLE", error.message, { cause: error });
  }
}

async function readAll(blobs: RangeSource, readings: readonly BlobReading<void>[]): Promise<void> {
  for (let at = 0; at < readings.length; at += CONCURRENT_READINGS) {
    const some = readings.slice(at, at + CONCURRENT_READINGS);
    await Promise.all(some.map((reading) => readPast(blobs, reading)));
  }
}

/** Called before the recovery applies the frame. */
export function readWakes(
  blobs: RangeSource,
  { wakes }: PartitionRecovery,
  frame: Buffer,
): Promise<void> {
  return readAll(blobs, wakes.readingsFor([frame]));
}

/** Moves those of the actors that sleep into the recovery's state, and their messages up to `mailUpToSeq`. */
export function loadActors(
  blobs: RangeSource,
  recovery: PartitionRecovery,
  addresses: readonly string[],
  mailUpToSeq = 0,
): Promise<void> {
  return readAll(
    blobs,
    addresses.map((address) => recovery.load({ address, mailUpToSeq })),
  );
}

/** Yields the addresses of an agent's sleepers in order, some at a time. */
export async function* sleepersOf(
  blobs: RangeSource,
  state: PartitionState,
  share: AgentShare,
  skipDamage?: (damage: CaxtonError) => void,
): AsyncGenerator<string[]> {
  for (let from: string | undefined = ""; from !== undefined;) {
    const page: SleeperPage = await readPast(
      blobs,
      listSleepers(state, share, { from, keysMax: PAGE_KEYS, skipDamage }),
    );
    yield page.sleepers.map(({ address }) => address);
    from = page.next;
  }
}
