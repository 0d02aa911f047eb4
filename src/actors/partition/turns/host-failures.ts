/**
 * Postpones an actor's work when the node itself fails to run it, for example because the operating system has refused to allocate memory.
 *
 * Owns the delays. They are not in the partition's log.
 * 1. The failure gets no entry in that log, and it counts as no attempt. The message stays in its mailbox.
 * 2. Only this actor waits, so a guest that always provokes such a failure delays no other actor.
 * 3. An actor whose code or mail is still being loaded gets no delay and no warning. It is `ready`, but in no ready queue until that arrives.
 */
import { CaxtonError, ensureError } from "../../../base/errors.ts";
import { LOG_WARN } from "../../contract/watch.ts";
import { type Actor, type ActorPhase, IDLE } from "../state/actor.ts";
import type { MissingCode, ReplayResult, WhenLoaded } from "./turn-batch.ts";
import type { TurnHost } from "./turn-host.ts";

const DELAY_MS_MIN = 100;
const DELAY_MS_MAX = 10_000;

/** The node could not run guest code. This error says nothing about the guest, and must never be stored as a result. */
export class HostFailure extends CaxtonError {
  readonly reason: string;
  /** Set if the work only lacks code that is being loaded. */
  readonly whenLoaded: WhenLoaded | undefined;

  constructor(cause: unknown, whenLoaded?: WhenLoaded) {
    const reason = cause instanceof HostFailure ? cause.reason : textOf(cause);
    const text = `The node could not run the agent's code: ${reason}`;
    super("OVERLOADED", text, { cause, retryAfterMs: 1000 });
    this.reason = reason;
    this.whenLoaded = cause instanceof HostFailure ? cause.whenLoaded : whenLoaded;
  }
}

function textOf(cause: unknown): string {
  return typeof cause === "string" ? cause : ensureError(cause).message;
}

/** Returns the result of `work`, or the HostFailure that it throws. */
export function orHostFailure<T>(work: () => T): T | HostFailure {
  try {
    return work();
  } catch (thrown) {
    if (thrown instanceof HostFailure) return thrown;
    throw thrown;
  }
}

export class HostFailures {
  readonly #host: TurnHost;
  readonly #newest = new WeakMap<Actor, { delayMs: number; retryAtMs: number }>();
  readonly #replayFailures = new WeakMap<Actor, string>();

  constructor(host: TurnHost) {
    this.#host = host;
  }

  /** Called when a replay of the actor has ended. Postpones the actor if the host has failed. */
  replayed(actor: Actor, result: ReplayResult): void {
    this.#replayFailures.delete(actor);
    if (result.kind !== "postponed") return;
    this.#replayFailures.set(actor, result.reason);
    this.postpone(actor, result.reason);
  }

  /** Returns the reason if the host has failed in the newest replay of the actor. */
  replayFailureOf(actor: Actor): string | undefined {
    return this.#replayFailures.get(actor);
  }

  /** Makes the actor wait if the code of its revision is not loaded. Returns whether it waits. */
  waitForCode(actor: Actor): boolean {
    const missing = this.#host.ports.executor.missingCode(actor.revision);
    if (missing !== undefined) this.retry(actor, missing);
    return missing !== undefined;
  }

  /** Makes the actor wait until the next page of its mailbox is loaded. */
  waitForPage(actor: Actor): void {
    const whenLoaded: WhenLoaded = (then) =>
      this.#host.waker.pages.load(actor, (damage) => then(damage?.message));
    this.retry(actor, { reason: "a page of the mailbox is being read", whenLoaded });
  }

  /** Wakes the actor as soon as its code or page has arrived, or after a delay for any other failure. */
  retry(actor: Actor, { reason, whenLoaded }: MissingCode): void {
    if (whenLoaded === undefined) {
      this.postpone(actor, reason);
      return;
    }
    const phase: ActorPhase = { kind: "ready" };
    actor.phase = phase;
    this.#host.crashSuspects.postponed(actor);
    whenLoaded((failure) => {
      // The actor may have been quarantined or removed meanwhile, or its partition closed.
      if (actor.phase !== phase) return;
      actor.phase = IDLE;
      if (failure === undefined) this.#host.turns.wake(actor);
      else this.postpone(actor, failure);
    });
  }

  postpone(actor: Actor, reason: string): void {
    const host = this.#host;
    const nowMs = host.clock.servedMs();
    const before = this.#newest.get(actor);
    const isRepeated = before !== undefined && nowMs < before.retryAtMs + DELAY_MS_MAX;
    const delayMs = isRepeated ? Math.min(2 * before.delayMs, DELAY_MS_MAX) : DELAY_MS_MIN;
    const retryAtMs = nowMs + delayMs;
    this.#newest.set(actor, { delayMs, retryAtMs });
    actor.phase = { kind: "backoff", retryAtMs };
    host.backOff(actor, retryAtMs);
    host.crashSuspects.postponed(actor);
    const text = `postponed the actor by ${delayMs} ms, because the node has failed: ${reason}`;
    host.ports.logError(actor.address, text, LOG_WARN);
  }
}

/** Runs work that calls no guest code, so that any failure is the host's. */
export function inHost(work: () => void): void {
  try {
    work();
  } catch (thrown) {
    throw new HostFailure(thrown);
  }
}
