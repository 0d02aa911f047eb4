/**
 * Stores each record as the newest message of its own subject.
 *
 * 1. A header has the record's revision. A deleted key keeps a message without a value, so that a writer with an old
 *    revision gets a conflict, even if the key was created again.
 * 2. A write first reads the newest message of the key. The new message is stored only if that message is still the
 *    newest. The stream's leader checks this condition and stores the message in one step.
 * 3. Every write has a random id. If its acknowledgement is lost, the id shows whether the write succeeded.
 * 4. `list` keeps its result, and the next call reads only the messages that the stream has stored since. Nodes list the
 *    agents whenever one of them may have changed, and each record costs a request.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { nuid } from "@nats-io/transport-node";
import { CaxtonError } from "../../../base/errors.ts";
import type { Subjects } from "../../../base/nats/subjects.ts";
import type { Records, RecordWrite, StoredRecord } from "../../port.ts";
import type { WriteGate } from "../../write-gate.ts";
import {
  type JetStreamApi,
  type StoredMessage,
  serversUnavailable,
} from "../client/jetstream-api.ts";
import { publish, storageFull } from "../client/publisher.ts";

const REVISION_HEADER = "Caxton-Revision";
const DELETED_HEADER = "Caxton-Deleted";
const WRITE_HEADER = "Caxton-Write";
const KEY_BYTES_MAX = 1024;
const WRITE_MS_MAX = 15_000;
const READS_AT_ONCE = 32;

/** State of the newest message of a key. */
interface Newest {
  readonly streamSequence: number;
  /**
   * Revision of the record's newest message in the stream, even if that message is a delete marker. 0 if there is none.
   */
  readonly lastRevision: number;
  /** Revision of the record. 0 if the record is deleted or never existed. */
  readonly revision: number;
  readonly writeId: string | undefined;
}

/** The records with one prefix. They include all writes up to the stream sequence `upTo`. */
interface Listing {
  readonly records: readonly StoredRecord[];
  readonly upTo: number;
}

export interface RecordStoreOptions {
  readonly api: JetStreamApi;
  readonly subjects: Subjects;
  readonly gate: WriteGate;
  readonly valueBytesMax: number;
}

export class JetStreamRecords implements Records {
  readonly #api: JetStreamApi;
  readonly #subjects: Subjects;
  readonly #gate: WriteGate;
  readonly #valueBytesMax: number;
  /** The last listing of each prefix. */
  readonly #listings = new Map<string, Listing>();
  /** A stream sequence that the stream has reached. */
  #position = 0;
  /** The read of the position that is about to begin. */
  #nextPosition: Promise<number> | undefined;

  constructor({ api, subjects, gate, valueBytesMax }: RecordStoreOptions) {
    this.#api = api;
    this.#subjects = subjects;
    this.#gate = gate;
    this.#valueBytesMax = valueBytesMax;
  }

  async get(key: string): Promise<StoredRecord | undefined> {
    const message = await this.#message(this.#subjects.record(key));
    return message === undefined ? undefined : toRecord(key, message);
  }

