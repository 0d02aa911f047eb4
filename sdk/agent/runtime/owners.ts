/**
 * Lets code keep its handler while it waits for promises, for global functions that have no context. Otherwise code that
 * continues in the turn of another handler, such as behind a lock, would work for this other handler.
 *
 * `await` of the engine does not call `then`, so the node wraps its operands (src/compile/languages/awaits.ts).
 */
import { closeFor, isNative, nativeThen, rejectFor, runFor, type Then } from "./cancellation.ts";
import { chain } from "./handlers.ts";

export { chain };
export {
  endShield,
  enterInner,
  enterShield,
  failShield,
  leaveInner,
  leaveShield,
  resumeShield,
  rethrown,
  shieldCallback,
  shieldSteps,
  swallowed,
  thrown,
} from "./cancellation.ts";

type Callback = (value: unknown) => unknown;

const NativePromise = Promise;
const RESOLVED = Promise.resolve();

function owned(callback: unknown, restore: typeof rejectFor): unknown {
  if (typeof callback !== "function") return callback;
  const { owner } = chain;
  return (value: unknown): unknown => {
    restore(owner, value);
    return (callback as Callback)(value);
  };
}

const then: Then = function (done, failed) {
  return nativeThen.call(this, owned(done, runFor), owned(failed, rejectFor));
};
Reflect.defineProperty(Promise.prototype, "then", { value: then });
chain.isTracked = true;

/** Restores the owner when the promise settles. An async function costs a third less than `then`, and needs no closures. */
async function restoreAfter(promise: Promise<unknown>, owner: typeof chain.owner): Promise<void> {
  try {
    await promise;
  } catch (error) {
    rejectFor(owner, error);
    return;
  }
  runFor(owner);
}

/** Returns the promise that `await` would make of a value. Its first callback restores the owner, and the code continues next. */
export function awaited(value: unknown): Promise<unknown> {
  const owner = chain.owner;
  let promise: Promise<unknown> = RESOLVED;
  if (isNative(value)) promise = value;
  else if (value !== undefined) {
    // The engine calls `then` of other kinds of promises in a job of its own. Some of them begin their work only there.
    if (typeof value === "object" && value !== null) void restoreAfter(RESOLVED, owner);
    promise = NativePromise.resolve(value);
  }
  void restoreAfter(promise, owner);
  return promise;
}

/** Does the same for the steps of `for await`. */
export function iterated(source: AsyncIterable<unknown> | Iterable<unknown>): object {
  const all = async function* (): AsyncGenerator {
    yield* source;
  };
  const iterator = (source as Partial<AsyncIterable<unknown>>)[Symbol.asyncIterator]?.() ?? all();
  const steps = {
    next: () => awaited(iterator.next()),
    return: () => closeFor(chain.owner, () => awaited(iterator.return?.(undefined) ?? {})),
  };
  return { [Symbol.asyncIterator]: () => steps };
}
