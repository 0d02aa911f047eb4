/** Runs the commands that work on stored data without a node. */
import { type ChildProcess, spawn } from "node:child_process";
import { withoutProgress } from "../support/command-line.ts";
import { ENCRYPTION_KEY, LAUNCHER } from "../support/server.ts";

export interface Finished {
  readonly code: number | null;
  /** Standard output and standard error. */
  readonly output: string;
}

/** The settings that `startServerProcess` gives to the storage. */
const SETS = ["storage.sizeBytesMax=67108864", "partitions.count=4"];

export function startOffline(
  args: readonly string[],
  sets: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): { readonly child: ChildProcess; readonly finished: Promise<Finished> } {
  const words = [...args, ...[...SETS, ...sets].flatMap((set) => ["--set", set])];
  const child = spawn(LAUNCHER, words, {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, CAXTON_ENCRYPTION_KEY: ENCRYPTION_KEY, ...env },
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (text: Buffer) => (output += text.toString()));
  }
  const finished = new Promise<Finished>((resolve) => {
    child.once("close", (code) => resolve({ code, output: withoutProgress(output) }));
  });
  return { child, finished };
}

export function restore(...[args, ...rest]: Parameters<typeof startOffline>): Promise<Finished> {
  return startOffline(["backup", "restore", ...args], ...rest).finished;
}

export function toTime(ms: number): string[] {
  return ["--to-time", new Date(ms).toISOString()];
}
