/** Rehearsals: code that is not deployed gets the logged inputs of real actors. See docs/debugging.md. */
import type { ExportActorResponse } from "../../gen/caxton/v1/history.ts";
import type { RehearsalReport } from "../../gen/caxton/v1/rehearsal.ts";
import type { DeployRequest } from "./deployments.ts";
import type { PastMoment } from "./past.ts";

/** An effect of a turn as text, without ids and numbers that differ in each run. */
export interface EffectText {
  /** The kind and the target, such as `reply`, `send default/mail/a` or `state total`. */
  readonly name: string;
  readonly content: string;
}

/** The newest turns of some actors. */
export interface RehearsalSample {
  readonly actorsMax: number;
  readonly turnsMax: number;
}

/** Turns of one actor. The range grows at both ends so that it has whole handlers. */
export interface TurnRange {
  /** Escaped. */
  readonly address: string;
  /** The first and the last turn. */
  readonly since?: PastMoment | undefined;
  readonly to?: PastMoment | undefined;
  /** Selects one turn, in place of `since` and `to`. */
  readonly at?: PastMoment | undefined;
}

export interface RehearsalRequest {
  readonly deployment: DeployRequest;
  readonly scope: TurnRange | RehearsalSample;
}

export const RECORDING_BYTES_MAX = 64 * 1024 * 1024;

/** The result of a test that `caxton actor export` has written. It has passed if the report has no findings. */
export interface RecordingResult {
  readonly report: RehearsalReport;
  /** The file with the present behaviour as the expected one. Undefined if the code can't take the recorded state. */
  readonly accepted: string | undefined;
}

export interface RehearsalOperations {
  /** Builds the code, but stores nothing. Each report has all results so far, and the last one is done. */
  run(request: RehearsalRequest, signal: AbortSignal): AsyncIterable<RehearsalReport>;
  record(range: TurnRange, signal: AbortSignal): AsyncIterable<ExportActorResponse>;
}
