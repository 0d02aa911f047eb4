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

export interface ErrorDefinition {
  readonly grpc: GrpcStatusName;
  readonly http: number;
  /** True if the same request may succeed later without a change. */
  readonly retryable: boolean;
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
