/** Answers the queries that may have to read sleeping actors. They wake no actor, and write nothing. */
import type { StateEntry } from "../contract/actors.ts";
import { type CallInDoubt, CALLS_LISTED_MAX, type WaitingWork } from "../contract/pause.ts";
import { TAG_REPLY_WITH } from "../message/envelope-codes.ts";
import { envelopeParts, findExtension } from "../message/envelope.ts";
import { isIdempotent } from "../message/http-parts.ts";
import { type AfterRestore, isOldCall } from "../message/old-work.ts";
import { queueNameOf, repeatsOldServer } from "../message/task-rules.ts";
import type { PendingAsk } from "./state/actor.ts";
import { actorInfo, listActors, listAddresses, waitsOf } from "./actor-views.ts";
import { listByActivity } from "./actors-by-activity.ts";
import type { PartitionProcessor } from "./processor.ts";
import type { Query, QueryAnswers } from "./query-protocol.ts";
import { BY_DUE_TIME, timePrefixOf } from "./state/index/index-keys.ts";
import type { BlobReading } from "./state/index/reading.ts";
import type { IndexPage } from "./state/index/sleeper-index.ts";
import { TIMER_DUE } from "./sleep/sleep-batch.ts";
import { findActor } from "./sleep/stand-ins.ts";
import type { Actor } from "./state/actor.ts";
import type { AgentShare } from "./state/agent-share.ts";
import type { PartitionState } from "./state/partition-state.ts";

export type ReadingKind =
  | "actor"
  | "actors"
  | "addresses"
  | "answers"
  | "state"
  | "states"
  | "waiting"
  | "waits";

const READINGS: {
  [K in ReadingKind]: (
    processor: PartitionProcessor,
    query: Query<K>,
  ) => BlobReading<QueryAnswers[K]>;
} = {
  *actor(processor, { address }) {
    const found = yield* findActor(processor.state, address);
    return found && actorInfo(processor, found);
  },
  actors: (processor, query) => (query.order ? listByActivity : listActors)(processor, query),
  addresses: listAddresses,
  *answers({ state }, { address, stream }) {
    return isAnswering((yield* findActor(state, address))?.actor, stream);
  },
  *state(processor, { address, key }) {
    const value = (yield* valuesOf(processor, address)).get(storedKeyOf(key));
    return value === undefined ? undefined : stateEntry(processor, key, value);
  },
  *states(processor, query) {
    const [prefix, after] = [storedKeyOf(query.prefix), storedKeyOf(query.after)];
    return [...(yield* valuesOf(processor, query.address))]
      .filter(([key]) => key > after && key.startsWith(prefix))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .slice(0, query.max)
      .map(([key, value]) => stateEntry(processor, keyOf(key), value));
  },
  waiting: waitingWork,
  *waits(processor, { address }) {
    return waitsOf(processor, (yield* findActor(processor.state, address))?.actor);
  },
};

export function isReading(query: Query): query is Query<ReadingKind> {
  return query.kind in READINGS;
}

export function readAnswer<K extends ReadingKind>(
  processor: PartitionProcessor,
  query: Query<K>,
): BlobReading<QueryAnswers[K]> {
  return READINGS[query.kind](processor, query);
}

function* valuesOf(
  { state }: PartitionProcessor,
  address: string,
): BlobReading<Map<string, Buffer>> {
  return (yield* findActor(state, address, true))?.actor.state ?? new Map();
}

// The partition keeps the UTF-8 bytes of state keys as latin1 strings: one character for each byte.

function storedKeyOf(key: string): string {
  return Buffer.from(key, "utf8").toString("latin1");
}

function keyOf(storedKey: string): string {
  return Buffer.from(storedKey, "latin1").toString("utf8");
}

function stateEntry(processor: PartitionProcessor, key: string, value: Buffer): StateEntry {
  return { key, value: Uint8Array.from(value), frame: processor.frames.stateFrameNo };
}

function isAnswering(actor: Actor | undefined, replyWith: string): boolean {
  return [...(actor?.handlers.values() ?? [])].some(({ replied, root: { envelope } }) => {
    const { extensions, content } = envelopeParts(envelope, 0);
    const own = findExtension(envelope, extensions, content, TAG_REPLY_WITH);
    return !replied && own?.toString() === replyWith;
  });
}

/** Matches an HTTP request's method and URL, without the query string. The log has at least the first `START_BYTES` of each request. */
const TO_SERVER = /^[A-Z]+ https?:[^ ?#]*/;
const START_BYTES = 256;

/** Counts the work of a partition that waits for the end of the pause. */
function* waitingWork({ state, clock, ports }: PartitionProcessor): BlobReading<WaitingWork> {
  const restore = ports.afterRestore();
  const elapsedMs = clock.elapsedMs();
  const listed: CallInDoubt[] = [];
  const sleepersDue = new Map<string, number>();
  for (const share of [...state.agents.values()])
    sleepersDue.set(share.name, yield* countDueSleepers(state, share, elapsedMs));
  const agents = [...state.agents.values()].map(({ name: agent, actors, sleepers }) => {
    const [messages, timersDue] = [sleepers?.totals.messages ?? 0, sleepersDue.get(agent) ?? 0];
    const counts = { agent, messages, timersDue, schedulesDue: 0, calls: 0, callsInDoubt: 0 };
    for (const { address: actor, inbox, timers, asks } of actors) {
      counts.messages += inbox.length;
      for (const { dueMs } of timers.values()) if (dueMs <= elapsedMs) counts.timersDue++;
      for (const ask of asks.values()) {
        const [request, isInDoubt] = callOf(ask, restore) ?? [];
        if (request === undefined) continue;
        counts.calls++;
        if (isInDoubt !== true) continue;
        counts.callsInDoubt++;
        if (listed.length < CALLS_LISTED_MAX) listed.push({ actor, request });
      }
    }
    return counts;
  });
  return { agents, callsInDoubt: listed };
}

/** Describes an HTTP call or a task, and says whether it will fail because the original server may have made it. */
function callOf(
  { request, task }: PendingAsk,
  restore: AfterRestore | undefined,
): [text: string, isInDoubt: boolean] | undefined {
  if (task !== undefined)
    return [`task ${queueNameOf(task.envelope)}`, repeatsOldServer(restore, task.envelope)];
  if (request === undefined) return undefined;
  const { envelope } = request;
  const { content } = envelopeParts(envelope, 0);
  const [text] = TO_SERVER.exec(envelope.toString("latin1", content, content + START_BYTES)) ?? [];
  const isOld = restore !== undefined && isOldCall(restore, envelope);
  return text === undefined ? undefined : [text, isOld && !isIdempotent(text)];
}

/** Keys that one read of the index counts. */
const COUNTED_KEYS = 4096;

/** Counts the sleepers whose first timer is due. Their other timers are not in the index. */
function* countDueSleepers(
  state: PartitionState,
  { sleepers }: AgentShare,
  nowMs: number,
): BlobReading<number> {
  if (sleepers === undefined || sleepers.nextDueMs > nowMs) return 0;
  const keyAt = (ms: number): string => timePrefixOf(sleepers.number, BY_DUE_TIME, ms);
  let count = 0;
  for (let from: string | undefined = keyAt(sleepers.nextDueMs); from !== undefined;) {
    const page: IndexPage = yield* state.sleepers.index.page(
      { from, to: keyAt(nowMs + 1) },
      COUNTED_KEYS,
    );
    count += page.entries.filter(({ value }) => value.equals(TIMER_DUE)).length;
    from = page.next;
  }
  return count;
}
