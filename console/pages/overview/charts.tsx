/** Live rates, latencies and memory, of one agent or of all. */
import type { VNode } from "preact";
import { activity, type Point, points } from "../../api/live.ts";
import { latencyMs, type Rates, sum } from "../../api/rates.ts";
import { useStore } from "../../api/store.ts";
import { Chart } from "../../ui/chart.tsx";
import { bytesText, durationText, shortNumber } from "../../ui/format.ts";

export function Charts({ agent }: { readonly agent?: string }): VNode {
  const all = useStore(points);
  const bounds = useStore(activity).data?.latencyBoundsSeconds ?? [];
  const timesMs = all.map(({ atMs }) => atMs);
  const chosen = ({ rates }: Point): Rates[] | undefined =>
    rates && [...rates].flatMap(([name, each]) => ((agent ?? name) === name ? each : []));
  const selected = all.map(chosen);
  const series = (read: (rates: Rates[]) => number | undefined) =>
    selected.map((rates) => rates && read(rates));
  const memory = series((rates) => sum(rates, (each) => each.memoryBytes));
  const hasNodes = agent === undefined && all.some(({ nodeBytes }) => nodeBytes !== undefined);
  return (
    <div class="tiles">
      <Chart
        title="Messages"
        note="a second"
        timesMs={timesMs}
        format={shortNumber}
        values={series((rates) => sum(rates, (each) => each.handled))}
      />
      <Chart
        title="Failures"
        note="a second"
        isBad
        timesMs={timesMs}
        format={shortNumber}
        values={series((rates) => sum(rates, (each) => each.failed))}
      />
      <Chart
        title="Latency"
        note={`at p99; median ${durationText(latencyMs(selected.at(-1) ?? [], bounds, 0.5))}`}
        timesMs={timesMs}
        format={durationText}
        values={series((rates) => latencyMs(rates, bounds, 0.99))}
      />
      <Chart
        title="Memory"
        note={hasNodes ? "of all nodes" : "of live actors"}
        timesMs={timesMs}
        format={bytesText}
        values={hasNodes ? all.map(({ nodeBytes }) => nodeBytes) : memory}
      />
    </div>
  );
}
