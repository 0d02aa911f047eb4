/** The work of `caxton task serve`. */
import { accessSync, closeSync, constants, openSync, readSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { CaxtonClient, Task, TaskServer } from "../../sdk/client-ts/index.ts";
import { ensureError } from "../../src/base/errors.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { many, note } from "../output.ts";
import { UsageError } from "../usage-error.ts";
import { inputFileOf } from "./input-file.ts";
import { ProcessGroups } from "./process-groups.ts";
import { type CommandLine, runCommand } from "./run-command.ts";

export interface ServeFlags {
  readonly slots: number;
  readonly queueSlots?: number;
  readonly lease?: number;
  readonly grace: number;
}

/** Resolves after a signal, when all commands have ended. */
export async function serveCommand(
  client: CaxtonClient,
  queue: string,
  command: CommandLine,
  { slots, queueSlots, lease, grace }: ServeFlags,
): Promise<void> {
  requireRunnable(command.file);
  // Fails before the program uses up the attempts of tasks.
  closeSync(inputFileOf(new Uint8Array()));
  const groups = new ProcessGroups(grace);
  let unrunnable: UsageError | undefined;
  let server: TaskServer;
  const stop = (abort: boolean): void => void server.stop({ abort }).catch(() => undefined);
  const handle = async (task: Task): Promise<Blob> => {
    try {
      return await runCommand(command, task, groups);
    } catch (error) {
      const { code, message } = ensureError(error) as NodeJS.ErrnoException;
      // Every further task would fail too.
      if (error instanceof UsageError) unrunnable = error;
      else if (code === "ENOENT" || code === "EACCES")
        unrunnable = new UsageError(`Can't run ${command.file} any more: ${message}`);
      if (unrunnable !== undefined) stop(false);
      // The lines of standard error are in the log already.
      note(`attempt ${task.attempt} at ${task.idempotencyKey}: ${message.split(": ", 1)[0]!}`);
      throw error;
    }
  };
  try {
    // The library would take a lease of 0 for the default.
    const leaseMs = lease === undefined ? undefined : Math.max(1, Math.round(lease));
    const onWarning = (text: string): void => note(`warning: ${text}`);
    server = client.serve(queue, handle, { slots, queueSlots, leaseMs, onWarning });
  } catch (error) {
    throw new UsageError(ensureError(error).message);
  }
  let signals = 0;
  const onSignal = (): void => {
    if (++signals > 2) process.exit();
    if (signals === 2) process.exitCode = EXIT.interrupted;
    stop(signals === 2);
    const commands = many(groups.size, "command");
    note(
      signals === 1 ? `waiting for ${commands}; interrupt again to abort` : `stopping ${commands}`,
    );
  };
  process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
  try {
    await server.ready;
    if (signals === 0) note(`serving ${queue} with ${many(slots, "slot")}`);
    await server.closed;
  } finally {
    await groups.ended();
  }
  if (unrunnable !== undefined) throw unrunnable;
}

/** Throws a UsageError before the program takes a task, whose attempts it would use up. */
function requireRunnable(file: string): void {
  const hint = "Name an executable file by its path, or one in PATH. For a shell, write: sh -c '…'";
  const path = executable(file);
  if (path === undefined) throw new UsageError(`Can't run ${file}: no such executable file.`, hint);
  const [, interpreter] =
    /^#![ \t]*(?:\S*\/env +(?=\w+\r?\n))?([^ \t\n]+)/.exec(startOf(path)) ?? [];
  if (interpreter === undefined || executable(interpreter) !== undefined) return;
  throw new UsageError(
    `Can't run ${file}: its interpreter ${JSON.stringify(interpreter)} is missing.`,
    "Install the interpreter, or correct the first line of the file.",
  );
}

function executable(file: string): string | undefined {
  const folders = (process.env["PATH"] ?? "/usr/bin:/bin").split(delimiter);
  const paths = file.includes("/") ? [file] : folders.map((folder) => join(folder, file));
  return paths.find((path) => {
    try {
      accessSync(path, constants.X_OK);
      return statSync(path).isFile();
    } catch {
      return false;
    }
  });
}

function startOf(path: string): string {
  try {
    const [start, descriptor] = [Buffer.alloc(256), openSync(path, "r")];
    const length = readSync(descriptor, start);
    closeSync(descriptor);
    return start.toString("utf8", 0, length);
  } catch {
    // A program can be executable without being readable.
    return "";
  }
}
