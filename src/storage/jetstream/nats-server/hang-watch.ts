/** Detects that a nats-server hangs. A slow server does not count as hanging. */
import { pauseShared } from "../../../base/shared-timers.ts";
import type { NatsProcess } from "./nats-process.ts";

export type Watched = Pick<NatsProcess, "answers" | "hasEnded">;

/** Time between an answer and the next attempt. Each attempt opens a connection. */
const PAUSE_MS = 5000;
/**
 * Number of unanswered attempts in a row after which the server counts as hanging. A single one can also mean that the
 * node itself was paused.
 */
const SILENT_TRIES = 3;

/** Resolves with true when the server has not answered for `silentMsMax`, and with false when its process has ended. */
export async function hangs(process: Watched, silentMsMax: number): Promise<boolean> {
  const tryMs = silentMsMax / SILENT_TRIES;
  let unanswered = 0;
  while (!process.hasEnded && unanswered < SILENT_TRIES) {
    unanswered = (await process.answers(tryMs)) ? 0 : unanswered + 1;
    if (unanswered === 0) await pauseShared(Math.min(PAUSE_MS, tryMs));
  }
  return !process.hasEnded;
}
