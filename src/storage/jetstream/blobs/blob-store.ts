/**
 * Stores each blob as messages of a stream: first its chunks, each on its own subject, and then a last message, the
 * head.
 *
 * 1. The head is published after all chunks are acknowledged. Without a head, the blob does not exist.
 * 2. The same content always has the same chunks. So concurrent or repeated puts write the same messages.
 * 3. A small blob is stored in its head, without chunks.
 * 4. A put always writes all messages of the blob again. A delete only removes messages that this node wrote, or that
 *    existed at the position that the caller names. So the previous owner of a partition can't delete a blob that the
 *    new owner has stored since.
 * 5. NATS returns only whole messages, so `readRange` caches them. A deletion by this node takes effect at once, and a deletion by
 *    another node at the next `dropCache`. `get` and a `readRange` of no bytes always ask the servers.
 */
import { LruCache } from "../../../base/collections/lru-cache.ts";
import { CaxtonError } from "../../../base/errors.ts";
import type { Subjects } from "../../../base/nats/subjects.ts";
import { BlobPuts, checkHash, hashOf } from "../../blob-puts.ts";
import type { Blobs } from "../../port.ts";
import type { WriteGate } from "../../write-gate.ts";
import type { JetStreamApi, StoredMessage } from "../client/jetstream-api.ts";
import { publishUntilAcked } from "../client/publisher.ts";

const BYTES_HEADER = "Caxton-Bytes";
const CHUNK_BYTES_HEADER = "Caxton-Chunk-Bytes";

/**
 * The head of a blob: the message with the blob's size, and with its content if the blob is small.
 */
interface BlobHead {
  readonly bytes: number;
  readonly chunkBytes: number;
  /** The content, if the blob is small enough to be stored without chunks. */
  readonly content: Uint8Array | undefined;
}

function headHeaders(bytes: number, chunkBytes: number): Record<string, string> {
  return { [BYTES_HEADER]: String(bytes), [CHUNK_BYTES_HEADER]: String(chunkBytes) };
}

function readHead({ subject, headers, body }: StoredMessage): BlobHead {
  const bytes = Number(headers.get(BYTES_HEADER));
  const chunkBytes = Number(headers.get(CHUNK_BYTES_HEADER));
  if (!Number.isSafeInteger(bytes) || !Number.isSafeInteger(chunkBytes) || chunkBytes < 1) {
    throw new CaxtonError(
      "STORAGE_CORRUPT",
      `The message on ${subject} is not the head of a blob.`,
    );
  }
  return { bytes, chunkBytes, content: body.length === bytes ? body : undefined };
}

const CHUNK_BYTES = 256 * 1024;
/** Maximum size of a blob without chunks. Larger blobs have chunks, so that heads are small and fast to read. */
const SMALL_BYTES_MAX = 64 * 1024;
const CHUNKS_AT_ONCE = 8;
/** Estimated memory of a cached message, without its body. */
const CACHED_MESSAGE_BYTES = 1024;

export interface BlobStoreOptions {
  readonly api: JetStreamApi;
  readonly subjects: Subjects;
  readonly gate: WriteGate;
  /** Stream sequence of the newest message at the time when the storage was opened. */
  readonly lastSequenceAtOpen: number;
  /** Memory for the messages that `readRange` has read. Default: 0. */
  readonly cacheBytesMax?: number | undefined;
}

/** Reads the message of the blob stream on a subject. */
type MessageReader = (subject: string) => Promise<StoredMessage | undefined>;

export class JetStreamBlobs implements Blobs {
  readonly #api: JetStreamApi;
  readonly #subjects: Subjects;
  readonly #puts: BlobPuts;
  readonly #lastSequenceAtOpen: number;
  /** Stream sequences of the heads that this node wrote, by hash. */
  readonly #headSequences = new Map<string, number>();
  /** Heads and chunks by subject. */
  readonly #cache: LruCache<string, Promise<StoredMessage | undefined>>;

  constructor({ api, subjects, gate, lastSequenceAtOpen, cacheBytesMax = 0 }: BlobStoreOptions) {
    this.#cache = new LruCache(cacheBytesMax);
    this.#lastSequenceAtOpen = lastSequenceAtOpen;
    this.#api = api;
    this.#subjects = subjects;
    this.#puts = new BlobPuts(gate, (sha256, content) => this.#write(sha256, content));
  }

  put(content: Uint8Array): Promise<string> {
    return this.#puts.put(content);
  }

