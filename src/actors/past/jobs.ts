/**
 * The work that runs on the inspector's thread. A job gets a `Past` and a request, and yields items. Requests and items are plain
 * data; a Buffer arrives as a Uint8Array.
 */
import { latestCut } from "../restore/latest-cut.ts";
import type { PastMoment } from "../contract/past.ts";
import type { ActorSnapshot } from "./actor-past.ts";
import type { Past } from "./past.ts";
import { record } from "./rehearsal/record-job.ts";
import { rehearse } from "./rehearsal/rehearse-job.ts";
import { copyActor } from "./replacement/copy-actor.ts";
import { replacementTurns, takenBack } from "./replacement/later-turns.ts";
import { contents, search, value, watch } from "./views/script-jobs.ts";
import { steps } from "./views/steps-job.ts";
import { explain } from "./views/trace-job.ts";
import { verify } from "./verification.ts";

async function* snapshot(
  past: Past,
  { address, point }: { readonly address: string; readonly point: PastMoment },
): AsyncGenerator<ActorSnapshot> {
  yield (await past.open(address, point)).snapshot();
}

export const JOBS = {
  latestCut,
  snapshot,
  verify,
  steps,
  contents,
  value,
  watch,
  search,
  explain,
  rehearse,
  record,
  copyActor,
  takenBack,
  replacementTurns,
} satisfies Record<string, (past: Past, request: never) => AsyncIterable<unknown>>;

export type JobName = keyof typeof JOBS;
export type JobRequest<N extends JobName> = Parameters<(typeof JOBS)[N]>[1];
export type JobItem<N extends JobName> =
  ReturnType<(typeof JOBS)[N]> extends AsyncIterable<infer Item> ? Item : never;
