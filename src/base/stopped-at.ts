/** The check of the time at which the old server stopped. The command line makes it too, for dry runs and before it asks. */
import { CaxtonError } from "./errors.ts";

/** Throws INVALID_ARGUMENT unless the time lies between the restored time and now. */
export function checkStoppedAt(stoppedAtMs: number, restoredToMs: number, nowMs: number): void {
  if (stoppedAtMs >= restoredToMs && stoppedAtMs <= nowMs) return;
  const why =
    stoppedAtMs > nowMs
      ? `in the future. It is now ${new Date(nowMs).toISOString()}`
      : `before ${new Date(restoredToMs).toISOString()}, to which the data was restored`;
  const text = `The time at which the old server stopped can't be ${why}.`;
  throw new CaxtonError("INVALID_ARGUMENT", text);
}
