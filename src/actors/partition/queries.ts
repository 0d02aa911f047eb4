/** Answers queries about a partition's state. The worker sends an answer once the state in it is durable. */
import { sum } from "../../base/collections/long-lists.ts";
import { scheduledActor } from "../agent/scheduled-message.ts";
import { hashAddressText } from "../message/address.ts";
import { decodeMessage, receiverOf } from "../message/envelope.ts";
import type { SupervisorNode } from "../contract/node.ts";
import type { DeadLetter } from "../contract/actors.ts";
import type { OutdatedReason } from "../contract/agents.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { ReadingKind } from "./actor-queries.ts";
import { selects, statusOf, upgradeWaitsFor } from "./actor-views.ts";
import { hasUnfinishedRun } from "./apply-schedule.ts";
import { futileRetryRefusal } from "./intake/retry-admission.ts";
import { retryRefusal } from "./mail/over-quota.ts";
import { standInsOf } from "./sleep/stand-ins.ts";
import type { Actor } from "./state/actor.ts";
import type { AgentShare } from "./state/agent-share.ts";
import { type StandIn, TRAIT } from "./state/agent-sleepers.ts";
import type { DeadLetterRecord } from "./state/dead-letter-store.ts";
import { sentOf } from "./state/outbox.ts";
import { mustRestore } from "./state/pending-restore.ts";
import type { PartitionProcessor } from "./processor.ts";
import { flagGenerationOf } from "./state/flags/agent-flags.ts";
import type { PartitionState } from "./state/partition-state.ts";
import { censusOf, oldestTasks, queuesOf } from "./tasks/task-views.ts";
import { countTimeout } from "./turns/turn-usage.ts";
import type {
  AgentShareInfo,
  CommandKind,
  PartitionActivity,
  PartitionCounts,
  Query,
  QueryAnswers,
  QueryKind,
  ScheduleShare,
} from "./query-protocol.ts";

/** Maximum number of addresses that are listed for each group of outdated actors. */
export const OUTDATED_EXAMPLES_MAX = 3;

/** The query kinds that need more than the partition's processor. The worker answers these itself. */
export type WorkerQueryKind =
  | Exclude<CommandKind, "timed-out">
  | "blobs"
  | "next-work"
  | "quota-use"
  | "rehearse"
  | "renewal-obstacles"
  | "replaceable"
  | "stall"
  | "status"
  | "task-poll";

type StateKind = Exclude<QueryKind, WorkerQueryKind | ReadingKind>;

const ANSWERS: {
  [K in StateKind]: (processor: PartitionProcessor, query: Query<K>) => QueryAnswers[K];
} = {
  sockets: ({ state }, { process }) =>
    state.socketKeys.list((address) => state.actorByAddress(address), process),
  "timed-out": ({ state }, { address }) => {
    countTimeout(state.actorByAddress(address));
  },
  activity: activityOf,
  "dead-letters": deadLetterPage,
  "dead-letter": (processor, { seq }) => {
    const { state } = processor;
    const record = state.deadLetters.get(seq);
    return (
      record && {
        ...deadLetter(processor, record),
        retryRefusal:
          futileRetryRefusal(processor, record.envelope) ?? retryRefusal(state, record.envelope),
      }
    );
  },
  agents: (processor, { isBrief, only }) => agentShares(processor, isBrief, only),
  schedules: scheduleShares,
  revisions: ({ state }) => state.revisions.ids,
  "log-end": ({ state }) => ({
    partition: state.id,
    cursors: [...state.cursors],
    sent: sentOf(state),
    unfinished: state.contents.unfinished,
  }),
  stream: ({ state }) => {
    const { incarnation, upTo, upToS, floor } = state.stream;
    return { incarnation, upTo, upToS, floor };
  },
  queues: queuesOf,
  tasks: oldestTasks,
  "task-census": censusOf,
  supervisor: (processor, { actorsMax }) => supervisorNode(processor, actorsMax),
};

/** Returns undefined for an unknown kind, which a node of a later release may send. */
export function answerQuery<K extends StateKind>(
  processor: PartitionProcessor,
  query: Query<K>,
): QueryAnswers[K] | undefined {
  return query.kind in ANSWERS ? ANSWERS[query.kind](processor, query) : undefined;
}

