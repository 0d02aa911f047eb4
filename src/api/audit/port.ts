/** The audit log, as the pipeline sees it. */
import type { Grant } from "../auth/rights.ts";
import type { Resource } from "../auth/scope.ts";

/** Where a call comes from, and what it calls. Known before the caller is. */
export interface CallOrigin {
  readonly protocol:
    | "grpc"
    | "rest"
    | "mcp"
    | "a2a"
    | "route"
    | "event"
    | "metrics"
    | "nats"
    | "agent";
  readonly method: string;
  /** Network address of the client. Empty if the node does not know it. */
  readonly address: string;
  readonly traceId: string;
}

/**
 * - `change`: changes the server, or takes all its data.
 * - `read`: changes nothing.
 * - `message`: sends a message to an actor.
 */
export type AccessKind = "change" | "read" | "message";

export interface AuditedAccess {
  readonly origin: CallOrigin;
  /** Subject of the caller. Empty if it has not logged in. */
  readonly caller: string;
  readonly kind: AccessKind;
  /** The permission that the access needs. Undefined if it needs none, or if the caller was not admitted. */
  readonly permission: string | undefined;
  readonly resource: Resource;
  /** Names what the resource does not, such as a secret or a grant. Never has contents or the value of a secret. */
  readonly detail: string | undefined;
  /** The grant that has allowed the access. */
  readonly grant: Grant | undefined;
  /** True for a change that operators need while the storage is unavailable. */
  readonly repairs: boolean;
}

/** `result` is "OK" or an error code. */
export interface Audit {
  /** Called before a change, which must not run if this rejects. The change is answered when the returned function has resolved. */
  beginChange(access: AuditedAccess): Promise<(result: string) => Promise<void>>;
  /** Called before a refusal is answered. Never rejects. `count` is the number of such accesses, 1 by default. */
  refused(access: AuditedAccess, result: string, count?: number): Promise<void>;
  /** Whether `allowed` records messages. */
  readonly includesMessages: boolean;
  /** Called after a read or a message. */
  allowed(access: AuditedAccess, result: string): void;
}
