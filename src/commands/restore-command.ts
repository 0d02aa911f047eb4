/** `caxton backup restore`: creates the data of a node or a cluster from a backup or an archive. */
import { setTimeout as wait } from "node:timers/promises";
import { type Command, Option } from "commander";
import {
  ArchiveRestore,
  checkUnpublished,
  checkWaiting,
  chunkIn,
  copyIn,
  isoTime,
  type LaterChanges,
  missingPeriod,
  openArchive,
  restoreBackup,
  UnpublishedTopics,
} from "../backup/index.ts";
import { StreamsRestore } from "../api/index.ts";
import { type BackupEntry, verifyBackup } from "../base/backup-format.ts";
import { loadConfig, readConfig } from "../base/config/config.ts";
import type { Config } from "../base/config/config-schema.ts";
import { ensureError, hasCode } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import { rareNotes } from "../base/progress-notes.ts";
import { timeMs } from "../base/time-arguments.ts";
import { faultPoint } from "../node/index.ts";
import {
  beginRestore,
  checkRestoreTarget,
  encodeJson,
  type OpenedNats,
  openStorage,
} from "../storage/index.ts";
import { offlineOptions } from "./offline-options.ts";
import { type ConfigOptions, createProgram, withConfig } from "./program.ts";
import { repartition } from "./repartition.ts";
import { applyLaterChanges, type LaterReport } from "./restore-later.ts";
import { DROP_WAITING, ENGINES } from "./storage-command.ts";

const PAUSE_RECORD = "node/pause";
const STREAMS_ADVICE = "Restore with --to jetstream";

interface RestoreOptions extends ConfigOptions {
  readonly from?: string;
  readonly toTime?: number;
  readonly timeline?: string;
  readonly dryRun?: true;
  readonly paused?: boolean;
  readonly undoRevocations?: true;
  readonly dropWaiting?: true;
  readonly acceptOldCopy?: true;
  readonly to: (typeof ENGINES)[number];
  readonly toDirectory?: string;
}

/** A backup file, or a moment of an archive. */
interface Origin {
  readonly partitions: number;
  /** The restore counts as no earlier than this. */
  readonly notBeforeMs: number;
  entries(): AsyncIterable<BackupEntry>;
  /** Size of all frames, or 0 while it is unknown. */
  logBytes(): number;
  /** Called after the last entry. Undefined if the origin has only one moment. */
  later(): Promise<LaterChanges | undefined>;
  /** See `ArchiveRestore`. Undefined for a file, whose copy of the streams is of its own moment. */
  streamsUntilMs(): number | undefined;
  /** Called after the last entry. `records` are added to the restored ones. */
  result(): { name: string; atMs: number; records: readonly (readonly [string, Uint8Array])[] };
}

export function restoreCommand(): Command {
  const command = createProgram("caxton backup restore")
    .description("Create the data of a node or a new cluster from a backup or an archive.")
    .argument("[file]", "file written by 'caxton backup create'")
    .option("--from <url>", "archive to restore from: a folder, or s3://bucket/prefix")
    .option(
      "--to-time <time>",
      "moment of the archive, such as 2026-12-01T10:00:00Z, or 30m for 30 minutes ago; default: its end",
      timeMs,
    )
    .option("--timeline <id>", "timeline of the archive, if it has several")
    .option("--dry-run", "read and check everything, and write nothing")
    .option("--paused", "run no timers, schedules or HTTP calls until resumed; default with --from")
    .option("--no-paused", "run them at once")
    .option(
      "--undo-revocations",
      "make tokens and grants that were revoked after the time valid again",
    )
    .option("--accept-old-copy", "restore also if the copy of the NATS streams is old or missing")
    .addOption(DROP_WAITING)
    .addOption(
      new Option("--to <engine>", "storage engine to restore to; jetstream for a cluster")
        .choices(ENGINES)
        .default("embedded"),
    )
    .option("--to-directory <directory>", "new or empty directory, for storage.directory")
    .action(restore);
  return withConfig(command, "configuration of the restored node");
}

function usageFault(file: string | undefined, options: RestoreOptions): string | undefined {
  if ((file === undefined) === (options.from === undefined) || options.from === "") {
    return "name either a file or an archive with --from";
  }
  if (file !== undefined && (options.toTime ?? options.timeline) !== undefined) {
    return "--to-time and --timeline need --from, because a file has only one moment";
  }
  const hasTarget = options.dryRun === true || (options.toDirectory ?? "") !== "";
  return hasTarget ? undefined : "required option '--to-directory <directory>' not specified";
}