function deadLetterPage(processor: PartitionProcessor, query: Query<"dead-letters">): DeadLetter[] {
  const { after, max, bytesMax = Infinity } = query;
  // The store is not in `seq` order, because a message that was retried, or whose handler stayed open, can fail after later messages.
  const records = [...processor.state.deadLetters.values()]
    .filter(({ seq, envelope }) => seq > after && selects(query, receiverOf(envelope)))
    .sort((a, b) => a.seq - b.seq);
  const letters: DeadLetter[] = [];
  let bytes = 0;
  for (const record of records.slice(0, max)) {
    const letter = deadLetter(processor, record);
    letters.push(letter);
    bytes += letter.message.content.length;
    if (bytes >= bytesMax) break;
  }
  return letters;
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
  const used = [...state.agents.values()].filter((s) => s.actorCount + s.messagesHandled > 0);
  return {
    agents: used.map((share) => ({
      name: share.name,
      actors: share.actorCount,
      quarantinedActors: share.quarantined.size,
      failedUpgrades:
        share.failedUpgrades.size +
        countSleepers(state, share, TRAIT.failedUpgrade, hasFailedUpgrade),
      actorsNearMemoryLimit:
        [...share.nearMemoryLimit].filter(isNearMemoryLimit).length +
        countSleepers(state, share, TRAIT.nearMemoryLimit, isNearMemoryLimit),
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

const hasFailedUpgrade = (actor: Actor): boolean => actor.failedUpgrade !== undefined;
const isNearMemoryLimit = (actor: Actor): boolean => actor.isNearMemoryLimit;

/** Counts the sleepers that fell asleep with the trait, and still have it after the deployments that they have missed. */
function countSleepers(
  state: PartitionState,
  share: AgentShare,
  trait: number,
  holds: (actor: Actor) => boolean,
): number {
  if (share.sleepers?.has(trait) !== true) return 0;
  return sum(standInsOf(state, share).map(({ actor, actors }) => (holds(actor) ? actors : 0)));
}

function agentShares(
  processor: PartitionProcessor,
  isBrief = false,
  only?: string,
): AgentShareInfo[] {
  const { agents } = processor.state;
  const shares = only === undefined ? [...agents.values()] : [agents.get(only) ?? []].flat();
  return shares.map((share) => ({
    name: share.name,
    actors: share.actorCount,
    memoryBytes: share.memoryBytes,
    ...(isBrief
      ? countActors([], [])
      : countActors(share.actors, standInsOf(processor.state, share))),
    messagesHandled: share.messagesHandled,
    messagesFailed: share.messagesFailed,
    suspended: share.suspended,
    revision: share.revision.id,
    generation: share.generation,
    canaryPercent: share.canary?.percent,
    usage: { stable: share.usage.stable.counts(), canary: share.usage.canary.counts() },
    boundsWayBack: share.boundsWayBack,
    hasEndedActors: share.hasEndedActors,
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

/** Counts in a single pass, because every metrics scrape calls this. */
function countActors(awake: Iterable<Actor>, standIns: readonly StandIn[]): ActorCounts {
  const byRevision = new Map<number, number>();
  const pinned = new Map<number, number>();
  const outdated = new Map<string, OutdatedGroup>();
  const count = (actor: Actor, actors: number, addresses?: readonly string[]): void => {
    const { id, version } = actor.revision;
    if (actor.hasMemory) byRevision.set(id, (byRevision.get(id) ?? 0) + actors);
    if (actor.hasMemory && actor.pin !== undefined) pinned.set(id, (pinned.get(id) ?? 0) + actors);
    if (!actor.isOutdated && id === actor.agent.assignedTo(actor).id) return;
    const reason = outdatedReason(actor);
    // Omits idle actors whose restore is due: the background wakes restore them soon.
    if (reason === "idle" && mustRestore(actor)) return;
    const group = outdated.getOrInsert(`${reason} ${version}`, {
      version,
      reason,
      actors: 0,
      examples: [],
    });
    group.actors += actors;
    for (const address of addresses ?? [actor.address])
      if (group.examples.length < OUTDATED_EXAMPLES_MAX) group.examples.push(address);
  };
  let openHandlers = 0;
  for (const actor of awake) {
    openHandlers += actor.handlers.size;
    count(actor, 1);
  }
  for (const { actor, actors, cohort } of standIns)
    if (actors > 0) count(actor, actors, actors === cohort.actors ? cohort.examples : []);
  for (const { handlers } of new Set(standIns.map(({ cohort }) => cohort)))
    openHandlers += handlers;
  return {
    actorsByRevision: [...byRevision],
    pinnedByRevision: [...pinned],
    openHandlers,
    outdated: [...outdated.values()],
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

export function partitionCounts(processor: PartitionProcessor): PartitionCounts {
  const { state } = processor;
  return {
    partition: processor.id,
    epoch: processor.frames.epoch,
    frame: processor.frames.committedFrameNo,
    actors: state.actors.size + state.sleepers.count,
    sleepingActors: state.sleepers.count,
    indexBytes: sum(state.sleepers.index.parts.map(({ pack }) => pack.length)),
    pendingMessages: state.counters.pending,
    deadLetters: state.deadLetters.size,
    turns: state.counters.turns,
    turnsFailed: state.counters.turnsFailed,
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
      omitted: share.actorCount - shown.length,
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
