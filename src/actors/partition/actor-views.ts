/** Describes actors for queries: a single actor, a page of actors, or the replies, timers and other things that an actor waits for. */
import { DATE_MS_MAX } from "../../base/timer-delay.ts";
import type { ActorWait } from "../contract/activity.ts";
import type { ActivityOrder, ActorInfo, ActorStatus } from "../contract/actors.ts";
import { envelopeParts, receiverOf } from "../message/envelope.ts";
import { queueNameOf } from "../message/task-rules.ts";
import type { BlobReading } from "./state/index/reading.ts";
import { findActor, type FoundActor, standInsOf } from "./sleep/stand-ins.ts";
import { listSleepers } from "./sleep/stored-sleeper.ts";
import type { PartitionState } from "./state/partition-state.ts";
import { pendingRestore } from "./state/pending-restore.ts";
import type { PartitionProcessor } from "./processor.ts";
import type { Actor } from "./state/actor.ts";
import { byAddress } from "./state/actor-index.ts";
import type { AgentShare } from "./state/agent-share.ts";
import { actorIn } from "./state/client-message.ts";
import { creditReason } from "./turns/credit-waits.ts";

const WAITS_MAX = 100;
/** Keys of one read of the index, in a list that most sleepers may not match. */
const FILTERED_KEYS = 1024;

/** Selects actors by their addresses. Nodes of earlier versions apply only `prefix`, and ignore `agent`. */
export interface AddressFilter {
  readonly prefix: string;
  /** Name of the agent, in any namespace. */
  readonly agent?: string | undefined;
}

/** Requests up to `max` actors whose addresses follow the address `after` in byte order. */
export interface ActorsQuery extends AddressFilter {
  readonly kind: "actors";
  readonly partition: number;
  readonly status: ActorStatus | undefined;
  /** Nodes of earlier versions ignore these two. */
  readonly hasFailedUpgrade?: boolean | undefined;
  readonly isNearMemoryLimit?: boolean | undefined;
  /** From cluster version 9 on. `after` is then a key of `activityKeyOf`. */
  readonly order?: ActivityOrder | undefined;
  readonly after: string;
  readonly max: number;
}

export function selects({ prefix, agent }: AddressFilter, address: string): boolean {
  return address.startsWith(prefix) && (agent === undefined || address.split("/", 2)[1] === agent);
}

export function statusOf(actor: Actor): ActorStatus {
  if (actor.phase.kind === "idle" && actor.creditWait !== undefined) return "backoff";
  if (actor.phase.kind === "idle" && actor.handlers.size > 0) return "open";
  return actor.phase.kind === "running" ? "ready" : actor.phase.kind;
}

export function upgradeWaitsFor(actor: Actor): ActorInfo["upgradeWaitsFor"] {
  if (!actor.isOutdated || !actor.delaysUpgrade) return undefined;
  return actor.handlers.size > 0 ? "open-handler" : "timers";
}

const ENDING_REASON =
  "has called destroy, and ends after its open handlers, HTTP calls and closing WebSockets";

export function actorInfo(
  processor: PartitionProcessor,
  { actor, stateKeys, stateBytes }: FoundActor,
): ActorInfo {
  const { phase, creditWait } = actor;
  return {
    address: actor.address,
    partition: processor.id,
    status: statusOf(actor),
    ...(actor.isEnding && { reason: ENDING_REASON }),
    ...(creditWait && { reason: creditReason(creditWait.agent) }),
    ...(phase.kind === "quarantined" && { reason: `${phase.code}: ${phase.reason}` }),
    version: actor.revision.version,
    isPinned: actor.pin !== undefined,
    upgradeFailure: actor.failedUpgrade,
    upgradeWaitsFor: upgradeWaitsFor(actor),
    isNearMemoryLimit: actor.isNearMemoryLimit,
    turnFrame: actor.turns.lastSequence,
    restorableUntilMs: actor.restorePoint?.untilMs,
    pendingRestore: pendingRestore(actor),
    turns: actor.turnsTotal,
    lastActiveMs: Math.floor(actor.activeMs),
    incarnation: actor.firstPosition,
    mailboxMessages: actor.pendingMessages,
    stateKeys,
    stateBytes,
    timers: actor.timers.size,
    attempts: actor.next()?.attempts ?? 0,
    restarts: actor.restartsTotal,
    memoryBytes: actor.live?.memoryBytes ?? 0,
    frame: processor.frames.stateFrameNo,
  };
}

