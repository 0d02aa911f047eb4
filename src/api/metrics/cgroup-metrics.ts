/** Metrics of the node's cgroups. They have no series unless the node has divided a delegated cgroup. */
import { Counter, Gauge, type Registry } from "prom-client";
import type { CgroupUsage } from "../../base/cgroup/cgroup-usage.ts";

const METRICS = [
  [
    "caxton_cgroup_memory_bytes",
    "memoryBytes",
    "Memory of a cgroup, with its page cache. The part is node, builds, nats, or total for all of them.",
  ],
  ["caxton_cgroup_memory_bytes_max", "memoryBytesMax", "Hard limit of a cgroup's memory."],
  ["caxton_cgroup_cpu_seconds_total", "cpuSeconds", "CPU time of a cgroup."],
  ["caxton_cgroup_cores_max", "coresMax", "Hard limit of a cgroup's cores. 0 stands for none."],
  [
    "caxton_cgroup_throttled_seconds_total",
    "throttledSeconds",
    "Time for which a cgroup was stopped at its own limit of cores, added up over the cores.",
  ],
  [
    "caxton_cgroup_oom_kills_total",
    "oomKills",
    "Kills of a cgroup's processes for lack of memory. The kernel counts the kill of a build more than once.",
  ],
] as const;

/** Creates the metrics. Returns a function that sets their values. */
export function registerCgroupMetrics(
  registry: Registry,
): (cgroups: readonly CgroupUsage[]) => void {
  const registers = [registry];
  const metrics = METRICS.map(([name, field, help]) => {
    const options = { name, help, labelNames: ["part"], registers };
    return [name.endsWith("_total") ? new Counter(options) : new Gauge(options), field] as const;
  });
  const waited = new Counter({
    name: "caxton_cgroup_pressure_seconds_total",
    help: "Time in which a thread of a cgroup has waited for the resource cpu, memory or io (PSI).",
    labelNames: ["part", "resource"],
    registers,
  });
  return (cgroups) => {
    for (const [metric, field] of metrics) {
      metric.reset();
      for (const usage of cgroups) metric.inc({ part: usage.part }, usage[field]);
    }
    waited.reset();
    for (const { part, pressure } of cgroups) {
      for (const { resource, seconds } of pressure) waited.inc({ part, resource }, seconds);
    }
  };
}
