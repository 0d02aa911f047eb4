/**
 * Begins, ends and fails the handlers of actors. The host keeps the only list of open handlers. The host tells the
 * agent's code which handler a turn belongs to, and notifies the code when the host has ended a handler.
 *
 * 1. A handler ends in exactly one of two ways: it is done, or it has failed for good.
 * 2. If an open handler keeps an actor from taking new messages, the actor always has a reply, failure or timer to wait
 *    for.
 */
import { invariant } from "../../../base/assert.ts";
import { supports } from "../../../base/cluster-version.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { CANCELLED } from "../../message/cancellation.ts";
import {
  EFFECT_AT_KIND,
  EFFECT_HANDLER,
  EFFECT_HANDLER_AT_NUMBER,
  EFFECT_HANDLER_END,
  EFFECT_REPLY,
} from "../../message/effects.ts";
import {
  FLAG_CANCEL,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_TIMER,
  FLAG_WANTS_REPLY,
} from "../../message/envelope-codes.ts";
import { AT_CORRELATION, findHeader } from "../../message/envelope.ts";
import { isServerError, RESUME_HEADER, STREAM_MS_HEADER } from "../../message/web-headers.ts";
import { Handler, isHandlingTick, rootOf } from "../state/actor.ts";
import type { Actor } from "../state/actor.ts";
import { statusIn } from "../state/answered-webhooks.ts";
import { withLostCallback } from "../state/dead-letter-store.ts";
import {
  correlationOf,
  isAwaited,
  type PendingMessage,
  wasDeadLetter,
} from "../state/pending-message.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { isMailboxCode, isQuotaCode } from "../state/quota-use.ts";
import { recordCrash } from "../state/supervision.ts";
import { keepEvents } from "../state/unhandled-events.ts";

export interface HandlerFailure {
  readonly code: string;
  readonly reason: string;
}

/** A handler that has ended without the expected reply, and the failure that is sent instead of the reply. */
export interface BrokenPromise extends HandlerFailure {
  readonly handler: Handler;
}

/** Handler number that stands for all handlers of the actor in a cancel message. */
export const ALL_HANDLERS = 0;

const TICK_RETRY_MS = 60_000;

const NEVER_SETTLES_REASON = "the handler awaits something that no reply and no timer can settle";

const NO_REPLY: HandlerFailure = { code: "NO_REPLY", reason: "the handler ended without a reply" };

/**
 * Returns the handler that a turn belongs to, and opens or closes this handler. Must be called before the turn's effects
 * are applied. Otherwise the check for deadlocks would miss this handler when the actor sends an ask to itself.
 */
export function beginHandler(actor: Actor, message: PendingMessage, open: boolean): Handler {
  const handler = actor.handlers.get(message.rootSeq) ?? new Handler(message);
  if (open) actor.open(handler);
  else actor.close(handler);
  return handler;
}

/** Ends a handler that is done. If the handler has not sent the expected reply, returns the failure to send instead. */
export function endHandler(
  state: PartitionState,
  actor: Actor,
  handler: Handler,
): BrokenPromise | undefined {
  close(state, actor, handler);
  if (handler.replied || (handler.flags & FLAG_WANTS_REPLY) === 0) return undefined;
  const failure = handler.isCancelled ? CANCELLED : NO_REPLY;
  state.completeClient(handler.root, { kind: "failure", ...failure });
  return { handler, ...failure };
}

/**
 * Fails a handler for good. Removes the handler's asks and timers, and makes its message a dead letter. If the handler
 * has not replied, returns the failure to send instead of the reply.
 */
