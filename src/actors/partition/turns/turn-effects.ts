/** Applies the effects of a turn to the partition's state, in live processing and in recovery. */
import type { SendRouter } from "../mail/mail.ts";
import { ownCopyOf, uint16At, uint32At } from "../../../base/bytes.ts";
import { invariant } from "../../../base/assert.ts";
import { supports } from "../../../base/cluster-version.ts";
import {
  EFFECT_ASK,
  EFFECT_ASK_AT_TIMEOUT,
  EFFECT_ASK_HEADER_BYTES,
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_AT_SHORT,
  EFFECT_DESTROY,
  EFFECT_EMIT,
  EFFECT_FUEL,
  EFFECT_HANDLER,
  EFFECT_HANDLER_END,
  EFFECT_HANDLER_HEADER_BYTES,
  EFFECT_KEYED_HEADER_BYTES,
  EFFECT_REPLY,
  EFFECT_SEND,
  EFFECT_SEND_HEADER_BYTES,
  EFFECT_SHORT_REQUEST,
  EFFECT_STATE_DELETE,
  EFFECT_STATE_PUT,
  EFFECT_TIMER_AT_DELAY,
  EFFECT_TIMER_AT_EVERY,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_CANCEL,
  EFFECT_TIMER_HEADER_BYTES,
  EFFECT_TIMER_SET,
  HANDLER_DONE,
  HANDLER_REFUSED,
  sentMessages,
} from "../../message/effects.ts";
import { isStub } from "../../message/content-parts.ts";
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import {
  AT_CORRELATION,
  envelopeFlags,
  envelopeParts,
  receiverOf,
} from "../../message/envelope.ts";
import { cancelledAskOf } from "../../message/http-parts.ts";
import { type NodeService, servedByNode } from "../../message/served-by-node.ts";
import { PROGRESS_ADDRESS } from "../../message/task-headers.ts";
import type { Actor, Handler, PendingAsk } from "../state/actor.ts";
import { setCancellation } from "../state/ask-cancellation.ts";
import { clearTimer } from "../state/fired-timers.ts";
import { newTask } from "../state/pending-task.ts";
import { cancelWait } from "../state/unhandled-events.ts";
import { endHandler, failHandler, handlerAt, keepFailedRetry } from "./open-handlers.ts";
import type { BrokenPromise } from "./open-handlers.ts";
import { timeoutCounter } from "./turn-usage.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { countFlagFailure, countFuel, countOutcome } from "../state/flags/flag-counting.ts";

export interface AppliedEffects {
  readonly sends: number;
  readonly events: number;
  /** Other handlers that the turn has ended without the expected reply, with the failures to send instead. */
  readonly broken: readonly BrokenPromise[];
}

const NONE: readonly BrokenPromise[] = [];