async function restore(
  file: string | undefined,
  options: RestoreOptions,
  command: Command,
): Promise<void> {
  const fault = usageFault(file, options);
  if (fault !== undefined) command.error(`error: ${fault}`);
  const { to: engine, toDirectory: directory, set = [] } = options;
  const sets = engine === "jetstream" ? [...set, "storage.engine=jetstream"] : set;
  const sources = { file: options.config, env: process.env, sets };
  const config = loadConfig(sources);
  if (directory !== undefined) checkRestoreTarget(directory);
  const note = rareNotes((text) => process.stderr.write(`${text}\n`));
  using opened = new DisposableStack();
  const origin =
    file === undefined
      ? await archiveOrigin(config, options, note, opened)
      : await fileOrigin(file);
  const read = { blob: 0, frame: 0, record: 0, bytes: 0, logBytes: 0 };
  const unwritten = new Map<string, Uint8Array>();
  let later: LaterChanges | undefined;
  let report: LaterReport = { lines: [], warnings: [] };
  let waitingLines: readonly string[] = [];
  async function* counted(): AsyncGenerator<BackupEntry> {
    let unpublished: UnpublishedTopics | undefined;
    for await (const entry of origin.entries()) {
      const { head, body } = entry;
      const copy = copyIn(entry);
      if (copy !== undefined) {
        waitingLines = checkWaiting(copy.ranges, options, STREAMS_ADVICE);
        if (engine === "embedded") unpublished = new UnpublishedTopics(copy.cursors);
      }
      unpublished?.add(entry);
      if (head.kind !== "begin" && head.kind !== "end") read[head.kind]++;
      read.bytes += body.length;
      if (head.kind === "frame") read.logBytes += body.length;
      const share =
        origin.logBytes() > 0
          ? `, ${Math.floor((100 * read.logBytes) / origin.logBytes())} % of the log`
          : "";
      note(`Read ${read.blob} blobs and ${read.frame} frames (${read.bytes} bytes)${share}`);
      if (head.kind === "record" && options.dryRun === true) unwritten.set(head.key, body);
      const isOfStreams = copy !== undefined || chunkIn(entry) !== undefined;
      if (!isOfStreams || options.dropWaiting !== true) yield entry;
    }
    waitingLines = waitingLines.concat(
      checkUnpublished(unpublished?.count ?? 0, options, STREAMS_ADVICE),
    );
    later = await origin.later();
  }
  const applyLater = (records: Map<string, Uint8Array>): readonly string[] => {
    report = applyLaterChanges(records, later, options.undoRevocations === true);
    return report.warnings;
  };
  // The backup of a paused server stays paused, unless the operator says otherwise.
  const isPaused = options.paused ?? (file === undefined ? true : undefined);
  const storage = { ...config.storage, engine, directory: directory! };
  const target = { ...config, storage, partitions: { count: origin.partitions } };
  if (options.dryRun === true) {
    for await (const _ of counted());
    applyLater(unwritten);
  } else await write(origin, counted(), target, isPaused, applyLater);
  const isCountSet = readConfig(sources).origins.has("partitions.count");
  const partitions = Math.max(origin.partitions, isCountSet ? config.partitions.count : 0);
  const { name, atMs } = origin.result();
  const parts = `${origin.partitions} partitions, ${read.frame} frames, ${read.blob} blobs and ${read.record} records (${read.bytes} bytes)`;
  const lines =
    options.dryRun === true
      ? [`Would restore ${name} as of ${isoTime(atMs)}`, `Read and checked ${parts}. Wrote nothing`]
      : [`Restored ${name} as of ${isoTime(atMs)}`];
  const [splitLines, failure] = await split(target, partitions, options);
  for (const line of splitLines) lines.push(line);
  const periodLines = missingPeriod(origin.streamsUntilMs(), atMs);
  lines.push([...waitingLines, ...periodLines, ...report.lines, ...report.warnings].join("\n"));
  if (isPaused === true && options.dryRun !== true)
    lines.push("Timers, schedules and HTTP calls wait for 'caxton backup resume'");
  process.stdout.write(printable(`${lines.join("\n")}\n`));
  if (failure !== undefined) throw failure;
}

/** Splits the restored partitions if more are wanted. After a failure, the restored data is whole, so its report must still be printed. */
async function split(
  target: Config,
  partitions: number,
  options: RestoreOptions,
): Promise<[lines: string[], failure?: Error]> {
  const { count } = target.partitions;
  if (options.dryRun === true)
    return [
      partitions === count ? [] : [`Would then try to split the partitions into ${partitions}`],
    ];
  try {
    const lines = partitions === count ? [] : await repartition(target, partitions, false);
    return [[...lines, startAdvice(options, partitions)]];
  } catch (error) {
    const again = `Run 'caxton storage repartition --partitions ${partitions}' on the restored data`;
    return [
      [hasCode(error, "REPARTITION_REFUSED") ? startAdvice(options, count) : again],
      ensureError(error),
    ];
  }
}