export function failHandler(
  state: PartitionState,
  actor: Actor,
  handler: Handler,
  { code: cause, reason }: HandlerFailure,
  attempts: number,
  atMs: number,
): BrokenPromise | undefined {
  const code = handler.isCancelled ? codeAfterCancellation(cause as ErrorCode) : cause;
  const envelope = letterOf(state, actor, handler, code);
  close(state, actor, handler);
  for (const ask of actor.asks.values()) {
    if (ask.rootSeq === handler.rootSeq) state.takeAsk(ask);
  }
  for (const timer of actor.timers.values()) {
    if (timer.rootSeq === handler.rootSeq) state.takeTimer(actor, timer.id);
  }
  const queued = Iterator.from(actor.answers).filter(({ rootSeq }) => rootSeq === handler.rootSeq);
  keepEvents(state, actor, queued, atMs, `its handler ended first: ${reason}`);
  const { root, replied } = handler;
  // With `quotaKeepsWork`, an ask that fails on a quota gets a dead letter too: earlier turns took effect, and its sender may have a reply or a timeout.
  const isAnswered = isAwaited(root.flags) && !supports(state.clusterVersion, "quotaKeepsWork");
  const record = envelope && { ...root, envelope, code, reason, attempts, atMs };
  if (record) state.keepDeadLetter(record, isAnswered, replied || wasDeadLetter(root.flags));
  if (replied) return undefined;
  // The turn that has failed its own handler ends it once more.
  handler.replied = true;
  state.completeClient(root, { kind: "failure", code, reason });
  return { handler, code, reason };
}

/** Makes a retried request a dead letter again if its response is cut off or has an error status, because no client sees that. Web frameworks send such a status instead of throwing. */
export function keepFailedRetry(
  state: PartitionState,
  actor: Actor,
  handler: Handler,
  reply: Buffer,
  atMs: number,
): void {
  if (!wasDeadLetter(handler.flags) || actor.agent.isEphemeral) return;
  if (!supports(state.clusterVersion, "lettersAfterReplies")) return;
  const status = statusIn(reply);
  const isCut = [RESUME_HEADER, STREAM_MS_HEADER].every((name) => findHeader(reply, 0, name));
  if (!isCut && !/^[45]\d\d$/.test(status)) return;
  const code = isCut || isServerError(status) ? "AGENT_FAILED" : "AGENT_REFUSED";
  const reason = `the response to the retry ${isCut ? "has exceeded streamMs" : `has the status ${status}`}`;
  state.keepDeadLetter({ ...handler.keep().root, code, reason, attempts: 1, atMs }, false, true);
}

/** Returns the code for the failure of a cancelled handler. With the code of an exception or a quota, the sender or an operator might retry the work. */
export function codeAfterCancellation(cause: ErrorCode): ErrorCode {
  const isOwn = cause === "AGENT_FAILED" || cause === "AGENT_REFUSED";
  return isOwn || isQuotaCode(cause) || isMailboxCode(cause) ? "MESSAGE_CANCELLED" : cause;
}

/** Whether a tick has failed only because a quota or mailbox is full. Such a tick must not be skipped, because the next one may be a month away. */
function isRefusedTick(state: PartitionState, code: string): boolean {
  return (
    (isQuotaCode(code) || isMailboxCode(code)) && supports(state.clusterVersion, "quotaKeepsWork")
  );
}

/** Returns the envelope of a failed handler's dead letter, if it gets one. A tick that throws gets none, because its interval goes on. */
function letterOf(
  state: PartitionState,
  actor: Actor,
  { root }: Handler,
  code: string,
): Buffer | undefined {
  const { envelope, flags } = root;
  if (actor.agent.isEphemeral) return undefined;
  if ((flags & FLAG_TIMER) === 0) return envelope;
  const timer = actor.timers.get(envelope.readBigUInt64LE(AT_CORRELATION));
  // A refused tick gets a dead letter only if its interval is long. The many letters of a short interval would evict all others.
  const isMissed = isRefusedTick(state, code) && (timer?.everyMs ?? 0) > TICK_RETRY_MS;
  if (isHandlingTick(timer) && !isMissed) return undefined;
  if (!supports(state.clusterVersion, "handlerLetters")) return undefined;
  // Marks the letter as not retriable, because the handler's first turn has already consumed the timer's callback.
  return actor.hasPromises ? withLostCallback(envelope) : envelope;
}

