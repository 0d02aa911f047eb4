/**
 * Times the loop of a cluster node. It ticks every TICK_MS while something happens in the cluster. A quiet node ticks only for
 * each report, because waking a thread costs more than a tick does.
 *
 * Owns the timer of the next tick.
 */
import type { ClusterOptions } from "./cluster-options.ts";

export const TICK_MS = 30;
/** Time for which a node keeps ticking fast after an event, because the next steps of an election or a move follow soon. */
const ALERT_MS = 1000;

export class Ticker {
  readonly #time: Pick<ClusterOptions, "clock" | "scheduler">;
  readonly #tick: (nowMs: number, lateMs: number) => number;
  /** Undefined before the first tick. */
  #next: { readonly dueMs: number; readonly cancel: () => void } | undefined;
  #alertedAtMs = -Infinity;

  /** `tick` gets the delay with which it runs. It returns when the next tick of a quiet node is due, or Infinity to end the loop. */
  constructor(
    time: Pick<ClusterOptions, "clock" | "scheduler">,
    tick: (nowMs: number, lateMs: number) => number,
  ) {
    this.#time = time;
    this.#tick = tick;
  }

  /** Whether nothing has happened for `durationMs`. */
  isQuiet(durationMs = ALERT_MS): boolean {
    return this.#time.clock.monotonicMs() - this.#alertedAtMs > durationMs;
  }

  /** Makes the node tick fast for a while. */
  alert(): void {
    const nowMs = (this.#alertedAtMs = this.#time.clock.monotonicMs());
    if (this.#next !== undefined && this.#next.dueMs > nowMs + TICK_MS)
      this.#schedule(nowMs, TICK_MS);
  }

  /** Ticks at once, in place of the next tick. The first call starts the loop. */
  tickNow(): void {
    const nowMs = this.#time.clock.monotonicMs();
    const quietUntilMs = this.#tick(nowMs, nowMs - (this.#next?.dueMs ?? nowMs));
    if (quietUntilMs === Infinity) return this.#next?.cancel();
    // Timers count whole milliseconds, and may fire up to one too early.
    this.#schedule(
      nowMs,
      this.isQuiet() ? Math.max(0, Math.ceil(quietUntilMs - nowMs)) + 1 : TICK_MS,
    );
  }

  #schedule(nowMs: number, delayMs: number): void {
    this.#next?.cancel();
    const cancel = this.#time.scheduler.after(delayMs, () => this.tickNow());
    this.#next = { dueMs: nowMs + delayMs, cancel };
  }
}
