/** gRPC status names used by the error table. */
export type GrpcStatusName =
  | "INVALID_ARGUMENT"
  | "NOT_FOUND"
  | "ALREADY_EXISTS"
  | "FAILED_PRECONDITION"
  | "RESOURCE_EXHAUSTED"
  | "ABORTED"
  | "DEADLINE_EXCEEDED"
  | "UNAVAILABLE"
  | "UNIMPLEMENTED"
  | "PERMISSION_DENIED"
  | "UNAUTHENTICATED"
  | "DATA_LOSS"
  | "INTERNAL";

/**
 * What a failed call may have changed.
 * - "possible": the call may have taken effect.
 * - "none": this attempt had no effect. An earlier attempt may have had one.
 * - "never": the partition has looked for the id of the message before it refused it, so no earlier attempt was accepted either.
 */
export type Effect = "possible" | "none" | "never";

export interface ErrorDefinition {
  readonly grpc: GrpcStatusName;
  readonly http: number;
  /** True if the same request may succeed later without a change. */
  readonly retryable: boolean;
  /** Set if the error is not retryable, but ends when an operator acts. A WebSocket or an EventSource then connects again. */
  readonly isPassing?: true;
  /** Needed only where the default of `effectOf` for the status does not fit. */
  readonly effect?: Effect;
  /** Set if an agent's POST or PATCH has had no effect, although a request with an idempotent method may have had one. */
  readonly effectOfPost?: "none";
  /** Set if the code alone says that the message has ended, so that a prompt retry with its id gets the same error. After other errors the message may still wait. */
  readonly isFinal?: true;
  /** Description of what happened. Clients get this text. */
  readonly text: string;
  /** Advice on what the client or the operator can do about the error. */
  readonly hint: string;
  /** Advice if the error keeps a node from starting, unless `hint` fits. */
  readonly startHint?: string;
}

export const define = <K extends string>(
  table: Record<K, ErrorDefinition>,
): Record<K, ErrorDefinition> => table;
