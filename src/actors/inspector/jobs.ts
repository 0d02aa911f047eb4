/**
 * The work that runs on the inspector's thread. A job gets a `Past` and a request, and yields items. Requests and items are plain
 * data; a Buffer arrives as a Uint8Array.
 */
import { excerpts } from "../past/excerpts/excerpts-job.ts";
import type { Past } from "../past/past.ts";
import { record } from "../past/rehearsal/record-job.ts";
import { rehearse } from "../past/rehearsal/rehearse-job.ts";
import { copyActor } from "../past/replacement/copy-actor.ts";
import { replacementTurns, takenBack } from "../past/replacement/later-turns.ts";
import { stateChanges, trace } from "../past/views/log-jobs.ts";
import { contents, search, value, watch } from "../past/views/script-jobs.ts";
import { steps } from "../past/views/steps-job.ts";
import { explain } from "../past/views/trace-job.ts";
import { verify } from "../past/verification.ts";

export const HISTORY_JOBS = {
  verify,
  excerpts,
  steps,
  contents,
  value,
  watch,
  search,
  trace,
  explain,
  stateChanges,
  rehearse,
  record,
  copyActor,
  takenBack,
  replacementTurns,
} satisfies Record<string, (past: Past, request: never) => AsyncIterable<unknown>>;

type HistoryJobs = typeof HISTORY_JOBS;

/** All jobs, by name. A folder above this one adds its job by declaration merging, and to the table of inspector-main.ts. */
export interface Jobs extends HistoryJobs {}

export type JobName = keyof Jobs;
export type JobRequest<N extends JobName> = Parameters<Jobs[N]>[1];
export type JobItem<N extends JobName> =
  ReturnType<Jobs[N]> extends AsyncIterable<infer Item> ? Item : never;
