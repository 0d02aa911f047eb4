/** Options, help and errors that the programs of the server share: the node, the offline storage commands and the restore. */
import { Command } from "commander";
import { warnOfDeprecatedArguments } from "../base/deprecated-arguments.ts";
import { ensureError } from "../base/errors.ts";
import { EXIT, exitCodeOf } from "../base/exit-codes.ts";
import { failureOf, failureText } from "../base/failure-text.ts";
import { printable } from "../base/printable.ts";

const HELP_WIDTH = 100;

export interface ConfigOptions {
  readonly config?: string;
  readonly set?: readonly string[];
}

export function createProgram(name: string): Command {
  return new Command(name)
    .hook("preAction", warnOfDeprecatedArguments)
    .configureHelp({ helpWidth: HELP_WIDTH })
    .configureOutput({ writeErr: (text) => process.stderr.write(printable(text)) })
    .exitOverride((error) => process.exit(error.exitCode === 0 ? EXIT.ok : EXIT.usage));
}

/** Adds the options that name the configuration. */
export function withConfig(command: Command, fileDescription: string): Command {
  return command
    .option("-c, --config <file>", fileDescription)
    .option(
      "-s, --set <key=value>",
      "set one setting; takes precedence over file and environment",
      collect,
    );
}

/** Prints an error and ends the process with the exit code for it. */
export function endWithFailure(thrown: unknown): never {
  const error = ensureError(thrown);
  process.stderr.write(failureText(failureOf(error)));
  process.exit(exitCodeOf(error));
}

function collect(value: string, earlier: readonly string[] = []): string[] {
  return [...earlier, value];
}
