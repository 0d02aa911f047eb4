/**
 * Computes a digest of a partition's state. The owner logs it with each checkpoint. Standbys and `backup verify` compare it with
 * the digest of the state that they have recovered up to that entry.
 *
 * 1. The digest covers only what is equal in live processing and in recovery. So it leaves out ephemeral actors, times, snapshots,
 *    restore points, acknowledgements, the ids of clients, and the texts of failures.
 * 2. The order of actors, agents and keys does not matter. The order of the messages in a mailbox does.
 * 3. Of the actors and messages that may be in memory in one state and not in another, it covers only the number.
 * 4. The digest is stored. A change of its definition needs a new cluster version.
 */
import { crc32 } from "node:zlib";
import { minOf } from "../../../base/collections/long-lists.ts";
import { FNV_OFFSET, textHash } from "../../message/address.ts";
import type { Actor } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import type { PartitionState } from "../state/partition-state.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import type { PendingTask } from "../state/pending-task.ts";

/** One hash for each part of the state, so that a report can name the parts that differ. */
export type StateDigest = Readonly<
  Record<"positions" | "agents" | "actors" | "mailboxes" | "values" | "deadLetters", number>
>;

/** Bytes at the start of a value that are hashed. */
const HASHED_BYTES_MAX = 1024;
/** Approximate number of key-value entries that are hashed. No turn runs during hashing, so the others contribute only their count and size. */
const HASHED_VALUES = 2048;

/** Says what the owner may not have had in memory. */
export interface DigestBounds {
  /** The owner's `Sleepers.newestSeq`. Actors whose newest message is not later are left out. */
  readonly sleepersUpTo?: number | undefined;
  /** Length of the owner's shortest mailbox with pages. Of mailboxes from this length on, only the length counts. */
  readonly pagedFrom?: number | undefined;
}

export function boundsOf({ sleepers, actors }: PartitionState): DigestBounds {
  const paged = [...actors].filter(({ inbox }) => inbox.pages.length > 0);
  return {
    sleepersUpTo: sleepers.newestSeq < 0 ? undefined : sleepers.newestSeq,
    pagedFrom: paged.length === 0 ? undefined : minOf(paged.map(({ inbox }) => inbox.length)),
  };
}

export function digestOf(
  state: PartitionState,
  { sleepersUpTo = -1, pagedFrom = Infinity }: DigestBounds = {},
): StateDigest {
  const covered = [...state.actors].filter(
    ({ agent, newestSeq }) => !agent.isEphemeral && newestSeq > sleepersUpTo,
  );
  let [actors, mailboxes, values, valueCount] = [0, 0, 0, 0];
  for (const actor of covered) {
    const { hash, inbox, answers } = actor;
    actors = (actors + actorHash(actor)) | 0;
    values = (values + mix(mix(hash, actor.state.size), actor.stateBytes)) | 0;
    valueCount += actor.state.size;
    if (inbox.length + answers.length === 0) continue;
    const messages = inbox.length < pagedFrom ? inbox : [];
    mailboxes = (mailboxes + mix(ordered(ordered(hash, messages), answers), inbox.length)) | 0;
  }
  const orphans = [...state.undelivered()].filter(({ message }) => message.logPosition >= 0);
  return {
    positions: positionsHash(state),
    agents: sum(state.agents.values(), agentHash),
    actors: sleepersUpTo < 0 ? actors : mix(actors, sum(state.agents.values(), totalsHash)),
    mailboxes: mix(
      mailboxes,
      sum(orphans, ({ message, code }) => ordered(textHash(code), [message])),
    ),
    values: mix(
      values,
      sampledValuesHash(state, covered, Math.ceil((valueCount + 1) / HASHED_VALUES)),
    ),
    deadLetters: sum(state.deadLetters.values(), ({ seq, logPosition, attempts, code }) =>
      mix(mix(mix(textHash(code), seq), logPosition), attempts),
    ),
  };
}

