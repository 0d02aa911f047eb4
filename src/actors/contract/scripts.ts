/** Results of expressions that run beside a copy of an actor. docs/debugging.md describes the JSON of values. */
import type { ErrorCode } from "../../base/errors.ts";

export interface ShownValue {
  readonly json: string;
  /** True if parts were left out because of `limits.scriptResultLengthMax` or of the depth. The JSON is valid anyway. */
  readonly isCut: boolean;
}

export type ScriptResult =
  | ({ readonly kind: "value"; readonly isTruthy: boolean } & ShownValue)
  | { readonly kind: "failed"; readonly code: ErrorCode; readonly reason: string };

export interface Variable extends ShownValue {
  /** The name that the author wrote, as `FILE:NAME` if several files declare it. */
  readonly name: string;
  readonly file: string;
}
