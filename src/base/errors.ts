import { AGENT_ERRORS } from "./error-codes/agent.ts";
import { ARCHIVE_ERRORS } from "./error-codes/archive.ts";
import type { Effect, GrpcStatusName } from "./error-codes/definition.ts";
import { HISTORY_ERRORS } from "./error-codes/history.ts";
import { NAMESPACE_ERRORS } from "./error-codes/namespace.ts";
import { NODE_ERRORS } from "./error-codes/node.ts";
import { RELEASE_ERRORS } from "./error-codes/release.ts";
import { REPLACEMENT_ERRORS } from "./error-codes/replacement.ts";
import { REQUEST_ERRORS } from "./error-codes/request.ts";
import { SCRIPT_ERRORS } from "./error-codes/script.ts";
import { STORAGE_ERRORS } from "./error-codes/storage.ts";

/** All error codes. docs/reference/errors.md is generated from this table. */
export const ERRORS = {
  ...REQUEST_ERRORS,
  ...AGENT_ERRORS,
  ...SCRIPT_ERRORS,
  ...RELEASE_ERRORS,
  ...HISTORY_ERRORS,
  ...NAMESPACE_ERRORS,
  ...NODE_ERRORS,
  ...STORAGE_ERRORS,
  ...ARCHIVE_ERRORS,
  ...REPLACEMENT_ERRORS,
};

export type ErrorCode = keyof typeof ERRORS;

/** Whether the status says that the request itself is wrong. */
export function isInvalidRequest(status: string): boolean {
  return status === "INVALID_ARGUMENT" || status === "NOT_FOUND" || status === "ALREADY_EXISTS";
}

const TURNED_AWAY: readonly GrpcStatusName[] = [
  "UNAUTHENTICATED",
  "PERMISSION_DENIED",
  "UNIMPLEMENTED",
];

/** Returns what a call that fails with the code may have changed. An unknown code is one of a later release. */
export function effectOf(code: string): Effect {
  if (!Object.hasOwn(ERRORS, code)) return "possible";
  const { effect, grpc } = ERRORS[code as ErrorCode];
  return effect ?? (isInvalidRequest(grpc) || TURNED_AWAY.includes(grpc) ? "none" : "possible");
}

/** One problem with an input. An error lists all problems of its input. */
export interface Finding {
  /** Location of the problem: a field path, a manifest key or a section of the module. */
  readonly at: string;
  readonly message: string;
  readonly hint?: string;
}

/** Maximum number of findings in an error. A hostile input could have a million problems. */
export const FINDINGS_MAX = 100;
const FINDING_LENGTH_MAX = 1000;
const OMITTED = " … ";

function bounded({ at, message, hint }: Finding): Finding {
  return {
    at: shorten(at, FINDING_LENGTH_MAX),
    message: shortenMiddle(message, FINDING_LENGTH_MAX),
    ...(hint !== undefined && { hint: shorten(hint, FINDING_LENGTH_MAX) }),
  };
}

