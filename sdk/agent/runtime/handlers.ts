/**
 * Runs the handlers of messages and timers. A handler may last longer than a turn: its promises are in the actor's
 * memory, which is durable.
 *
 * Owns the promises of handlers, asks and timers. The host decides which handlers are open.
 * 1. `own` is the handler that the running turn belongs to. Other handlers may end in the same turn.
 * 2. Effects of a context belong to the context's handler, even if the turn belongs to another handler.
 * 3. Effects of global functions belong to the handler whose chain of promises has led to the call, while it is open.
 */
import type { Message, SetTimer } from "caxton";
import { AskError, CANCELLED_CODE, Cancellation } from "./ask-error.ts";
import { draftOf } from "./draft.ts";
import type { Draft } from "./draft.ts";
import {
  FLAG_FAILURE,
  INFORM,
  NOTICE_CORRELATION,
  REQUEST,
  SHIELD_HEADER,
  SLEEP_TIMER_ID_MIN,
  WANTED_TIMERS_CONFIG,
} from "../../../src/actors/message/envelope-codes.ts";
import { CALL_URL, FAILURE_HEADER } from "../../../src/actors/message/http-parts.ts";
import { host } from "./host.ts";
import { wrapsCode } from "./interrupted.ts";
import { log } from "./log.ts";
import type { IncomingMessage } from "./message.ts";
import { web } from "./requests.ts";
import { reasonOf } from "./show.ts";
import { type ShieldedRun, Stopping } from "./stopping.ts";

const DONE = 0;
const OPEN = 1;
const ALL_HANDLERS = 0;
/** Performative of the parts of a reply, by which clients tell them from the reply itself. */
export const PART = "part";

/**
 * `ended`: the host already knows that the handler has ended. After a failure, nothing that the handler started takes
 * effect.
 */
type Outcome =
  | { readonly kind: "pending" }
  | { readonly kind: "returned"; readonly value: unknown }
  | { readonly kind: "failed"; readonly error: unknown }
  | { readonly kind: "ended"; readonly hasFailed: boolean };

const PENDING: Outcome = { kind: "pending" };
const ENDED: Outcome = { kind: "ended", hasFailed: false };
/** The host answers the sender of a handler that ends so. */
const STOPPED: Outcome = { kind: "returned", value: undefined };
const FAILED: Outcome = { kind: "ended", hasFailed: true };

export interface Handler {
  /**
   * The message of the handler. Undefined for the handler of a timer, and for work that continues after its handler has
   * ended.
   */
  readonly message: IncomingMessage | undefined;
  outcome: Outcome;
  /** Number that the host has given to the handler; 0 until a turn ends while the handler is open. */
  number: number;
  replied: boolean;
  /** HTTP status of the reply that `ctx.reply` has sent. */
  earlyStatus?: number;
  /** Set if the reply is a Response that was not sent at once. The handler stays open until its body is sent. */
  sending?: Promise<void> | undefined;
  /** Gets the value of the handler's promise, and returns the value with which the handler ends, or a promise of it. */
  check?: (value: unknown, handler: Handler) => unknown;
  atEnd?: Set<() => void> | undefined;
  /** Set when the handler's message is cancelled. */
  cancellation?: Stopping | undefined;
  /** Functions that run when the message is cancelled. */
  onCancel?: Set<(error: Cancellation) => void> | undefined;
  /** Number of its shielded blocks and functions that have begun and not ended. */
  shields?: number;
}

/** Stands for a handler in code whose waits its cancellation leaves alone (see cancellation.ts). */
export interface Shield extends ShieldedRun {
  readonly shielded: Handler;
  /** The owner of the code around it. */
  outer: Handler | Shield | undefined;
  /** True if it has caught the error of a rejected wait of the shielded code around it. */
  readonly caughtRejection: boolean;
}

/** Error with which the pending asks and sleeps of a failed handler reject. */
export class HandlerEnded extends AskError {
  constructor() {
    super("AGENT_FAILED", "the handler that waited for this has failed");
  }
}

interface Ask {
  readonly handler: Handler;
  resolve(reply: Message): void;
  reject(error: AskError): void;
}

