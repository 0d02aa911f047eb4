/**
 * Limits how many HTTP calls agents make in a minute, and how many tokens of language models they use. Each egress rule
 * of an agent can have limits, and so can all agents of a namespace together. Calls above a limit wait. Calls of the same
 * rule keep their order. Each node counts only its own calls.
 *
 * For each limit there is a bucket. It holds the amount for one minute and is refilled continuously. The number of model
 * tokens that a call uses is known only from its response. So a bucket can fall below zero, and the next calls wait longer.
 */
import { Queue } from "../../../base/collections/queue.ts";
import { ModelTokens } from "./model-tokens.ts";

const MINUTE_MS = 60_000;
/** Number of buckets from which full buckets are deleted. Nothing is lost, because a new bucket is full too. */
const BUCKETS_MAX = 1000;

/** Limits for one minute. An undefined value means that there is no limit. */
export interface MinuteLimits {
  readonly callsPerMinuteMax?: number | undefined;
  readonly modelTokensPerMinuteMax?: number | undefined;
}

export interface LimitedCall {
  /** `namespace/name`. */
  readonly agent: string;
  /** The rule that allows the call, and its index in the manifest. */
  readonly rule: MinuteLimits;
  readonly ruleIndex: number;
}

class Bucket {
  readonly #perMinute: number;
  #free: number;
  #filledAtMs = performance.now();

  constructor(perMinute: number) {
    this.#perMinute = perMinute;
    this.#free = perMinute;
  }

  get isFull(): boolean {
    this.#fill();
    return this.#free === this.#perMinute;
  }

  /** Time until a call may begin. */
  get waitMs(): number {
    this.#fill();
    return Math.max(0, Math.ceil(((1 - this.#free) * MINUTE_MS) / this.#perMinute));
  }

  take(amount: number): void {
    this.#fill();
    this.#free -= amount;
  }

  #fill(): void {
    const nowMs = performance.now();
    const filled = ((nowMs - this.#filledAtMs) * this.#perMinute) / MINUTE_MS;
    this.#free = Math.min(this.#perMinute, this.#free + filled);
    this.#filledAtMs = nowMs;
  }
}

interface Waiting {
  readonly signal: AbortSignal;
  readonly start: () => void;
}

/** The buckets that a call needs. */
interface Buckets {
  readonly calls: readonly Bucket[];
  readonly tokens: readonly Bucket[];
}

export class CallRates {
  readonly #ofNamespace: MinuteLimits;
  readonly #buckets = new Map<string, Bucket>();
  /** Queues of waiting calls, by agent and rule. */
  readonly #lines = new Map<string, Queue<Waiting>>();

  constructor(ofNamespace: MinuteLimits) {
    this.#ofNamespace = ofNamespace;
  }

  /**
   * Resolves when the limits allow the call. The caller then passes each part of the response to the returned function,
   * which counts the model tokens. Rejects with the signal's reason if the signal is aborted while the call waits.
   */
  async acquire(call: LimitedCall, signal: AbortSignal): Promise<(part: Uint8Array) => void> {
    const { agent, rule, ruleIndex } = call;
    const line = `${agent} ${ruleIndex}`;
    const [namespace] = agent.split("/") as [string];
    const limits: [string, MinuteLimits][] = [
      [namespace, this.#ofNamespace],
      [line, rule],
    ];
    const buckets: Buckets = {
      calls: limits.flatMap(([owner, { callsPerMinuteMax }]) =>
        this.#bucket(`${owner} calls`, callsPerMinuteMax),
      ),
      tokens: limits.flatMap(([owner, { modelTokensPerMinuteMax }]) =>
        this.#bucket(`${owner} tokens`, modelTokensPerMinuteMax),
      ),
    };
    await this.#turn(line, buckets, signal);
    if (buckets.tokens.length === 0) return () => undefined;
    const tokens = new ModelTokens();
    return (part) => {
      const used = tokens.add(part);
      for (const bucket of buckets.tokens) bucket.take(used);
    };
  }

  #turn(name: string, buckets: Buckets, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (buckets.calls.length + buckets.tokens.length === 0) return Promise.resolve();
    const line = this.#lines.get(name);
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(signal.reason as Error);
      signal.addEventListener("abort", abort, { once: true });
      const start = (): void => {
        signal.removeEventListener("abort", abort);
        resolve();
      };
      if (line !== undefined) line.push({ signal, start });
      else {
        const first = new Queue<Waiting>();
        first.push({ signal, start });
        this.#lines.set(name, first);
        this.#startWaiting(name, first, buckets);
      }
    });
  }

  /** Starts the waiting calls in order. If the limits do not allow the next call yet, continues when they do. */
  #startWaiting(name: string, line: Queue<Waiting>, buckets: Buckets): void {
    const { calls, tokens } = buckets;
    for (let next = line.peek(); next !== undefined; next = line.peek()) {
      if (!next.signal.aborted) {
        const waitMs = Math.max(...[...calls, ...tokens].map((bucket) => bucket.waitMs));
        if (waitMs > 0) {
          // Checks again after at most a minute, because timers can't wait for longer than 24 days.
          const step = (): void => this.#startWaiting(name, line, buckets);
          setTimeout(step, Math.min(waitMs, MINUTE_MS)).unref();
          return;
        }
        for (const bucket of calls) bucket.take(1);
        next.start();
      }
      line.shift();
    }
    this.#lines.delete(name);
  }

  /** Returns the bucket of a limit, or nothing if there is no limit. A limit that has changed gets a new bucket. */
  #bucket(name: string, perMinute: number | undefined): Bucket[] {
    if (perMinute === undefined) return [];
    const key = `${name} ${perMinute}`;
    let bucket = this.#buckets.get(key);
    if (bucket === undefined) {
      if (this.#buckets.size >= BUCKETS_MAX) {
        for (const [old, { isFull }] of this.#buckets) if (isFull) this.#buckets.delete(old);
      }
      bucket = new Bucket(perMinute);
      this.#buckets.set(key, bucket);
    }
    return [bucket];
  }
}
