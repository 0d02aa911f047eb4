/** Raises the number of partitions of stored data, for `caxton storage repartition` and `caxton backup restore`. */
import { EVENT_CONSUMER, StoppedGateway } from "../api/index.ts";
import {
  decideRepartition,
  finishRepartition,
  openArchive,
  OWN_TIMELINE,
  shrinkOldLogs,
} from "../backup/index.ts";
import type { Config } from "../base/config/config-schema.ts";
import { hasCode, invalidConfig } from "../base/errors.ts";
import { rareNotes } from "../base/progress-notes.ts";
import { nodeIdentity } from "../actors/log/index.ts";
import { faultPoint } from "../node/index.ts";
import {
  type OpenedStorage,
  openStorage,
  partitionsOf,
  REPARTITION,
  type Storage,
} from "../storage/index.ts";
import { offlineOptions } from "./offline-options.ts";

const UPLOAD_MS = 10_000;

/** `config` has the present number of partitions, and the limits for the new one. Returns the lines to print. */
export async function repartition(
  config: Config,
  partitions: number,
  isDryRun: boolean,
): Promise<string[]> {
  const open = (count: number): Promise<OpenedStorage> =>
    openStorage(offlineOptions({ ...config, partitions: { count } }));
  const before = await open(config.partitions.count).catch((error: unknown) => {
    // An earlier run may have changed the streams already.
    if (!hasCode(error, "STORAGE_LAYOUT") || isDryRun) throw error;
    return open(partitions).catch(() => Promise.reject(error));
  });
  let lines: string[];
  try {
    lines = await decide(before, config, partitions, isDryRun);
    const { value: begun } = await REPARTITION.read(before.storage);
    if (!isDryRun && begun?.plan !== undefined) await shrinkOldLogs(before.storage, begun.plan);
  } finally {
    await before.close();
  }
  if (isDryRun) return lines;
  const after = await open(partitions);
  await finishRepartition(after.storage, partitions, faultPoint(process.env).faultPoint);
  await after.close();
  return lines;
}

async function decide(
  { storage, nats }: OpenedStorage,
  config: Config,
  partitions: number,
  isDryRun: boolean,
): Promise<string[]> {
  const { value: begun } = await REPARTITION.read(storage);
  const from = begun?.plan === undefined ? await partitionsOf(storage) : begun.partitions;
  if (from === partitions) return [`The data has ${partitions} partitions already`];
  if (from > partitions || begun?.plan !== undefined) {
    const hint =
      from > partitions
        ? "The number can only be raised."
        : `Finish the interrupted split first, with --partitions ${from}.`;
    throw invalidConfig({ at: "--partitions", message: `the data has ${from} partitions`, hint });
  }
  const gateway = nats && new StoppedGateway(nats.connection, config.storage.nats);
  const note = rareNotes((text) => process.stderr.write(`${text}\n`));
  const { actors, messagesInFlight, blobBytes } = await decideRepartition(storage, {
    identity: await nodeIdentity(storage, from),
    partitions,
    limits: config.limits,
    eventConsumer: gateway && EVENT_CONSUMER,
    isDryRun,
    archivedUntilMs: () => archivedUntilMs(storage, config),
    isInUse: async () => (await gateway?.isInUse()) === true,
    closeSends: async () => gateway?.closeSends(),
    hasWaitingSends: async (...of) => (await gateway?.hasWaitingSends(...of)) === true,
    progress: (done, of) => note(`Moved ${done} of ${of} actors`),
    ...faultPoint(process.env),
  });
  const what = `${from} partitions into ${partitions}, with ${actors} actors and ${messagesInFlight} messages in flight`;
  return isDryRun
    ? [`Would split ${what}`, `That needs ${blobBytes} bytes of free space. Changed nothing`]
    : [`Split ${what}`];
}

/** Returns the archive's end plus the tolerated upload lag. Infinity if the server has no archive. */
async function archivedUntilMs(storage: Storage, { backup, egress }: Config): Promise<number> {
  if (backup.url === undefined) return Infinity;
  const { value: own } = await OWN_TIMELINE.read(storage);
  if (own === undefined) return Infinity;
  const archive = await openArchive({ ...backup, egress, url: backup.url });
  try {
    const { toMs = 0 } = (await archive.reader(own.timeline).span()) ?? {};
    return toMs + backup.intervalMs + UPLOAD_MS;
  } finally {
    archive.close();
  }
}
