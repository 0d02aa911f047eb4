/**
 * Decides which code may still wait after its handler's message was cancelled.
 *
 * New waits are refused, because packages retry calls, and code such as `Promise.allSettled` goes on. **Shielded** code is exempt: the
 * code in `ctx.shield`, and the author's `catch` and `finally` blocks (src/compile/languages/cleanups.ts).
 */
import { chain, chainHandler, type Handler, isInTurn, running, type Shield } from "./handlers.ts";

const CUT_OFF =
  "the compensation has awaited work that was cancelled. If that is a job of a limiter or a queue, call ctx.shield inside the job";

export function isShielded(): boolean {
  return chain.owner !== undefined && "shielded" in chain.owner;
}

/** Called when code begins or goes on for this owner. */
export function runFor(owner: Handler | Shield | undefined): void {
  chain.owner = owner;
  const cancellation = (owner as Partial<Shield> | undefined)?.shielded?.cancellation;
  if (cancellation === undefined) return;
  cancellation.hasCompensated = true;
  (owner as Shield).isCutOff = false;
}

/** Like `runFor`, for code that gets a rejection. */
export function rejectFor(owner: Handler | Shield | undefined, error: unknown): void {
  runFor(owner);
  if (owner !== undefined && "shielded" in owner) {
    const stopping = owner.shielded.cancellation;
    if (stopping?.rejections.has(error) === true && stopping.stops > owner.stops)
      owner.isCutOff = true;
    return;
  }
  const cancellation = owner?.cancellation;
  // Work that outlives its handler would fill the set.
  if (cancellation === undefined || owner!.outcome.kind !== "pending") return;
  if (!cancellation.failures.has(error)) cancellation.rejections.add(error);
  if (!cancellation.hasCompensated) cancellation.stoppedBy = error;
}

/** Begins shielded code, which may have caught an error. Returns undefined at the top level of the program. */
export function enterShield(caught?: unknown): Shield | undefined {
  if (!isInTurn()) return undefined;
  const shielded = chainHandler();
  const shield = { shielded, outer: chain.owner, stops: shielded.cancellation?.stops ?? 0 };
  shielded.shields = (shielded.shields ?? 0) + 1;
  shielded.cancellation?.failures.delete(caught);
  runFor(shield);
  return shield;
}

/** Called when shielded code throws. Returns `error`. */
export function failShield(shield: Shield | undefined, error: unknown): unknown {
  if (shield?.shielded.outcome.kind !== "pending") return error;
  const { cancellation } = shield.shielded;
  // Shielded code around it may handle the error.
  if (cancellation === undefined || (shield.outer !== undefined && "shielded" in shield.outer))
    return error;
  if (!cancellation.rejections.has(error)) cancellation.failures.add(error);
  else if (shield.isCutOff) cancellation.failures.add(new Error(CUT_OFF));
  return error;
}

/** Called when shielded code has ended. Returns `value`. */
export function endShield(shield: Shield | undefined, value?: unknown): unknown {
  if (shield !== undefined) shield.shielded.shields!--;
  return leaveShield(shield, value);
}

/** Called when shielded code pauses, because its caller goes on then. Returns `value`. */
export function leaveShield(shield: Shield | undefined, value?: unknown): unknown {
  if (shield !== undefined) chain.owner = shield.outer;
  return value;
}

/** Called when shielded code goes on after a `yield`. Returns `value`. */
export function resumeShield(shield: Shield | undefined, value?: unknown): unknown {
  if (shield === undefined || chain.owner === shield) return value;
  // Each step of a generator may have another caller.
  shield.outer = chain.owner;
  runFor(shield);
  return value;
}

type Steps = Record<string, ((...args: unknown[]) => unknown) | undefined>;
type Source = Record<symbol, (() => Steps) | undefined>;

/** Wraps the operand of a `for await` or `yield*`: each step is shielded, and the pause after it is not. */
export function shieldSteps(shield: Shield | undefined, source: Source): Source {
  const stepOf = (steps: Steps, name: string): Steps[string] =>
    steps[name] &&
    ((...args) => {
      resumeShield(shield);
      return leaveShield(shield, steps[name]!(...args));
    });
  const wrapped: Source = {};
  for (const key of [Symbol.iterator, Symbol.asyncIterator]) {
    if (!source[key]) continue;
    wrapped[key] = () => {
      const steps = source[key]!();
      return Object.fromEntries(
        ["next", "return", "throw"].map((one) => [one, stepOf(steps, one)]),
      );
    };
  }
  return wrapped;
}

export function runShielded<T>(code: () => T, caught?: unknown): T {
  const shield = enterShield(caught);
  const fail = (error: unknown): never => {
    throw endShield(shield, failShield(shield, error));
  };
  let result: T;
  try {
    result = code();
  } catch (error) {
    return fail(error);
  }
  // The promises of packages have methods of their own, and may begin their work in `then`.
  if (
    !(result instanceof Promise) ||
    result.constructor !== Promise ||
    Reflect.ownKeys(result).length > 0
  )
    return endShield(shield, result) as T;
  const ended = result.then((value) => endShield(shield, value), fail);
  return leaveShield(shield, ended) as T;
}

/** Wraps the argument of a `catch` or `finally` method. Those of the top level stay as they are, because they may be part of a schema. */
export function shieldCallback(callback: unknown): unknown {
  if (typeof callback !== "function" || !isInTurn()) return callback;
  return function (this: unknown, ...args: unknown[]): unknown {
    return runShielded((): unknown => Reflect.apply(callback, this, args), args[0]);
  };
}

/** Returns the error for a new wait of the handler, if it is refused. */
export function refusalFor(
  { cancellation, outcome }: Handler,
  isInShield = isShielded(),
): Error | undefined {
  // The compensation has failed, or the node has ended it.
  const isCutOff = outcome.kind === "ended" && outcome.hasFailed;
  if (cancellation === undefined || (isInShield && !isCutOff)) return undefined;
  cancellation.stops++;
  return cancellation.error;
}

/**
 * Like `refusalFor`, for a global function. Code that has outlived its handler works for the handler of the turn's message, because
 * it may be the worker of a queue. In other turns it may be the cancelled work that goes on after a timer.
 */
export function refusalOfGlobal(): Error | undefined {
  const [handler, owner] = [running(), chainHandler()];
  const isLeftBehind = handler.message === undefined && owner.cancellation !== undefined;
  return refusalFor(isLeftBehind ? owner : handler);
}

/** Calls back when the handler is cancelled, which may be now. To undo that, delete it from `handler.onCancel`. */
export function onCancel(handler: Handler, callback: (error: Error) => void): void {
  if (handler.cancellation === undefined) (handler.onCancel ??= new Set()).add(callback);
  else callback(handler.cancellation.error);
}

const controllers = new WeakMap<Handler, AbortController>();

/** Returns the controller of the handler's signal. The program must have AbortController. */
export function controllerOf(handler: Handler): AbortController {
  let controller = controllers.get(handler);
  if (controller === undefined) {
    const made = (controller = new AbortController());
    controllers.set(handler, made);
    onCancel(handler, (error) => made.abort(error));
  }
  return controller;
}