  /** Callers don't wait for a read in flight, because its request may be lost. */
  readonly position = (): Promise<number> =>
    (this.#nextPosition ??= nextTurn().then(() => {
      this.#nextPosition = undefined;
      return this.#readPosition();
    }));

  /** Asks for a later message, because only the stream's leader answers that. The stream's state may also come from an outdated replica. */
  async #readPosition(): Promise<number> {
    const { recordStream, allRecords } = this.#subjects;
    const query = { seq: this.#position + 1, next_by_subj: allRecords };
    const next = await this.#api.message(recordStream, query);
    if (next === undefined) return this.#position;
    const { state } = await this.#api.streamInfo(recordStream);
    return (this.#position = Math.max(this.#position, next.streamSequence, state.last_seq));
  }

  put(key: string, value: Uint8Array, expectedRevision: number | null): Promise<RecordWrite> {
    return this.#write(key, value, expectedRevision);
  }

  delete(key: string, expectedRevision: number | null): Promise<RecordWrite> {
    return this.#write(key, undefined, expectedRevision);
  }

  async list(prefix: string): Promise<StoredRecord[]> {
    const before = this.#listings.get(prefix);
    const listing =
      (before && (await this.#readChanges(prefix, before))) ?? (await this.#readAll(prefix));
    this.#listings.set(prefix, listing);
    return [...listing.records];
  }

  /**
   * Returns the listing with all later writes. Returns undefined if so many records have changed that it is faster to read
   * all of them.
   */
  async #readChanges(prefix: string, before: Listing): Promise<Listing | undefined> {
    const { recordStream, allRecords, keyOfRecord } = this.#subjects;
    const records = new Map(before.records.map((record) => [record.key, record]));
    // Reads until nothing follows, because a write meanwhile removes the key's earlier message from the stream.
    for (let { upTo } = before, reads = 0; reads <= before.records.length; reads++) {
      const message = await this.#api.message(recordStream, {
        seq: upTo + 1,
        next_by_subj: allRecords,
      });
      if (message === undefined) return { records: [...records.values()].sort(byKey), upTo };
      upTo = message.streamSequence;
      const key = keyOfRecord(message.subject);
      const record = key.startsWith(prefix) ? toRecord(key, message) : undefined;
      if (record === undefined) records.delete(key);
      else records.set(key, record);
    }
    return undefined;
  }

  async #readAll(prefix: string): Promise<Listing> {
    const { recordStream, allRecords, keyOfRecord } = this.#subjects;
    const { subjects, upTo } = await this.#api.subjectsIn(recordStream, allRecords);
    const keys = subjects.map(keyOfRecord).filter((key) => key.startsWith(prefix));
    const records: StoredRecord[] = [];
    for (let from = 0; from < keys.length; from += READS_AT_ONCE) {
      const some = keys.slice(from, from + READS_AT_ONCE).map((key) => this.get(key));
      for (const record of await Promise.all(some)) if (record !== undefined) records.push(record);
    }
    return { records: records.sort(byKey), upTo };
  }

  async #write(
    key: string,
    value: Uint8Array | undefined,
    expectedRevision: number | null,
  ): Promise<RecordWrite> {
    this.#gate.check();
    const subject = this.#subjects.record(key);
    this.#checkSize(key, value);
    const writeId = nuid.next();
    const ends = performance.now() + WRITE_MS_MAX;
    let attempted: Newest | undefined;
    for (;;) {
      const newest = newestOf(await this.#message(subject));
      if (newest.writeId === writeId) return { kind: "written", revision: newest.lastRevision };
      // Detects that several writes happened since the last attempt. That attempt may have succeeded, and another write
      // may have replaced its message.
      const mayBeReplaced =
        attempted !== undefined && newest.lastRevision > attempted.lastRevision + 1;
      if (mayBeReplaced || performance.now() > ends) {
        throw serversUnavailable(`it is unknown whether the record ${key} was written`);
      }
      if (expectedRevision !== null && expectedRevision !== newest.revision) {
        return { kind: "conflict", revision: newest.revision };
      }
      if (value === undefined && newest.revision === 0) return { kind: "written", revision: 0 };
      const outcome = await this.#publish(subject, value, newest, writeId);
      if (outcome === "written") return { kind: "written", revision: newest.lastRevision + 1 };
      if (outcome === "unknown") attempted = newest;
    }
  }

  async #publish(
    subject: string,
    value: Uint8Array | undefined,
    { streamSequence: expected, lastRevision }: Newest,
    writeId: string,
  ): Promise<"written" | "unknown" | "mismatch"> {
    const headers: Record<string, string> = {
      [REVISION_HEADER]: String(lastRevision + 1),
      [WRITE_HEADER]: writeId,
    };
    if (value === undefined) headers[DELETED_HEADER] = "true";
    const body = value ?? new Uint8Array(0);
    const stream = this.#subjects.recordStream;
    const outcome = await publish(this.#api.link, { stream, subject, body, headers, expected });
    if (outcome.kind === "full") throw storageFull(outcome.cause);
    return outcome.kind === "acked" ? "written" : outcome.kind;
  }

  #message(subject: string): Promise<StoredMessage | undefined> {
    return this.#api.message(this.#subjects.recordStream, { last_by_subj: subject });
  }

  #checkSize(key: string, value: Uint8Array | undefined): void {
    const keyBytes = Buffer.byteLength(key);
    const valueBytes = value?.length ?? 0;
    if (keyBytes <= KEY_BYTES_MAX && valueBytes <= this.#valueBytesMax) return;
    const text =
      `A record may have a key of ${KEY_BYTES_MAX} and a value of ${this.#valueBytesMax} bytes; ` +
      `this has ${keyBytes} and ${valueBytes}. Raise max_payload of the NATS servers for larger values.`;
    throw new CaxtonError("INVALID_ARGUMENT", text);
  }
}

function byKey(left: StoredRecord, right: StoredRecord): number {
  return Buffer.compare(Buffer.from(left.key), Buffer.from(right.key));
}

function newestOf(message: StoredMessage | undefined): Newest {
  if (message === undefined) {
    return { streamSequence: 0, lastRevision: 0, revision: 0, writeId: undefined };
  }
  const lastRevision = revisionOf(message);
  return {
    streamSequence: message.streamSequence,
    lastRevision,
    revision: message.headers.has(DELETED_HEADER) ? 0 : lastRevision,
    writeId: message.headers.get(WRITE_HEADER),
  };
}

function toRecord(key: string, message: StoredMessage): StoredRecord | undefined {
  if (message.headers.has(DELETED_HEADER)) return undefined;
  return { key, value: message.body, revision: revisionOf(message) };
}

function revisionOf({ headers, subject }: StoredMessage): number {
  const revision = Number(headers.get(REVISION_HEADER));
  if (Number.isSafeInteger(revision) && revision > 0) return revision;
  throw new CaxtonError("STORAGE_CORRUPT", `The newest message on ${subject} is not a record.`);
}
