/**
 * Deletes the archive objects that no restore to a time within `keepMs` needs.
 *
 * 1. For each partition and for the records, the **anchor** is the newest full backup (base) older than `keepMs`. It is kept, with
 *    everything after it.
 * 2. An older base is first replaced by a `.begun` object that lists its blobs. Then its frames and unshared blobs are deleted, and finally
 *    the `.begun` object. So after a crash, no partly deleted base looks complete, and the next run finishes the work.
 * 3. Agent revisions are stored in the bases of the records. A partition's anchor may be older than the records' anchor, so its replay
 *    may need a revision that only an expired base has. That base's `.begun` object takes over its revisions. The object and its blobs
 *    are kept until no partition can need them.
 * 4. Another server's timeline expires according to that server's `keepMs`, and only while nothing is uploaded to it.
 */
import { minOf } from "../../base/collections/long-lists.ts";
import { baseIntervalMs } from "../../base/config/config-backup.ts";
import { CaxtonError, hasCode, ignoring } from "../../base/errors.ts";
import type { Archive } from "./archive.ts";
import {
  type BaseHead,
  baseName,
  basePartsFolder,
  type BatchHead,
  hourOf,
  type ListedBase,
  type ListedBatch,
  PARTIAL_FOLDER,
  RECORDS_TRACK,
  stamp,
  TIMELINES_FOLDER,
} from "./layout.ts";
import { mapAhead, readAhead } from "./read-ahead.ts";
import { TimelineIndex } from "./timeline-index.ts";

/** Time without uploads after which a partition's owner is assumed to write to another archive, or to none. */
const MISSING_AFTER_MS = 10 * 60_000;

export interface ExpiryRun {
  readonly timeline: string;
  readonly keepMs: number;
  /** Time at which the caller began to upload. */
  readonly sinceMs: number;
  readonly nowMs: number;
  faultPoint(name: string): void;
}

/** Deletes expired objects. Also rejects if a partition gets no uploads. That check is here because only expiry sees the uploads of all nodes. */
export async function expireArchive(archive: Archive, run: ExpiryRun): Promise<void> {
  const { bucket } = archive.objects;
  const { nowMs } = run;
  const indexes = (await archive.timelines()).map(
    (each) => new TimelineIndex(archive.objects, each),
  );
  const own = indexes.find(({ timeline }) => timeline.id === run.timeline);
  if (own === undefined) return;
  const [ends, span] = [await own.ends(), await own.span()];
  await new TimelineExpiry(own, run).run();
  for (const file of await bucket.list(PARTIAL_FOLDER)) {
    const isOld = /^\d{14}-/.test(file) && file < stamp(nowMs - run.keepMs);
    if (isOld) await bucket.delete(`${PARTIAL_FOLDER}/${file}`);
  }
  // Expires other timelines only once this server's own is restorable. Until then, the timeline that it was restored from may be the only backup.
  for (const index of indexes.filter((each) => each !== own && span !== undefined)) {
    const { keepMs } = (await index.newestClaim()) ?? run;
    const silentMs = nowMs - Math.max(index.timeline.createdAtMs, await index.newestMs());
    if (silentMs > keepMs) await deleteTimeline(index);
    else if (silentMs > baseIntervalMs({ keepMs })) {
      await new TimelineExpiry(index, { ...run, keepMs })
        .run()
        .catch(ignoring("ARCHIVE_KEY_WRONG"));
    }
  }
  const missing = own.tracks.filter(
    (track) =>
      track !== RECORDS_TRACK &&
      nowMs - Math.max(run.sinceMs, ends.get(track)?.untilMs ?? 0) > MISSING_AFTER_MS,
  );
  if (missing.length === 0) return;
  const text = `${archive.url} gets no uploads of partition ${missing.join(", ")}. All nodes need the same backup.url, and a folder must be shared.`;
  throw new CaxtonError("ARCHIVE_UNAVAILABLE", text);
}

async function deleteTimeline(index: TimelineIndex): Promise<void> {
  const { bucket } = index.objects;
  for (const folder of ["bases", "base-frames", "blobs", "log", "claims"]) {
    await mapAhead(bucket.walk(index.path(folder)), ({ name }) => bucket.delete(name));
  }
  await bucket.delete(`${TIMELINES_FOLDER}/${index.timeline.id}`);
}

class TimelineExpiry {
  readonly #index: TimelineIndex;
  readonly #run: ExpiryRun;
  readonly #horizonMs: number;

  constructor(index: TimelineIndex, run: ExpiryRun) {
    this.#index = index;
    this.#run = run;
    this.#horizonMs = run.nowMs - run.keepMs;
  }

