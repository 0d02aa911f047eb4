/** Runs the commands that work on stored data without a node. */
import { type ChildProcess, spawn } from "node:child_process";
import type { Command } from "commander";
import { endWithFailure } from "../../src/commands/program.ts";
import { restoreCommand } from "../../src/commands/restore-command.ts";
import { storageCommand } from "../../src/commands/storage-command.ts";
import { Exit, runProgram, withoutProgress } from "../support/command-line.ts";
import { ENCRYPTION_KEY, LAUNCHER } from "../support/server.ts";

export interface Finished {
  readonly code: number | null;
  /** Standard output and standard error. */
  readonly output: string;
}

/** The settings that `startServerProcess` gives to the storage. */
const SETS = ["storage.sizeBytesMax=67108864", "partitions.count=4"];

const ENV = { CAXTON_ENCRYPTION_KEY: ENCRYPTION_KEY };

function withSets(args: readonly string[], sets: readonly string[]): string[] {
  return [...args, ...[...SETS, ...sets].flatMap((set) => ["--set", set])];
}

/** Starts a command in its own process. */
export function startOffline(
  args: readonly string[],
  sets: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): { readonly child: ChildProcess; readonly finished: Promise<Finished> } {
  const child = spawn(LAUNCHER, withSets(args, sets), {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, ...ENV, ...env },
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

/**
 * Returns a function that runs the command in the process of the tests, which saves the start of another one. With an
 * environment, such as a fault point, the command gets its own process.
 */
function offline(name: readonly string[], create: () => Command) {
  return async (...[args, sets = [], env]: Parameters<typeof startOffline>): Promise<Finished> => {
    if (env !== undefined) return startOffline([...name, ...args], sets, env).finished;
    const main = () =>
      create()
        .parseAsync(withSets(args, sets), { from: "user" })
        .catch((error: unknown) => {
          if (!(error instanceof Exit)) endWithFailure(error);
        });
    const { code, stdout, stderr } = await runProgram(main, ENV);
    return { code, output: stdout + stderr };
  };
}

export const restore = offline(["backup", "restore"], restoreCommand);
/** For a restore that may fail while it writes. It then leaves its storage open until its process ends. */
export const restoreInOwnProcess: typeof restore = (args, sets) => restore(args, sets, {});
export const runStorage = offline(["storage"], storageCommand);

export function toTime(ms: number): string[] {
  return ["--to-time", new Date(ms).toISOString()];
}
