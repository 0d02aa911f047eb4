/** Tells the errors of the NATS client that pass by themselves from the others. */
import { JetStreamApiError } from "@nats-io/jetstream";
import { TimeoutError } from "@nats-io/transport-node";
import { CaxtonError, ensureError, hasCode } from "../../base/errors.ts";
import { isOutage, STREAM_NOT_FOUND } from "../../base/nats/jetstream-errors.ts";

export function mayPass(error: unknown): boolean {
  // The gateway has found or created each stream that it asks for.
  if (error instanceof JetStreamApiError)
    return error.code === STREAM_NOT_FOUND || isOutage(error.status, error.code);
  // The library's name for a request without responders. It does not export the class.
  const isUnanswered =
    error instanceof TimeoutError || ensureError(error).name === "JetStreamNotEnabled";
  return isUnanswered || hasCode(error, "STORAGE_UNAVAILABLE");
}

/** Throws an outage as STORAGE_UNAVAILABLE, of which a background task warns only if it lasts. */
export function rethrow(error: unknown): never {
  if (error instanceof CaxtonError || !mayPass(error)) throw error;
  const text = `The NATS servers did not answer: ${ensureError(error).message}.`;
  throw new CaxtonError("STORAGE_UNAVAILABLE", text, { cause: error });
}
