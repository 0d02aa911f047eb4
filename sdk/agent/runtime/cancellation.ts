/**
 * Decides which code may still wait after its handler's message was cancelled.
 *
 * New waits are refused, because packages retry calls, and code such as `Promise.allSettled` goes on. **Shielded** code is exempt: the
 * code in `ctx.shield`, and the author's `catch` and `finally` blocks (src/compile/languages/cleanups.ts).
 */
import {
  chain,
  chainHandler,
  failedLate,
  forgetLate,
  type Handler,
  isInTurn,
  running,
  type Shield,
} from "./handlers.ts";

const NativePromise = Promise;

export type Then = (this: unknown, done?: unknown, failed?: unknown) => unknown;

/** The engine's method, which restores no owner. owners.ts replaces it after this file has loaded. */
export const nativeThen = Reflect.get(Promise.prototype, "then") as Then;

/** Whether the value is a promise of the engine, and not of a subclass. */
export function isNative(value: unknown): value is Promise<unknown> {
  return value instanceof NativePromise && value.constructor === NativePromise;
}

function shieldOf(owner: Handler | Shield | undefined): Shield | undefined {
  return owner !== undefined && "shielded" in owner ? owner : undefined;
}

export function isShielded(): boolean {
  return shieldOf(chain.owner) !== undefined;
}

/** Called when code starts or resumes for this owner. */
export function runFor(owner: Handler | Shield | undefined): void {
  if (chain.isTracked) chain.owner = owner;
  if (owner !== undefined && "shielded" in owner) owner.shielded.cancellation?.continued(owner);
}

/** Like `runFor`, for code that gets a rejection. */
export function rejectFor(owner: Handler | Shield | undefined, error: unknown): void {
  if (chain.isTracked) chain.owner = owner;
  if (owner === undefined) return;
  if ("shielded" in owner) owner.shielded.cancellation?.rejected(owner, error);
  else owner.cancellation?.rejected(undefined, error);
}

/** Wraps a parameter that the author's code throws or passes to `Promise.reject`, to tell a rethrow from a rejected `await`. Returns it. */
export function rethrown(error: unknown): unknown {
  passOn(shieldOf(chain.owner), false);
  return error;
}

/** Like `rethrown`, for other operands. */
export function thrown(error: unknown): unknown {
  const shield = shieldOf(chain.owner);
  passOn(shield, shield?.hasSeenRejection === true);
  return error;
}

/** Called by a `catch` block that neither calls nor throws. */
export function swallowed(caught?: unknown): void {
  enterInner(shieldOf(chain.owner));
  if (isInTurn()) chainHandler().cancellation?.failures.delete(caught);
}

/** Begins shielded code, which may have caught an error. Returns undefined at the top level of the program. */
export function enterShield(caught?: unknown): Shield | undefined {
  if (!isInTurn()) return undefined;
  const shielded = chainHandler();
  const around = shieldOf(chain.owner);
  const caughtRejection = caught !== undefined && enterInner(around);
  const isEarlier = shielded.cancellation === undefined;
  const shield: Shield = {
    shielded,
    outer: chain.owner,
    caughtRejection,
    isEarlier,
    hasSeenRejection: around?.hasSeenRejection,
  };
  shielded.shields = (shielded.shields ?? 0) + 1;
  if (shielded.cancellation?.failures.delete(caught) === true) shield.caughtFailure = [caught];
  forgetLate(caught);
  runFor(shield);
  return shield;
}

/** Called when shielded code throws. Shielded code around it may still handle the error. Returns `error`. */
export function failShield(shield: Shield | undefined, error: unknown): unknown {
  if (shield?.shielded.cancellation === undefined) return error;
  resumeWithError(shield);
  const outer = shieldOf(shield.outer);
  const isRejection = shield.caughtRejection || shield.last === "rejected";
  if (outer === undefined) {
    shield.shielded.cancellation.threw(shield, error);
    if (shield.shielded.outcome.kind !== "pending") failedLate(shield.shielded);
  } else if (isRejection || shield.last === "threw") passOn(outer, isRejection);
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

/** Called when shielded code resumes after a `yield`. Returns `value`. */
export function resumeShield(shield: Shield | undefined, value?: unknown): unknown {
  if (shield === undefined) return value;
  // Each step of a generator may have another caller.
  if (chain.owner !== shield) shield.outer = chain.owner;
  runFor(shield);
  return value;
}

/** Called where shielded code may get the error of a `yield`, which has then skipped `resumeShield`. The bundler turns each `await` into a `yield` if the program imports `async_hooks`. */
function resumeWithError(shield: Shield | undefined): void {
  if (shield === undefined || chain.owner === shield) return;
  shield.outer = chain.owner;
  chain.owner = shield;
  shield.shielded.cancellation?.waitFailed(shield);
}

/** Begins a `catch` or `finally` block inside shielded code. Returns whether it handles the error of a rejected wait. */
export function enterInner(shield: Shield | undefined): boolean {
  resumeWithError(shield);
  if (shield?.last === undefined) return false;
  const isRejected = shield.last === "rejected";
  shield.last = "continued";
  return isRejected;
}

/** Called when such a block ends with an error, or a `finally` block in any way. Gets the result of `enterInner`. */
export function leaveInner(shield: Shield | undefined, caughtRejection: boolean): void {
  if (caughtRejection) shield!.last = "rejected";
}

/** Called when code that runs for the shield throws. */
function passOn(shield: Shield | undefined, isRejection: boolean): void {
  if (shield?.shielded.cancellation === undefined || shield.last === "rejected") return;
  shield.last = isRejection ? "rejected" : "threw";
}

/** Calls an iterator's `return`. A loop may rethrow the error of its body afterwards, so the shield keeps the origin of that error. */
export function closeFor<T>(owner: Handler | Shield | undefined, close: () => T): T {
  const shield = shieldOf(owner);
  const last = shield?.last;
  if (last !== "rejected" && last !== "threw") return close();
  const restore = (): void => void (shield!.last = last);
  let closed: T | undefined;
  try {
    return (closed = close());
  } finally {
    if (isNative(closed)) nativeThen.call(closed, restore, restore);
    else restore();
  }
}

type Steps = Record<string, ((...args: unknown[]) => unknown) | undefined>;
type Source = Record<symbol, (() => Steps) | undefined>;

/** Wraps the operand of a `for await` or `yield*`: each step is shielded, and the pause after it is not. */
export function shieldSteps(shield: Shield | undefined, source: Source): Source {
  const stepOf = (steps: Steps, name: string): Steps[string] =>
    steps[name] &&
    ((...args) => {
      const step = (): unknown => {
        if (name === "throw") resumeWithError(shield);
        else resumeShield(shield);
        return leaveShield(shield, steps[name]!(...args));
      };
      return name === "return" ? closeFor(shield, step) : step();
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

/** Returns the error for a wait of the handler if its cancellation refuses or ends that wait, and counts it. */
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

const ofContexts = new WeakMap<Handler, AbortController>();

/** Returns a controller that the handler's cancellation aborts, by default that of `ctx.signal`. The program must have AbortController. */
export function controllerOf(handler: Handler, controllers = ofContexts): AbortController {
  let controller = controllers.get(handler);
  if (controller === undefined) {
    const made = (controller = new AbortController());
    controllers.set(handler, made);
    onCancel(handler, (error) => made.abort(error));
  }
  return controller;
}
