/**
 * Decides which code may still wait after its handler's message was cancelled.
 *
 * New waits are refused, because packages retry calls, and code such as `Promise.allSettled` goes on. **Shielded** code is exempt: the
 * code in `ctx.shield`, and the author's `catch` and `finally` blocks (src/compile/languages/cleanups.ts).
 */
import { chain, chainHandler, type Handler, isInTurn, running, type Shield } from "./handlers.ts";
import { log } from "./log.ts";

const NativePromise = Promise;

/** Whether the value is a promise of the engine, and not of a subclass. */
export function isNative(value: unknown): value is Promise<unknown> {
  return value instanceof NativePromise && value.constructor === NativePromise;
}

export function isShielded(): boolean {
  return chain.owner !== undefined && "shielded" in chain.owner;
}

/** Called when code starts or resumes for this owner. */
export function runFor(owner: Handler | Shield | undefined): void {
  chain.owner = owner;
  if (owner !== undefined && "shielded" in owner) owner.shielded.cancellation?.continued(owner);
}

/** Like `runFor`, for code that gets a rejection. */
export function rejectFor(owner: Handler | Shield | undefined, error: unknown): void {
  chain.owner = owner;
  if (owner !== undefined) noteRejection(owner, error);
}

export function noteRejection(owner: Handler | Shield, error: unknown): void {
  const [handler, shield] = "shielded" in owner ? [owner.shielded, owner] : [owner, undefined];
  // The errors of work that outlives its handler would pile up.
  if (handler.outcome.kind === "pending") handler.cancellation?.rejected(shield, error);
}

/** Begins shielded code, which may have caught an error. Returns undefined at the top level of the program. */
export function enterShield(caught?: unknown): Shield | undefined {
  if (!isInTurn()) return undefined;
  const shielded = chainHandler();
  const shield = { shielded, outer: chain.owner };
  shielded.shields = (shielded.shields ?? 0) + 1;
  shielded.cancellation?.failures.delete(caught);
  runFor(shield);
  return shield;
}

/** Called when shielded code throws. Returns `error`. */
export function failShield(shield: Shield | undefined, error: unknown): unknown {
  // Shielded code around it may handle the error.
  if (shield === undefined || (shield.outer !== undefined && "shielded" in shield.outer))
    return error;
  const { cancellation, outcome } = shield.shielded;
  if (outcome.kind === "pending") cancellation?.threw(shield, error);
  else if (cancellation?.isFailure(error) === true)
    log.error("a compensation failed after its handler had ended:", error);
  return error;
}

/** Called when shielded code has ended. Returns `value`. */
export function endShield(shield: Shield | undefined, value?: unknown): unknown {
  if (shield !== undefined) shield.shielded.shields!--;
  return leaveShield(shield, value);
}

/** Called when shielded code pauses, because its caller resumes then. Returns `value`. */
export function leaveShield(shield: Shield | undefined, value?: unknown): unknown {
  if (shield !== undefined) chain.owner = shield.outer;
  return value;
}

/** Called when shielded code resumes after a `yield`. `result` is absent if the `yield` threw. Returns the result. */
export function resumeShield(shield: Shield | undefined, ...result: [unknown?]): unknown {
  const [value] = result;
  if (shield === undefined || chain.owner === shield) return value;
  // Each step of a generator may have another caller.
  shield.outer = chain.owner;
  if (result.length === 0) chain.owner = shield;
  else runFor(shield);
  return value;
}

type Steps = Record<string, ((...args: unknown[]) => unknown) | undefined>;
type Source = Record<symbol, (() => Steps) | undefined>;

/** Wraps the operand of a `for await` or `yield*`: each step is shielded, and the pause after it is not. */
export function shieldSteps(shield: Shield | undefined, source: Source): Source {
  const stepOf = (steps: Steps, name: string): Steps[string] =>
    steps[name] &&
    ((...args) => {
      if (name === "throw") resumeShield(shield);
      else resumeShield(shield, undefined);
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
  // Other kinds of promises may begin their work in `then`.
  if (!isNative(result)) return endShield(shield, result) as T;
  const ended = NativePromise.prototype.then.call(
    result,
    (value) => endShield(shield, value),
    fail,
  );
  if (Reflect.ownKeys(result).length === 0) return leaveShield(shield, ended) as T;
  // Returns the original promise, because a package has added properties to it.
  ended.catch(() => undefined);
  return leaveShield(shield, result) as T;
}

/** Wraps the argument of a `catch` or `finally` method. Those of the top level stay as they are, because they may be part of a schema. */
export function shieldCallback(callback: unknown): unknown {
  if (typeof callback !== "function" || !isInTurn()) return callback;
  return function (this: unknown, ...args: unknown[]): unknown {
    return runShielded((): unknown => Reflect.apply(callback, this, args), args[0]);
  };
}

/** Returns the error for a new wait of the handler if it is refused, and counts the refusal. */
export function refusalFor(
  { cancellation, outcome }: Handler,
  isInShield = isShielded(),
): Error | undefined {
  // The compensation has failed, or the node has ended it.
  const hasFailed = outcome.kind === "ended" && outcome.hasFailed;
  if (cancellation === undefined || (isInShield && !hasFailed)) return undefined;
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