/** Applies a turn's effects in order. `own` is the handler that the turn belongs to. */
export function applyEffects(
  state: PartitionState,
  actor: Actor,
  own: Handler,
  nowMs: number,
  bytes: Buffer,
  from: number,
  to: number,
  router: SendRouter,
): AppliedEffects {
  let handler = own;
  let sends = 0;
  let events = 0;
  let broken = NONE;
  for (let at = from; at < to; at += uint32At(bytes, at)) {
    switch (bytes[at + EFFECT_AT_KIND]) {
      case EFFECT_SEND:
        sends++;
        // A part of a reply for a client is not routed. The client reads it from the log, as a subscriber.
        if ((envelopeFlags(bytes, at + EFFECT_SEND_HEADER_BYTES) & FLAG_CLIENT) === 0) {
          // Counts a reentrant agent as one that may wait for the receiver, because its handlers can await a message that answers a plain send.
          const { reentrant } = actor.revision.manifest;
          actor.agent.sent.count(bytes, at + EFFECT_SEND_HEADER_BYTES, state.agents, reentrant);
          routeSend(bytes, at, EFFECT_SEND_HEADER_BYTES, router);
        }
        break;
      case EFFECT_ASK:
      case EFFECT_SHORT_REQUEST:
        sends++;
        applyAsk(state, actor, handler.rootSeq, nowMs, bytes, at, router);
        break;
      case EFFECT_REPLY:
        sends++;
        handler.replied = true;
        applyReply(state, actor, handler, nowMs, bytes, at, router);
        break;
      case EFFECT_STATE_PUT:
      case EFFECT_STATE_DELETE:
        applyState(state, actor, bytes, at);
        break;
      case EFFECT_EMIT:
        events++;
        if (actor.flags !== undefined) countOutcome(actor.flags, bytes, at);
        break;
      case EFFECT_FUEL:
        countFuel(actor, bytes, at);
        break;
      case EFFECT_TIMER_SET:
        applyTimer(state, actor, handler.rootSeq, bytes, at);
        break;
      case EFFECT_TIMER_CANCEL:
        clearTimer(state, actor, bytes.readBigUInt64LE(at + EFFECT_TIMER_AT_ID));
        break;
      case EFFECT_DESTROY:
        if (!actor.isEnding) actor.endDeadline = undefined;
        actor.isEnding = true;
        break;
      case EFFECT_HANDLER:
        handler = handlerAt(actor.handlers, own, bytes, at);
        break;
      case EFFECT_HANDLER_END: {
        const ended = applyEnd(state, actor, own, nowMs, bytes, at);
        if (ended !== undefined) broken = [...broken, ended];
        break;
      }
      default:
        invariant(false, "an effect has a known kind");
    }
  }
  if (state.contents.outgoing.size > 0) {
    for (const envelope of sentMessages(bytes, from, to))
      if (isStub(bytes, envelope)) state.contents.end(bytes, envelope);
  }
  return { sends, events, broken };
}

function routeSend(bytes: Buffer, at: number, header: number, router: SendRouter): void {
  const envelope = at + header;
  const hash = uint32At(bytes, at + EFFECT_AT_NUMBER);
  router.route(bytes, at, envelope, uint32At(bytes, envelope), hash);
}

function applyAsk(
  state: PartitionState,
  actor: Actor,
  rootSeq: number,
  nowMs: number,
  bytes: Buffer,
  at: number,
  router: SendRouter,
): void {
  const envelope = at + EFFECT_ASK_HEADER_BYTES;
  const number = Number(bytes.readBigUInt64LE(envelope + AT_CORRELATION));
  const deadlineMs = state.servedMs + bytes.readDoubleLE(at + EFFECT_ASK_AT_TIMEOUT);
  const service = serviceOf(state, bytes, envelope);
  if (service === "http") {
    const copy = wholeCopyOf(state, bytes, envelope);
    const isShort = bytes[at + EFFECT_AT_KIND] === EFFECT_SHORT_REQUEST;
    const turnNowMs = supports(state.clusterVersion, "timedCallKeys") ? nowMs : undefined;
    const request = { envelope: copy, isShort, mayHaveLeft: false, turnNowMs };
    const call = state.addAsk(number, actor, rootSeq, deadlineMs, request);
    setCancellation(call, state.clusterVersion, copy, 0, false);
    router.request(call);
    const cancelled = cancelledAskOf(copy.subarray(envelopeParts(copy, 0).content));
    if (cancelled !== undefined) cancelWait(state, actor, cancelled, nowMs);
    return;
  }
  const ask = state.addAsk(number, actor, rootSeq, deadlineMs);
  setCancellation(ask, state.clusterVersion, bytes, envelope, service === undefined);
  if (service === "task")
    state.addTask(ask, newTask(wholeCopyOf(state, bytes, envelope), state.servedMs, nowMs));
  else if (service === "progress") watchProgress(state, ask, receiverOf(bytes, envelope));
  if (service !== undefined) return;
  const receiver = state.agents.get(actor.agent.sent.count(bytes, envelope, state.agents, true));
  if (receiver?.canary !== undefined) {
    const { receiver: from, extensions: to } = envelopeParts(bytes, envelope);
    ask.countTimeout = timeoutCounter(state, receiver, bytes.toString("latin1", from, to));
  }
  routeSend(bytes, at, EFFECT_ASK_HEADER_BYTES, router);
}

/** Before the cluster has tasks, their asks are routed like others, and find no agent. */
function serviceOf(state: PartitionState, bytes: Buffer, offset: number): NodeService | undefined {
  const service = servedByNode(bytes, offset);
  const needsTasks = service === "task" || service === "progress";
  return needsTasks && !supports(state.clusterVersion, "tasks") ? undefined : service;
}

