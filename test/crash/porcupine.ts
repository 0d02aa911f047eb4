/** Checks histories of counters with Porcupine, a linearizability checker that shares no code with history.ts. Needs Go. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { Operation } from "./history.ts";

const SOURCES = join(import.meta.dirname, "porcupine");
const PROGRAM = join(import.meta.dirname, "../../.cache/porcupine");

export interface PorcupineResult {
  /** Number of operations in the histories for which the search has ended. */
  readonly checked: number;
  readonly faults: readonly string[];
}

/** Builds the checker. Throws if Go is missing or can't download the module. */
export function buildPorcupine(): void {
  execFileSync("go", ["build", "-o", PROGRAM, "."], { cwd: SOURCES, stdio: "pipe" });
}

/** Throws unless the checker accepts a read of the newest total and rejects a stale read. */
export function provePorcupine(): void {
  const addition = { amount: 5, invokedMs: 0, answeredMs: 1, total: 5, additions: 1 };
  const read = { invokedMs: 2, answeredMs: 3, total: 5, additions: 1 };
  const staleRead = { ...read, total: 0, additions: 0 };
  const verdicts = verdictsOn([
    [addition, read],
    [addition, staleRead],
  ]).join();
  if (verdicts !== "Ok,Illegal") {
    throw new Error(`Porcupine judged a right history and one with a stale read as ${verdicts}.`);
  }
}

export function checkWithPorcupine(histories: readonly (readonly Operation[])[]): PorcupineResult {
  const verdicts = verdictsOn(histories);
  return {
    checked: histories.filter((_, i) => verdicts[i] !== "Unknown").flat().length,
    faults: verdicts.flatMap((verdict, counter) =>
      verdict === "Illegal" ? [`counter ${counter}: Porcupine found no linearization`] : [],
    ),
  };
}

function verdictsOn(histories: readonly (readonly Operation[])[]): string[] {
  const input = JSON.stringify(histories);
  return execFileSync(PROGRAM, { input, encoding: "utf8" }).trim().split("\n");
}
