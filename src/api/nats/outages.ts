/** Tells the errors of the NATS client that pass by themselves from the others. */
import { setTimeout as delay } from "node:timers/promises";
import { JetStreamApiError } from "@nats-io/jetstream";
import { TimeoutError } from "@nats-io/transport-node";
import { CaxtonError, ensureError, hasCode } from "../../base/errors.ts";
import { isOutage, STREAM_NOT_FOUND } from "../../base/nats/jetstream-errors.ts";

const REQUESTS_MAX = 15;
const RETRY_MS = 500;

function mayPass(error: unknown): boolean {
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

/**
 * Repeats a request until it is answered, because servers that create streams or elect leaders can be slow. Rejects with
 * STORAGE_UNAVAILABLE if that lasts.
 */
export async function untilAnswered<T>(request: () => Promise<T>): Promise<T> {
  for (let requests = 1; ; requests++) {
    try {
      return await request();
    } catch (error) {
      if (!mayPass(error) || requests === REQUESTS_MAX) rethrow(error);
      if (!(error instanceof TimeoutError)) await delay(RETRY_MS);
    }
  }
}
