/** Defines AbortController and AbortSignal. `AbortSignal.timeout` uses a durable timer while something may need it. */
import { delayOf, isInTurn, running, setTimer } from "../handlers.ts";
import { Wait } from "../waits.ts";
import { define } from "./define.ts";
import { DOMException } from "./dom-exception.ts";
import { Event, EventTarget } from "./events.ts";

/**
 * Argument that the constructor of AbortSignal requires. Only this file has this argument, so programs can't call the
 * constructor.
 */
const OWN = Symbol("own");

/** The timer or the other signals that abort a signal. They have to tell it only while it has listeners. */
interface Source {
  listen(): void;
  unlisten(): void;
  /** Aborts the signal if that is due. */
  poll(): void;
}

let abort: (signal: AbortSignal, reason?: unknown) => void;

class AbortSignal extends EventTarget {
  #isAborted = false;
  #reason: unknown;
  #source: Source | undefined;
  #isListening = false;
  #onabort: ((event: Event) => unknown) | null = null;
  readonly #callOnabort = (event: Event): unknown => this.#onabort?.(event);

  static {
    abort = (signal, reason = new DOMException("This operation was aborted", "AbortError")) => {
      if (signal.#isAborted) return;
      signal.#isAborted = true;
      signal.#reason = reason;
      signal.#tellSource();
      signal.dispatchEvent(new Event("abort"));
    };
  }

  constructor(own?: typeof OWN) {
    super();
    if (own !== OWN) throw new TypeError("Illegal constructor");
  }

  get aborted(): boolean {
    if (!this.#isAborted && !this.#isListening) this.#source?.poll();
    return this.#isAborted;
  }

  get reason(): unknown {
    return this.aborted ? this.#reason : undefined;
  }

  get onabort(): ((event: Event) => unknown) | null {
    return this.#onabort;
  }

  set onabort(listener: ((event: Event) => unknown) | null) {
    this.#onabort = typeof listener === "function" ? listener : null;
    if (this.#onabort === null) this.removeEventListener("abort", this.#callOnabort);
    else this.addEventListener("abort", this.#callOnabort);
  }

  override addEventListener(...args: Parameters<EventTarget["addEventListener"]>): void {
    // A listener must not be called for an abort that was due before.
    if (this.aborted && args[0] === "abort") return;
    super.addEventListener(...args);
    this.#tellSource();
  }

  override removeEventListener(...args: Parameters<EventTarget["removeEventListener"]>): void {
    super.removeEventListener(...args);
    this.#tellSource();
  }

  #tellSource(): void {
    const mustListen = !this.#isAborted && this.hasListeners("abort");
    if (mustListen === this.#isListening) return;
    this.#isListening = mustListen;
    if (mustListen) this.#source?.listen();
    else this.#source?.unlisten();
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.#reason;
  }

  static abort(reason?: unknown): AbortSignal {
    const signal = new AbortSignal(OWN);
    abort(signal, reason);
    return signal;
  }

  static timeout(delayMs: number): AbortSignal {
    const signal = new AbortSignal(OWN);
    const over = (error?: Error): void => {
      const text = "The operation was aborted due to timeout";
      abort(signal, error ?? new DOMException(text, "TimeoutError"));
    };
    if (isInTurn()) signal.#source = new Wait(running(), delayOf(delayMs), false, over);
    else setTimer(delayMs, false, () => over(), []);
    return signal;
  }

  static any(signals: Iterable<AbortSignal>): AbortSignal {
    const any = new AbortSignal(OWN);
    const sources = [...signals];
    const poll = (): void => {
      const first = sources.find(({ aborted }) => aborted);
      if (first !== undefined) abort(any, first.reason);
    };
    any.#source = {
      listen: () => sources.forEach((source) => source.addEventListener("abort", poll)),
      unlisten: () => sources.forEach((source) => source.removeEventListener("abort", poll)),
      poll,
    };
    poll();
    return any;
  }
}

class AbortController {
  readonly signal = new AbortSignal(OWN);

  abort(reason?: unknown): void {
    abort(this.signal, reason);
  }
}

define({ AbortSignal, AbortController });
