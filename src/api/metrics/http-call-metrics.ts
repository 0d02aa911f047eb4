/** Metrics of the agents' calls to HTTP servers. */
import { Counter, Histogram, type Registry } from "prom-client";
import type { EndedHttpCall } from "../../actors/egress/index.ts";
import { AGENTS_MAX, OTHER_AGENTS } from "./agent-metrics.ts";

const SECONDS = [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600];

export class HttpCallMetrics {
  readonly #calls: Counter;
  readonly #durations: Histogram;
  /** Agents with metrics of their own. */
  readonly #agents = new Set<string>();

  constructor(registry: Registry) {
    const registers = [registry];
    this.#calls = new Counter({
      name: "caxton_http_calls_total",
      help: "Calls of an agent to HTTP servers. outcome is the class of the response's status, such as 2xx, the code of the error, or cancelled if nobody waits for the response here any more.",
      labelNames: ["agent", "outcome"],
      registers,
    });
    this.#durations = new Histogram({
      name: "caxton_http_call_duration_seconds",
      help: "Duration of the agents' calls to HTTP servers, with repeats and with the wait for a free place.",
      buckets: SECONDS,
      registers,
    });
  }

  ended({ agent, outcome, durationMs }: EndedHttpCall): void {
    if (this.#agents.size < AGENTS_MAX) this.#agents.add(agent);
    this.#calls.inc({ agent: this.#agents.has(agent) ? agent : OTHER_AGENTS, outcome });
    this.#durations.observe(durationMs / 1000);
  }
}
