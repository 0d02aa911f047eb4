/**
 * The jobs that run on the inspector thread. A job gets a `Past` and a request, and yields items. Requests and items
 * are plain data; a Buffer arrives as a Uint8Array.
 */
import { excerpts } from "../excerpts/excerpts-job.ts";
import type { Past } from "../rebuild/past.ts";
import { record } from "../shadow-replay/record-job.ts";
import { rehearse } from "../shadow-replay/replay-job.ts";
import { copyActor } from "../reverts/copy-actor.ts";
import { replacementTurns, takenBack } from "../reverts/later-turns.ts";
import { split, survey } from "../split/split-job.ts";
import { stateChanges, trace } from "../traces/log-jobs.ts";
import { contents, search, value, watch } from "../views/script-jobs.ts";
import { steps } from "../views/steps-job.ts";
import { explain } from "../traces/trace-job.ts";
import { verify } from "../rebuild/verification.ts";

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
  survey,
  split,
} satisfies Record<string, (past: Past, request: never) => AsyncIterable<unknown>>;

type HistoryJobs = typeof HISTORY_JOBS;

/** All jobs by name. Higher layers add their jobs to this type by declaration merging, and to JOBS in src/node/inspector-main.ts. */
// oxlint-disable-next-line typescript/no-empty-object-type -- only an interface can be merged
export interface Jobs extends HistoryJobs {}

export type JobName = keyof Jobs;
export type JobRequest<N extends JobName> = Parameters<Jobs[N]>[1];
export type JobItem<N extends JobName> =
  ReturnType<Jobs[N]> extends AsyncIterable<infer Item> ? Item : never;