interface Timer {
  /**
   * The handler that waits for a sleep. Undefined for the timers of setTimeout and setInterval, which continue after
   * their handler has ended.
   */
  readonly handler: Handler | undefined;
  readonly repeats: boolean;
  /** Data for `importTimers` of a new version of the program. Undefined for a sleep. */
  readonly set?: Omit<SetTimer, "dueMs"> & { readonly delayMs: number; sinceMs: number };
  fire(): unknown;
  reject?(error: AskError): void;
}

/** Takes the place of the turn's own handler when that has ended. */
const NO_HANDLER = newHandler(undefined, ENDED);

const open = new Map<number, Handler>();
const asks = new Map<number, Ask>();
const timers = new Map<number, Timer>();
let lastTimer = 0;
let own: Handler;
/** The handler to which the host assigns the next effects. */
let acting: Handler;
/** Handlers other than `own` whose promise was settled in this turn. */
const settled: Handler[] = [];

/** Cancelled handlers whose promise is settled. They end with their last shielded code, which `Promise.all` does not wait for. */
const ending = new Map<Handler, Outcome>();

/**
 * The handler for which the running code works. owners.ts tracks it, in programs that need it. In the others it stays the turn's own
 * handler, because nothing would restore that after a change.
 */
export const chain = { owner: undefined as Handler | Shield | undefined, isTracked: false };

/** Returns the handler whose chain of promises has led to the running code, also if it has ended. */
export function chainHandler(): Handler {
  const { owner = own } = chain;
  return "shielded" in owner ? owner.shielded : owner;
}

/** Functions that run once before the next timer is set, at the latest at the end of the turn. */
export const beforeTimers = new Set<() => void>();

/** Timers that were set outside a turn, at the top level or during an import of state. The next turn starts them. */
let waiting: Map<number, Timer> | undefined = new Map<number, Timer>();

function enter(handler: Handler): void {
  own = acting = chain.owner = handler;
  if (waiting === undefined) return;
  const set = waiting;
  waiting = undefined;
  for (const [id, timer] of set) start(id, timer);
}

/** Runs code outside a turn. The next turn starts the timers that the code sets. */
export function withoutTurn(code: () => void): void {
  waiting ??= new Map<number, Timer>();
  code();
}

function newHandler(message: IncomingMessage | undefined, outcome: Outcome): Handler {
  return { message, outcome, number: 0, replied: false };
}

/** Starts a new handler for a message or for the callback of a timer. */
export function begin(
  message: IncomingMessage | undefined,
  code: (handler: Handler) => unknown,
): void {
  const handler = newHandler(message, PENDING);
  enter(handler);
  try {
    const value = code(handler);
    if (value instanceof Promise) void follow(handler, value);
    else if (typeof value === "object" || handler.sending !== undefined) returned(handler, value);
    else handler.outcome = { kind: "returned", value };
  } catch (error) {
    handler.outcome = { kind: "failed", error };
  }
}

/** Ends the handler when its promise settles. An async function costs half as much as `then` with its closures. */
async function follow(handler: Handler, promise: Promise<unknown>): Promise<void> {
  let value: unknown;
  try {
    // `await` would call `then` of a subclass only in a later job, and some begin their work there.
    value = await (promise.constructor === Promise
      ? promise
      : new Promise((resolve, reject) => void promise.then(resolve, reject)));
    if (chain.isTracked) chain.owner = handler;
    if (handler.check !== undefined) {
      value = handler.check(value, handler);
      if (value instanceof Promise) value = await value;
    }
  } catch (error) {
    // Like `rejectFor` of cancellation.ts, which imports this file.
    if (chain.isTracked) chain.owner = handler;
    handler.cancellation?.rejected(undefined, error);
    settle(handler, { kind: "failed", error });
    return;
  }
  returned(handler, value);
}

function returned(handler: Handler, value: unknown): void {
  const mayBeResponse = web.serving !== undefined && typeof value === "object";
  try {
    if (mayBeResponse && handler.message?.wantsReply && !handler.replied && !handler.sending)
      respond(handler, value);
  } catch (error) {
    settle(handler, { kind: "failed", error });
  }
  if (handler.sending === undefined || handler.replied)
    settle(handler, { kind: "returned", value });
  else void handler.sending.then(() => settle(handler, { kind: "returned", value: undefined }));
}

/** Begins to send a Response as the reply. Returns false for any other value. */
export function respond(handler: Handler, value: unknown): boolean {
  const sending = web.serving?.respond(handler, value) ?? false;
  if (typeof sending === "boolean") return sending;
  handler.sending = sending.catch((error: unknown) => settle(handler, { kind: "failed", error }));
  return true;
}

