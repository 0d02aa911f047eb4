/** The errors that a client gets if its message is refused or fails. */
import { CaxtonError, type ErrorCode, ERRORS } from "../../../base/errors.ts";

const RETRY_AFTER_MS = 100;

export function errorOf(result: {
  kind: "refused" | "failure";
  code: string;
  reason: string;
}): CaxtonError {
  const { kind, code, reason } = result;
  if (kind === "refused") return refusalError(code as ErrorCode, reason);
  const known = Object.hasOwn(ERRORS, code) ? (code as ErrorCode) : "AGENT_FAILED";
  return new CaxtonError(known, reason, { isAfterEffect: true });
}

export function refusalError(code: ErrorCode, reason: string): CaxtonError {
  return new CaxtonError(code, reason, {
    retryAfterMs: ERRORS[code].retryable ? RETRY_AFTER_MS : undefined,
    // A message never reaches a partition's intake while the storage is really full.
    isGrowthRefusal: code === "STORAGE_FULL",
  });
}
