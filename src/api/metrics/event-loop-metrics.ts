/**
 * Measures the delays of the main thread's event loop. The sampler of Node.js wakes the thread a hundred times a second, which would be most of
 * an idle node's CPU time. So it runs only while the thread works. At other times, the delay of a periodic check shows long stalls.
 */
import { type Histogram, monitorEventLoopDelay, performance } from "node:perf_hooks";
import { Gauge, type Registry } from "prom-client";
import { threadCpuMs } from "../../base/clock.ts";
import { afterShared } from "../../base/shared-timers.ts";

const CHECK_MS = 200;
/** Share of a core that the thread must use to count as working. */
const WORK_MIN = 0.1;

/** The statistics that prom-client has by default. Each is in nanoseconds. */
const STATISTICS: Readonly<Record<string, (delays: Histogram) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  stddev: ({ stddev }) => stddev,
  p50: (delays) => delays.percentile(50),
  p90: (delays) => delays.percentile(90),
  p99: (delays) => delays.percentile(99),
};

export class EventLoopMetrics {
  readonly #delays = monitorEventLoopDelay();
  readonly #longest: Gauge;
  readonly #statistics: readonly (readonly [Gauge, (delays: Histogram) => number])[];
  #checkedAtMs = performance.now();
  #cpuMs = 0;
  /** Longest delay since the last scrape, as of the last check. */
  #longestMs = 0;
  #cancel = afterShared(CHECK_MS, () => this.#check());

  /** Replaces the default metrics of the event loop's delay, which the registry must already have. */
  constructor(registry: Registry) {
    const registers = [registry];
    this.#longest = new Gauge({
      name: "caxton_event_loop_lag_max_seconds",
      help: "Longest delay of the main thread's event loop since the last scrape. A delay that begins while the thread is idle may count up to 0.2 s less.",
      registers,
    });
    this.#statistics = Object.entries(STATISTICS).map(([statistic, read]) => {
      const name = `nodejs_eventloop_lag_${statistic}_seconds`;
      registry.removeSingleMetric(name);
      const help = `The ${statistic} of the event loop delays in the main thread's latest period of work since the last scrape.`;
      return [new Gauge({ name, help, registers }), read];
    });
  }

  /** Called before each scrape. */
  update(): void {
    const delays = this.#delays;
    for (const [gauge, read] of this.#statistics)
      gauge.set(delays.count === 0 ? 0 : read(delays) / 1e9);
    this.#longest.set(Math.max(delays.max / 1e9, this.#longestMs / 1000));
    delays.reset();
    this.#longestMs = 0;
  }

  close(): void {
    this.#cancel();
    this.#delays.disable();
  }

  #check(): void {
    const [nowMs, cpuMs] = [performance.now(), threadCpuMs()];
    const lateMs = nowMs - this.#checkedAtMs - CHECK_MS;
    this.#longestMs = Math.max(this.#longestMs, lateMs, this.#delays.max / 1e6);
    this.#checkedAtMs = nowMs;
    const workedMs = cpuMs - this.#cpuMs;
    this.#cpuMs = cpuMs;
    if (workedMs < WORK_MIN * CHECK_MS) this.#delays.disable();
    // Without a reset, the sampler would count its whole pause as a delay.
    else if (this.#delays.enable()) this.#delays.reset();
    this.#cancel = afterShared(CHECK_MS, () => this.#check());
  }
}