/** Hashes the key-value state of one in `step` actors. The sample depends on `lastSeq`, so successive digests cover different actors. */
function sampledValuesHash(state: PartitionState, actors: Actor[], step: number): number {
  return sum(actors, ({ hash, state: values }) => {
    const isSampled = (mix(hash, state.lastSeq) >>> 0) % step === 0;
    if (!isSampled) return 0;
    return sum(values, ([key, value]) => bytesHash(mix(hash, textHash(key)), value));
  });
}

/** Returns the names of the parts that differ. */
export function differingParts(own: StateDigest, logged: StateDigest): string[] {
  return (Object.keys(own) as (keyof StateDigest)[]).filter((part) => own[part] !== logged[part]);
}

function positionsHash(state: PartitionState): number {
  const { stream } = state;
  return numbersHash([
    state.lastSeq,
    state.namespaceGeneration,
    sum(state.cursors, numbersHash),
    sum(state.outboxes, ([to, { newestN }]) => (newestN === 0 ? 0 : mix(to, newestN))),
    stream.incarnation,
    stream.upTo,
    numbersHash(stream.waiting),
  ]);
}

function agentHash(share: AgentShare): number {
  return numbersHash([
    textHash(share.name),
    share.revision.id,
    share.generation,
    share.canary?.revision.id ?? 0,
    Number(share.suspended !== undefined),
    share.flags?.overrides?.generation ?? 0,
    share.isEphemeral ? 0 : share.messagesHandled,
    sum(share.schedules, ([name, { doneMs, isPaused }]) =>
      numbersHash([textHash(name), doneMs, Number(isPaused)]),
    ),
  ]);
}

function totalsHash({ name, isEphemeral, actorCount, pendingBytes }: AgentShare): number {
  return isEphemeral ? 0 : numbersHash([textHash(name), actorCount, pendingBytes]);
}

/** Allocates no memory if the actor has no open handlers, asks or timers. */
function actorHash(actor: Actor): number {
  const { handlers, asks, timers } = actor;
  const flags =
    Number(actor.phase.kind === "quarantined") +
    (actor.failedUpgrade ? 2 : 0) +
    (actor.isEnding ? 4 : 0);
  const versions = mix(mix(actor.hash, actor.revision.id), actor.pin?.revision.id ?? 0);
  const hash = mix(mix(versions, flags), actor.turnsTotal);
  if (handlers.size + asks.size + timers.size === 0) return hash;
  return numbersHash([
    hash,
    sum(handlers.values(), ({ rootSeq, replied }) => mix(Number(replied), rootSeq)),
    sum(asks.values(), ({ number, rootSeq, task }) => mix(mix(taskHash(task), number), rootSeq)),
    sum(timers.values(), ({ id, rootSeq, payload }) =>
      mix(mix(Number(id & 0xffffffffn), rootSeq), payload.length),
    ),
  ]);
}

function taskHash(task: PendingTask | undefined): number {
  if (task === undefined) return 0;
  const { attempt, failures, progress } = task;
  return numbersHash([attempt?.claim ?? -1, failures?.count ?? 0, progress?.number ?? 0]);
}

function ordered(start: number, messages: Iterable<PendingMessage>): number {
  let hash = start;
  for (const { seq, logPosition, length, attempts } of messages) {
    hash = mix(mix(mix(mix(hash, seq), logPosition), length), attempts);
  }
  return hash;
}

function sum<T>(items: Iterable<T>, hashOf: (item: T) => number): number {
  let total = 0;
  for (const item of items) total = (total + hashOf(item)) | 0;
  return total;
}

function numbersHash(numbers: Iterable<number>): number {
  let hash = FNV_OFFSET;
  for (const number of numbers) hash = mix(hash, number);
  return hash;
}

function bytesHash(start: number, bytes: Buffer): number {
  const hashed = bytes.length > HASHED_BYTES_MAX ? bytes.subarray(0, HASHED_BYTES_MAX) : bytes;
  return mix(mix(start, bytes.length), crc32(hashed));
}

/** Mixes an integer of up to 53 bits into a hash. The shifts make it nonlinear, so a sum of hashes changes if two items swap values. */
function mix(start: number, number: number): number {
  let hash = Math.imul(start ^ (start >>> 15), 0x85ebca6b) ^ (number / 2 ** 32);
  hash = Math.imul(hash ^ number, 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}
