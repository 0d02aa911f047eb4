/** Exit codes of Caxton's programs. Scripts can rely on them. */
import type { GrpcStatusName } from "./error-codes/definition.ts";
import { CaxtonError, ERRORS } from "./errors.ts";

export const EXIT = {
  ok: 0,
  failure: 1,
  usage: 2,
  notFound: 3,
  unavailable: 4,
  conflict: 5,
  invalid: 6,
  exhausted: 7,
  timeout: 8,
  denied: 9,
  differs: 10,
  interrupted: 130,
} as const;

export type ExitName = keyof typeof EXIT;

export const EXIT_TEXT: Readonly<Record<ExitName, string>> = {
  ok: "success",
  failure: "the server or an agent failed",
  usage: "the command line is wrong",
  notFound: "the resource does not exist",
  unavailable: "the server can't be reached or is not ready",
  conflict: "the current state does not allow it",
  invalid: "the input was refused",
  exhausted: "a limit is reached; try again later",
  timeout: "no answer before the deadline",
  denied: "the server refused the token, or what it was used for",
  differs: "'apply --dry-run --exit-code' has found differences",
  interrupted: "interrupted by a signal, or a prompt was declined",
};

const BY_STATUS: Readonly<Record<GrpcStatusName, ExitName>> = {
  INVALID_ARGUMENT: "invalid",
  NOT_FOUND: "notFound",
  ALREADY_EXISTS: "conflict",
  FAILED_PRECONDITION: "conflict",
  RESOURCE_EXHAUSTED: "exhausted",
  ABORTED: "failure",
  DEADLINE_EXCEEDED: "timeout",
  UNAVAILABLE: "unavailable",
  UNIMPLEMENTED: "failure",
  PERMISSION_DENIED: "denied",
  UNAUTHENTICATED: "denied",
  DATA_LOSS: "failure",
  INTERNAL: "failure",
};

/**
 * Returns the exit code for a gRPC status. Statuses that are not in the table, such as UNKNOWN and CANCELLED, count as
 * failures.
 */
export function exitCodeOfStatus(status: string): number {
  return EXIT[(BY_STATUS as Readonly<Record<string, ExitName>>)[status] ?? "failure"];
}

export function exitCodeOf(error: Error): number {
  return error instanceof CaxtonError ? exitCodeOfStatus(ERRORS[error.code].grpc) : EXIT.failure;
}
