/** The pause of a restored server, and the work that waits for its end. */
import type { PauseReport } from "../../gen/caxton/v1/backup.ts";

export interface Pause {
  readonly atMs: number;
  readonly reason: string;
}

export interface ResumeRequest {
  /** Time at which the old server stopped. By default the time of the first resumption. */
  readonly stoppedAtMs?: number | undefined;
  /** Lets old work make its calls, although the old server may have made them. */
  readonly repeatsCalls: boolean;
}

export interface WaitingAgent {
  readonly agent: string;
  readonly messages: number;
  readonly timersDue: number;
  /** Schedules that have missed a run. */
  readonly schedulesDue: number;
  readonly calls: number;
  /** Those among `calls` that the old server may have made, and whose method is not idempotent. */
  readonly callsInDoubt: number;
}

export interface CallInDoubt {
  readonly actor: string;
  /** Method and URL, without the query. */
  readonly request: string;
}

export interface WaitingWork {
  readonly agents: readonly WaitingAgent[];
  /** The first CALLS_LISTED_MAX calls in doubt. */
  readonly callsInDoubt: readonly CallInDoubt[];
}

export const CALLS_LISTED_MAX = 100;

/** One page of the actors and agents that were erased after the restored time. Addresses are escaped. */
export interface LaterErasures {
  readonly names: readonly string[];
  readonly hasMore: boolean;
}

export interface PauseOperations {
  /** Lists no work unless the server is paused, and no erasures without a page or after a resumption. */
  report(erasuresPage?: number): Promise<PauseReport>;
  /** Ends the pause on all nodes. A later call changes only the treatment of old work. */
  resume(request: ResumeRequest): Promise<PauseReport>;
}