/** Cuts a text that is too long, and then adds "...". The default length suits a caller's text that an error quotes. */
export function shorten(text: string, lengthMax: number = 200): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax)}...` : text;
}

/** Shortens a text in its middle, because a traceback of Python has the exception in the last line. */
export function shortenMiddle(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  const half = Math.floor((lengthMax - OMITTED.length) / 2);
  return text.slice(0, half) + OMITTED + text.slice(-half);
}

/**
 * Error that all public functions throw. `message` describes what happened in this case. ERRORS has the hint and the
 * status for each code.
 */
export class CaxtonError extends Error {
  readonly code: ErrorCode;
  readonly findings: readonly Finding[];
  /** Number of findings that are missing in `findings`, because there were too many. */
  readonly findingsOmitted: number;
  /** Time to wait before a retry. Set only for retryable codes. */
  readonly retryAfterMs: number | undefined;
  /** Replaces the hint of the code where that would not help, such as for callers of routes. */
  readonly hint: string | undefined;
  /** True if the error came after the message was accepted or the work was done, whatever its code says. */
  readonly isAfterEffect: boolean;
  /** True for STORAGE_FULL if space is only short, so that the node still runs turns. */
  readonly isGrowthRefusal: boolean;

  constructor(
    code: ErrorCode,
    message?: string,
    options: {
      findings?: readonly Finding[];
      findingsOmitted?: number;
      retryAfterMs?: number | undefined;
      hint?: string | undefined;
      isAfterEffect?: boolean;
      isGrowthRefusal?: boolean;
      cause?: unknown;
    } = {},
  ) {
    super(
      message ?? ERRORS[code].text,
      options.cause === undefined ? {} : { cause: options.cause },
    );
    this.name = "CaxtonError";
    this.code = code;
    const findings = options.findings ?? [];
    this.findings = findings.slice(0, FINDINGS_MAX).map(bounded);
    this.findingsOmitted = (options.findingsOmitted ?? 0) + findings.length - this.findings.length;
    this.retryAfterMs = options.retryAfterMs;
    this.hint = options.hint;
    this.isAfterEffect = options.isAfterEffect ?? false;
    this.isGrowthRefusal = options.isGrowthRefusal ?? false;
  }
}

/** Returns the two facts by which a client decides on a retry. Every protocol sends them with the error. */
export function retryFactsOf({ code, isAfterEffect }: CaxtonError): {
  retryable: boolean;
  noEffect: boolean;
} {
  const noEffect = !isAfterEffect && effectOf(code) !== "possible";
  return { retryable: ERRORS[code].retryable, noEffect };
}

/** An error as plain data, for another thread or node. Nodes of earlier releases neither send nor read the optional fields. */
export interface EncodedError extends Pick<
  CaxtonError,
  "code" | "message" | "findings" | "retryAfterMs"
> {
  readonly findingsOmitted?: number;
  readonly isAfterEffect?: boolean;
  readonly isGrowthRefusal?: boolean;
  readonly hint?: string;
}

export function encodeError(thrown: unknown): EncodedError {
  const error = asCaxtonError(thrown);
  const { code, message, findings, findingsOmitted, retryAfterMs, isAfterEffect, hint } = error;
  const encoded = { code, message, findings, retryAfterMs, isAfterEffect };
  return {
    ...encoded,
    ...(hint !== undefined && { hint }),
    ...(findingsOmitted > 0 && { findingsOmitted }),
    ...(error.isGrowthRefusal && { isGrowthRefusal: true }),
  };
}

export function decodeError(encoded: EncodedError, cause?: unknown): CaxtonError {
  return new CaxtonError(encoded.code, encoded.message, { ...encoded, cause });
}

/** Returns the error for a call whose work may be done already. */
export function afterEffect(thrown: unknown): CaxtonError {
  const error = asCaxtonError(thrown);
  return decodeError({ ...encodeError(error), isAfterEffect: true }, error.cause);
}

/** Returns the error for settings that can't be used. */
export function invalidConfig(findings: Finding | readonly Finding[]): CaxtonError {
  return new CaxtonError("INVALID_CONFIG", undefined, { findings: [findings].flat() });
}

/** Returns the error for a manifest that can't be used. */
export function invalidManifest(findings: Finding | readonly Finding[]): CaxtonError {
  return new CaxtonError("INVALID_MANIFEST", undefined, { findings: [findings].flat() });
}

/** Returns the error for a call that exceeds a limit now, and may be retried after a second. */
export function overloaded(text: string): CaxtonError {
  return new CaxtonError("OVERLOADED", text, { retryAfterMs: 1000 });
}

/** Returns the error of a node whose id is in use. */
export function usedId(id: string): CaxtonError {
  const hint = "Give each node of the cluster its own node.id and its own storage.directory.";
  return invalidConfig({ at: "node.id", message: `${id} is the id of another running node`, hint });
}

/** Returns the finding for a setting whose file can't be read. */
export function unreadableFile(setting: string, cause: unknown): Finding {
  const hint = "Name a text file that the node's user can read.";
  return { at: setting, message: ensureError(cause).message, hint };
}

/** Converts a thrown value to an Error. */
export function ensureError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

export function hasCode(thrown: unknown, code: ErrorCode): thrown is CaxtonError {
  return thrown instanceof CaxtonError && thrown.code === code;
}

/** Returns a handler for `catch` that turns an error with this code into undefined. */
export function ignoring(code: ErrorCode): (thrown: unknown) => undefined {
  return (thrown) => {
    if (!hasCode(thrown, code)) throw thrown;
  };
}

/** Converts a thrown value to a CaxtonError. An unexpected error becomes INTERNAL, and only the log shows its text. */
export function asCaxtonError(thrown: unknown): CaxtonError {
  if (thrown instanceof CaxtonError) return thrown;
  return new CaxtonError("INTERNAL", undefined, { cause: ensureError(thrown) });
}

/** Whether an ask has ended without the agent's verdict. If its message was accepted, it may still be handled. */
export function isInconclusive(error: CaxtonError): boolean {
  const { grpc, retryable } = ERRORS[error.code];
  // An operator can make a message run that waits, but not one that was refused.
  if (!retryable && isPassing(error)) return error.isAfterEffect;
  return retryable || grpc === "UNAVAILABLE" || grpc === "INTERNAL" || grpc === "DATA_LOSS";
}

/** Whether the client of a WebSocket or of server-sent events should connect again after this error. */
export function isPassing({ code }: CaxtonError): boolean {
  return ERRORS[code].retryable || ERRORS[code].isPassing === true;
}
