/** Fills the rows of the results with the values of one run. */
import type { Report } from "../harness/report.ts";

export interface Row {
  /** A scenario with its options. */
  readonly command: string;
  /** Each line has a subject, a result and an optional target. `{name}` stands for a figure or a ratio of the scenario. */
  readonly lines: readonly (readonly [string, string, string?])[];
}

export function valueOf({ scenario, figures, ratios }: Report, name: string): number {
  const value = figures[name] ?? ratios[name];
  if (typeof value !== "number") throw new Error(`${scenario} has not reported ${name}`);
  return value;
}

/** Three digits at most, because runs differ by more. */
export function shown(value: number): string {
  const maximumSignificantDigits = Math.abs(value) < 1 ? 2 : 3;
  return value.toLocaleString("en", { maximumSignificantDigits });
}

export function tableOf(rows: readonly Row[], reports: ReadonlyMap<string, Report>): string {
  const lines = rows.flatMap(({ command, lines: own }) =>
    own.map(([what, result, target = ""], i) => {
      const report = reports.get(command)!;
      const filled = result.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
        shown(valueOf(report, name)),
      );
      return `| ${what} | ${filled} | ${target} | ${i === 0 ? `\`${command}\`` : ""} |`;
    }),
  );
  const { node, cpu, cpus, file_system, fsync_4kb_p50_ms } = [...reports.values()][0]!.environment;
  const machine = `${cpus} cores of ${cpu}, Node.js ${node}, and ${file_system} on which a write of 4 KB with fdatasync takes ${fsync_4kb_p50_ms} ms`;
  const head = ["| what | result | target | command |", "| - | - | - | - |"];
  return [...head, ...lines, "", `The machine had ${machine}.`].join("\n");
}
