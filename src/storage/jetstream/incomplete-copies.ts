/** Finds the NATS servers that can't replace another one at the moment. */
import { setTimeout as delay } from "node:timers/promises";
import { maxOf } from "../../base/collections/long-lists.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import {
  type JetStreamApi,
  serversUnavailable,
  type StreamInfo,
  type StreamReplica,
} from "./client/jetstream-api.ts";

/** Number of changes that a running server may lack. Under load, a server always lacks some. */
const LAG_MAX = 100;
/** Time after which a silent server counts as stopped. A running one is heard of every second. */
const SILENT_NS_MAX = 3e9;
/** Time in which a server that lags can show that it stores changes. */
const REREADS_MS_MAX = 400;
const REREAD_MS = 40;

/** What a server calls another one that has not run since its own start. Other streams often know the name. */
const UNKNOWN_NAME = "Server name unknown";
const UNREACHABLE = "of an unreachable node";
const NEW = "of a new node";

/**
 * Returns the names of the servers whose copy of one of the streams is missing or incomplete. `replicasMin` is the number of
 * copies that a growing cluster wants. Rejects with STORAGE_UNAVAILABLE if a stream can't store anything.
 */
export async function incompleteCopies(
  api: JetStreamApi,
  streams: readonly string[],
  replicasMin = 0,
): Promise<string[]> {
  const infos = await Promise.all(streams.map((stream) => api.streamInfo(stream)));
  const stopped = infos.find((info) => !hasMajority(info));
  if (stopped !== undefined) throw serversUnavailable(`${stopped.config.name} has no majority`);
  const incomplete = (await Promise.all(infos.map((info) => incompleteIn(api, info)))).flat();
  const lacking = [
    ...incomplete.map(({ name }) => name),
    ...notCopiedYet(infos, replicasMin),
    ...infos.flatMap(joiningOf),
  ];
  const names = [...new Set(lacking)].toSorted();
  const known = names.filter((name) => !name.startsWith(UNKNOWN_NAME));
  return names.length > 0 && known.length === 0 ? [UNREACHABLE] : known;
}

/** A leader that has lost its followers goes on answering for up to 20 s. */
function hasMajority({ cluster }: StreamInfo): boolean {
  if (cluster === undefined) return true;
  const { leader, replicas = [] } = cluster;
  const heard = replicas.filter(({ active }) => active > 0 && active <= SILENT_NS_MAX);
  return Boolean(leader) && (heard.length + 1) * 2 > replicas.length + 1;
}

/** Returns the servers that will get a copy of a stream, but are not among its replicas yet. */
function notCopiedYet(infos: readonly StreamInfo[], replicasMin: number): string[] {
  const wanted = maxOf(
    infos.map(({ config }) => config.num_replicas),
    replicasMin,
  );
  const all = infos.flatMap(serversOf);
  const short = infos.filter(({ config }) => config.num_replicas < wanted).map(serversOf);
  const names = short.flatMap((own) => all.filter((name) => !own.includes(name)));
  return short.length > 0 && names.length === 0 ? [NEW] : names;
}

/** Returns the servers that `num_replicas` counts already, although they have not joined the stream yet. */
function joiningOf(info: StreamInfo): string[] {
  const desired = (info.cluster?.desired?.replicas ?? []).map(({ name }) => name);
  return desired.filter((name) => !serversOf(info).includes(name));
}

function serversOf({ cluster: { leader, replicas = [] } = {} }: StreamInfo): string[] {
  return [...(leader ? [leader] : []), ...replicas.map(({ name }) => name)];
}

/**
 * In a stream with few changes, an empty replica lags no more than a busy one. But its vote does not count in an election. So
 * a replica that lags is complete only if it is seen to store changes.
 */
async function incompleteIn(api: JetStreamApi, info: StreamInfo): Promise<StreamReplica[]> {
  const replicas = info.cluster?.replicas ?? [];
  let lagging = replicas.filter((replica) => !replica.current && !isFarBehind(replica));
  const endMs = performance.now() + REREADS_MS_MAX;
  const reads = [info];
  while (lagging.length > 0 && performance.now() < endMs) {
    const reading = delay(REREAD_MS).then(() => api.streamInfo(info.config.name));
    const now = await withTimeout(REREADS_MS_MAX, reading).catch(() => undefined);
    if (now !== undefined) reads.push(now);
    lagging = lagging.filter(({ peer }) => !hasStored(peer, reads));
  }
  return [...replicas.filter(isFarBehind), ...lagging];
}

function isFarBehind({ current, active, lag = 0 }: StreamReplica): boolean {
  return active > SILENT_NS_MAX || (!current && (active === 0 || lag > LAG_MAX));
}

/**
 * The lag of a replica that stores nothing grows with each change. It grows before `last_seq` does, so an equal lag must last
 * for two changes.
 */
function hasStored(peer: string, reads: readonly StreamInfo[]): boolean {
  const [now, before, first] = reads.toReversed().map(({ cluster, state }) => ({
    ...cluster?.replicas?.find((replica) => replica.peer === peer),
    last: state.last_seq,
  }));
  if (now!.current === true) return true;
  if (now!.lag === undefined || before?.lag === undefined) return false;
  const hasGrown = first !== undefined && first.last < before.last && before.last < now!.last;
  return now!.lag < before.lag || (hasGrown && now!.lag === first.lag);
}
