/**
 * Lets streams wait with few promises and jobs, each of which costs as much as a dozen calls in the interpreter. `await` needs no
 * closures, so it is cheaper than `then`.
 *
 * Owns the tasks that are due. There are none between turns.
 * 1. Code that waits continues for the handler that has begun the wait (see owners.ts).
 * 2. If the program has replaced `then`, as AsyncLocalStorage does, each wait goes through its method instead.
 * 3. An idle stream references no pending promise unless the program has asked for one, so an upgrade can carry it.
 */
import { BODY_BYTES_CONFIG } from "../../../../../src/actors/message/http-parts.ts";
import { isNative, nativeThen, rejectFor, runFor, type Then } from "../../cancellation.ts";
import { chain, isInTurn } from "../../handlers.ts";
import { host } from "../../host.ts";
import { Queue } from "./queue.ts";

type Owner = typeof chain.owner;
export type Callback = (this: never, ...args: never[]) => unknown;

/** Gets the result of an operation. The result of `Promise.withResolvers` is one, but the streams' own need no promise. */
export interface Waiter<T = undefined> {
  resolve(value: T): void;
  reject(error: unknown): void;
}

/** Holds the lock of a stream. */
export interface Lock {
  /** Called when the state of the stream may have changed. `isOver` is true once it has closed or finished failing. */
  changed(isOver: boolean): void;
}

/** Tasks that one job runs. An endless pipe must leave room for the job that stops it. */
const JOB_TASKS_MAX = 64;
const FULFILLED = 1;

const PROMISES = Promise.prototype as { readonly then: unknown };
const call = Reflect.get(Function.prototype, "call") as Callback;
/** The method before the program's own code has run. */
const runtimeThen = PROMISES.then;

/** Calls a method, even if it has a property `call` of its own. */
export const invoke = call.bind(call as never) as (
  method: Callback,
  self: unknown,
  ...args: unknown[]
) => unknown;
export const resolved: <T = undefined>(value?: T) => Promise<Awaited<T>> =
  Promise.resolve.bind(Promise);
export const rejected: (error: unknown) => Promise<never> = Promise.reject.bind(Promise);
export const withResolvers: <T = undefined>() => PromiseWithResolvers<T> =
  Promise.withResolvers.bind(Promise);
export const ignore = (): undefined => undefined;

const RESOLVED = resolved();

/** Calls an optional method of a source, sink or transformer. Returns a promise also if the method throws. */
export function attempt(
  method: Callback | undefined,
  self: unknown,
  ...args: unknown[]
): Promise<unknown> {
  try {
    return resolved<unknown>(method && Reflect.apply(method, self, args));
  } catch (error) {
    return rejected(error);
  }
}

/** Nodes before cluster version 3 lack `promiseState`. None of them runs a revision that has large contents. */
let hasPromiseState: boolean | undefined;

/** Whether the value is a promise of the engine that is known to be fulfilled. */
export function isFulfilled(value: unknown): boolean {
  if (hasPromiseState === undefined && isInTurn())
    hasPromiseState = host.config(BODY_BYTES_CONFIG) !== undefined;
  return hasPromiseState === true && isNative(value) && host.promiseState(value) === FULFILLED;
}

/** Runs code in a job of its own. */
export function later(code: () => void): void {
  void (PROMISES.then === runtimeThen ? runLater(code, chain.owner) : RESOLVED.then(code));
}

async function runLater(code: () => void, owner: Owner): Promise<void> {
  await RESOLVED;
  runFor(owner);
  code();
}

/** The watcher that is notifying its waiter, and the result of the next call if the waiter has begun one meanwhile. */
let notifying: Watcher | undefined;
let nextResult: unknown;

/** Continues with the next call of the same watcher, which saves the promise of another async function. */
async function watchCalls(watcher: Watcher, first: unknown): Promise<void> {
  for (let result = first; result !== undefined;) {
    try {
      await (result as Promise<unknown>);
    } catch (error) {
      watcher.failed(error);
      return;
    }
    notifying = watcher;
    try {
      watcher.done();
    } finally {
      result = nextResult;
      notifying = nextResult = undefined;
    }
  }
}

/** Waits for the calls of one source, sink or transformer, one at a time. They share its callbacks, because closures are expensive. */
export class Watcher {
  readonly waiter: Waiter;
  owner: Owner;

  constructor(waiter: Waiter) {
    this.waiter = waiter;
  }

  /** Notifies the waiter in a later job, when `result` has settled. It may be a promise or any other value. */
  watch(result: unknown): void {
    this.owner = chain.owner;
    const awaited = result ?? RESOLVED;
    if (PROMISES.then !== runtimeThen)
      (PROMISES.then as Then).call(resolved(awaited), this.done, this.failed);
    else if (notifying === this) nextResult = awaited;
    else void watchCalls(this, awaited);
  }

  readonly done = (): void => {
    runFor(this.owner);
    this.owner = undefined;
    this.waiter.resolve(undefined);
  };

  readonly failed = (error: unknown): void => {
    rejectFor(this.owner, error);
    this.owner = undefined;
    this.waiter.reject(error);
  };
}

const tasks = new Queue<Task>();
let hasJob = false;

/** Work that pauses until other code resumes it. Tasks share a job, so a chain of pipes needs only one. */
export abstract class Task {
  owner: Owner;
  /** Resolves the promise that the task waits for if the program has replaced `then`. */
  wake: Waiter["resolve"] | undefined;

  abstract run(): void;

  /** Notes the context of the running code, which the next run gets. */
  pause(): void {
    this.owner = chain.owner;
    if (PROMISES.then === runtimeThen) return;
    const { promise, resolve } = withResolvers();
    this.wake = resolve;
    void promise.then(() => {
      runFor(this.owner);
      this.run();
    });
  }

  /** Schedules `run`. It may be called once after each `pause`. */
  resume(): void {
    const wake = this.wake;
    this.wake = undefined;
    if (wake !== undefined) {
      wake(undefined);
      return;
    }
    tasks.push(this);
    if (hasJob) return;
    hasJob = true;
    void runTasks();
  }
}

async function runTasks(): Promise<void> {
  await RESOLVED;
  try {
    for (let left = JOB_TASKS_MAX; left > 0 && tasks.length > 0; left--) {
      const task = tasks.shift();
      runFor(task.owner);
      task.run();
    }
  } finally {
    hasJob = tasks.length > 0;
    if (hasJob) void runTasks();
  }
}

/** A promise such as `closed`, which is created only if the program reads it. Its rejection never counts as unhandled. */
export class LazyPromise {
  state: "pending" | "fulfilled" | "rejected" = "pending";
  error: unknown;
  made: Promise<undefined> | undefined;
  waiter: Waiter | undefined;

  get promise(): Promise<undefined> {
    if (this.made !== undefined) return this.made;
    const waiter = withResolvers();
    nativeThen.call(waiter.promise, undefined, ignore);
    if (this.state === "pending") this.waiter = waiter;
    else if (this.state === "fulfilled") waiter.resolve(undefined);
    else waiter.reject(this.error);
    return (this.made = waiter.promise);
  }

  fulfil(): void {
    if (this.state !== "pending") return;
    this.state = "fulfilled";
    this.waiter?.resolve(undefined);
    this.waiter = undefined;
  }

  /** Replaces the promise if it has settled. */
  fail(error: unknown): void {
    this.renew();
    this.state = "rejected";
    this.error = error;
    this.waiter?.reject(error);
    this.waiter = undefined;
  }

  /** Replaces a settled promise with a pending one. */
  renew(): void {
    if (this.state === "pending") return;
    this.state = "pending";
    this.made = undefined;
  }
}
