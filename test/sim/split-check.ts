/** Splits a copy of a partition's state, and checks that its heirs together have all that it had, each in the right place. */
import { hash } from "node:crypto";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import { receiverHash } from "../../src/actors/message/envelope.ts";
import { writeCheckpoint } from "../../src/actors/partition/checkpoint/checkpoint-writer.ts";
import { PartitionRecovery } from "../../src/actors/partition/checkpoint/recovery.ts";
import { splitState } from "../../src/actors/partition/split/split-state.ts";
import type { Actor } from "../../src/actors/partition/state/actor.ts";
import { actorIn } from "../../src/actors/partition/state/client-message.ts";
import { readImage } from "../../src/actors/partition/state/image-compression.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import { type BlobOf, readNow, wakeAll } from "../support/sleepers.ts";
import { promise } from "./failure.ts";
import { dumpState } from "./state-dump.ts";

const LOG = { lastFrameNo: 0, lastCrc: 0, epoch: 0 };
const FACTOR = 4;

type Revisions = (id: number) => AgentRevision;

export function checkSplit(live: PartitionState, revision: Revisions, blobOf: BlobOf): void {
  const { state: parent } = copyOf(live, revision);
  // The command takes snapshots of these turns first.
  for (const { turns } of parent.actors.withSaved()) turns.clear();
  const before = copyOf(parent, revision);
  wakeAll(before, blobOf);
  const partitions = FACTOR * live.partitions;
  const blobs = new Map<string, Buffer>();
  const reading = splitState(parent, {
    ...{ partitions, incarnation: 0, log: LOG, revision, moved: () => undefined },
    store: (content) => {
      blobs.set(hash("sha256", content), content);
      return hash("sha256", content);
    },
    unreadable: (address) => promise(false, () => `a split can't read ${address}`),
  });
  const newBlobOf: BlobOf = (sha256) => blobs.get(sha256);
  const heirs = readNow(reading, blobOf).map((heir) => {
    const recovery = copyOf(heir, revision);
    wakeAll(recovery, newBlobOf);
    return recovery.state;
  });
  for (const heir of heirs) {
    const isOwn = (each: number): boolean => partitionOf(each, partitions) === heir.id;
    const place = (of: string) => () => `heir ${heir.id} has ${of} of another`;
    const receivers = heir.clients.values().flatMap(({ key }) => [actorIn(key) ?? []].flat());
    promise(
      [...heir.actors].every((actor) => isOwn(actor.hash)),
      place("an actor"),
    );
    promise(receivers.map(hashAddressText).every(isOwn), place("a client id"));
    const letters = [...heir.deadLetters.values()];
    promise(
      letters.every(({ envelope }) => isOwn(receiverHash(envelope, 0))),
      place("a dead letter"),
    );
  }
  const wanted = rowsOf([before.state], blobOf);
  const differing = [...wanted.symmetricDifference(rowsOf(heirs, newBlobOf))];
  promise(
    differing.length === 0,
    () => `a split of partition ${live.id} changes ${differing.join("\n")}`,
  );
}

function copyOf(state: PartitionState, revision: Revisions): PartitionRecovery {
  const { id, partitions } = state;
  const recovery = new PartitionRecovery({ id, partitions, incarnation: 0 }, revision);
  recovery.begin("", writeCheckpoint(state, LOG).content.copy(Infinity)!);
  return recovery;
}

function rowsOf(states: readonly PartitionState[], blobOf: BlobOf): Set<string> {
  const rows = states.flatMap((state) => {
    const { actors, asks, timers, deadLetters, stream, namespaces, settings } = dumpState(state);
    return [
      ...([actors, asks, timers, deadLetters] as unknown[][]).flat(),
      ...[stream, namespaces, settings, state.time, state.lastSeq, state.nextSendNo],
      ...Array.from(state.actors.withSaved(), (actor) => [actor.address, imageOf(actor, blobOf)]),
      ...state.clients.values().map(({ key, digest, outcome }) => [key, digest, outcome]),
      ...Array.from(state.undelivered(), ({ message, code }) => [message.seq, code]),
      ...state.agents.values().map(({ name, schedules }) => [name, ...schedules]),
    ];
  });
  return new Set([...rows, totalsOf(states)].map((row) => JSON.stringify(row)));
}

function totalsOf(states: readonly PartitionState[]): number[] {
  const shares = states.flatMap(({ agents }) => [...agents.values()]);
  const groups = shares
    .flatMap(({ flags }) => flags?.tests ?? [])
    .flatMap(({ counts }) => counts.groups);
  return [
    states.map(({ counters }) => counters.turns),
    states.map((state) => [...state.undelivered()].length),
    shares.map(({ messagesHandled }) => messagesHandled),
    groups.flatMap(({ actors, totals }) => [actors, ...totals]),
  ].map((numbers) => numbers.reduce((sum, each) => sum + each, 0));
}

function imageOf({ image }: Actor, blobOf: BlobOf): string | undefined {
  if (image === undefined) return undefined;
  const pack = Buffer.from(blobOf(image.ref.pack.sha256!)!);
  let found: string | undefined;
  readImage(
    image.ref,
    ({ offset, length }, done) => done(pack.subarray(offset, offset + length)),
    (bytes) => (found = hash("sha256", bytes!)),
  );
  return found;
}
