/**
 * Locates a timeline's objects and the end of each track. Caches ends and listings, so an instance shows the timeline
 * as of its first query. The number of requests does not depend on the number of batches.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import { maxOf, minOf } from "../../base/collections/long-lists.ts";
import { type CaxtonError, hasCode } from "../../base/errors.ts";
import type { BackupGap } from "../../gen/caxton/v1/backup.ts";
import type { ArchiveObjects, OpenObject } from "./archive-objects.ts";
import {
  baseFolder,
  type BaseHead,
  type BatchHead,
  type ClaimHead,
  hourOf,
  type ListedBase,
  type ListedBatch,
  parseBase,
  parseBatch,
  RECORDS_TRACK,
  type Timeline,
  type TrackEnd,
} from "./layout.ts";
import { mapAhead, readAhead } from "./read-ahead.ts";

const HEADS_MAX = 2048;
const LISTED_NAMES_MAX = 100_000;

/** Each time from `fromMs` to `toMs` can be restored, except those in gaps. */
export interface ArchiveSpan {
  readonly fromMs: number;
  readonly toMs: number;
  readonly gaps: BackupGap[];
}

export class TimelineIndex {
  readonly objects: ArchiveObjects;
  readonly timeline: Timeline;
  readonly tracks: readonly number[];
  readonly #heads = new LruCache<string, Promise<OpenObject<unknown>>>(HEADS_MAX);
  readonly #listings = new LruCache<string, Promise<string[]>>(LISTED_NAMES_MAX);
  readonly #ends = new LruCache<string, Promise<Map<number, TrackEnd>>>(1);
  /** The corrupt batches found while reading the ends of the tracks, by object name. */
  readonly #damaged = new Map<string, { readonly atMs: number; readonly error: CaxtonError }>();

  constructor(objects: ArchiveObjects, timeline: Timeline) {
    this.objects = objects;
    this.timeline = timeline;
    this.tracks = [RECORDS_TRACK, ...Array(timeline.partitions).keys()];
  }

  /** Returns the name in the bucket for a name in the timeline. */
  path(name: string): string {
    return `${this.timeline.id}/${name}`;
  }

  open<Head>(name: string): Promise<OpenObject<Head>> {
    const opened = this.#heads.load(name, () => this.objects.open(this.path(name)));
    return opened as Promise<OpenObject<Head>>;
  }

  list(folder: string): Promise<string[]> {
    const list = (): Promise<string[]> => this.objects.bucket.list(this.path(folder));
    return this.#listings.load(folder, list, ({ length }) => length + 1);
  }

  /** Returns the complete and the announced bases of a track, oldest first. */
  async allBases(track: number): Promise<ListedBase[]> {
    return (await this.list(baseFolder(track))).flatMap((file) => parseBase(track, file) ?? []);
  }

  async bases(track: number): Promise<ListedBase[]> {
    return (await this.allBases(track)).filter(({ isComplete }) => isComplete);
  }

  async batches(hour: string): Promise<ListedBatch[]> {
    return (await this.list(`log/${hour}`)).flatMap((file) => parseBatch(hour, file) ?? []);
  }

  /** Returns the newest write claim on this timeline, which belongs to the server that started last. */
  async newestClaim(): Promise<ClaimHead | undefined> {
    const { bucket, unencrypted } = this.objects;
    for (;;) {
      const file = (await bucket.list(this.path("claims"))).at(-1);
      if (file === undefined) return undefined;
      // Lists again if the claim is gone: a newer claim may have replaced it meanwhile.
      const claim = await unencrypted.find<ClaimHead>(this.path(`claims/${file}`));
      if (claim !== undefined) return claim.head;
    }
  }

  /** Returns the newest time in the name of a batch. 0 if there is none. */
  async newestMs(): Promise<number> {
    for (const hour of (await this.list("log")).toReversed()) {
      const newest = (await this.batches(hour)).at(-1);
      if (newest !== undefined) return newest.atMs;
    }
    return 0;
  }

