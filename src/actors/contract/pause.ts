/** The pause of a restored server, and the work that waits for its end. */
import type { PauseReport } from "../../gen/caxton/v1/backup.ts";

export interface Pause {
  readonly atMs: number;
  readonly reason: string;
}

export interface ResumeRequest {
  /** Time at which the original server stopped. Defaults to the time of the first call of `resume`. */
  readonly stoppedAtMs?: number | undefined;
  /** Lets in-doubt work make its HTTP calls, although the original server may already have made them. */
  readonly repeatsCalls: boolean;
}

export interface WaitingAgent {
  readonly agent: string;
  readonly messages: number;
  readonly timersDue: number;
  /** Schedules that have missed a run. */
  readonly schedulesDue: number;
  readonly calls: number;
  /** Number of `calls` that are not idempotent and that the original server may already have made. */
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
  /** Lists work only while the server is paused, and erasures only if a page is given and it has not been resumed. */
  report(erasuresPage?: number): Promise<PauseReport>;
  /** Ends the pause on all nodes. Calling it again only changes how in-doubt work is handled. */
  resume(request: ResumeRequest): Promise<PauseReport>;
}
