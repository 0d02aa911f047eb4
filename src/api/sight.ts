/**
 * Decides which contents the caller of one call gets, in answers and in errors. Contents are the texts that can have the data of
 * users: messages, state, logs, configuration values, and the reasons of failures.
 *
 * Owns the namespaces for which the call has an audit record. Contents that are shown cause one, so no method needs to.
 */
import { CaxtonError, type ErrorCode, ERRORS } from "../base/errors.ts";
import type { Grant, Rights } from "./auth/rights.ts";
import type { Resource } from "./auth/scope.ts";

export const WITHHELD = "(needs contents.read)";

export interface SightPorts {
  /** The caller's present rights. They can change while a stream is open. */
  readonly rights: () => Rights;
  /** Called once for each namespace whose contents leave. The namespace is undefined for contents of the server. */
  readonly disclosed: (namespace: string | undefined, grant: Grant | undefined) => void;
}

export class Sight {
  readonly #ports: SightPorts;
  readonly #disclosed = new Set<string | undefined>();

  constructor(ports: SightPorts) {
    this.#ports = ports;
  }

  get rights(): Rights {
    return this.#ports.rights();
  }

  get hasDisclosed(): boolean {
    return this.#disclosed.size > 0;
  }

  /** Returns whether the caller gets contents of the owner. Call it only for contents that are then sent. */
  shows(owner: Resource): boolean {
    const grant = this.rights.grantFor("contents.read", owner);
    if (grant !== undefined) this.discloses(owner, grant);
    return grant !== undefined;
  }

  /** Returns a text of the owner, or a note in its place. */
  text(owner: Resource, text: string): string {
    return text === "" || this.shows(owner) ? text : WITHHELD;
  }

  /** Reports contents that the caller gets by another permission. */
  discloses({ namespace }: Resource, grant?: Grant): void {
    if (this.#disclosed.has(namespace)) return;
    this.#disclosed.add(namespace);
    this.#ports.disclosed(namespace, grant);
  }

  /** Returns what a caller with a grant gets of an error about the owner. A sender learns why its own message has failed. */
  error(owner: Resource, error: CaxtonError, isSender: boolean): CaxtonError {
    const { code, message, findings } = error;
    const { grpc } = ERRORS[code];
    const passes =
      owner.agent === undefined ||
      PLAIN_STATUSES.has(grpc) ||
      PLAIN_CODES.has(code) ||
      (isSender && grpc === "ABORTED");
    if (passes && (isSender || !message.includes(STACK_START))) return error;
    if (this.shows(owner)) return error;
    if (passes) return withoutStack(error);
    const text = !isSender && COUNTING_CODES.has(code) ? message : ERRORS[code].text;
    return new CaxtonError(code, `${text} The details need the permission contents.read.`, {
      findings: findings.filter(({ at }) => at.startsWith("spec.")),
      isAfterEffect: error.isAfterEffect,
    });
  }
}

/** The failure of a turn that has exceeded a limit ends with the program's call stack. */
const STACK_START = "\n    at ";

function withoutStack(error: CaxtonError): CaxtonError {
  const { code, message, retryAfterMs, hint, findings, isAfterEffect } = error;
  const end = message.indexOf(STACK_START);
  if (end < 0) return error;
  return new CaxtonError(code, message.slice(0, end), {
    retryAfterMs,
    hint,
    findings,
    isAfterEffect,
  });
}

/** Errors with these statuses describe the request or the node. Those of other statuses can quote an actor, unless they are listed below. */
const PLAIN_STATUSES: ReadonlySet<string> = new Set([
  "INVALID_ARGUMENT",
  "NOT_FOUND",
  "ALREADY_EXISTS",
  "RESOURCE_EXHAUSTED",
  "DEADLINE_EXCEEDED",
  "UNAVAILABLE",
  "UNIMPLEMENTED",
  "PERMISSION_DENIED",
  "UNAUTHENTICATED",
  "INTERNAL",
]);

const PLAIN_CODES: ReadonlySet<ErrorCode> = new Set([
  "ACTOR_CHANGED",
  "ACTOR_DELETED",
  "AGENT_CONFLICT",
  "ASK_CHAIN_TOO_LONG",
  "CLUSTER_VERSION_TOO_OLD",
  "HISTORY_UNAVAILABLE",
  "INSTALLATION_INCOMPLETE",
  "LAST_ADMIN",
  "LAST_TOKEN",
  "NO_REPLY",
  "REENTRANT_ASK",
  "RESUME_TOKEN_EXPIRED",
  "ROLLOUT_IN_PROGRESS",
  "SOCKET_EXPIRED",
  "TOO_MANY_GRANTS",
  "VERSION_INCOMPATIBLE",
]);

/** Refusals of a deployment. Their texts count actors, and only their findings quote them. */
const COUNTING_CODES: ReadonlySet<ErrorCode> = new Set([
  "MEMORY_STATE_WOULD_BE_LOST",
  "REHEARSAL_FAILED",
  "UPGRADE_FAILED",
]);

/** The texts of these errors are written for the sender, or describe only its request and the limits. */
const PUBLIC_CODES: ReadonlySet<ErrorCode> = new Set([
  "AGENT_REFUSED",
  "ASK_TIMEOUT",
  "CLIENT_NOT_ALLOWED",
  "INVALID_ADDRESS",
  "INVALID_ARGUMENT",
  "INVALID_CONTENT",
  "MESSAGE_ID_REUSED",
  "MESSAGE_TOO_LARGE",
  "OVERLOADED",
  "PERMISSION_DENIED",
  "RATE_EXCEEDED",
  "SOCKET_EXPIRED",
  "STREAM_EXPIRED",
  "UNAUTHENTICATED",
]);

/** Returns the error that anonymous callers and end users get. */
export function publicError(error: CaxtonError): CaxtonError {
  const { code, retryAfterMs, hint, cause, isAfterEffect } = error;
  if (PUBLIC_CODES.has(code)) return code === "AGENT_REFUSED" ? error : withoutStack(error);
  return new CaxtonError(code, undefined, { retryAfterMs, hint, cause, isAfterEffect });
}
