/**
 * Divides a partition's state among its **heirs**: the partitions that have its actors once there are more partitions. ADR 23 has the design.
 *
 * 1. Each heir begins as a copy of the state, so it inherits the clocks, numbers, agents and schedules.
 * 2. What belongs to an actor then stays only in the actor's heir, and totals only in the first heir.
 * 3. No heir references a blob of the old partition.
 */
import { invariant } from "../../../base/assert.ts";
import { sum } from "../../../base/collections/long-lists.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import { hashAddressText, partitionOf } from "../../message/address.ts";
import { receiverHash } from "../../message/envelope.ts";
import { readCheckpoint } from "../checkpoint/checkpoint-reader.ts";
import { writeCheckpoint } from "../checkpoint/checkpoint-writer.ts";
import type { PartitionLogEnd } from "../frames/frame-pipeline.ts";
import { actorIn } from "../state/client-message.ts";
import type { BlobReading } from "../state/index/reading.ts";
import { type PartitionIdentity, PartitionState } from "../state/partition-state.ts";
import { ActorMover, type MoverPorts } from "./actor-mover.ts";

export interface SplitRequest extends Omit<MoverPorts, "heirIndexOf"> {
  /** The new number of partitions. */
  readonly partitions: number;
  readonly log: PartitionLogEnd;
  readonly revision: (id: number) => AgentRevision;
}

/** Returns the index of an address's heir among those of its partition. Heir i of partition p is partition p + i × `from`. */
export function heirIndexOf(hash: number, from: number, to: number): number {
  return Math.floor(partitionOf(hash, to) / from);
}

/** Returns the heirs. All actors' turns must be in snapshots. The caller sends the messages of the outboxes again, which the heirs lack. */
export function* splitState(
  parent: PartitionState,
  request: SplitRequest,
): BlobReading<PartitionState[]> {
  const { partitions, incarnation } = request;
  const indexOf = (hash: number): number => heirIndexOf(hash, parent.partitions, partitions);
  const heirs = Array.from({ length: partitions / parent.partitions }, (_, i) => {
    const identity = { id: parent.id + i * parent.partitions, partitions, incarnation };
    const heir = copyOf(parent, identity, request, (hash) => indexOf(hash) === i);
    if (i > 0) clearTotals(heir);
    return heir;
  });
  const mover = new ActorMover(parent, heirs, { ...request, heirIndexOf: indexOf });
  yield* mover.move();
  const [before, after] = [countsOf([parent]), countsOf(heirs)];
  invariant(before === after, `the heirs have ${before}, not ${after}`);
  return heirs;
}

function copyOf(
  parent: PartitionState,
  identity: PartitionIdentity,
  { log, revision }: SplitRequest,
  isOwn: (hash: number) => boolean,
): PartitionState {
  const actors = [...parent.actors].filter(({ hash }) => isOwn(hash));
  const heir = new PartitionState(identity);
  const { content, oldestTurn } = writeCheckpoint(parent, log, actors, identity);
  invariant(oldestTurn === Infinity, "all turns are in snapshots");
  readCheckpoint(heir, content.copy(Infinity)!, revision);
  heir.cursors.clear();
  heir.outboxes.clear();
  heir.contents.inherit((address) => isOwn(hashAddressText(address)));
  heir.clients.keepOnly((key) => {
    const address = actorIn(key);
    return address === undefined || isOwn(hashAddressText(address));
  });
  for (const { seq, envelope } of [...heir.deadLetters.values()])
    if (!isOwn(receiverHash(envelope, 0))) heir.deadLetters.remove(seq);
  for (const [ask, { sender }] of heir.owedRequests)
    if (!isOwn(hashAddressText(sender))) heir.owedRequests.delete(ask);
  for (const { message } of [...heir.undelivered()])
    if (!isOwn(receiverHash(message.bytes, message.offset))) heir.consume(undefined, message.seq);
  return heir;
}

/** Readers add these up over all partitions. */
function clearTotals({ counters, deadLetters, agents }: PartitionState): void {
  counters.turns = counters.turnsFailed = deadLetters.evicted = 0;
  for (const share of agents.values()) {
    share.messagesHandled = share.messagesFailed = 0;
    for (const test of share.flags?.tests ?? []) test.clearCounts();
  }
}

function countsOf(states: readonly PartitionState[]): string {
  const shares = states.flatMap(({ agents }) => [...agents.values()]);
  const durable = shares.filter(({ isEphemeral }) => !isEphemeral);
  const actors = sum(durable.map(({ actorCount }) => actorCount));
  const bytes = sum(durable.map(({ pendingBytes }) => pendingBytes));
  const letters = sum(states.map(({ deadLetters }) => deadLetters.size));
  return `${actors} actors, ${bytes} bytes of mail and ${letters} dead letters`;
}
