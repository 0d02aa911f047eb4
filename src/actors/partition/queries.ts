/**
 * Answers queries about a partition's state. The worker's loop (shard.ts) sends an answer when the state that the
 * answer shows is durable.
 */
import { scheduledActor } from "../agent/scheduled-message.ts";
import type { Schedule } from "../agent/schedules.ts";
import { hashAddressText } from "../message/address.ts";
import { TAG_REPLY_WITH } from "../message/envelope-codes.ts";
import { decodeMessage, envelopeParts, findExtension } from "../message/envelope.ts";
import type { Peaks } from "../contract/observations.ts";
import type {
  ActorInfo,
  ActorStatus,
  DeadLetter,
  OutdatedActors,
  OutdatedReason,
  PartitionStatus,
  StateEntry,
  StreamPosition,
  SupervisorNode,
} from "../contract/kernel.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { hasUnfinishedRun } from "./apply-schedule.ts";
import { retryRefusal } from "./mail/over-quota.ts";
import type { QuotaQuery } from "./quota-reports.ts";
import type { ReplacementQuery } from "./replacement/replacements.ts";
import type { Actor } from "./state/actor.ts";
import type { ScheduleProgress } from "./state/agent-share.ts";
import type { DeadLetterRecord } from "./state/dead-letter-store.ts";
import type { UsageCounts } from "./state/usage.ts";
import { sentOf } from "./state/outbox.ts";
import type { PartitionProcessor } from "./processor.ts";
import { flagGenerationOf } from "./state/flags/agent-flags.ts";
import type { FlagCounts } from "./state/flags/flag-test.ts";
import { waitingWork } from "./waiting-work.ts";

/** Selects addresses. Nodes of earlier versions only know the prefix. */
export interface AddressFilter {
  readonly prefix: string;
  /** Name of the agent, in any namespace. */
  readonly agent?: string | undefined;
}

export type Query = Question & {
  /**
   * Lets a node answer without confirming that it still owns the partition, which saves a request to the storage. Only for
   * callers to which an outdated answer does no harm.
   */
  readonly allowsStale?: boolean;
};

/** Requests a checkpoint that needs nothing older (see checkpoint/renewal.ts). Needs cluster version 6. */
export interface RenewalQuery {
  readonly kind: "renew";
  readonly partition: number;
  /** The first query with this name sets the moment. */
  readonly name: string;
  readonly replacesPacks: boolean;
}

type Question =
  | RenewalQuery
  | { readonly kind: "renewal-obstacles"; readonly partition: number }
  | QuotaQuery
  | ReplacementQuery
  | { readonly kind: "actor"; readonly partition: number; readonly address: string }
  /** Asks whether the actor has an open handler that has not replied to the message with this `replyWith`. Needs cluster version 5. */
  | {
      readonly kind: "answers";
      readonly partition: number;
      readonly address: string;
      readonly stream: string;
    }
  /** Requests a `ListedSocket` for each WebSocket whose holder begins with `process`. Needs cluster version 5. */
  | { readonly kind: "sockets"; readonly partition: number; readonly process: string }
  /** Requests up to `max` actors whose addresses follow the address `after` in byte order. */
  | (AddressFilter & {
      readonly kind: "actors";
      readonly partition: number;
      readonly status: ActorStatus | undefined;
      readonly after: string;
      readonly max: number;
    })
  | {
      readonly kind: "state";
      readonly partition: number;
      readonly address: string;
      readonly key: string;
    }
  | {
      readonly kind: "states";
      readonly partition: number;
      readonly address: string;
      readonly prefix: string;
      readonly after: string;
      readonly max: number;
    }
  | (AddressFilter & {
      readonly kind: "dead-letters";
      readonly partition: number;
      readonly after: number;
      readonly max: number;
    })
  | { readonly kind: "dead-letter"; readonly partition: number; readonly seq: number }
  /** Requests an `AgentShareInfo` for each agent. `isBrief` leaves out the counts that need a pass over all actors. */
  | { readonly kind: "agents"; readonly partition: number; readonly isBrief?: boolean }
  /** Requests a `RehearsedActor` for each actor that was tried with the revision (see turns/rehearsals.ts). */
  | {
      readonly kind: "rehearse";
      readonly partition: number;
      readonly revision: number;
      readonly actorsMax: number;
    }
  /** Requests a `ScheduleShare` for each schedule whose actor is in the partition. */
  | { readonly kind: "schedules"; readonly partition: number }
  /** Requests the ids of the agent revisions that a recovery of the partition would need. */
  | { readonly kind: "revisions"; readonly partition: number }
  /** Requests the SHA-256 hashes of the blobs that the partition needs. */
  | { readonly kind: "blobs"; readonly partition: number }
  /** Requests the numbers of the messages that the partition has exchanged with other partitions. */
  | { readonly kind: "log-end"; readonly partition: number }
  /** Requests a `StreamPosition`: the partition's position in the stream that clients publish to. */
  | { readonly kind: "stream"; readonly partition: number }
  /** Requests the `WaitingWork` of a paused server. Needs cluster version 6. */
  | { readonly kind: "waiting"; readonly partition: number }
  | { readonly kind: "status"; readonly partition: number }
  | { readonly kind: "supervisor"; readonly partition: number; readonly actorsMax: number };

