/** Writes the result of scripts/chaos.ts as a page of the documentation. */
import type { ClusterReport } from "../test/crash/cluster-campaign.ts";
import { DISTURBANCES } from "../test/crash/disturber.ts";
import { MACHINE_FAULTS, TWO_DISKS } from "../test/crash/machine-campaign.ts";

export interface ChaosRun {
  readonly command: string;
  readonly seeds: number;
  readonly seedsWithClocksApart: number;
  readonly hasPorcupine: boolean;
  /** The sum of all seeds. */
  readonly total: ClusterReport;
}

export async function chaosPage(run: ChaosRun): Promise<string> {
  const { disturbances, work, linearized, lost, doubled, strays, faults, failures } = run.total;
  const counts = [...DISTURBANCES, ...MACHINE_FAULTS, TWO_DISKS].map(
    (name) => [name, disturbances[name] ?? 0] as const,
  );
  const porcupine = run.hasPorcupine
    ? `[Porcupine](https://github.com/anishathalye/porcupine), an independent checker of linearizability, has checked
${number(linearized)} operations on the counters as well. Before the run it had to reject a history with a stale read.`
    : "**Porcupine, the independent checker of linearizability, did not run.** It needs Go.";
  const text = `# Chaos run

\`\`\`sh
${run.command}
\`\`\`

This run disturbed a cluster while clients used it through all nodes and over plain NATS, and then checked every answer.
\`npm run chaos\` does the same on your machine.

Each seed has a new cluster. In ${run.seedsWithClocksApart} of ${run.seeds} seeds, the clocks of the nodes were one hour apart.

| disturbance | times |
| --- | --- |
${rows(counts.filter(([, count]) => count > 0))}
| **total** | **${number(counts.reduce((sum, [, count]) => sum + count, 0))}** |

Only disturbances that took effect are counted: a cut connection that was not used meanwhile is not, nor a drain that moved
no partition. An owner runs a partition that the clients use, and a standby follows one. Most nodes have
several roles; the table has the role for which a node was chosen.

| work of the clients | number |
| --- | --- |
${rows(Object.entries(work))}

| found | number |
| --- | --- |
${rows([
  ["lost messages", lost],
  ["messages that took effect twice", doubled],
  ["messages in the wrong order", strays],
  ["histories that are not linearizable, wrong balances, and wrong revisions", faults.length],
  ["seeds that did not reach their checks", failures.length],
])}

${porcupine}
`;
  const { format } = await import("oxfmt");
  return (await format("chaos.md", text, { printWidth: 100 })).code;
}

function number(count: number): string {
  return count.toLocaleString("en");
}

function rows(values: readonly (readonly [string, number])[]): string {
  return values.map(([name, count]) => `| ${name} | ${number(count)} |`).join("\n");
}
