/** Runs a command that works on stored data without a node, then ends the process with its exit code. */
import type { Command } from "commander";
import { outputWritten } from "../base/output-written.ts";
import { endWithFailure } from "./program.ts";

export async function runOffline(command: Command): Promise<never> {
  // Keeps the process alive, because pending work of the storage alone does not.
  setInterval(() => undefined, 60_000);
  try {
    await command.parseAsync();
    await outputWritten();
    process.exit();
  } catch (error) {
    // Does not close the storage, because closing would mark incomplete data as cleanly closed.
    endWithFailure(error);
  }
}
