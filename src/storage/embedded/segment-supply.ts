/**
 * Prepares the next segment while the current one is written.
 *
 * Owns the log's disk usage, the prepared segments, and the files of trimmed segments that are kept for reuse.
 * 1. `bytes` includes the full size of each file, from before the file is filled with zeros until after it is emptied.
 * 2. `take` returns a segment only when the name of the empty file after it is durable.
 * 3. A reused file keeps its old name until its new header is durable. Then it is renamed to its new name. After a
 *    crash before that, the next start deletes the file, because its old name is that of a trimmed segment.
 * 4. The last segment within the log's maximum size is the reserve, which only some frames may use (see
 *    `AppendReserve`).
 * 5. A full disk is temporary, so `take` only returns undefined. Any other failure stops all writes.
 */
import { CaxtonError } from "../../base/errors.ts";
import type { AppendReserve } from "../port.ts";
import { type FileSystem, fullFileSystem, isDiskFull } from "./file-system.ts";
import type { SectorFlags } from "./direct-io.ts";
import {
  closeSegmentFile,
  createSegmentName,
  openSegmentFile,
  type Segment,
  SEGMENT_HEADER_BYTES,
  segmentName,
  writeSegmentHeader,
  writeZeros,
} from "./segment-file.ts";
import type { WriteGate } from "../write-gate.ts";

/**
 * Delay before the next attempt to prepare a segment when the disk was full. The delay ends early if a segment is
 * trimmed.
 */
const SPACE_RETRY_MS = 1000;
/** Maximum share of the log's size for files that are kept for reuse. */
const REUSABLE_FRACTION_MAX = 1 / 4;

export interface SegmentSupplyOptions {
  readonly files: FileSystem;
  readonly directory: string;
  readonly segmentBytes: number;
  readonly bytesMax: number;
  readonly flags: SectorFlags;
  readonly gate: WriteGate;
}

export class SegmentSupply {
  readonly #options: SegmentSupplyOptions;
  /** Prepared segments in order. There can be more than one only after a crash. */
  readonly #ready: Segment[];
  readonly #reusable: Segment[] = [];
  /** Number of the newest segment file, which is empty. */
  #nextNumber: number;
  #bytes: number;
  #preparing: Promise<void> | undefined;
  #spaceRetryAtMs = 0;
  #stopping = false;
  /** Lowest number of a segment whose file may be reused. */
  #reusedFrom = 0;

  constructor(
    options: SegmentSupplyOptions,
    found: { readonly ready: readonly Segment[]; readonly nextNumber: number; bytes: number },
  ) {
    this.#options = options;
    this.#ready = [...found.ready];
    this.#nextNumber = found.nextNumber;
    this.#bytes = found.bytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get segmentBytes(): number {
    return this.#options.segmentBytes;
  }