/** Facts about an agent's actors in one partition. */
export interface AgentShareInfo {
  readonly name: string;
  readonly actors: number;
  /** Counts the actors that have memory, by the agent revision that the memory belongs to. */
  readonly actorsByRevision: readonly (readonly [revision: number, actors: number])[];
  /** Counts the pinned actors among these. Nodes of earlier releases lack this field, `generation` and `usage`. */
  readonly pinnedByRevision?: readonly (readonly [revision: number, actors: number])[];
  readonly generation?: number;
  readonly canaryPercent?: number | undefined;
  /** Counts of a rollout's two versions, since this generation began or the partition was opened. */
  readonly usage?: { readonly stable: UsageCounts; readonly canary: UsageCounts };
  readonly openHandlers: number;
  readonly outdated: readonly OutdatedActors[];
  readonly messagesHandled: number;
  readonly messagesFailed: number;
  readonly suspended: string | undefined;
  readonly revision: number;
  /** Total size of the live instances' linear memory. */
  readonly memoryBytes: number;
  /** Histograms of the agent's turns, in the format of `TurnMetrics.values`. */
  readonly turnMetrics: Float64Array | undefined;
  /** Of the stable revision. Missing before its first turn, and from nodes of earlier releases. */
  readonly peaks?: Peaks | undefined;
  readonly flagGeneration?: number;
  /** Missing in a brief answer. */
  readonly flags?: readonly FlagCounts[] | undefined;
}

/** A schedule and its progress. */
export interface ScheduleShare extends ScheduleProgress {
  /** Name of the agent, in the form `namespace/name`. */
  readonly agent: string;
  readonly isAgentSuspended: boolean;
  readonly schedule: Schedule;
  /** Whether a run would overlap the previous one. Always false with `overlap: queue`, which spares the search. */
  readonly isBusy: boolean;
}

/** Maximum number of addresses that are listed for each group of outdated actors. */
export const OUTDATED_EXAMPLES_MAX = 3;

export type PartitionCounts = Omit<PartitionStatus, "worker" | "ready">;

// The partition keeps the UTF-8 bytes of state keys as latin1 strings: one character for each byte.

function storedKeyOf(key: string): string {
  return Buffer.from(key, "utf8").toString("latin1");
}

function keyOf(storedKey: string): string {
  return Buffer.from(storedKey, "latin1").toString("utf8");
}

type StateQuery = Exclude<
  Query,
  {
    kind:
      | "blobs"
      | "renew"
      | "renewal-obstacles"
      | "rehearse"
      | (QuotaQuery | ReplacementQuery)["kind"];
  }
>;

