/** Metrics of single agents. */
import { Counter, Gauge, type Registry } from "prom-client";
import type { AgentCounts, Distribution } from "../../actors/contract/index.ts";
import { CountedHistogram } from "./counted-histogram.ts";
import { registerFlagMetrics } from "./flag-metrics.ts";

/** Maximum number of agents with metrics of their own. The metrics of all other agents are added up. */
export const AGENTS_MAX = 200;
export const OTHER_AGENTS = "other";

export class AgentMetrics {
  readonly #updates: readonly ((agents: readonly AgentCounts[]) => void)[];
  readonly #histograms = DISTRIBUTIONS.map(
    ({ name, help, read }) => [new CountedHistogram(name, help), read] as const,
  );

  constructor(registry: Registry) {
    this.#updates = [
      ...NUMBERS.map((metric) => register(metric, registry)),
      registerFlagMetrics(registry),
    ];
  }

  update(agents: readonly AgentCounts[]): void {
    for (const update of this.#updates) update(agents);
    for (const [histogram, read] of this.#histograms) {
      histogram.reset();
      agents.forEach((info, i) => histogram.add(`agent="${labelOf(info, i)}"`, read(info)));
    }
  }

  /** Histograms of the agents. They are not part of the registry, so `ApiMetrics` renders them separately. */
  get histograms(): readonly CountedHistogram[] {
    return this.#histograms.map(([histogram]) => histogram);
  }
}

interface MetricOf<T> {
  readonly name: string;
  readonly help: string;
  readonly read: (agent: AgentCounts) => T;
}

const NUMBERS: readonly MetricOf<number>[] = [
  {
    name: "caxton_agent_actors",
    help: "Actors of an agent on this node.",
    read: ({ actors }) => actors,
  },
  {
    name: "caxton_agent_messages_handled_total",
    help: "Messages that an agent has handled on this node since the process started.",
    read: ({ messagesHandled }) => messagesHandled,
  },
  {
    name: "caxton_agent_messages_failed_total",
    help: "Turns of an agent that failed on this node since the process started.",
    read: ({ messagesFailed }) => messagesFailed,
  },
  {
    name: "caxton_agent_canary_percent",
    help: "Share of an agent's keys that a rollout gives to the new version; 0 without a rollout.",
    read: ({ canaryPercent }) => canaryPercent,
  },
  {
    name: "caxton_agent_memory_bytes",
    help: "Linear memory of an agent's live actors.",
    read: ({ memoryBytes }) => memoryBytes,
  },
];

const DISTRIBUTIONS: readonly MetricOf<Distribution>[] = [
  {
    name: "caxton_agent_message_latency_seconds",
    help: "Time from a message's acceptance to the end of the turn that handled it, including waiting and back-offs, but not the commit. Since the process started.",
    read: ({ latencySeconds }) => latencySeconds,
  },
  {
    name: "caxton_agent_turn_duration_seconds",
    help: "Duration of turns, including failed ones. Since the process started.",
    read: ({ durationSeconds }) => durationSeconds,
  },
  {
    name: "caxton_agent_turn_fuel",
    help: "Fuel that a turn used, including failed ones. Since the process started.",
    read: ({ fuel }) => fuel,
  },
];

/** Creates a metric. Returns a function that sets its values. */
function register(
  { name, help, read }: MetricOf<number>,
  registry: Registry,
): (agents: readonly AgentCounts[]) => void {
  const labelNames = ["agent"] as const;
  const options = { name, help, labelNames, registers: [registry] };
  const metric = name.endsWith("_total") ? new Counter(options) : new Gauge(options);
  return (agents) => {
    metric.reset();
    agents.forEach((info, i) => metric.inc({ agent: labelOf(info, i) }, read(info)));
  };
}

function labelOf({ agent }: AgentCounts, i: number): string {
  return i < AGENTS_MAX ? agent : OTHER_AGENTS;
}
