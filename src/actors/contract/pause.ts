import type { PauseReport } from "../../gen/caxton/v1/backup.ts";

export interface Pause {
  readonly atMs: number;
  readonly reason: string;
}

export interface ResumeRequest {
  /** Time at which the original server stopped. Defaults to the time of the first call of `resume`. */
  readonly stoppedAtMs?: number | undefined;
  /** Allows HTTP calls and tasks that the original server may already have made after the backup was taken. */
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
  /** Method and URL without the query, or "task" and the queue. */
  readonly request: string;
}

export interface WaitingWork {
  readonly agents: readonly WaitingAgent[];
  /** The first CALLS_LISTED_MAX calls that the original server may already have made. */
  readonly callsInDoubt: readonly CallInDoubt[];
}

export const CALLS_LISTED_MAX = 100;

/** One page of the actors and agents that were erased after the restored time. Addresses are escaped. */
export interface LaterErasures {
  readonly names: readonly string[];
  readonly hasMore: boolean;
}

export interface PauseOperations {
  /** Lists waiting work only during the pause. Lists erasures only if `erasuresPage` is given and the server has not been resumed. */
  report(erasuresPage?: number): Promise<PauseReport>;
  /** Ends the pause on all nodes. A later call only changes the handling of work that the original server may already have done. */
  resume(request: ResumeRequest): Promise<PauseReport>;
}