/** Fails all open handlers of an actor, or `only` one. Returns the failures to send instead of the expected replies. */
export function failHandlers(
  state: PartitionState,
  actor: Actor,
  failure: HandlerFailure,
  atMs: number,
  only = ALL_HANDLERS,
): BrokenPromise[] {
  const broken = [...actor.handlers.values()]
    .filter(({ rootSeq }) => only === ALL_HANDLERS || rootSeq === only)
    .map((handler) => failHandler(state, actor, handler, failure, 1, atMs));
  return broken.filter((one) => one !== undefined);
}

/**
 * Abandons a message after its last attempt. If an open handler waited for this message, the handler fails as well, and
 * the function returns the failure to send instead of the handler's reply.
 *
 * Handler A may have ended before the reply to its ask arrived, while handler B still awaits the promise of that ask.
 * If the actor can't handle the reply, B would wait forever. Therefore the ask is opened again, and the caller answers
 * the ask with a failure, which B then gets.
 *
 * `entry` is the position of the dead letter in the log.
 */
export function abandonMessage(
  state: PartitionState,
  actor: Actor,
  message: PendingMessage,
  failure: HandlerFailure,
  atMs: number,
  entry: number,
): BrokenPromise | undefined {
  const { attempts, flags, seq, rootSeq } = message;
  state.consume(actor, seq);
  // If the message is an event, it gets a dead letter as unhandled, unless an open handler has received it and then rejected its own message.
  if (failure.code !== "AGENT_REFUSED" || !actor.handlers.has(rootSeq))
    keepEvents(
      state,
      actor,
      [message],
      atMs,
      `its turn failed: ${failure.code}: ${failure.reason}`,
    );
  if (failure.code === "PROCESS_CRASH") recordCrash(actor, state.servedMs);
  const handler = actor.handlers.get(rootSeq);
  if (handler !== undefined) return failHandler(state, actor, handler, failure, attempts, atMs);
  if (isTick(actor, message)) {
    const delayMsMax = isRefusedTick(state, failure.code) ? TICK_RETRY_MS : Infinity;
    state.rearm(actor, correlationOf(message), delayMsMax);
    return undefined;
  }
  if ((flags & FLAG_REPLY) !== 0) {
    state.addAsk(Number(correlationOf(message)), actor, rootSeq, state.servedMs);
  } else if ((flags & (FLAG_FAILURE | FLAG_TIMER | FLAG_CANCEL)) !== 0) {
    actor.lostAnswerSeq = seq;
  }
  if (actor.agent.isEphemeral) {
    state.completeClient(rootOf(message), { kind: "failure", ...failure });
  } else if ((flags & FLAG_CANCEL) === 0) {
    state.deadLetter(message, attempts, atMs, failure.code, failure.reason);
  } else {
    // Replays must end the same handlers, although the actor's code does not know that they have ended.
    actor.turns.add(entry, message.logPosition, message.length);
  }
  return undefined;
}

/** Whether the message is a tick of an interval timer. Such a timer fires again by itself. */
export function isTick(actor: Actor, message: PendingMessage): boolean {
  return (
    (message.flags & FLAG_TIMER) !== 0 && isHandlingTick(actor.timers.get(correlationOf(message)))
  );
}

export function cancelsAll(message: PendingMessage): boolean {
  return (message.flags & FLAG_CANCEL) !== 0 && Number(correlationOf(message)) === ALL_HANDLERS;
}

function close(state: PartitionState, actor: Actor, handler: Handler): void {
  actor.close(handler);
  if ((handler.flags & FLAG_TIMER) === 0) return;
  state.rearm(actor, handler.root.envelope.readBigUInt64LE(AT_CORRELATION));
}

/**
 * Whether the actor has open handlers that nothing can settle any more. In a reentrant agent, a new message could still
 * settle a handler. An actor of a reentrant agent therefore counts as stuck only if a failure, timer or cancel message
 * was lost while the oldest handler was open. This loss is then the likely reason why the handler waits.
 */