  /** Returns the end of each track as of one hour, read from each writer's last batch in that hour. */
  async endsIn(hour: string): Promise<Map<number, TrackEnd>> {
    const ends = new Map<number, TrackEnd>();
    const writers = Map.groupBy(await this.batches(hour), ({ writer }) => writer);
    await mapAhead(writers.values(), async (batches) => {
      for (const batch of batches.toReversed()) if (await this.#addEnds(ends, batch)) return;
    });
    return ends;
  }

  /** Returns the end of each track that has a base. */
  ends(): Promise<ReadonlyMap<number, TrackEnd>> {
    return this.#ends.load("", () => this.#findEnds());
  }

  /** Returns the restorable time range. Undefined while any track has no full backup (base) yet. */
  async span(): Promise<ArchiveSpan | undefined> {
    const ends = await this.ends();
    if (ends.size < this.tracks.length) return undefined;
    const bases = await mapAhead(this.tracks, (track) => this.bases(track));
    let fromMs = maxOf(bases.map(([oldest]) => oldest!.atMs));
    let toMs = minOf([...ends.values()].map(({ untilMs }) => untilMs));
    const gaps = gapsOf(bases.flatMap((each) => each.slice(1))).filter((gap) => {
      if (gap.fromMs < fromMs) fromMs = Math.max(fromMs, gap.toMs);
      else if (gap.toMs > toMs) toMs = Math.min(toMs, gap.fromMs);
      else return true;
      return false;
    });
    return fromMs <= toMs ? { fromMs, toMs, gaps } : undefined;
  }

  /**
   * Returns the error of the oldest corrupt batch after the end of a track. That batch may have held acknowledged
   * frames, so the span ends too early. Later uploads repair this: a writer resumes where the readable batches end.
   */
  async endDamage(): Promise<CaxtonError | undefined> {
    const endMs = minOf([...(await this.ends()).values()].map(({ untilMs }) => untilMs));
    const hiding = [...this.#damaged.values()].filter(({ atMs }) => atMs > endMs);
    return hiding.toSorted((a, b) => a.atMs - b.atMs)[0]?.error;
  }

  /**
   * Returns a time up to which a track had no frame after `frameNo`, or 0. Uses the ends that each batch reports, so it
   * works even if the next frame is lost. Reads intact batches from `fromMs` until one reaches beyond `toMs`.
   */
  async idleUntilMs(track: number, frameNo: number, fromMs: number, toMs: number): Promise<number> {
    let untilMs = 0;
    for (const hour of (await this.list("log")).filter((each) => each >= hourOf(fromMs))) {
      for (const batch of (await this.batches(hour)).filter(({ atMs }) => atMs >= fromMs)) {
        const ends = new Map<number, TrackEnd>();
        await this.#addEnds(ends, batch);
        const end = ends.get(track);
        if (end === undefined) continue;
        if (end.frameNo > frameNo || untilMs > toMs) return untilMs;
        untilMs = Math.max(untilMs, end.untilMs);
      }
    }
    return untilMs;
  }

  async #findEnds(): Promise<Map<number, TrackEnd>> {
    // Lists batches before bases, so that the base which a batch continues is always in the listing.
    const hours = (await this.list("log")).toReversed();
    const ends = new Map<number, TrackEnd>();
    for (const hour of hours.slice(0, 2)) {
      for (const [track, end] of await this.endsIn(hour)) mergeEnd(ends, track, end);
    }
    const newest = await mapAhead(this.tracks, async (track) => (await this.bases(track)).at(-1));
    const bases = newest.filter((base) => base !== undefined);
    // Searches older batches for tracks that recent ones lack: their writer lost ownership, and no node has taken over.
    const isMissing = (atMs: number) => bases.some((b) => !ends.has(b.track) && b.atMs <= atMs);
    for (const hour of hours) {
      if (!bases.some((b) => !ends.has(b.track) && hourOf(b.atMs) <= hour)) break;
      const batches = (await this.batches(hour)).toReversed();
      const add = (batch: ListedBatch) => this.#addEnds(ends, batch).then(() => batch.atMs);
      for await (const atMs of readAhead(batches, add)) if (!isMissing(atMs)) break;
    }
    const found = await mapAhead(bases, async ({ track, name, upTo, atMs, timeMs }) => {
      if ((ends.get(track)?.frameNo ?? 0) < upTo) {
        const { crc } = (await this.open<BaseHead>(name)).head;
        // For the records, uses the time of the base's state: the changes after it may be older than its upload time.
        const untilMs = track === RECORDS_TRACK ? timeMs : atMs;
        mergeEnd(ends, track, { frameNo: upTo, crc, untilMs });
        // Drops the cached lists of batches: those with the frames before this base may have been uploaded since.
        for (const key of this.#listings.keys())
          if (key.startsWith("log")) this.#listings.delete(key);
      }
      return [track, ends.get(track)!] as const;
    });
    return new Map(found);
  }

  /** Merges a batch's track ends into `ends`. Returns false, and changes nothing, if it is corrupt or was replaced. */
  async #addEnds(ends: Map<number, TrackEnd>, { name, atMs }: ListedBatch): Promise<boolean> {
    try {
      for (const [track, end] of (await this.open<BatchHead>(name)).head.ends) {
        mergeEnd(ends, track, end);
      }
      return true;
    } catch (error) {
      if (!hasCode(error, "ARCHIVE_DAMAGED")) throw error;
      const exists = (await this.objects.bucket.get(this.path(name), 0, 1)) !== undefined;
      if (exists) this.#damaged.set(name, { atMs, error });
      return false;
    }
  }
}

function mergeEnd(ends: Map<number, TrackEnd>, track: number, end: TrackEnd): void {
  const known = ends.get(track) ?? end;
  const untilMs = Math.max(known.untilMs, end.untilMs);
  const isNewer = (end.observation?.begunMs ?? 0) > (known.observation?.begunMs ?? 0);
  const { observation } = isNewer ? end : known;
  ends.set(track, {
    ...(end.frameNo > known.frameNo ? end : known),
    untilMs,
    ...(observation && { observation }),
  });
}

/** Returns the gaps before these bases, oldest first. Joins those that overlap. */
function gapsOf(bases: readonly ListedBase[]): BackupGap[] {
  const gaps: BackupGap[] = [];
  const afterGaps = bases.filter(({ gapMs }) => gapMs > 0).toSorted((a, b) => a.gapMs - b.gapMs);
  for (const { gapMs, atMs, track } of afterGaps) {
    const last = gaps.at(-1);
    if (last === undefined || gapMs > last.toMs) {
      gaps.push({ fromMs: gapMs, toMs: atMs, partitions: [track] });
      continue;
    }
    last.toMs = Math.max(last.toMs, atMs);
    if (!last.partitions.includes(track)) last.partitions.push(track);
  }
  return gaps;
}
