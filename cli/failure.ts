/** Prints failures of commands and maps them to exit codes. */
import { EXIT, exitCodeOf, exitCodeOfStatus } from "../src/base/exit-codes.ts";
import { ensureError } from "../src/base/errors.ts";
import { type Failure, failureOf, failureText } from "../src/base/failure-text.ts";
import { CaxtonError } from "../sdk/client-ts/index.ts";
import { writeError } from "./terminal.ts";
import { Declined, UsageError } from "./usage-error.ts";

export interface Ending {
  readonly failure: Failure;
  readonly exitCode: number;
}

export function endingOf(thrown: unknown): Ending {
  const error = ensureError(thrown);
  if (error instanceof CaxtonError) {
    return { failure: error, exitCode: exitCodeOfStatus(error.status) };
  }
  if (error instanceof UsageError) {
    const { message, hint } = error;
    return { failure: { message, hint, code: "", findings: [] }, exitCode: EXIT.usage };
  }
  const exitCode = error instanceof Declined ? EXIT.interrupted : exitCodeOf(error);
  return { failure: failureOf(error), exitCode };
}

/** Prints the failure and returns the exit code of the command. */
export function reportFailure(thrown: unknown): number {
  const { failure, exitCode } = endingOf(thrown);
  writeError(failureText(failure));
  return exitCode;
}