  async get(sha256: string): Promise<Uint8Array | undefined> {
    const head = await this.#readHead(sha256);
    if (head === undefined) return undefined;
    const content = await this.#range(sha256, head, 0, head.bytes, this.#read);
    if (content === undefined && (await this.#readHead(sha256)) === undefined) return undefined;
    if (content !== undefined && hashOf(content) === sha256) return content;
    const what = content === undefined ? "lacks a chunk" : "does not match its hash";
    throw new CaxtonError("STORAGE_CORRUPT", `Blob ${sha256} ${what}.`);
  }

  async readRange(
    sha256: string,
    offset: number,
    length: number,
    isRetry = false,
  ): Promise<Uint8Array | undefined> {
    if (isRetry) this.dropCache(sha256);
    const read = length === 0 ? this.#read : this.#readCached;
    const head = await this.#readHead(sha256, read);
    if (head === undefined || offset < 0 || offset + length > head.bytes) return undefined;
    return this.#range(sha256, head, offset, length, read);
  }

  /** Drops the cached messages of one blob. Called every few seconds without a hash, to drop all. */
  dropCache(sha256 = ""): void {
    for (const subject of this.#cache.keys())
      if (subject.includes(sha256)) this.#cache.delete(subject);
  }

  async list(): Promise<string[]> {
    const { blobStream, allBlobHeads, hashOfBlob } = this.#subjects;
    const { subjects: heads } = await this.#api.subjectsIn(blobStream, allBlobHeads);
    return heads.map(hashOfBlob);
  }

  async position(): Promise<number> {
    return (await this.#api.streamInfo(this.#subjects.blobStream)).state.last_seq;
  }

  async delete(sha256: string, position = this.#lastSequenceAtOpen): Promise<void> {
    checkHash(sha256);
    this.dropCache(sha256);
    const { blobStream, wholeBlob } = this.#subjects;
    const written = this.#headSequences.get(sha256);
    const upTo = Math.max(written ?? 0, position);
    await this.#api.purgeUpTo(blobStream, wholeBlob(sha256), upTo);
    if (this.#headSequences.get(sha256) === written) this.#headSequences.delete(sha256);
    this.dropCache(sha256);
  }

  /** Resolves when the writes in flight have ended. */
  async close(): Promise<void> {
    await this.#puts.idle();
  }

  async #write(sha256: string, content: Uint8Array): Promise<void> {
    const { link } = this.#api;
    const isSmall = content.length <= SMALL_BYTES_MAX;
    if (!isSmall) await this.#writeChunks(sha256, content);
    const headers = headHeaders(content.length, CHUNK_BYTES);
    const body = isSmall ? content : new Uint8Array(0);
    const { blobStream: stream } = this.#subjects;
    const subject = this.#subjects.blobHead(sha256);
    const head = await publishUntilAcked(link, { stream, subject, body, headers });
    this.#headSequences.set(sha256, head);
  }

  async #writeChunks(sha256: string, content: Uint8Array): Promise<void> {
    const { blobStream: stream } = this.#subjects;
    const count = Math.ceil(content.length / CHUNK_BYTES);
    let next = 0;
    const writeSome = async (): Promise<void> => {
      for (let chunk = next++; chunk < count; chunk = next++) {
        const body = content.subarray(chunk * CHUNK_BYTES, (chunk + 1) * CHUNK_BYTES);
        const subject = this.#subjects.blobChunk(sha256, chunk);
        await publishUntilAcked(this.#api.link, { stream, subject, body, headers: {} });
      }
    };
    await Promise.all(Array.from({ length: Math.min(CHUNKS_AT_ONCE, count) }, writeSome));
  }

  async #range(
    sha256: string,
    { bytes, chunkBytes, content }: BlobHead,
    offset: number,
    length: number,
    read: MessageReader,
  ): Promise<Uint8Array | undefined> {
    // Copies the bytes, because the caller may change them or transfer them to another thread.
    if (content !== undefined) return new Uint8Array(content.subarray(offset, offset + length));
    const range = new Uint8Array(length);
    const end = Math.ceil((offset + length) / chunkBytes);
    let next = Math.floor(offset / chunkBytes);
    const copyNext = async (): Promise<boolean> => {
      for (let chunk = next++; chunk < end; chunk = next++) {
        const at = chunk * chunkBytes;
        const part = (await read(this.#subjects.blobChunk(sha256, chunk)))?.body;
        if (part?.length !== Math.min(chunkBytes, bytes - at)) return false;
        const from = Math.max(offset, at);
        const to = Math.min(offset + length, at + part.length);
        range.set(part.subarray(from - at, to - at), from - offset);
      }
      return true;
    };
    const copied = await Promise.all(Array.from({ length: CHUNKS_AT_ONCE }, copyNext));
    return copied.includes(false) ? undefined : range;
  }

  readonly #read: MessageReader = (last_by_subj) =>
    this.#api.message(this.#subjects.blobStream, { last_by_subj });

  readonly #readCached: MessageReader = async (subject) => {
    const message = await this.#cache.load(subject, () => this.#read(subject), memoryOf);
    // A missing message may be stored at any moment.
    if (message === undefined) this.#cache.delete(subject);
    return message;
  };

  async #readHead(sha256: string, read = this.#read): Promise<BlobHead | undefined> {
    checkHash(sha256);
    const message = await read(this.#subjects.blobHead(sha256));
    return message === undefined ? undefined : readHead(message);
  }
}

function memoryOf(message: StoredMessage | undefined): number {
  return CACHED_MESSAGE_BYTES + (message?.body.length ?? 0);
}