function startAdvice({ to, toDirectory }: RestoreOptions, partitions: number): string {
  const engine = to === "embedded" ? "" : `storage.engine=${to}, `;
  return `Start it with ${engine}storage.directory=${toDirectory!} and partitions.count=${partitions}`;
}

async function fileOrigin(file: string): Promise<Origin> {
  // Checks the whole backup before anything is written.
  const { begin, entries } = await verifyBackup(file);
  const { partitions, nodeId, atMs } = begin;
  return {
    partitions,
    notBeforeMs: atMs,
    entries,
    logBytes: () => 0,
    streamsUntilMs: () => undefined,
    later: () => Promise.resolve(undefined),
    result: () => ({ name: `node ${nodeId}`, atMs, records: [] }),
  };
}

async function archiveOrigin(
  { backup, egress }: Config,
  { from, timeline, toTime, dropWaiting, acceptOldCopy }: RestoreOptions,
  note: (text: string) => void,
  opened: DisposableStack,
): Promise<Origin> {
  const progress = (done: number, of: number): void =>
    note(`Searched ${done} of ${of} partitions for the cut`);
  const archive = await openArchive({ ...backup, egress, url: from!, retriesReads: true });
  opened.defer(() => archive.close());
  const consent = { dropsWaiting: dropWaiting === true, acceptsOldCopy: acceptOldCopy === true };
  const wish = { timeline, toMs: toTime, ...consent, progress };
  const moment = await ArchiveRestore.open(archive, wish);
  return {
    partitions: moment.timeline.partitions,
    notBeforeMs: moment.notBeforeMs,
    entries: () => moment.entries(),
    logBytes: () => moment.cut.partitions.reduce((sum, { end }) => sum + end.logBytes, 0),
    streamsUntilMs: () => moment.streamsUntilMs,
    later: () => moment.laterChanges((count) => note(`Read ${count} later erasures`)),
    result: () => ({
      name: `timeline ${moment.timeline.id}`,
      atMs: moment.cut.reachedMs,
      records: [moment.parentRecord],
    }),
  };
}

async function write(
  origin: Origin,
  entries: AsyncGenerator<BackupEntry>,
  config: Config,
  isPaused: boolean | undefined,
  /** Returns sentences for the reason of the pause. */
  applyLater: (records: Map<string, Uint8Array>) => readonly string[],
): Promise<void> {
  // The first entry with data follows the search for the cut. So most faults of an archive show before the target is touched.
  let first = await entries.next();
  if (first.done !== true && first.value.head.kind === "begin") first = await entries.next();
  async function* all(): AsyncGenerator<BackupEntry> {
    if (first.done !== true) yield first.value;
    yield* entries;
  }
  const finish = await beginRestore(config.storage.directory);
  const target = await openStorage({ ...offlineOptions(config), isRestoring: true });
  // The time of a restore is stored in seconds, and tells old events from new ones. So the restore lasts until a new second has begun.
  const nextSecondMs = (Math.floor(Date.now() / 1000) + 1) * 1000;
  const nowMs = Math.max(nextSecondMs, origin.notBeforeMs);
  const edit = (records: Map<string, Uint8Array>): void => {
    const { name, atMs, records: added } = origin.result();
    for (const [key, value] of added) records.set(key, value);
    const warnings = applyLater(records);
    const reason = [`restored from ${name} as of ${isoTime(atMs)}`, ...warnings].join(". ");
    if (isPaused === true) records.set(PAUSE_RECORD, encodeJson({ atMs: nowMs, reason }));
    if (isPaused === false) records.delete(PAUSE_RECORD);
  };
  const { partitions } = origin;
  await restoreBackup(
    target.nats ? restoringStreams(all(), target.nats, config) : all(),
    target.storage,
    {
      partitions,
      nowMs,
      restoredToMs: () => origin.result().atMs,
      edit,
      ...faultPoint(process.env),
    },
  );
  // `notBeforeMs` is at most two seconds ahead, unless the clocks of the machines differ.
  await wait(Math.min(2000, Math.max(0, nowMs - Date.now())));
  await target.close();
  await finish();
}

/** Passes the entries on. Writes the copy of the streams, with which they begin if they have one, to the target's streams. */
async function* restoringStreams(
  entries: AsyncIterable<BackupEntry>,
  { connection }: OpenedNats,
  config: Config,
): AsyncGenerator<BackupEntry> {
  let streams: StreamsRestore | undefined;
  for await (const entry of entries) {
    streams ??= await StreamsRestore.begin(connection, config, copyIn(entry)?.ranges ?? []);
    const chunk = chunkIn(entry);
    if (chunk !== undefined) await streams.add(chunk);
    yield entry;
  }
}
