/** Reads the state of the whole server regularly, for all pages. The charts begin when the console is opened. */
import type { GetActivityResponse } from "../../src/gen/caxton/v1/agent.ts";
import type { GetBackupStatusResponse } from "../../src/gen/caxton/v1/backup.ts";
import type { ListNodesResponse, NodeStatus } from "../../src/gen/caxton/v1/node.ts";
import type { ListQueuesResponse, Queue } from "../../src/gen/caxton/v1/task.ts";
import { call } from "./client.ts";
import type { Json } from "./json.ts";
import { changes, isAllowed, keepLoading, type Load, OFTEN_MS } from "./load.ts";
import { type Activity, type Rates, ratesOf } from "./rates.ts";
import { Store } from "./store.ts";
import { serverNowMs } from "./http.ts";

const SHOWN_MS = 300_000;
/** The server lists the objects of the archive for each request. */
const BACKUP_MS = 60_000;
/** Shorter times give no useful rates. */
const SAMPLE_MS_MIN = 400;

export interface Point {
  readonly atMs: number;
  /** Undefined where a chart has a gap. */
  readonly rates: ReadonlyMap<string, Rates> | undefined;
  readonly nodeBytes: number | undefined;
}

export type Backup = Json<GetBackupStatusResponse> & { readonly readAtMs: number };

const LOADING = { isStale: false, tookMs: 0 };
export const activity = new Store<Load<Activity>>(LOADING);
export const queues = new Store<Load<readonly Json<Queue>[]>>(LOADING);
export const points = new Store<readonly Point[]>([]);
/** These two stay without data if the user lacks `server.view`. */
export const nodes = new Store<Load<readonly Json<NodeStatus>[]>>(LOADING);
export const backup = new Store<Load<Backup>>(LOADING);

/** Returns the function that ends the requests. */
export function followServer(): () => void {
  let leaving = new AbortController();
  const ends = [
    activity.listen(sampler()),
    changes.listen(() => {
      leaving.abort();
      leaving = new AbortController();
      start(leaving.signal);
    }),
  ];
  start(leaving.signal);
  // A second reading, so that the first rates show soon.
  const early = setTimeout(
    () => follow(activity, readActivity, undefined, leaving.signal),
    1.5 * SAMPLE_MS_MIN,
  );
  return () => {
    clearTimeout(early);
    leaving.abort();
    for (const end of ends) end();
  };
}

const readActivity = (signal: AbortSignal): Promise<Activity> =>
  call<GetActivityResponse>("activity", { signal });

function start(signal: AbortSignal): void {
  follow(activity, readActivity, OFTEN_MS, signal);
  const readQueues = async (signal: AbortSignal) =>
    (await call<ListQueuesResponse>("queues", { signal })).queues;
  follow(queues, readQueues, OFTEN_MS, signal);
  const readNodes = async (signal: AbortSignal) =>
    (await call<ListNodesResponse>("nodes", { signal })).nodes;
  const readBackup = async (signal: AbortSignal): Promise<Backup> => {
    const readAtMs = serverNowMs();
    return { ...(await call<GetBackupStatusResponse>("backup/status", { signal })), readAtMs };
  };
  const ended = (result: object): void => {
    if (!("data" in result) || result.data !== true) return;
    follow(nodes, readNodes, OFTEN_MS, signal);
    follow(backup, readBackup, BACKUP_MS, signal);
  };
  void keepLoading({ load: () => isAllowed("server.view", "*"), ended }, signal);
}

function follow<T>(
  store: Store<Load<T>>,
  load: (signal: AbortSignal) => Promise<T>,
  everyMs: number | undefined,
  signal: AbortSignal,
): void {
  const ended = (result: Pick<Load<T>, "data" | "error">): void => {
    const data = result.error?.isRetryable ? store.value.data : undefined;
    store.value = { ...LOADING, data, ...result };
  };
  void keepLoading({ load, everyMs, ended }, signal);
}

function sampler(): (load: Load<Activity>) => void {
  let last: { readonly data: Activity; readonly atMs: number } | undefined;
  return ({ data, error }) => {
    const atMs = performance.timeOrigin + performance.now();
    if (last !== undefined && atMs - last.atMs < SAMPLE_MS_MIN) return;
    const read = error === undefined ? data : undefined;
    const rates = last && read && ratesOf(last.data, read, (atMs - last.atMs) / 1000);
    const nodeBytes =
      read && nodes.value.data?.reduce((all, node) => all + (node.process?.rssBytes ?? 0), 0);
    const kept = points.value.filter((point) => point.atMs > atMs - SHOWN_MS);
    if (last !== undefined || kept.length > 0) points.value = [...kept, { atMs, rates, nodeBytes }];
    last = read && { data: read, atMs };
  };
}
