/**
 * Extends the history in a node's storage with older frames from the archive, including those from before this server was restored. Reads
 * try the storage first. Frames may be missing between two retained checkpoints.
 */
import type { Clock } from "../../base/clock.ts";
import { maxOf } from "../../base/collections/long-lists.ts";
import { asCaxtonError, CaxtonError, hasCode } from "../../base/errors.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import type { FrameRange, LogRecord } from "../../storage/index.ts";
import type { ArchiveReader } from "./archive-reader.ts";
import type { Archive } from "./archive.ts";
import type { Timeline } from "./layout.ts";
import type { HistoryStart, PastSource } from "../../history/index.ts";

/** Time for which the list of the archive's timelines, or the failure to read it, is cached. */
const LISTED_MS = 5000;
/** Time after which `starts` answers without the archive. The slow listing continues, so that the next call can use it. */
const LISTING_WAIT_MS = 3000;

export interface ArchivedSourcePorts {
  readonly stored: PastSource;
  readonly archive: () => Promise<Archive>;
  /** Returns undefined while the server has not begun to archive. */
  readonly timeline: () => Promise<Timeline | undefined>;
  readonly clock: Clock;
}

interface Layer {
  readonly reader: ArchiveReader;
  /** Set for an ancestor timeline, one that this server was restored from: each partition's last restored frame. Later frames must not be used. */
  readonly cut: readonly number[] | undefined;
}

export class ArchivedSource implements PastSource {
  /** The error that made the last call of `starts` omit the archive. */
  failure: CaxtonError | undefined;
  readonly log: PastSource["log"] = {
    scan: (partition, from) => this.#scan(partition, from),
    readRanges: (partition, ranges) => this.#readRanges(partition, ranges),
  };
  readonly blobs: PastSource["blobs"] = {
    get: (sha256) => this.#first(({ blobs }) => blobs.get(sha256)),
    readRange: (...part) => this.#first(({ blobs }) => blobs.readRange(...part)),
  };
  readonly #ports: ArchivedSourcePorts;
  #listed: { readonly layers: Promise<Layer[]>; untilMs: number } | undefined;

  constructor(ports: ArchivedSourcePorts) {
    this.#ports = ports;
  }

  revision(id: number): ReturnType<PastSource["revision"]> {
    return this.#first((source) => source.revision(id));
  }

  async starts(partition: number, namespace?: string): Promise<readonly HistoryStart[]> {
    const stored = await this.#ports.stored.starts(partition, namespace);
    this.failure = undefined;
    if (stored[0]?.stateFrameNo === 0) return stored;
    try {
      const starts = await withTimeout(LISTING_WAIT_MS, this.#extended(partition, stored));
      if (starts !== undefined) return starts;
      this.failure = new CaxtonError("ARCHIVE_UNAVAILABLE", "It answers too slowly.");
    } catch (error) {
      this.failure = asCaxtonError(error);
    }
    return stored;
  }

  async #extended(partition: number, stored: readonly HistoryStart[]): Promise<HistoryStart[]> {
    let starts = [...stored];
    for (const { reader, cut } of await this.#layers(true)) {
      const last = Math.min(starts[0]!.stateFrameNo - 1, cut?.[partition] ?? Infinity);
      const archived = await reader.starts(partition);
      starts = archived.filter(({ stateFrameNo }) => stateFrameNo <= last).concat(starts);
    }
    return starts;
  }

  /** Returns cached readers for this server's timeline and its ancestors. Only `starts` and a log gap renew them, because new readers have empty caches. */
  #layers(mayRenew = false): Promise<Layer[]> {
    const { clock } = this.#ports;
    const known = this.#listed;
    if (known !== undefined && (!mayRenew || clock.monotonicMs() < known.untilMs))
      return known.layers;
    const listed = (this.#listed = { layers: this.#list(), untilMs: Infinity });
    const settled = (): number => (listed.untilMs = clock.monotonicMs() + LISTED_MS);
    listed.layers.then(settled, settled);
    return listed.layers;
  }

  async #list(): Promise<Layer[]> {
    const own = await this.#ports.timeline();
    if (own === undefined) return [];
    const archive = await this.#ports.archive();
    const timelines = own.parent === undefined ? [] : await archive.timelines();
    const layers: Layer[] = [{ reader: archive.reader(own), cut: undefined }];
    for (let { parent } = own; parent !== undefined;) {
      const { timeline: id, cut } = parent;
      const timeline = timelines.find((each) => each.id === id);
      // With another number of partitions, a partition had other actors.
      if (timeline?.partitions !== own.partitions) break;
      const later = layers.at(-1)!.cut ?? cut;
      layers.push({
        reader: archive.reader(timeline),
        cut: cut.map((n, i) => Math.min(n, later[i]!)),
      });
      ({ parent } = timeline);
    }
    // Makes each reader find and cache its newest frames now. That is slow, and `starts` would otherwise do it one reader at a time.
    await Promise.all(layers.map(({ reader }) => reader.end(0)));
    return layers;
  }

  async #first<T>(read: (source: PastSource) => Promise<T | undefined>): Promise<T | undefined> {
    let found = await read(this.#ports.stored);
    if (found !== undefined) return found;
    for (const { reader } of await this.#layers()) found ??= await read(reader);
    return found;
  }

  async *#scan(partition: number, from: number): AsyncGenerator<LogRecord> {
    let next = from;
    for (let relistedAt = 0; ;) {
      let afterHole: LogRecord | undefined;
      for await (const record of this.#ports.stored.log.scan(partition, next)) {
        if (record.sequence !== next) afterHole = record;
        if (afterHole !== undefined) break;
        next++;
        yield record;
      }
      if (afterHole === undefined) return;
      const before = next;
      for (const { reader, cut } of (await this.#layers()).toReversed()) {
        const last = Math.min(afterHole.sequence - 1, cut?.[partition] ?? Infinity);
        for await (const record of next > last ? [] : reader.log.scan(partition, next)) {
          if (record.sequence !== next) break;
          yield record;
          if (++next > last) break;
        }
      }
      if (next > before) continue;
      if (relistedAt !== next) {
        // Lists the archive again, once per gap: since the cached listing, the frames may have been uploaded and then trimmed locally.
        [relistedAt, this.#listed] = [next, undefined];
        continue;
      }
      // Skips the frames that the archive lacks too. The caller detects the gap by the sequence numbers.
      next = afterHole.sequence;
    }
  }

  async #readRanges(partition: number, ranges: readonly FrameRange[]): Promise<Uint8Array[]> {
    const newest = maxOf(ranges.map(({ sequence }) => sequence));
    try {
      return await this.#ports.stored.log.readRanges(partition, ranges);
    } catch (missing) {
      if (!hasCode(missing, "STORAGE_CORRUPT")) throw missing;
      for (const { reader, cut } of await this.#layers()) {
        if (newest > (cut?.[partition] ?? Infinity)) continue;
        try {
          return await reader.log.readRanges(partition, ranges);
        } catch (error) {
          if (!hasCode(error, "ARCHIVE_DAMAGED")) throw error;
        }
      }
      throw missing;
    }
  }
}