function wholeCopyOf(state: PartitionState, bytes: Buffer, offset: number): Buffer {
  const copy = isStub(bytes, offset)
    ? state.contents.end(bytes, offset)?.envelope
    : ownCopyOf(bytes, offset, uint32At(bytes, offset));
  invariant(copy !== undefined, "a logged request has its parts");
  return copy;
}

function watchProgress(
  state: PartitionState,
  { actor, number }: PendingAsk,
  address: string,
): void {
  const [task, seen] = address.slice(PROGRESS_ADDRESS.length).split("-").map(Number);
  const watched = actor.asks.get(task!);
  if (watched?.task === undefined) return;
  watched.task.watcher = { ask: number, seen: Number.isSafeInteger(seen) ? seen! : 0 };
  state.local.tasks?.watched(watched);
}

function applyReply(
  state: PartitionState,
  actor: Actor,
  handler: Handler,
  nowMs: number,
  bytes: Buffer,
  at: number,
  router: SendRouter,
): void {
  const envelope = at + EFFECT_SEND_HEADER_BYTES;
  if ((envelopeFlags(bytes, envelope) & FLAG_CLIENT) === 0) {
    routeSend(bytes, at, EFFECT_SEND_HEADER_BYTES, router);
    return;
  }
  const end = envelope + uint32At(bytes, envelope);
  const copy = ownCopyOf(bytes, envelope, end - envelope);
  keepFailedRetry(state, actor, handler, copy, nowMs);
  state.completeClient(handler.root, { kind: "reply", envelope: copy }, actor.turns.lastSequence);
}

function applyState(state: PartitionState, actor: Actor, bytes: Buffer, at: number): void {
  const keyAt = at + EFFECT_KEYED_HEADER_BYTES;
  const valueAt = keyAt + uint16At(bytes, at + EFFECT_AT_SHORT);
  const key = bytes.toString("latin1", keyAt, valueAt);
  const isPut = bytes[at + EFFECT_AT_KIND] === EFFECT_STATE_PUT;
  const valueEnd = valueAt + uint32At(bytes, at + EFFECT_AT_NUMBER);
  const value = isPut ? ownCopyOf(bytes, valueAt, valueEnd - valueAt) : undefined;
  state.putState(actor, key, value);
}

function applyEnd(
  state: PartitionState,
  actor: Actor,
  own: Handler,
  nowMs: number,
  bytes: Buffer,
  at: number,
): BrokenPromise | undefined {
  const handler = handlerAt(actor.handlers, own, bytes, at);
  const how = uint16At(bytes, at + EFFECT_AT_SHORT);
  if (how === HANDLER_DONE) return endHandler(state, actor, handler);
  countFlagFailure(actor);
  const reasonAt = at + EFFECT_HANDLER_HEADER_BYTES;
  const reasonEnd = reasonAt + uint32At(bytes, at + EFFECT_AT_NUMBER);
  const reason = state.local.mapTrace(actor.revision, bytes.toString("utf8", reasonAt, reasonEnd));
  const code = how === HANDLER_REFUSED ? "AGENT_REFUSED" : "AGENT_FAILED";
  return failHandler(state, actor, handler, { code, reason }, 1, nowMs);
}

function applyTimer(
  state: PartitionState,
  actor: Actor,
  rootSeq: number,
  bytes: Buffer,
  at: number,
): void {
  const payloadAt = at + EFFECT_TIMER_HEADER_BYTES;
  const payloadEnd = payloadAt + uint32At(bytes, at + EFFECT_AT_NUMBER);
  state.setTimer({
    id: bytes.readBigUInt64LE(at + EFFECT_TIMER_AT_ID),
    actor,
    rootSeq: uint16At(bytes, at + EFFECT_AT_SHORT) === 1 ? 0 : rootSeq,
    dueMs: state.time.entryMs + bytes.readDoubleLE(at + EFFECT_TIMER_AT_DELAY),
    everyMs: bytes.readDoubleLE(at + EFFECT_TIMER_AT_EVERY),
    payload: ownCopyOf(bytes, payloadAt, payloadEnd - payloadAt),
  });
}