function settle(handler: Handler, outcome: Outcome): void {
  if (handler.outcome.kind !== "pending") return;
  const { cancellation } = handler;
  if (cancellation === undefined) conclude(handler, outcome);
  else if (!ending.has(handler))
    ending.set(handler, outcome.kind === "failed" ? stopped(cancellation, outcome.error) : outcome);
}

function conclude(handler: Handler, outcome: Outcome): void {
  if (outcome === STOPPED) handler.replied = true;
  handler.outcome = outcome;
  if (handler !== own) settled.push(handler);
}

function concludeCancelled(): void {
  // Shielded code that no ask or timer can resume belongs to an abandoned generator.
  const mayGoOn = asks.size + timers.size + beforeTimers.size > 0;
  for (const [handler, outcome] of ending) {
    const isPending = handler.outcome.kind === "pending";
    const { waits } = handler.cancellation!;
    const isWaiting =
      waits.size > 0 && [...asks.values(), ...timers.values()].some((wait) => waits.has(wait));
    if (isPending && (isWaiting || (mayGoOn && handler.shields))) continue;
    ending.delete(handler);
    const errors = new Set(outcome.kind === "failed" ? [outcome.error] : []);
    for (const error of handler.cancellation!.takeFailures()) errors.add(error);
    const [error] = errors;
    if (isPending) conclude(handler, errors.size === 0 ? outcome : { kind: "failed", error });
    else if (errors.size > 0 && handler.outcome === ENDED)
      leaveDeadLetter(
        `a compensation of the cancelled message ${handler.message?.id} has failed after the end of its handler`,
        error,
      );
    // The dead letter has the first error, and the log the others.
    if (handler.outcome !== FAILED) errors.delete(error);
    for (const other of errors) log.error("a compensation failed:", other);
  }
}

/** Called when shielded code of a cancelled handler throws after the handler's end. */
export function failedLate(handler: Handler): void {
  ending.set(handler, STOPPED);
}

/** Called when a `catch` gets an error. A queue that an ended handler has started passes the errors of jobs on to other handlers. */
export function forgetLate(error: unknown): void {
  if (ending.size === 0) return;
  for (const { outcome, cancellation } of ending.keys())
    if (outcome.kind === "ended") cancellation!.failures.delete(error);
}

/** Reports the failure of work whose message has had its answer. A timer fails in the message's place. */
export function leaveDeadLetter(text: string, cause: unknown): void {
  const workFailed = (): never => {
    throw new Error(text, { cause });
  };
  setTimer(0, false, workFailed, []);
}

/** Returns the outcome of a cancelled handler that has thrown. */
function stopped(cancellation: Stopping, error: unknown): Outcome {
  if (cancellation.isFailure(error)) return { kind: "failed", error };
  if (!wrapsCode(error, CANCELLED_CODE)) log.error("a cancelled handler failed:", error);
  return STOPPED;
}

/** Continues the open handler to which the host assigned this turn, or work that remains from an ended handler. */
function goOn(): void {
  enter(open.get(host.ownHandler()) ?? newHandler(undefined, ENDED));
}

/**
 * Makes the host assign the next effects to this handler. If the handler has ended, assigns them to the turn's own
 * handler.
 */
function actFor(handler: Handler): void {
  const next = handler.outcome.kind === "ended" ? own : handler;
  if (next === acting) return;
  if (host.actFor(next === own ? host.ownHandler() : next.number) === 0) {
    // The host has ended the handler, but the message that reports this was abandoned.
    fail(handler);
    throw new HandlerEnded();
  }
  acting = next;
}

/** False at the top level of the program, and during an import of state. */
export function isInTurn(): boolean {
  return waiting === undefined;
}

/**
 * Returns the handler for global functions, which have no context. Throws outside a turn. Code of a handler that has ended or
 * failed works for the turn's own handler, because it may be a queue that runs the jobs of others.
 */
export function running(): Handler {
  if (!isInTurn()) throw new Error("this is only possible while a message is handled");
  const owner = chainHandler();
  const handler = owner.outcome.kind === "ended" ? own : owner;
  requireAlive(handler);
  return handler;
}

