/**
 * Moves the chunks of a readable stream to a writable one, and passes their ends and errors on. It holds both locks.
 *
 * 1. A chunk is written as soon as it is read, even inside `enqueue`. So the sink works for the handler that has supplied
 *    the chunk, and sees its AsyncLocalStorage values.
 * 2. Other events only schedule `run`, which acts on the state that it finds, for the handler that has started the pipe. The next read needs
 *    no `run` if the pipe is the source's outlet, or the source allows `renew`.
 * 3. A chunk that was read is written before the pipe ends, if the target still takes it.
 */
import { isObject, optionsOf } from "./interfaces.ts";
import type { Readable, ReadResult } from "./readable.ts";
import { later, type Lock, rejected, Task, type Waiter, Watcher } from "./scheduling.ts";
import { closedError, type Writable } from "./writable.ts";

interface PipeOptions {
  readonly preventAbort: boolean;
  readonly preventCancel: boolean;
  readonly preventClose: boolean;
  readonly signal: AbortSignal | undefined;
}

/** Number of pipes that may write inside each other's writes. The call depth of an agent is limited. */
const NESTING_MAX = 16;
let nesting = 0;

type Action = () => Promise<unknown> | undefined;

interface Ending {
  /** Undefined if the source has closed. */
  readonly failure: { readonly error: unknown } | undefined;
  /** They end the streams once the writes have finished. */
  readonly actions: readonly (Action | false)[];
  /** Whether the target still took chunks when the end began. */
  readonly awaitsWrites: boolean;
}

export function pipeOptionsOf(value: unknown): PipeOptions {
  const { preventAbort, preventCancel, preventClose, signal } = optionsOf(value);
  // Programs that don't name a signal lack the class, and packages may bring their own.
  if (signal !== undefined && !(isObject(signal) && typeof signal.aborted === "boolean"))
    throw new TypeError("signal must be an AbortSignal");
  return {
    preventAbort: Boolean(preventAbort),
    preventCancel: Boolean(preventCancel),
    preventClose: Boolean(preventClose),
    signal: signal as AbortSignal | undefined,
  };
}

export class Pipe extends Task implements Lock, Waiter<ReadResult> {
  readonly source: Readable;
  readonly target: Writable;
  readonly options: PipeOptions;
  /** Undefined for `pipeThrough`, whose result no code can see. */
  readonly waiter: Waiter | undefined;
  /** True while `run` is scheduled, and for good once the actions of the ending have begun. */
  isDue = false;
  /** True from a read until its chunk is passed to the target. */
  isReading = false;
  hasWritten = false;
  /** True while a chunk waits because the writes are nested too deeply. */
  hasChunk = false;
  ending: Ending | undefined;
  onAbort: (() => void) | undefined;

  constructor(source: Readable, target: Writable, options: PipeOptions, waiter?: Waiter) {
    super();
    this.source = source;
    this.target = target;
    this.options = options;
    this.waiter = waiter;
  }

  /** Throws if a stream is locked. */
  start(): void {
    const { source, target } = this;
    const { signal } = this.options;
    source.requireUnlocked();
    target.requireUnlocked();
    source.lock = target.lock = this;
    source.isDisturbed = true;
    if (signal?.aborted === true) this.abort(signal.reason);
    else if (signal !== undefined) {
      this.onAbort = () => {
        this.abort(signal.reason);
        this.changed(false);
      };
      signal.addEventListener("abort", this.onAbort);
    }
    this.findEnd();
    // A stream that has ended already ends the other one at once.
    if (this.ending !== undefined && signal?.aborted !== true) {
      this.act(this.ending);
      return;
    }
    this.pause();
    this.changed(false);
  }

  changed(isOver: boolean): void {
    if (isOver) this.findEnd();
    if (this.isDue) return;
    this.isDue = true;
    this.resume();
  }

  resolve(result: ReadResult): void {
    if (!result.done) this.write(result.value);
  }

  write(chunk: unknown): void {
    const source = this.source;
    const target = this.target;
    const wasOutlet = source.outlet !== undefined;
    source.outlet = undefined;
    if (nesting >= NESTING_MAX) {
      this.postpone(chunk);
      return;
    }
    this.hasWritten = true;
    nesting++;
    let isIdle: boolean;
    try {
      isIdle = target.pass(chunk);
    } finally {
      nesting--;
    }
    this.hasChunk = false;
    if (isIdle && this.ending === undefined && source.chunks.length === 0) {
      if (wasOutlet) source.outlet = this;
      if (wasOutlet || source.renew(this)) return;
    }
    this.isReading = false;
    // Otherwise the end of the write in flight continues the pipe.
    if (target.inFlight === undefined || target.total < target.highWaterMark) this.changed(false);
  }

  postpone(chunk: unknown): void {
    this.hasChunk = true;
    later(() => this.write(chunk));
  }

  reject(): void {
    // `changed` has found the error.
  }

  run(): void {
    const ending = this.ending;
    const source = this.source;
    const target = this.target;
    this.isDue = false;
    this.pause();
    if (ending === undefined) {
      if (this.isReading || target.total >= target.highWaterMark) return;
      if (target.state !== "writable") return;
      this.isReading = true;
      if (source.source!.usesOutlet === true && source.chunks.length === 0) {
        source.outlet = this;
        source.pull();
      } else source.read(this);
      return;
    }
    const isWriting = ending.awaitsWrites && this.hasWritten && target.inFlight !== undefined;
    if (!isWriting && !this.hasChunk) this.act(ending);
  }

  findEnd(): void {
    const { source, target } = this;
    const { preventAbort, preventCancel, preventClose } = this.options;
    const cancel = (error: unknown): void =>
      this.end({ error }, !preventCancel && (() => source.cancel(error)));
    if (source.state === "errored")
      this.end({ error: source.error }, !preventAbort && (() => target.abort(source.error)));
    else if (target.state === "errored") cancel(target.error);
    else if (source.state === "closed")
      this.end(undefined, !preventClose && (() => this.closeTarget()));
    else if (target.state === "closed" || target.closing !== undefined) cancel(closedError());
  }

  closeTarget(): Promise<undefined> | undefined {
    const { target } = this;
    if (target.state === "closed" || target.closing !== undefined) return undefined;
    return target.state === "errored" ? rejected(target.error) : target.close();
  }

  abort(error: unknown): void {
    const { source, target, options } = this;
    const abort: Action = () => (target.state === "writable" ? target.abort(error) : undefined);
    const cancel: Action = () => (source.state === "readable" ? source.cancel(error) : undefined);
    this.end({ error }, !options.preventAbort && abort, !options.preventCancel && cancel);
  }

  /** Only the first reason to end counts. */
  end(failure: Ending["failure"], ...actions: Ending["actions"]): void {
    const { state, closing } = this.target;
    const awaitsWrites = state === "writable" && closing === undefined;
    this.ending ??= { failure, actions, awaitsWrites };
  }

  act({ failure, actions }: Ending): void {
    this.isDue = true;
    const results = actions.map((action) => (action ? action() : undefined));
    let left = results.length;
    const resolve = (): void => {
      if (--left === 0) this.finish(failure);
    };
    const reject = (error: unknown): void => {
      if (left > 0) this.finish({ error });
      left = 0;
    };
    for (const result of results) new Watcher({ resolve, reject }).watch(result);
  }

  finish(failure: Ending["failure"]): void {
    this.target.lock = undefined;
    this.source.release();
    if (this.onAbort !== undefined) this.options.signal!.removeEventListener("abort", this.onAbort);
    if (failure === undefined) this.waiter?.resolve(undefined);
    else this.waiter?.reject(failure.error);
  }
}