  /** Number of bytes that ordinary frames can still use in new segments, if nothing is trimmed. */
  get ordinaryBytesLeft(): number {
    const { segmentBytes, bytesMax } = this.#options;
    const unused = Math.max(0, Math.floor((bytesMax - this.#bytes) / segmentBytes));
    const toPrepare = this.#reusable.length + unused;
    const prepared = this.#ready.length + (this.#preparing === undefined ? 0 : 1);
    // Subtracts one segment, which is the reserve.
    return toPrepare === 0 ? 0 : (prepared + toPrepare - 1) * segmentBytes;
  }

  /** True if another segment is ready, is being prepared or can be prepared. */
  get hasNext(): boolean {
    return this.#ready.length > 0 || this.#preparing !== undefined || this.#canPrepare();
  }

  /** Error that explains why `take` returned undefined. */
  get fullError(): CaxtonError {
    if (this.#canPrepare()) return fullFileSystem(this.#options.directory);
    const text = `The log has reached storage.sizeBytesMax, ${this.#options.bytesMax} bytes.`;
    return new CaxtonError("STORAGE_FULL", text, { retryAfterMs: 1000 });
  }

  /** Starts to prepare the next segment, unless one is ready or there is no space. */
  prepare(): void {
    if (this.#ready.length > 0 || this.#preparing !== undefined || this.#stopped()) return;
    if (!this.#canPrepare() || performance.now() < this.#spaceRetryAtMs) return;
    this.#preparing = this.#prepareNext().finally(() => {
      this.#preparing = undefined;
    });
  }

  /** Returns the next segment. Returns undefined if there is no space for another segment. */
  async take(reserve: AppendReserve): Promise<Segment | undefined> {
    this.prepare();
    while (this.#preparing !== undefined) {
      await this.#preparing;
      this.prepare();
    }
    if (reserve === "none" && !this.#canPrepare()) return undefined;
    const segment = this.#ready.shift();
    if (segment !== undefined) this.prepare();
    return segment;
  }

  /** Takes back a trimmed segment that is no longer read. Keeps its file for reuse, or frees the space. */
  async recycle(segment: Segment): Promise<void> {
    const { segmentBytes, bytesMax } = this.#options;
    const reusableMax = Math.ceil((bytesMax / segmentBytes) * REUSABLE_FRACTION_MAX);
    if (
      segment.number >= this.#reusedFrom &&
      segment.bytes === segmentBytes &&
      this.#reusable.length < reusableMax
    ) {
      this.#reusable.push(segment);
    } else {
      await this.#freeFile(segment);
    }
    this.#spaceRetryAtMs = 0;
    this.prepare();
  }

  /** Frees the files that wait for reuse, so that blobs can have their space. The prepared segment stays. */
  async freeReusable(): Promise<void> {
    while (this.#reusable.length > 0 && !this.#stopped()) {
      // Counts as a preparation, so that `take` waits for it and does not report a full log.
      this.#preparing ??= this.#freeFile(this.#reusable.pop()!).finally(() => {
        this.#preparing = undefined;
      });
      await this.#preparing;
    }
  }

  /**
   * Frees the files that wait for reuse, and fills the prepared segments with zeros. Returns the number of the newest segment in
   * use. Neither its file nor an older one is reused from now on.
   */
  async stopReuse(): Promise<number> {
    const { files, gate } = this.#options;
    this.#reusedFrom = Infinity;
    for (const segment of this.#reusable.splice(0)) await this.#freeFile(segment);
    while (this.#preparing !== undefined) await this.#preparing;
    // Counts as a preparation, so that `take` waits for it.
    const clear = async (): Promise<void> => {
      for (const { writeFd, bytes } of this.#ready) {
        await writeZeros(files, writeFd, { from: SEGMENT_HEADER_BYTES, to: bytes }, () =>
          this.#stopped(),
        );
      }
    };
    const dirty = (this.#ready[0]?.number ?? this.#nextNumber) - 1;
    this.#preparing = clear()
      .catch((error: unknown) => void gate.fail(error))
      .finally(() => (this.#preparing = undefined));
    await this.#preparing;
    this.#reusedFrom = dirty + 1;
    this.prepare();
    return dirty;
  }

  async close(): Promise<void> {
    this.#stopping = true;
    await this.#preparing;
    for (const segment of [...this.#ready, ...this.#reusable]) {
      await closeSegmentFile(this.#options.files, segment);
    }
  }

  #canPrepare(): boolean {
    const { segmentBytes, bytesMax } = this.#options;
    return this.#reusable.length > 0 || this.#bytes + segmentBytes <= bytesMax;
  }

  #stopped(): boolean {
    return this.#stopping || this.#options.gate.failed;
  }

  async #prepareNext(): Promise<void> {
    const { files, directory, segmentBytes, flags, gate } = this.#options;
    const number = this.#nextNumber;
    const path = `${directory}/${segmentName(number)}`;
    const reused = this.#reusable.pop();
    try {
      if (reused === undefined) this.#bytes += segmentBytes;
      const { fd, writeFd } = reused ?? (await openSegmentFile(files, path, flags));
      const file = { number, fd, writeFd, path: reused?.path ?? path, bytes: segmentBytes };
      const segment = await this.#putInPlace(file, path);
      if (segment === undefined) {
        await this.#freeFile(file);
        return;
      }
      await files.syncDirectory(directory);
      this.#nextNumber = number + 1;
      this.#ready.push(segment);
    } catch (error) {
      gate.fail(error);
    }
  }

  /**
   * Makes the file a segment with the name `path`, and creates the empty file after it. Returns undefined if the disk is
   * full or the node is stopping.
   */
  async #putInPlace(
    file: Omit<Segment, "nonce" | "readers" | "retired">,
    path: string,
  ): Promise<Segment | undefined> {
    const { files, directory } = this.#options;
    try {
      const isReused = file.path !== path;
      if (!isReused) {
        const whole = { from: 0, to: file.bytes };
        const isFilled = await writeZeros(files, file.writeFd, whole, () => this.#stopped());
        if (!isFilled) return undefined;
      }
      const segment = await writeSegmentHeader(files, file);
      if (isReused) {
        await files.rename(file.path, path);
        // Makes the new name durable before the next file is created. Recovery relies on this order: a file with
        // another file after it must be a complete segment.
        await files.syncDirectory(directory);
      }
      await createSegmentName(files, directory, file.number + 1);
      return { ...segment, path };
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      this.#spaceRetryAtMs = performance.now() + SPACE_RETRY_MS;
      return undefined;
    }
  }

  /** Empties a file to free its space. The empty file becomes the next segment, or is deleted at the next start. */
  async #freeFile(file: Pick<Segment, "fd" | "writeFd" | "bytes">): Promise<void> {
    try {
      await this.#options.files.truncate(file.fd, 0);
      await closeSegmentFile(this.#options.files, file);
      this.#bytes -= file.bytes;
    } catch (error) {
      this.#options.gate.fail(error);
    }
  }
}