export function answerQuery(processor: PartitionProcessor, query: StateQuery): unknown {
  const { state } = processor;
  switch (query.kind) {
    case "actor": {
      const actor = state.actorByAddress(query.address);
      return actor && actorInfo(processor, actor);
    }
    case "waiting":
      return waitingWork(processor);
    case "answers":
      return isAnswering(state.actorByAddress(query.address), query.stream);
    case "sockets":
      return state.socketKeys.list((address) => state.actorByAddress(address), query.process);
    case "actors":
      return [...state.actors]
        .filter((a) => a.address > query.after && selects(query, a.address))
        .filter((a) => query.status === undefined || statusOf(a) === query.status)
        .sort((a, b) => (a.address < b.address ? -1 : 1))
        .slice(0, query.max)
        .map((actor) => actorInfo(processor, actor));
    case "state": {
      const value = state.actorByAddress(query.address)?.state.get(storedKeyOf(query.key));
      return value === undefined ? undefined : stateEntry(processor, query.key, value);
    }
    case "states": {
      const [prefix, after] = [storedKeyOf(query.prefix), storedKeyOf(query.after)];
      return [...(state.actorByAddress(query.address)?.state ?? [])]
        .filter(([key]) => key > after && key.startsWith(prefix))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .slice(0, query.max)
        .map(([key, value]) => stateEntry(processor, keyOf(key), value));
    }
    case "dead-letters": {
      const found: DeadLetter[] = [];
      for (const record of state.deadLetters.values()) {
        if (found.length === query.max) break;
        if (record.seq <= query.after) continue;
        const letter = deadLetter(processor, record);
        if (selects(query, letter.message.receiver)) found.push(letter);
      }
      return found;
    }
    case "dead-letter": {
      const record = state.deadLetters.get(query.seq);
      return (
        record && {
          ...deadLetter(processor, record),
          retryRefusal: retryRefusal(state, record.envelope),
        }
      );
    }
    case "agents":
      return agentShares(processor, query.isBrief);
    case "schedules":
      return scheduleShares(processor);
    case "revisions":
      return state.revisions.ids;
    case "log-end":
      return { partition: state.id, cursors: [...state.cursors], sent: sentOf(state) };
    case "stream": {
      const { incarnation, upTo, upToS, floor } = state.stream;
      return { incarnation, upTo, upToS, floor } satisfies StreamPosition;
    }
    case "status":
      return partitionCounts(processor);
    case "supervisor":
      return supervisorNode(processor, query.actorsMax);
  }
}

function statusOf(actor: Actor): ActorStatus {
  if (actor.phase.kind === "idle" && actor.handlers.size > 0) return "open";
  return actor.phase.kind === "running" ? "ready" : actor.phase.kind;
}

function actorInfo(processor: PartitionProcessor, actor: Actor): ActorInfo {
  const { phase } = actor;
  return {
    address: actor.address,
    partition: processor.id,
    status: statusOf(actor),
    ...(phase.kind === "quarantined" && { reason: `${phase.code}: ${phase.reason}` }),
    version: actor.revision.version,
    isPinned: actor.pin !== undefined,
    upgradeFailure: actor.failedUpgrade,
    restorableUntilMs: actor.restorePoint?.untilMs,
    turns: actor.turnsTotal,
    mailboxMessages: actor.pendingMessages,
    stateKeys: actor.state.size,
    stateBytes: actor.stateBytes,
    timers: actor.timers.size,
    attempts: actor.next()?.attempts ?? 0,
    restarts: actor.restartsTotal,
    memoryBytes: actor.live?.memoryBytes ?? 0,
    frame: processor.frames.stateFrameNo,
  };
}

function stateEntry(processor: PartitionProcessor, key: string, value: Buffer): StateEntry {
  return { key, value: Uint8Array.from(value), frame: processor.frames.stateFrameNo };
}

function deadLetter(processor: PartitionProcessor, record: DeadLetterRecord): DeadLetter {
  return {
    id: `${String(processor.id)}-${String(record.seq)}`,
    message: decodeMessage(record.envelope, 0),
    code: record.code as ErrorCode,
    reason: record.reason,
    attempts: record.attempts,
    atMs: record.atMs,
    partition: processor.id,
  };
}

function selects({ prefix, agent }: AddressFilter, address: string): boolean {
  return address.startsWith(prefix) && (agent === undefined || address.split("/", 2)[1] === agent);
}

function agentShares(processor: PartitionProcessor, isBrief = false): AgentShareInfo[] {
  return [...processor.state.agents.values()].map((share) => ({
    name: share.name,
    actors: share.actors.size,
    ...countActors(isBrief ? [] : share.actors),
    messagesHandled: share.messagesHandled,
    messagesFailed: share.messagesFailed,
    suspended: share.suspended,
    revision: share.revision.id,
    generation: share.generation,
    canaryPercent: share.canary?.percent,
    usage: structuredClone(share.usage),
    turnMetrics: share.metrics?.values,
    peaks: share.peaks?.revision === share.revision.id ? structuredClone(share.peaks) : undefined,
    flagGeneration: flagGenerationOf(share),
    flags: isBrief ? undefined : share.flags?.tests.map(({ counts }) => structuredClone(counts)),
  }));
}

function scheduleShares({ id, state }: PartitionProcessor): ScheduleShare[] {
  return [...state.agents.values()].flatMap(({ name: agent, revision, schedules, suspended }) => {
    const here = revision.manifest.schedules.filter(
      (schedule) => state.destinationOf(hashAddressText(scheduledActor(agent, schedule))) === id,
    );
    return here.map((schedule) => ({
      agent,
      schedule,
      isAgentSuspended: suspended !== undefined,
      isBusy: (schedule.overlap ?? "queue") !== "queue" && hasUnfinishedRun(state, agent, schedule),
      ...schedules.get(schedule.name)!,
    }));
  });
}