/** Returns the functions that run when the handler has returned. If it has ended already, they run at the end of the turn. */
export function atEnd(handler: Handler): Set<() => void> {
  return handler.outcome.kind === "ended" ? atTurnEnd : (handler.atEnd ??= new Set());
}

/** Functions that run once, when no more code of the turn can run. */
export const atTurnEnd = new Set<() => void>();

function runAll(callbacks: Set<() => void> | undefined): void {
  if (callbacks === undefined || callbacks.size === 0) return;
  for (const callback of callbacks) {
    callbacks.delete(callback);
    callback();
  }
}

/** Throws if the handler has failed, because nothing that a failed handler started may take effect. */
export function requireAlive({ outcome }: Handler): void {
  if (outcome.kind === "ended" && outcome.hasFailed) {
    throw new Error("this handler has failed: what is left of it can have no effects");
  }
}

/** Throws if the sender of the handler's message no longer waits. `call` is the function of the context. */
export function requireUnanswered({ replied, outcome }: Handler, call: "reply" | "write"): void {
  if (replied) throw new Error("this handler has replied already");
  if (outcome.kind === "ended")
    throw new Error(`${call}() was called after the end of the handler`);
}

export function reply(handler: Handler, { codes, content, extensions }: Draft): void {
  requireUnanswered(handler, "reply");
  actFor(handler);
  const refusal = host.reply("", codes, content, extensions);
  if (refusal !== undefined) throw new Error(refusal);
  handler.replied = true;
}

export function write(handler: Handler, { codes, content, extensions }: Draft): void {
  // Otherwise the part would go to the sender for whom the running turn works.
  requireUnanswered(handler, "write");
  actFor(handler);
  host.write("", codes, content, extensions);
}

/**
 * Sends an ask. Returns the number that the host has given to it, and its reply. When the signal is aborted, the reply rejects
 * with its reason, and the node ends the ask.
 */
export function ask(
  handler: Handler,
  to: string,
  draft: Draft,
  timeoutMs: number,
  signal?: AbortSignal | null,
): { readonly number: number; readonly reply: Promise<Message> } {
  signal?.throwIfAborted();
  actFor(handler);
  const number = host.ask(to, draft.codes, draft.content, draft.extensions, timeoutMs);
  const reply = new Promise<Message>((resolve, reject) => {
    asks.set(number, { handler: acting, resolve, reject });
  });
  if (signal === undefined || signal === null) return { number, reply };
  const abort = (): void => {
    asks.get(number)?.reject(signal.reason as AskError);
    endAsk(handler, number);
  };
  signal.addEventListener("abort", abort);
  return { number, reply: reply.finally(() => signal.removeEventListener("abort", abort)) };
}

/** Has the node end an ask that is still open. */
export function endAsk(handler: Handler, number: number): void {
  if (asks.delete(number)) tellNode(handler, `DELETE ${CALL_URL}/${number}`);
}

/** Options of an ask that goes on when its handler is cancelled. */
export const SHIELDED = { headers: { [SHIELD_HEADER]: "yes" } };

/** Sends a request that the node answers itself (see src/actors/message/http-parts.ts), and ignores the answer. */
export function tellNode(handler: Handler, line: string): void {
  const draft = draftOf(`${line} HTTP/1.1\r\n\r\n`, REQUEST, SHIELDED);
  ask(handler, "caxton/http/node", draft, Infinity).reply.catch(() => undefined);
}

export function answered(message: IncomingMessage): void {
  goOn();
  const { correlation } = message;
  if (correlation === NOTICE_CORRELATION) noticed(new Cancellation(message.text));
  const waiting = asks.get(correlation);
  if (waiting === undefined) return;
  asks.delete(correlation);
  if ((message.flags & FLAG_FAILURE) === 0) waiting.resolve(message);
  else {
    const { errorCode = "AGENT_FAILED", text } = message;
    const { cancellation } = waiting.handler;
    const error = errorCode === CANCELLED_CODE ? cancellation?.error : undefined;
    // Only shielded asks outlast a cancellation.
    if (cancellation !== undefined && error === undefined) cancellation.hasCompensated = true;
    if (error !== undefined) cancellation!.stops++;
    waiting.reject(error ?? new AskError(errorCode, text, message.header(FAILURE_HEADER)));
  }
}

