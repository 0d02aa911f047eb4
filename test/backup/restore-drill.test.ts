import { expect, test } from "vitest";
import { runRestoreDrill } from "./restore-drill.ts";

test(
  "a bank has all its money after the loss of its cluster, and at earlier times",
  { timeout: 300_000 },
  async () => {
    const lines: string[] = [];
    const { faults } = await runRestoreDrill({
      ...{ accounts: 20, clients: 4, kills: 1, transfers: 80, restores: 1, seed: 1 },
      sets: ["backup.intervalMs=100", "snapshots.intervalMs=500"],
      report: (line) => lines.push(line),
    });
    expect(faults, lines.join("\n")).toEqual([]);
    expect(lines.filter((line) => line.endsWith("exact total"))).toHaveLength(2);
  },
);
