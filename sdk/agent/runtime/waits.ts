/**
 * Waits for a time: sleeps, and the timeouts of signals. A wait has a timer of the host only while the program may need it.
 *
 * 1. A wait that nothing listens to is released when it has lost its last listener, or when its handler has ended.
 * 2. A released wait gets a timer again when something listens to it. The rest of its delay then comes from the wall clock.
 * 3. Timers are set at the end of the turn, so a wait that is released in the same turn never has one.
 */
import { isShielded, onCancel, refusalFor } from "./cancellation.ts";
import { atEnd, beforeTimers, clearTimer, type Handler, waitTimer } from "./handlers.ts";
import { host } from "./host.ts";

export class Wait {
  readonly #handler: Handler;
  readonly #delayMs: number;
  readonly #isSleep: boolean;
  readonly #over: (error?: Error) => void;
  #listeners = 0;
  #isReleased = false;
  #isOver = false;
  #timer: number | undefined;
  #dueMs: number | undefined;

  /** Calls `over` when the time is over, or with an error if the handler fails. */
  constructor(handler: Handler, delayMs: number, isSleep: boolean, over: (error?: Error) => void) {
    this.#handler = handler;
    this.#delayMs = delayMs;
    this.#isSleep = isSleep;
    this.#over = over;
    atEnd(handler).add(this.#release);
    beforeTimers.add(this.#update);
  }

  listen(): void {
    this.#listeners++;
    beforeTimers.add(this.#update);
  }

  unlisten(): void {
    this.#listeners--;
    this.#release();
  }

  /** Ends a released wait if its time is over. */
  poll(): void {
    if (this.#timer !== undefined || this.#dueMs === undefined) return;
    if (host.now() >= this.#dueMs) this.end();
  }

  readonly end = (error?: Error): void => {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#release();
    this.#over(error);
  };

  readonly #release = (): void => {
    this.#isReleased = true;
    atEnd(this.#handler).delete(this.#release);
    beforeTimers.add(this.#update);
  };

  readonly #update = (): void => {
    // Reads the clock only now, because a turn that has read it is retried after a failure.
    const nowMs = host.now();
    const leftMs = this.#dueMs === undefined ? this.#delayMs : this.#dueMs - nowMs;
    this.#dueMs ??= nowMs + leftMs;
    if (!this.#isOver && (this.#listeners > 0 || !this.#isReleased)) {
      this.#timer ??= waitTimer(this.#handler, Math.max(0, leftMs), this.#isSleep, this.end);
    } else if (this.#timer !== undefined) {
      clearTimer(this.#timer);
      this.#timer = undefined;
    }
  };
}

const NativePromise = Promise;

/** Method of the promises that want to know when they have lost a race. */
export const JOIN = Symbol("join");

/** A promise for a race, which listens until `leave` is called. */
export interface Joined {
  readonly promise: Promise<unknown>;
  readonly leave: () => void;
}

const isJoinable = (value: unknown): value is { [JOIN](): Joined } =>
  value instanceof NativePromise && JOIN in value;

/** A promise that knows whether code waits for it. `await` calls `then` of a subclass, but not that of Promise itself. */
class Sleep extends NativePromise<undefined> {
  static override readonly [Symbol.species] = NativePromise;
  #wait!: Wait;

  static start(handler: Handler, delayMs: number, signal: AbortSignal | undefined): Sleep {
    let wait!: Wait;
    const sleep = new Sleep((resolve, reject) => {
      const abort = (): void => {
        reject(signal!.reason as Error);
        wait.end();
      };
      const cancel = (): void => wait.end(refusalFor(handler, false));
      wait = new Wait(handler, delayMs, true, (error) => {
        signal?.removeEventListener("abort", abort);
        handler.onCancel?.delete(cancel);
        if (error === undefined) resolve(undefined);
        else reject(error);
      });
      if (signal?.aborted === true) abort();
      else {
        signal?.addEventListener("abort", abort);
        if (!isShielded()) onCancel(handler, cancel);
      }
    });
    sleep.#wait = wait;
    return sleep;
  }

  override then<A = undefined, B = never>(
    done?: ((value: undefined) => A | PromiseLike<A>) | null,
    failed?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.#wait.listen();
    return super.then(done, failed);
  }

  [JOIN](): Joined {
    this.#wait.listen();
    return { promise: super.then(), leave: () => this.#wait.unlisten() };
  }
}

export function sleep(handler: Handler, delayMs: number, signal?: AbortSignal): Promise<void> {
  return Sleep.start(handler, delayMs, signal);
}

for (const name of ["race", "any"] as const) {
  const first = Reflect.get(NativePromise, name) as (
    this: unknown,
    values: unknown,
  ) => Promise<unknown>;
  const value = function (this: unknown, values: unknown): Promise<unknown> {
    const isList = Array.isArray(values) || values instanceof Set || values instanceof Iterator;
    if (!isList) return first.call(this, values);
    let given: readonly unknown[];
    try {
      given = [...(values as Iterable<unknown>)];
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- a race rejects with whatever its iterator throws
      return NativePromise.reject(error);
    }
    if (!given.some(isJoinable)) return first.call(this, given);
    const joined = given.map((one) => (isJoinable(one) ? one[JOIN]() : undefined));
    const promises = given.map((one, i) => joined[i]?.promise ?? NativePromise.resolve(one));
    const leave = (): void => joined.forEach((one) => one?.leave());
    // A second race, because a callback on the first one would hide that nothing handles its rejection.
    void first.call(NativePromise, promises).then(leave, leave);
    return first.call(this, promises);
  };
  Object.defineProperty(value, "name", { value: name });
  Object.defineProperty(NativePromise, name, { value });
}