/** Called when the message of the turn's handler is cancelled. The host fails the handler's asks. */
function noticed(error: Cancellation): void {
  if (own.outcome.kind !== "pending") return;
  const ownAsks = [...asks.values()].filter(({ handler }) => handler === own);
  const stopping = (own.cancellation = new Stopping(error, ownAsks));
  atTurnEnd.add(() => (stopping.isInFirstTurn = false));
  for (const callback of own.onCancel ?? []) callback(error);
  own.onCancel = undefined;
}

/** Converts a delay to a number, because programs in JavaScript may pass a string. Other values count as 0. */
export function delayOf(delayMs: unknown): number {
  return Math.max(0, Number(delayMs) || 0);
}

/**
 * Sets a timer that belongs to a handler, and returns its id. `over` gets an error if the handler fails. Only the timer of a sleep
 * keeps the actor on its version.
 */
export function waitTimer(
  handler: Handler,
  delayMs: number,
  isSleep: boolean,
  over: (error?: Error) => void,
): number {
  const id = ++lastTimer + (isSleep ? SLEEP_TIMER_ID_MIN : 0);
  try {
    actFor(handler);
  } catch (error) {
    over(error as HandlerEnded);
    return id;
  }
  host.timerSet(id, delayMs, 0, 0);
  timers.set(id, { handler: acting, repeats: false, fire: over, reject: over });
  return id;
}

/** Sets a timer that belongs to the actor. The timer continues after the handler that set it has ended. */
export function setTimer(
  delay: number,
  repeats: boolean,
  callback: (...args: unknown[]) => unknown,
  args: readonly unknown[],
): number {
  const id = ++lastTimer;
  const delayMs = delayOf(delay);
  const everyMs = repeats ? Math.max(1, delayMs) : undefined;
  const set = { name: callback.name, args, everyMs, delayMs, sinceMs: 0 };
  // oxlint-disable-next-line caxton/no-list-as-arguments -- the caller's own arguments
  const timer = { handler: undefined, repeats, set, fire: () => callback(...args) };
  if (waiting === undefined) start(id, timer);
  else waiting.set(id, timer);
  const { cancellation, outcome } = (chain.owner ?? {}) as Partial<Handler>;
  if (outcome === PENDING && !repeats) cancellation?.paused(timer, delayMs);
  return id;
}

function start(id: number, timer: Timer): void {
  // Timers with the same delay fire in the order in which the program has asked for them.
  runAll(beforeTimers);
  const { delayMs, everyMs = 0, sinceMs } = timer.set!;
  const nowMs = host.now();
  // A timer that an upgrade has carried has begun already.
  timer.set!.sinceMs = sinceMs || nowMs;
  host.timerSet(id, sinceMs === 0 ? delayMs : Math.max(0, sinceMs + delayMs - nowMs), everyMs, 1);
  timers.set(id, timer);
}

export function clearTimer(id: number): void {
  if (waiting?.delete(id) === true) return;
  if (timers.delete(id)) host.timerCancel(id);
}

/** Keeps later timers from getting this id or a lower one. Returns the highest id that is used up. */
export function skipTimerIds(last = 0): number {
  return (lastTimer = Math.max(lastTimer, last));
}

/** Returns the timers that are set, for a new version of the program. Only the host knows whether a failed timeout is still wanted. */
export function setTimers(): SetTimer[] {
  const ids = host.config(WANTED_TIMERS_CONFIG);
  const wanted = new Set(ids === undefined ? timers.keys() : (JSON.parse(ids) as number[]));
  const started = [...timers].filter(([id]) => wanted.has(id)).map(([, timer]) => timer);
  return [...started, ...(waiting?.values() ?? [])].flatMap(({ set }) => {
    if (set === undefined) return [];
    const { name, args, everyMs, delayMs, sinceMs } = set;
    return [{ name, args, everyMs, dueMs: sinceMs + delayMs }];
  });
}

export function fired(id: number): void {
  const timer = timers.get(id);
  if (timer !== undefined && !timer.repeats) timers.delete(id);
  if (timer?.set !== undefined) {
    timer.set.sinceMs = host.now();
    begin(undefined, () => timer.fire());
    return;
  }
  goOn();
  timer?.fire();
}

/**
 * Called when the host has ended one handler or all handlers. Rejects their pending asks and sleeps, so that other
 * handlers that await the same promises continue.
 */
