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
import type { PartitionStatus, SupervisorNode } from "../contract/node.ts";
import type { DeadLetter, StateEntry } from "../contract/actors.ts";
import type { OutdatedActors, OutdatedReason } from "../contract/agents.ts";
import type { StallLimits, StreamPosition } from "../contract/ingress.ts";
import type { RestoredActors } from "../contract/releases.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { KeptCounts } from "../contract/activity.ts";
import {
  actorInfo,
  type ActorsQuery,
  type AddressFilter,
  listActors,
  selects,
  statusOf,
  upgradeWaitsFor,
  waitsOf,
} from "./actor-views.ts";
import { hasUnfinishedRun } from "./apply-schedule.ts";
import { futileRetryRefusal } from "./intake/retry-admission.ts";
import { retryRefusal } from "./mail/over-quota.ts";
import type { QuotaQuery } from "./quota-reports.ts";
import type { ReplacementQuery } from "./replacement/replacements.ts";
import type { Actor } from "./state/actor.ts";
import type { ScheduleProgress } from "./state/agent-share.ts";
import type { DeadLetterRecord } from "./state/dead-letter-store.ts";
import type { UsageCounts } from "../agent/canary.ts";
import { sentOf } from "./state/outbox.ts";
import type { PartitionProcessor } from "./processor.ts";
import { flagGenerationOf } from "./state/flags/agent-flags.ts";
import type { FlagCounts } from "./state/flags/flag-test.ts";
import { countTimeout } from "./turns/turn-usage.ts";
import { waitingWork } from "./waiting-work.ts";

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
  | ActorsQuery
  /** Requests an `ActorWait` for each thing that the actor waits for. Nodes of earlier releases answer with undefined. */
  | { readonly kind: "waits"; readonly partition: number; readonly address: string }
  /** Requests the actor's `Stall`. Nodes of earlier releases answer with undefined. */
  | {
      readonly kind: "stall";
      readonly partition: number;
      readonly address: string;
      readonly limits: StallLimits;
    }
  /** Counts for a rollout that a caller has got no reply of the actor in time. Nodes of earlier releases ignore it. */
  | { readonly kind: "timed-out"; readonly partition: number; readonly address: string }
  /** Requests a `PartitionActivity`. Nodes of earlier releases answer with undefined. */
  | { readonly kind: "activity"; readonly partition: number }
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
  /** Missing unless the newest deployment was a restore, and after a checkpoint was loaded. */
  readonly restore?: RestoredActors | undefined;
  readonly boundsWayBack?: boolean;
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

export interface PartitionActivity {
  /** Leaves out the agents that the partition has never run. */
  readonly agents: readonly (KeptCounts &
    Pick<AgentShareInfo, "name" | "turnMetrics"> & { readonly sent: readonly CountOfAgent[] })[];
  readonly deadLetters: readonly CountOfAgent[];
}

type CountOfAgent = readonly [agent: string, count: number];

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
      | "stall"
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
      return listActors(processor, query);
    case "waits":
      return waitsOf(processor, state.actorByAddress(query.address));
    case "timed-out":
      countTimeout(state.actorByAddress(query.address));
      return undefined;
    case "activity":
      return activityOf(processor);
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
    case "dead-letters":
      return deadLetterPage(processor, query);
    case "dead-letter": {
      const record = state.deadLetters.get(query.seq);
      return (
        record && {
          ...deadLetter(processor, record),
          retryRefusal:
            futileRetryRefusal(processor, record.envelope) ?? retryRefusal(state, record.envelope),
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

function stateEntry(processor: PartitionProcessor, key: string, value: Buffer): StateEntry {
  return { key, value: Uint8Array.from(value), frame: processor.frames.stateFrameNo };
}

function deadLetterPage(
  processor: PartitionProcessor,
  query: Extract<Query, { kind: "dead-letters" }>,
): DeadLetter[] {
  // A message that was tried again, or whose handler was open, fails after later ones.
  return [...processor.state.deadLetters.values()]
    .filter(({ seq }) => seq > query.after)
    .sort((a, b) => a.seq - b.seq)
    .values()
    .map((record) => deadLetter(processor, record))
    .filter(({ message }) => selects(query, message.receiver))
    .take(query.max)
    .toArray();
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

function activityOf({ state }: PartitionProcessor): PartitionActivity {
  const used = [...state.agents.values()].filter((s) => s.actors.size + s.messagesHandled > 0);
  return {
    agents: used.map((share) => ({
      name: share.name,
      actors: share.actors.size,
      quarantinedActors: share.quarantined.size,
      failedUpgrades: share.failedUpgrades.size,
      memoryBytes: share.memoryBytes,
      messagesHandled: share.messagesHandled,
      messagesFailed: share.messagesFailed,
      turnMetrics: share.metrics?.values,
      sent: share.sent.receivers
        .filter(({ messages }) => messages > 0)
        .map(({ agent, messages }) => [agent, messages]),
    })),
    deadLetters: [...state.deadLetters.countByAgent],
  };
}

function agentShares(processor: PartitionProcessor, isBrief = false): AgentShareInfo[] {
  return [...processor.state.agents.values()].map((share) => ({
    name: share.name,
    actors: share.actors.size,
    memoryBytes: share.memoryBytes,
    ...countActors(isBrief ? [] : share.actors),
    messagesHandled: share.messagesHandled,
    messagesFailed: share.messagesFailed,
    suspended: share.suspended,
    revision: share.revision.id,
    generation: share.generation,
    canaryPercent: share.canary?.percent,
    usage: { stable: share.usage.stable.counts(), canary: share.usage.canary.counts() },
    boundsWayBack: share.boundsWayBack,
    restore: share.restoreOutcome?.report(),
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
  "actorsByRevision" | "pinnedByRevision" | "openHandlers" | "outdated"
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
  let openHandlers = 0;
  for (const actor of actors) {
    const { id, version } = actor.revision;
    openHandlers += actor.handlers.size;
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
  };
}

function outdatedReason(actor: Actor): OutdatedReason {
  const { phase, agent } = actor;
  if (phase.kind === "quarantined") {
    return phase.code === "UPGRADE_FAILED" ? "upgrade-failed" : "quarantined";
  }
  if (actor.failedUpgrade !== undefined) return "upgrade-failed";
  if (!actor.isOutdated) return "pinned";
  return upgradeWaitsFor(actor) ?? (agent.suspended === undefined ? "idle" : "suspended");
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
    const restarted = [...share.restarted].sort((a, b) => b.restartsTotal - a.restartsTotal);
    const others = share.actors.values().filter(({ restartsTotal }) => restartsTotal === 0);
    const shown = [...restarted, ...others.take(actorsMax)].slice(0, actorsMax);
    const { groups } = share.revision.manifest.supervision;
    return {
      kind: "agent",
      name: share.name,
      status: share.suspended === undefined ? "running" : "suspended",
      strategy: groups[0]?.strategy ?? "one_for_one",
      restarts: restarted.reduce((sum, actor) => sum + actor.restartsTotal, 0),
      omitted: share.actors.size - shown.length,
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