export function listActors(
  processor: PartitionProcessor,
  query: ActorsQuery,
): BlobReading<ActorInfo[]> {
  return list(processor.state, query, function* (address) {
    const found = yield* findActor(processor.state, address);
    return found && matches(query, found.actor) ? actorInfo(processor, found) : undefined;
  });
}

/** Includes the addresses of ended actors that still have dead letters or remembered message ids. */
export function* listAddresses(
  { state }: PartitionProcessor,
  query: Pick<ActorsQuery, "partition" | "prefix" | "after" | "max">,
): BlobReading<string[]> {
  const { prefix, after, max } = query;
  const existing = { ...query, kind: "actors", status: undefined } as const;
  const found = new Set(yield* list<string>(state, existing, (address) => address));
  const last = found.size === max ? [...found].at(-1) : undefined;
  const consider = (address: string | undefined): void => {
    if (address === undefined || address <= after || (last !== undefined && address > last)) return;
    if (address.startsWith(prefix)) found.add(address);
  };
  for (const { envelope } of state.deadLetters.values()) consider(receiverOf(envelope));
  for (const { key } of state.clients.values()) if (key.startsWith(prefix)) consider(actorIn(key));
  return [...found].sort().slice(0, max);
}

/** `describe` returns undefined for an actor that does not match after all. */
function* list<T extends ActorInfo | string>(
  state: PartitionState,
  query: ActorsQuery,
  describe: (address: string) => BlobReading<T | undefined> | (T & string),
): BlobReading<T[]> {
  const { prefix, after, max } = query;
  const listed: T[] = [];
  for (const share of selectedShares(state, query)) {
    let from: string | undefined = after < prefix ? prefix : `${after}\0`;
    while (from !== undefined && listed.length < max) {
      const page: Candidates = yield* candidates(state, share, query, from, max - listed.length);
      for (const address of page.addresses) {
        if (listed.length === max) break;
        const described = describe(address);
        const item = typeof described === "string" ? described : yield* described;
        if (item !== undefined) listed.push(item);
      }
      from = page.next;
    }
  }
  return listed;
}

/** Returns the agents whose actors the filter may select, in the order of their addresses. */
export function selectedShares(
  state: PartitionState,
  { prefix, agent }: AddressFilter,
): AgentShare[] {
  return [...state.agents.values()]
    .map((share) => ({ share, address: `${share.name}/` }))
    .filter(({ address }) => prefix.startsWith(address) || address.startsWith(prefix))
    .filter(({ address }) => selects({ prefix: "", agent }, address))
    .sort(byAddress)
    .map(({ share }) => share);
}

/** Returns the ids of the cohorts whose sleepers may match the query. */
export function wantedCohorts(
  state: PartitionState,
  share: AgentShare,
  query: ActorsQuery,
): Set<number> {
  const standIns = standInsOf(state, share).filter(({ actor }) => matches(query, actor));
  return new Set(standIns.map(({ cohort }) => cohort.id));
}

export function matches(query: ActorsQuery, actor: Actor): boolean {
  const { status, hasFailedUpgrade, isNearMemoryLimit } = query;
  if (isNearMemoryLimit === true && !actor.isNearMemoryLimit) return false;
  if (hasFailedUpgrade === true && actor.failedUpgrade === undefined) return false;
  return status === undefined || statusOf(actor) === status;
}

/** Returns a small set with all awake actors that match, if the agent keeps one for this query. */
function subsetFor(share: AgentShare, query: ActorsQuery): ReadonlySet<Actor> | undefined {
  if (query.hasFailedUpgrade === true) return share.failedUpgrades;
  if (query.isNearMemoryLimit === true) return share.nearMemoryLimit;
  return query.status === "quarantined" ? share.quarantined : undefined;
}

interface Candidates {
  readonly addresses: readonly string[];
  /** The address at which the next candidates begin. Undefined if there are no more. */
  readonly next: string | undefined;
}