export function endedByHost(number: number): void {
  enter(newHandler(undefined, ENDED));
  for (const handler of [...open.values()]) {
    if (number !== ALL_HANDLERS && number !== handler.number) continue;
    open.delete(handler.number);
    fail(handler);
  }
}

function fail(handler: Handler): void {
  handler.outcome = FAILED;
  const waiting: (Ask | Timer)[] = [];
  for (const map of [asks, timers] as Map<number, Ask | Timer>[]) {
    for (const [number, one] of map) {
      if (one.handler !== handler) continue;
      map.delete(number);
      waiting.push(one);
    }
  }
  for (const one of waiting) one.reject?.(new HandlerEnded());
  runAll(handler.atEnd);
}

/**
 * Called when no more code of the turn can run. Replies for the handlers that have ended, and reports their end to the
 * host. If more code can run after that, the host runs this code and then calls this function again.
 */
export function finish(): number {
  if (ending.size > 0) concludeCancelled();
  if (own.outcome.kind === "failed") {
    if (own.cancellation === undefined) host.fail(reasonOf(own.outcome.error));
    // A failure of the turn would undo the compensation that has succeeded.
    else settled.push(own);
  }
  // Most turns end no other handler, and even a loop over an empty list is expensive.
  const others = settled.length > 0 ? settled.splice(0) : undefined;
  if (own.outcome.kind !== "pending") runAll(own.atEnd);
  others?.forEach((handler) => runAll(handler.atEnd));
  runAll(atTurnEnd);
  runAll(beforeTimers);
  others?.forEach(finishOther);
  // `chain.owner` would keep an ended handler's message, which may be large, in snapshots. The first check saves a call in most turns.
  if (chain.owner !== own && chainHandler().outcome.kind === "ended") chain.owner = own;
  const { outcome } = own;
  if (outcome.kind === "pending") {
    if (own.number === 0) own.number = host.ownHandler();
    open.set(own.number, own);
    return OPEN;
  }
  if (outcome.kind === "returned") {
    replyWith(own, outcome.value);
    own.outcome = ENDED;
    open.delete(own.number);
  }
  if (own.message !== undefined) {
    // The message may be large, and would stay in the memory and its snapshots until the next turn.
    if (acting === own) acting = NO_HANDLER;
    own = chain.owner = NO_HANDLER;
  }
  reportRejections();
  return DONE;
}

function replyWith(handler: Handler, value: unknown): void {
  if (handler.message?.wantsReply !== true || handler.replied) return;
  reply(handler, draftOf(value ?? "", INFORM));
}

/**
 * Ends a handler other than the turn's own, or a cancelled one that has failed. If sending the handler's reply throws, only this handler fails, and the
 * turn still takes effect.
 */
function finishOther(handler: Handler): void {
  let { outcome } = handler;
  open.delete(handler.number);
  if (outcome.kind === "returned") {
    try {
      actFor(handler);
      replyWith(handler, outcome.value);
    } catch (error) {
      outcome = { kind: "failed", error };
    }
  }
  // When the handler ends, the host assigns the next effects to the turn's own handler again.
  if (acting === handler) acting = own;
  if (handler.outcome === FAILED) return;
  if (outcome.kind === "failed") {
    log.error("a handler failed:", outcome.error);
    host.endHandler(handler.number, reasonOf(outcome.error));
    fail(handler);
  } else {
    host.endHandler(handler.number);
    handler.outcome = ENDED;
  }
}

/** Rejected promises that no code has awaited yet, with the handlers that may still await them. */
const unhandled = new Map<unknown, { readonly reason: unknown; readonly by: readonly Handler[] }>();

/**
 * Records a promise that was rejected although no code awaits it. If `reason` is missing, forgets the promise, because
 * code awaits it now.
 */
export function rejected(promise: unknown, ...reason: unknown[]): void {
  if (reason.length === 0) unhandled.delete(promise);
  else if (!(reason[0] instanceof HandlerEnded || reason[0] instanceof Cancellation)) {
    unhandled.set(promise, { reason: reason[0], by: [own, ...open.values()] });
  }
}

function reportRejections(): void {
  if (unhandled.size === 0) return;
  for (const [promise, { reason, by }] of unhandled) {
    if (by.some(({ outcome }) => outcome.kind === "pending")) continue;
    unhandled.delete(promise);
    log.error("Unhandled rejection:", reason);
  }
}