  async run(): Promise<void> {
    const anchors = new Map<number, ListedBase>();
    const expire = async (track: number, revisionsFromMs: number): Promise<void> => {
      const bases = await this.#index.allBases(track);
      const anchor = bases.findLast(
        ({ isComplete, atMs }) => isComplete && atMs <= this.#horizonMs,
      );
      if (anchor === undefined) return;
      anchors.set(track, anchor);
      await this.#expireBases(bases, anchor, revisionsFromMs);
    };
    const partitions = this.#index.tracks.filter((track) => track !== RECORDS_TRACK);
    const ends = await this.#index.ends();
    await mapAhead(partitions, (track) => expire(track, Infinity));
    // A partition that has frames after its oldest kept backup may need any revision that has existed since that backup began.
    const changed = await mapAhead(partitions, async (track) => {
      const oldest = anchors.get(track) ?? (await this.#index.bases(track))[0];
      return oldest && oldest.upTo < ends.get(track)!.frameNo ? oldest.atMs : Infinity;
    });
    await expire(RECORDS_TRACK, minOf(changed));
    await this.#expireBatches(anchors);
  }

  /** Deletes the full backups before `anchor`, but keeps the agent revisions that existed at or after `revisionsFromMs`. */
  async #expireBases(
    bases: readonly ListedBase[],
    anchor: ListedBase,
    revisionsFromMs: number,
  ): Promise<void> {
    const index = this.#index;
    const expired = bases.filter(({ atMs }) => atMs < anchor.atMs);
    if (expired.length === 0) return;
    const kept = bases.filter(({ atMs }) => atMs >= anchor.atMs);
    const heads = await mapAhead(expired, ({ name }) => this.#readable<BaseHead>(name));
    const holders = expired.filter((_, i) => heads[i]?.revisions !== undefined);
    const heldFromMs =
      [...holders, anchor].findLast(({ atMs }) => atMs <= revisionsFromMs)?.atMs ?? 0;
    const used = new Set([
      ...(await index.open<BaseHead>(anchor.name)).head.blobs,
      ...heads.flatMap((head, i) => (expired[i]!.atMs >= heldFromMs && head?.blobs) || []),
    ]);
    const unused = new Set(heads.flatMap((head) => head?.blobs ?? [])).difference(used);
    // Normally a blob that only expired backups reference is garbage, because checkpoints never reuse a snapshot blob that they dropped.
    // But newer backups must be checked too if they may reference the blob again: agent code can be redeployed, and a node that has lost the
    // partition may have uploaded an older checkpoint after a newer one.
    const canReturn =
      anchor.track === RECORDS_TRACK ||
      expired.some(({ stateNo }) => stateNo > anchor.stateNo) ||
      kept.some(({ stateNo }) => stateNo < anchor.stateNo);
    for (const { name } of canReturn && unused.size > 0 ? kept : []) {
      for (const sha256 of (await this.#readable<BaseHead>(name))?.blobs ?? [])
        unused.delete(sha256);
    }
    const announced = expired.map((base) => baseName(base, false));
    for (const [i, { name, isComplete }] of expired.entries()) {
      if (!isComplete) continue;
      const { blobs = [], revisions } = heads[i] ?? {};
      await index.objects.write(index.path(announced[i]!), { blobs, revisions });
      await this.#delete(name);
    }
    for (const sha256 of unused) await this.#deleteAll("blobs", sha256);
    const parts = basePartsFolder(anchor.track);
    for (const { atMs } of expired) await this.#deleteAll(parts, stamp(atMs));
    for (const [i, name] of announced.entries()) {
      if (expired[i]!.atMs < heldFromMs) await this.#delete(name);
    }
  }

  /** Deletes old batches, oldest first. Stops at the first batch with a frame that is newer than the anchor (oldest kept full backup) of its track. */
  async #expireBatches(anchors: ReadonlyMap<number, ListedBase>): Promise<void> {
    const read = async (batch: ListedBatch) => ({
      ...batch,
      head: await this.#readable<BatchHead>(batch.name),
    });
    const unreadableBeforeMs = this.#horizonMs - 2 * baseIntervalMs(this.#run);
    const unneeded = async function* (batches: AsyncIterable<ListedBatch>) {
      for await (const { name, atMs, head } of readAhead(batches, read)) {
        if (head?.runs.some(({ track, last }) => last > (anchors.get(track)?.upTo ?? 0))) return;
        if (head !== undefined || atMs < unreadableBeforeMs) yield name;
      }
    };
    await mapAhead(unneeded(this.#oldBatches()), (name) => this.#delete(name));
  }

  async *#oldBatches(): AsyncGenerator<ListedBatch> {
    for (const hour of await this.#index.list("log")) {
      if (hour > hourOf(this.#horizonMs)) return;
      yield* (await this.#index.batches(hour)).filter(({ atMs }) => atMs < this.#horizonMs);
    }
  }

  /** Returns undefined if the object is corrupt or its key is lost, so that it can't block expiry forever. */
  async #readable<Head>(name: string): Promise<Head | undefined> {
    try {
      return (await this.#index.open<Head>(name)).head;
    } catch (error) {
      if (hasCode(error, "ARCHIVE_DAMAGED") || hasCode(error, "ARCHIVE_KEY_WRONG"))
        return undefined;
      throw error;
    }
  }

  async #deleteAll(folder: string, start: string): Promise<void> {
    const index = this.#index;
    for (const file of await index.objects.bucket.list(index.path(folder), start)) {
      await this.#delete(`${folder}/${file}`);
    }
  }

  async #delete(name: string): Promise<void> {
    await this.#index.objects.bucket.delete(this.#index.path(name));
    this.#run.faultPoint("archive.after-delete");
  }
}
