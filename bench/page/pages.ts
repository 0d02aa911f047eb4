/** Copies the figures of bench/results.json into the pages of the manual. scripts/generate.ts writes and checks these pages. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Report } from "../harness/report.ts";
import { COMMAND, type Table, TABLES } from "./tables.ts";

/** The report of each command. */
export type Results = Record<string, Report>;

const ROOT = join(import.meta.dirname, "../..");
export const RESULTS_FILE = join(ROOT, "bench/results.json");

const PAGES = ["README.md", "docs/reference/benchmarks.md", "docs/operate/sizing.md"];
/** A part of a page that has the table of this name, or the description of the machine. */
const PART = /(?<=<!-- figures: (\w+) -->\n)[^]*?(?=<!-- end of figures -->)/g;

export function readResults(): Results {
  return JSON.parse(readFileSync(RESULTS_FILE, "utf8")) as Results;
}

export function pagesWithFigures(): [path: string, text: string][] {
  const results = readResults();
  const part = (_: string, name: string): string =>
    `\n${name === "machine" ? machinesOf(results) : tableOf(TABLES[name]!, results)}\n\n`;
  return PAGES.map((path) => [path, readFileSync(join(ROOT, path), "utf8").replace(PART, part)]);
}

function tableOf({ head, rows }: Table, results: Results): string {
  const filled = rows.map(([command, ...cells]) => [
    ...cells.map((cell) =>
      cell.replaceAll(/\{(\w+)\}/g, (_, name: string) => figureOf(results, command, name)),
    ),
    ...(head.includes(COMMAND) ? [`\`${command}\``] : []),
  ]);
  return [head, head.map(() => "-"), ...filled].map((row) => `| ${row.join(" | ")} |`).join("\n");
}

/** Has three digits at most, because runs differ by more. */
function figureOf(results: Results, command: string, name: string): string {
  const reported = name.replace(/(?<=_ms)_in_us$/, "");
  const value = results[command]?.figures[reported] ?? results[command]?.ratios[reported];
  if (typeof value !== "number")
    throw new Error(
      `'${command}' has not reported ${reported}: run 'npm run bench:page -- --continue'`,
    );
  const shown = reported === name ? value : value * 1000;
  return shown.toLocaleString("en", { maximumSignificantDigits: Math.abs(shown) < 1 ? 2 : 3 });
}

/** A run that is continued elsewhere has reports from several machines. */
function machinesOf(results: Results): string {
  const byCpu = Map.groupBy(Object.values(results), ({ environment }) => environment["cpu"]);
  const sentences = [...byCpu.values()].map((reports, i) => {
    const { node, cpu, cpus, file_system, fsync_4kb_p50_ms } = reports[0]!.environment;
    const names = [...new Set(reports.map(({ scenario }) => `\`${scenario}\``))].join(", ");
    const machine = i === 0 ? "The machine" : `**For ${names}, another machine was used.** It`;
    return `${machine} had ${cpus} cores of ${cpu}, Node.js ${node}, and ${file_system}, on which a write of 4 KB with fdatasync took ${fsync_4kb_p50_ms} ms.`;
  });
  return sentences.join("\n");
}