type ActorCounts = Pick<
  AgentShareInfo,
  "actorsByRevision" | "pinnedByRevision" | "openHandlers" | "outdated" | "memoryBytes"
>;

interface OutdatedGroup {
  readonly version: string;
  readonly reason: OutdatedReason;
  actors: number;
  readonly examples: string[];
}

/**
 * Computes all counts in one pass over the actors. An agent may have a million actors, and each scrape of the metrics
 * calls this function.
 */
function countActors(actors: Iterable<Actor>): ActorCounts {
  const byRevision = new Map<number, number>();
  const pinned = new Map<number, number>();
  const outdated: OutdatedGroup[] = [];
  let [openHandlers, memoryBytes] = [0, 0];
  for (const actor of actors) {
    const { id, version } = actor.revision;
    openHandlers += actor.handlers.size;
    memoryBytes += actor.live?.memoryBytes ?? 0;
    if (actor.hasMemory) byRevision.set(id, (byRevision.get(id) ?? 0) + 1);
    if (actor.hasMemory && actor.pin !== undefined) pinned.set(id, (pinned.get(id) ?? 0) + 1);
    if (!actor.isOutdated && id === actor.agent.assignedTo(actor).id) continue;
    const reason = outdatedReason(actor);
    let group = outdated.find((g) => g.version === version && g.reason === reason);
    if (group === undefined) {
      group = { version, reason, actors: 0, examples: [] };
      outdated.push(group);
    }
    group.actors++;
    if (group.examples.length < OUTDATED_EXAMPLES_MAX) group.examples.push(actor.address);
  }
  return {
    actorsByRevision: [...byRevision],
    pinnedByRevision: [...pinned],
    openHandlers,
    outdated,
    memoryBytes,
  };
}

function outdatedReason(actor: Actor): OutdatedReason {
  const { phase, agent } = actor;
  if (phase.kind === "quarantined") {
    return phase.code === "UPGRADE_FAILED" ? "upgrade-failed" : "quarantined";
  }
  if (actor.failedUpgrade !== undefined) return "upgrade-failed";
  if (!actor.isOutdated) return "pinned";
  if (actor.isBusy) return actor.handlers.size > 0 ? "open-handler" : "timers";
  return agent.suspended === undefined ? "idle" : "suspended";
}

function partitionCounts(processor: PartitionProcessor): PartitionCounts {
  const { state } = processor;
  return {
    partition: processor.id,
    epoch: processor.frames.epoch,
    frame: processor.frames.committedFrameNo,
    actors: state.actors.size,
    pendingMessages: state.pending,
    deadLetters: state.deadLetters.size,
    turns: state.turns,
    turnsFailed: state.turnsFailed,
    turnsReplayed: processor.turnsReplayed,
    recoveredPending: processor.recoveredPending,
    sinceOpened: processor.counts,
  };
}

function supervisorNode(processor: PartitionProcessor, actorsMax: number): SupervisorNode {
  const { state } = processor;
  const agents = [...state.agents.values()].map((share): SupervisorNode => {
    const actors = [...share.actors].sort((a, b) => b.restartsTotal - a.restartsTotal);
    const shown = actors.slice(0, actorsMax);
    const { groups } = share.revision.manifest.supervision;
    return {
      kind: "agent",
      name: share.name,
      status: share.suspended === undefined ? "running" : "suspended",
      strategy: groups[0]?.strategy ?? "one_for_one",
      restarts: actors.reduce((sum, actor) => sum + actor.restartsTotal, 0),
      omitted: actors.length - shown.length,
      children: shown.map((actor) => ({
        kind: "actor",
        name: actor.address,
        status: statusOf(actor),
        restarts: actor.restartsTotal,
        children: [],
        omitted: 0,
      })),
    };
  });
  return {
    kind: "partition",
    name: String(processor.id),
    status: "running",
    restarts: agents.reduce((sum, agent) => sum + agent.restarts, 0),
    children: agents,
    omitted: 0,
  };
}

function isAnswering(actor: Actor | undefined, replyWith: string): boolean {
  return [...(actor?.handlers.values() ?? [])].some(({ replied, root: { envelope } }) => {
    const { extensions, content } = envelopeParts(envelope, 0);
    const own = findExtension(envelope, extensions, content, TAG_REPLY_WITH);
    return !replied && own?.toString() === replyWith;
  });
}
