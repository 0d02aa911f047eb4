/** Rehearsals: code that is not deployed gets the logged inputs of real actors. See docs/debugging.md. */
import type { DeployRequest } from "./kernel.ts";
import type { PastMoment } from "./past.ts";

export type RehearsalFindingKind = "new-failure" | "fixed" | "different" | "ended";

/** An effect of a turn as text, without ids and numbers that differ in each run. */
export interface EffectText {
  /** The kind and the target, such as `reply`, `send default/mail/a` or `state total`. */
  readonly name: string;
  readonly content: string;
}

/** A text is absent if that code has no such effect. Long texts are cut to the part around their first difference. */
export interface EffectChange {
  readonly name: string;
  readonly before?: string | undefined;
  readonly after?: string | undefined;
}

export interface RehearsalFinding {
  readonly kind: RehearsalFindingKind;
  readonly address: string;
  /** A message that has failed has the number of the turn before it. */
  readonly turn: number;
  /** A short description of the turn's message. */
  readonly input: string;
  /** The failure, or why the comparison has ended. */
  readonly text: string;
  readonly changes: readonly EffectChange[];
}

export interface RehearsalCounts {
  /** Actors with turns in the range. */
  actors: number;
  turnsCompared: number;
  turnsNotCompared: number;
  newFailures: number;
  fixedFailures: number;
  differentTurns: number;
  /** Number of times that a comparison has ended early, and that it has gone on from the real state of a later point. */
  ends: number;
  restarts: number;
  /** Actors whose memory the new code did not get. It got only their key-value state. */
  actorsWithoutMemory: number;
  /** Fuel of the compared turns in which neither code has failed. */
  fuelBefore: number;
  fuelAfter: number;
}

export interface RehearsalReport extends Readonly<RehearsalCounts> {
  /** False for a report of progress. */
  readonly isDone: boolean;
  /** True if the time limit has ended the sample. */
  readonly isOutOfTime: boolean;
  /** Time of the oldest moment that the history of the actors has. 0 if there was no actor. */
  readonly reachMs: number;
  /** The first findings of each kind. */
  readonly findings: readonly RehearsalFinding[];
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

/** The next part of the file's text, which is empty in a report of progress, and the counts so far. */
export interface RecordingPart {
  readonly text: string;
  readonly turns: number;
  /** Number of turns that have failed, and that the test expects to succeed. */
  readonly failures: number;
  /** Number of turns before the first point without open handlers. */
  readonly turnsLeftOut: number;
  /** True if the code can't export its memory, so that the file has only the key-value state. */
  readonly lacksMemory: boolean;
  readonly reachMs: number;
}

/** The result of a test that `caxton actor export` has written. It has passed if the report has no findings. */
export interface RecordingResult {
  readonly report: RehearsalReport;
  /** The file with the present behaviour as the expected one. Undefined if the code can't take the recorded state. */
  readonly accepted: string | undefined;
}

export interface RehearsalOperations {
  /** Builds the code, but stores nothing. Each report has all results so far, and the last one is done. */
  run(request: RehearsalRequest, signal: AbortSignal): AsyncIterable<RehearsalReport>;
  record(range: TurnRange, signal: AbortSignal): AsyncIterable<RecordingPart>;
}
