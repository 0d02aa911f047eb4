/** Metrics of the variants of flags. They are gauges, because the counts move to another node with their partitions. */
import { Gauge, type Registry } from "prom-client";
import { FlagVerdict } from "../../gen/caxton/v1/flag.ts";
import type { AgentCounts, FlagReport } from "../../actors/contract/index.ts";

/** Maximum number of flags in the metrics of a node. */
const REPORTED_FLAGS_MAX = 100;
const SCOPE = "In this node's partitions, since the flag was created or restarted.";

type Series = readonly [labels: Readonly<Record<string, string>>, value: number];

interface FlagMetric {
  readonly name: string;
  readonly help: string;
  readonly labels: readonly string[];
  readonly read: (report: FlagReport) => Series[];
}

function ofVariants(
  name: string,
  help: string,
  field: "actors" | "messages" | "failures" | "fuel" | "modelTokens",
): FlagMetric {
  const read = ({ variants }: FlagReport): Series[] =>
    variants.map((variant) => [{ variant: variant.name }, variant[field]]);
  return { name, help, labels: [], read };
}

function ofOutcomes(name: string, help: string, field: "count" | "actors"): FlagMetric {
  const read = ({ variants }: FlagReport): Series[] =>
    variants.flatMap(({ name: variant, outcomes }) =>
      outcomes.map((outcome): Series => [{ variant, outcome: outcome.name }, outcome[field]]),
    );
  return { name, help, labels: ["outcome"], read };
}

const METRICS: readonly FlagMetric[] = [
  ofVariants("caxton_flag_actors", "Actors that have had a variant.", "actors"),
  ofVariants("caxton_flag_messages", "Messages that a variant has handled.", "messages"),
  ofVariants("caxton_flag_failures", "Failed turns of a variant.", "failures"),
  ofVariants("caxton_flag_fuel", "Fuel that a variant has used.", "fuel"),
  ofVariants("caxton_flag_model_tokens", "Model tokens that a variant has used.", "modelTokens"),
  ofOutcomes("caxton_flag_outcomes", "How often a variant has reported an outcome.", "count"),
  ofOutcomes("caxton_flag_outcome_actors", "Actors that have reported an outcome.", "actors"),
  {
    name: "caxton_flag_p_value",
    help: "Below 0.05 if a variant differs from the baseline by more than chance. Missing with too little data.",
    labels: ["measure"],
    read: ({ comparisons }) =>
      comparisons
        .filter(({ verdict }) => verdict !== FlagVerdict.TOO_LITTLE_DATA)
        .map(({ variant, measure, outcome, pValue }) => [
          { variant, measure: outcome ? `outcome:${measure}` : measure },
          pValue,
        ]),
  },
];

/** Creates the metrics. Returns a function that sets their values. */
export function registerFlagMetrics(registry: Registry): (agents: readonly AgentCounts[]) => void {
  const gauges = METRICS.map(({ name, help, labels, read }) => {
    const labelNames = ["agent", "flag", "variant", ...labels];
    const options = { name, help: `${help} ${SCOPE}`, labelNames, registers: [registry] };
    return [new Gauge(options), read] as const;
  });
  return (agents) => {
    const reports = agents
      .flatMap(({ agent, flags }) => flags.map((report) => ({ agent, report })))
      .slice(0, REPORTED_FLAGS_MAX);
    for (const [gauge, read] of gauges) {
      gauge.reset();
      for (const { agent, report } of reports) {
        for (const [labels, value] of read(report)) {
          gauge.set({ agent, flag: report.name, ...labels }, value);
        }
      }
    }
  };
}
