/** Wakes the sleeping actors of a state in a test, whose blobs can be read synchronously. */
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { writeCheckpoint } from "../../src/actors/partition/checkpoint/checkpoint-writer.ts";
import { PartitionRecovery } from "../../src/actors/partition/checkpoint/recovery.ts";
import { type BlobReading, Unreadable } from "../../src/actors/partition/state/index/reading.ts";
import { findActor } from "../../src/actors/partition/sleep/stand-ins.ts";
import { listSleepers } from "../../src/actors/partition/sleep/stored-sleeper.ts";
import type { Actor } from "../../src/actors/partition/state/actor.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";

export type BlobOf = (sha256: string) => Uint8Array | undefined;

export function readNow<T>(reading: BlobReading<T>, blobOf: BlobOf): T {
  let step = reading.next();
  while (step.done !== true) {
    const { sha256, offset, length } = step.value;
    const bytes = blobOf(sha256)?.subarray(offset, offset + length);
    step = reading.next(bytes && Buffer.from(bytes));
  }
  return step.value;
}

export function applyFrame(
  recovery: PartitionRecovery,
  sequence: number,
  frame: Buffer,
  blobOf: BlobOf,
): void {
  for (const reading of recovery.wakes.readingsFor([frame])) readNow(reading, blobOf);
  recovery.apply(sequence, frame);
}

function sleepersIn(state: PartitionState, blobOf: BlobOf): string[] {
  return [...state.agents.values()].flatMap((share) => {
    const { sleepers } = readNow(
      listSleepers(state, share, { from: "", keysMax: Infinity }),
      blobOf,
    );
    return sleepers.map(({ address }) => address);
  });
}

export function wakeAll(recovery: PartitionRecovery, blobOf: BlobOf): void {
  const { state } = recovery;
  for (const address of sleepersIn(state, blobOf)) readNow(recovery.load({ address }), blobOf);
  for (const { address } of state.actors)
    readNow(recovery.load({ address, mailUpToSeq: Infinity }), blobOf);
  for (const { name, sleepers } of state.agents.values()) {
    const left = [
      sleepers?.count,
      sleepers?.packBytes.size,
      ...Object.values(sleepers?.totals ?? {}),
    ];
    if (left.some(Boolean))
      throw new Error(`${name} counts ${left.join()} for sleepers that its index lacks`);
  }
}

/** Returns the state itself if all actors and messages are in memory, and otherwise a copy in which they are. */
export function awakeCopyOf(
  state: PartitionState,
  revision: (id: number) => AgentRevision,
  blobOf: BlobOf,
): PartitionState {
  const hasPages = [...state.actors].some(({ inbox }) => inbox.pages.length > 0);
  if (state.sleepers.count === 0 && !hasPages) return state;
  const { id, partitions } = state;
  const recovery = new PartitionRecovery({ id, partitions, incarnation: 0 }, revision);
  const { content } = writeCheckpoint(state, { lastFrameNo: 0, lastCrc: 0, epoch: 0 });
  recovery.begin("", content.copy(Infinity)!);
  wakeAll(recovery, blobOf);
  return recovery.state;
}

/** Returns none if the blobs can't be read, as after another node has taken the partition over. */
export function copiesOfSleepers(state: PartitionState, blobOf: BlobOf): Actor[] {
  try {
    return sleepersIn(state, blobOf).map(
      (address) => readNow(findActor(state, address), blobOf)!.actor,
    );
  } catch (error) {
    if (error instanceof Unreadable) return [];
    throw error;
  }
}