/** Returns the addresses of the next awake and sleeping actors that may match, in order. Both are from one moment, so no actor is missed that moves. */
function* candidates(
  state: PartitionState,
  share: AgentShare,
  query: ActorsQuery,
  from: string,
  max: number,
): BlobReading<Candidates> {
  const sleeping = yield* sleepingCandidates(state, share, query, from, max);
  const { prefix } = query;
  const few = subsetFor(share, query);
  const actors =
    few !== undefined
      ? [...few].filter(({ address }) => address >= from).sort(byAddress)
      : share.index.from(from);
  const awake: string[] = [];
  let { next } = sleeping;
  for (const actor of actors) {
    const { address } = actor;
    if (awake.length === max && (next === undefined || address < next)) next = address;
    if (!address.startsWith(prefix) || (next !== undefined && address >= next)) break;
    if (matches(query, actor)) awake.push(address);
  }
  const before = sleeping.addresses.filter((address) => next === undefined || address < next);
  return { addresses: [...awake, ...before].sort(), next };
}

function* sleepingCandidates(
  state: PartitionState,
  share: AgentShare,
  query: ActorsQuery,
  from: string,
  max: number,
): BlobReading<Candidates> {
  if (wantedCohorts(state, share, query).size === 0) return { addresses: [], next: undefined };
  const isFiltered = query.status !== undefined || subsetFor(share, query) !== undefined;
  const keysMax = isFiltered ? FILTERED_KEYS : 2 * max;
  const { sleepers, next } = yield* listSleepers(state, share, {
    from,
    prefix: query.prefix,
    keysMax,
  });
  const cohorts = wantedCohorts(state, share, query);
  const matching = sleepers.filter(({ head }) => cohorts.has(head.cohort));
  return { addresses: matching.map(({ address }) => address), next };
}

export function waitsOf({ clock }: PartitionProcessor, actor: Actor | undefined): ActorWait[] {
  return actor === undefined ? [] : waits(actor, clock).take(WAITS_MAX).toArray();
}

function* waits(actor: Actor, clock: PartitionProcessor["clock"]): Generator<ActorWait> {
  const [nowMs, servedMs] = [clock.nowMs(), clock.servedMs()];
  const wait = (kind: ActorWait["kind"], name: string, rootSeq: number, inMs: number) => {
    const root = actor.handlers.get(rootSeq)?.root.envelope;
    // The time may be beyond the range of a date, because some agents pass the largest number to mean "never". Such a time is reported as 0.
    const untilMs = nowMs + inMs <= DATE_MS_MAX ? Math.round(nowMs + inMs) : 0;
    return { kind, name, messageId: root === undefined ? "" : headOf(root).id, untilMs };
  };
  const { phase, waitsFor } = actor;
  if (phase.kind === "backoff") {
    const isRetry = waitsFor === undefined;
    yield wait(
      isRetry ? "retry" : "mailbox",
      "",
      0,
      isRetry ? phase.retryAtMs - servedMs : Infinity,
    );
  }
  if (actor.creditWait !== undefined) yield wait("mailbox", actor.creditWait.agent, 0, Infinity);
  for (const { root, rootSeq } of actor.handlers.values()) {
    yield wait("handler", headOf(root.envelope).sender, rootSeq, Infinity);
  }
  for (const { request, task, rootSeq, deadlineMs } of actor.asks.values()) {
    const name = request ? headOf(request.envelope).receiver : task && queueNameOf(task.envelope);
    const kind = request ? "http" : task ? "task" : "reply";
    yield wait(kind, name ?? "", rootSeq, deadlineMs - servedMs);
  }
  for (const { id, rootSeq, dueMs } of actor.timers.values()) {
    yield wait("timer", String(id), rootSeq, dueMs - clock.elapsedMs());
  }
}

function headOf(envelope: Buffer): Record<"id" | "sender" | "receiver", string> {
  const { id, sender, receiver, extensions } = envelopeParts(envelope, 0);
  return {
    id: envelope.toString("utf8", id, sender),
    sender: envelope.toString("utf8", sender, receiver),
    receiver: envelope.toString("utf8", receiver, extensions),
  };
}
