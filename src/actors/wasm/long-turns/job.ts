/** A long turn and its actor as plain data, so that another thread can run the turn. */
import { asBuffer, copyOf } from "../../../base/bytes.ts";
import {
  Actor,
  Handler,
  type RootMessage,
  withoutLargeContent,
  newAsk,
} from "../../partition/state/actor.ts";
import { AgentShare } from "../../partition/state/agent-share.ts";
import { PendingMessage } from "../../partition/state/pending-message.ts";
import { TurnLog } from "../../partition/state/turn-index.ts";
import { HostFailure } from "../../partition/turns/host-failures.ts";
import { TURN_LEFT_OPEN } from "../../partition/turns/turn-batch.ts";
import type { LongTurn, LongTurnResult, TurnBatch } from "../../partition/turns/turn-batch.ts";
import type { TravellingMemory } from "../instance.ts";
import type { LoadedModule } from "../loaded-module.ts";
import { ActorFlags, type Variant, variantsNow } from "../../partition/state/flags/actor-flags.ts";

const NO_BYTES = Buffer.alloc(0);

export interface LongTurnJob extends Pick<LongTurn, "nowMs" | "seed" | "sendNo" | "revision"> {
  readonly idPrefix: Uint8Array;
  readonly message: Pick<PendingMessage, "seq" | "flags" | "bytes" | "logPosition" | "rootSeq">;
  readonly actor: ActorData;
}

export interface LongTurnRequest {
  readonly job: LongTurnJob;
  readonly memory: TravellingMemory;
  /** Index of the module in the thread's cache. The thread keeps the module until a later request sends another module for the same index. */
  readonly moduleSlot: number;
  /** Undefined if the thread already has the module in `moduleSlot`. */
  readonly module: LoadedModule | undefined;
}

/** The parts of an actor that host calls read. */
interface ActorData extends Pick<Actor, "address" | "hash" | "stateBytes" | "timersFired"> {
  readonly state: ReadonlyMap<string, Uint8Array>;
  readonly handlers: readonly { readonly root: RootMessage; readonly replied: boolean }[];
  readonly asks: readonly number[];
  readonly timers: readonly bigint[];
  readonly inboxMessages: number;
  readonly agent: Pick<AgentShare, "revision" | "pendingBytes">;
  readonly variants: readonly Variant[];
}

export interface LongTurnOutcome extends Omit<LongTurnResult, "memory"> {
  /** The actor's memory after the turn. After a failed turn, it has only the pages that were moved to the thread, and is undefined if none were. */
  readonly memory: TravellingMemory | undefined;
}

export function jobOf(turn: LongTurn): LongTurnJob {
  const { actor, message, revision, nowMs, seed, sendNo, idPrefix } = turn;
  const { seq, flags, logPosition, rootSeq } = message;
  const { address, hash, stateBytes, timersFired } = actor;
  // Copies the bytes, because a view would be sent with the whole buffer to which it belongs.
  const state = [...actor.state].map(
    ([key, value]) => [key, copyOf(value, 0, value.length)] as const,
  );
  return {
    revision,
    nowMs,
    seed,
    sendNo,
    idPrefix,
    message: { seq, flags, bytes: message.ownBytes(copyOf), logPosition, rootSeq },
    actor: {
      address,
      hash,
      stateBytes,
      timersFired,
      state: new Map(state),
      handlers: [...actor.handlers.values()].map(({ root, replied }) => ({
        root: withoutLargeContent(root),
        replied,
      })),
      asks: [...actor.asks.keys()],
      timers: [...actor.timers.keys()],
      inboxMessages: actor.inbox.length,
      agent: { revision: actor.agent.revision, pendingBytes: actor.agent.pendingBytes },
      variants: variantsNow(actor),
    },
  };
}

/** Plans the turn as the only one of a batch. Returns its actor, which has no live memory yet. */
export function planAlone(batch: TurnBatch, job: LongTurnJob): Actor {
  const message = messageOf(job);
  const actor = actorOf(job);
  const idPrefix = asBuffer(job.idPrefix);
  const counter = { idPrefix, nextSendNo: job.sendNo, freeBytes: Infinity };
  batch.start(job.nowMs);
  batch.plan(actor, message, actor.handlers.get(message.rootSeq), job.seed, counter);
  return actor;
}

/** Returns the result of the batch's only turn, except for the actor's memory. */
export function outcomeOf(batch: TurnBatch): Omit<LongTurnResult, "memory"> {
  const { ring } = batch;
  const [from, to] = [batch.ringFrom[0]!, batch.ringTo[0]!];
  return {
    failure: batch.failures.get(0),
    incident: batch.incidents.get(0),
    open: batch.status[0] === TURN_LEFT_OPEN,
    digest: ring.digest(from, to),
    effects: ring.take(from, to),
    fuel: batch.fuel[0]!,
    tookMs: batch.tookMs[0]!,
    logs: batch.logs.map(({ level, text }) => ({ level, text })),
  };
}

/** Returns the outcome of a turn that has no result because the host, not the guest, has failed. */
export function withoutResult(thrown: unknown): LongTurnOutcome {
  const nothing = { open: false, effects: NO_BYTES, fuel: 0, tookMs: 0, logs: [] };
  return {
    ...nothing,
    hostFailure: new HostFailure(thrown).reason,
    failure: undefined,
    memory: undefined,
  };
}

function messageOf({ message }: LongTurnJob): PendingMessage {
  const bytes = asBuffer(message.bytes);
  const { seq, flags, logPosition, rootSeq } = message;
  return new PendingMessage(seq, flags, bytes, 0, bytes.length, logPosition, rootSeq);
}

/** Creates a stand-in for the job's actor, with just the data that host calls read during the turn. */
function actorOf({ actor: data, revision }: LongTurnJob): Actor {
  const share = new AgentShare(revision.agent, data.agent.revision);
  share.pendingBytes = data.agent.pendingBytes;
  const actor = new Actor(data.address, data.hash, share, new TurnLog());
  actor.revision = revision;
  actor.stateBytes = data.stateBytes;
  actor.timersFired = data.timersFired;
  actor.flags = Object.assign(new ActorFlags(), { variants: data.variants });
  for (const [key, value] of data.state) actor.state.set(key, asBuffer(value));
  for (const { root, replied } of data.handlers) {
    const envelope = asBuffer(root.envelope);
    actor.open(Handler.restored({ ...root, envelope }, replied));
  }
  // Host calls only count the asks, timers and messages, and compare them with the agent's limits.
  for (const number of data.asks) {
    actor.asks.set(number, newAsk(number, actor, 0, Infinity));
  }
  // Every timer looks like an interval in mid-tick (see `isHandlingTick`). So a timer that is still set while its message is handled counts as an interval.
  for (const id of data.timers) {
    actor.timers.set(id, { id, actor, rootSeq: 0, dueMs: Infinity, everyMs: 1, payload: NO_BYTES });
  }
  for (let i = 0; i < data.inboxMessages; i++) {
    actor.inbox.push(new PendingMessage(0, 0, NO_BYTES, 0, 0, -1, 0));
  }
  return actor;
}