export function isStuck(actor: Actor): boolean {
  if (actor.handlers.size === 0) return false;
  const [oldest] = actor.handlers.keys();
  if (actor.isReentrant && oldest! > actor.lostAnswerSeq) return false;
  if (actor.asks.size > 0 || actor.answers.length > 0) return false;
  // The actor is not stuck if it has a timer that can still fire, or a sleep without end, which the author intended. An
  // interval timer does not count while its tick is being handled, because the next tick comes only after that.
  return actor.timers.values().every(isHandlingTick);
}

/** Returns why the handlers of a stuck actor end. */
export function stuckReason({ deadLetters }: PartitionState, actor: Actor): string {
  const [oldest] = actor.handlers.keys();
  const lost = actor.lostAnswerSeq > oldest! ? deadLetters.get(actor.lostAnswerSeq) : undefined;
  if (lost === undefined && actor.isEnding)
    return `${NEVER_SETTLES_REASON}, and its actor takes no new message after destroy`;
  if (lost === undefined) return NEVER_SETTLES_REASON;
  return `${NEVER_SETTLES_REASON}, after a turn that may have continued it failed with ${lost.code} (see its dead letter)`;
}

/**
 * Called before the handlers of a stuck actor end. They probably await a timer whose turn has failed, so this blocks retries of such timers.
 * A retry of the timer would continue the handler's code, and a retry of the handler's own message would then do the same work again.
 */
export function disableAwaitedTimers(state: PartitionState, actor: Actor): void {
  // Ignores handlers that a timer began: they leave no dead letter that could be retried, so their work can't run twice.
  const oldest = actor.handlers.values().find(({ flags }) => (flags & FLAG_TIMER) === 0)?.rootSeq;
  if (oldest !== undefined && actor.hasPromises && supports(state.clusterVersion, "handlerLetters"))
    state.deadLetters.loseCallbacks(actor.address, oldest);
}

/**
 * Returns the open handler that a replayed turn continues. Called before the turn is replayed. If the message is a
 * cancel message, removes the handlers that the message ends.
 */
export function replayedHandler(
  handlers: Map<number, Handler>,
  message: PendingMessage,
): Handler | undefined {
  if ((message.flags & FLAG_CANCEL) === 0) return handlers.get(message.rootSeq);
  cancelHandlers(handlers, message.bytes, message.offset);
  return undefined;
}

/** Removes the handlers that the cancel message at `offset` ends. */
export function cancelHandlers(
  handlers: Map<number, Handler>,
  bytes: Buffer,
  offset: number,
): void {
  const cancelled = Number(bytes.readBigUInt64LE(offset + AT_CORRELATION));
  if (cancelled === ALL_HANDLERS) handlers.clear();
  else handlers.delete(cancelled);
}

/** Updates the open handlers after a replayed turn, in the same way as the original turn did. */
export function replayHandlers(
  handlers: Map<number, Handler>,
  message: PendingMessage,
  open: boolean,
  bytes: Buffer,
  from: number,
  to: number,
): void {
  const own = handlers.get(message.rootSeq) ?? new Handler(message);
  let acting = own;
  for (let at = from; at < to; at += bytes.readUInt32LE(at)) {
    const kind = bytes[at + EFFECT_AT_KIND];
    if (kind === EFFECT_REPLY) acting.replied = true;
    else if (kind === EFFECT_HANDLER) acting = handlerAt(handlers, own, bytes, at);
    else if (kind === EFFECT_HANDLER_END) {
      handlers.delete(bytes.readDoubleLE(at + EFFECT_HANDLER_AT_NUMBER));
    }
  }
  if (open) handlers.set(own.rootSeq, own.keep());
  else handlers.delete(own.rootSeq);
}

/** Returns the handler that an effect refers to. This is an open handler, or the handler `own` of the present turn. */
export function handlerAt(
  handlers: ReadonlyMap<number, Handler>,
  own: Handler,
  bytes: Buffer,
  at: number,
): Handler {
  const number = bytes.readDoubleLE(at + EFFECT_HANDLER_AT_NUMBER);
  const handler = number === own.rootSeq ? own : handlers.get(number);
  invariant(handler !== undefined, "effects belong to a handler that is open");
  return handler;
}
