/**
 * Writes large contents to the log in parts, a few in each frame, so that other actors' entries don't wait for them (see
 * ../../message/content-parts.ts).
 *
 * Owns the uploads in progress. They take turns, so a short one doesn't wait for a long one. A crash loses them, and nothing that was acknowledged.
 */
import { supports } from "../../../base/cluster-version.ts";
import { sum } from "../../../base/collections/long-lists.ts";
import { Queue } from "../../../base/collections/queue.ts";
import { ENTRY_RESERVE_BYTES, FRAME_BYTES_MAX } from "../../../base/config/limit-bounds.ts";
import { hashAddressText } from "../../message/address.ts";
import {
  contentBytesOf,
  encodeAbort,
  encodePart,
  encodeStub,
  type LoggedPart,
  PART_BYTES,
  type PartHead,
  partIdOf,
  WHOLE_BYTES_MAX,
} from "../../message/content-parts.ts";
import { envelopeParts, receiverOf } from "../../message/envelope.ts";
import { messageIdOf, sendNoOf } from "../../message/message-id.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import type { Mail, MailHost } from "./mail.ts";

/** Bytes of parts in one frame. The log lets smaller frames of other partitions pass a frame that is larger. */
const FRAME_SHARE_BYTES = 2 * PART_BYTES;
/** Bytes of parts that another partition has not acknowledged. Messages of other actors to that partition wait behind them. */
const WINDOW_BYTES = 6 * PART_BYTES;

/** An upload above this size begins a content only while few others write to its destination, because their receivers and checkpoints have each unfinished content. */
const SHORT_UPLOAD_BYTES_MAX = 32 * PART_BYTES;
const LONG_UPLOADS_MAX = 2;

export interface LargeMessage extends Omit<PartHead, "id"> {
  /** Must not change until the upload has ended. */
  readonly envelope: Buffer;
}

export interface UploadRequest {
  readonly messages: readonly LargeMessage[];
  /** Asked before each part. If it returns false, the upload is aborted. */
  isWanted(): boolean;
  /** Gets a stub for each message, or undefined after an abort. The caller must log the stubs, or pass them to `abort`. */
  done(stubs: Buffer[] | undefined): void;
}

interface Upload extends UploadRequest {
  readonly stubs: Buffer[];
  /** The parts so far of the message after those with a stub. */
  current: { readonly head: PartHead; readonly parts: LoggedPart[] } | undefined;
}

/** Returns a message whose parts this partition assembles for `address`, which is one of its own. */
export function assembledHere(envelope: Buffer, address = receiverOf(envelope)): LargeMessage {
  return { envelope, sender: address, receiver: address, isRouted: true };
}

export class PartWriter {
  readonly #host: MailHost;
  readonly #mail: Mail;
  readonly #uploads = new Queue<Upload>();
  /** The outbox numbers and lengths of the newest parts, by destination partition. */
  readonly #inFlight = new Map<number, { readonly n: number; readonly length: number }[]>();
  /** The long uploads that have not begun, oldest first. */
  #queued: Upload[] = [];
  #mayAdmit = false;
  readonly #long = new Set<Upload>();
  #waitsForSpace = false;

  constructor(host: MailHost, mail: Mail) {
    this.#host = host;
    this.#mail = mail;
  }

  /** Whether a message that no turn has sent must be logged in parts. */
  isLarge(envelope: Buffer): boolean {
    const { state, ports } = this.#host;
    const bytes = contentBytesOf(envelope, 0);
    if (bytes <= Math.max(WHOLE_BYTES_MAX, ports.limits.effectsBytesMax)) return false;
    // No limit of an earlier cluster version allows a content beyond a frame, so the cluster has the version, even if the partition has not logged it yet.
    return (
      supports(state.clusterVersion, "largeContents") ||
      bytes > FRAME_BYTES_MAX - ENTRY_RESERVE_BYTES
    );
  }

  upload(request: UploadRequest): void {
    this.#host.enable("largeContents");
    const isLong =
      sum(request.messages.map(({ envelope }) => envelope.length)) > SHORT_UPLOAD_BYTES_MAX;
    (isLong ? this.#queued : this.#uploads).push({ ...request, stubs: [], current: undefined });
    this.#mayAdmit = true;
    this.#host.ports.schedule();
  }

  /** Called for stubs that will not be logged. */
  abort(stubs: readonly Buffer[]): void {
    for (const stub of stubs) this.#abort(partIdOf(stub, 0));
  }

  /** Called after a recovery. Aborts the uploads of the previous owner. */
  resume(): void {
    for (const id of [...this.#host.state.contents.outgoing.keys()]) this.#abort(id);
  }

  /**
   * Called after an accepted loss of log ends, with the unfinished contents of all partitions. Aborts those of this partition that its log
   * has forgotten. If a stub is still on its way, the abort follows it and has no effect.
   */
  abortLost(unfinished: readonly PartHead[]): void {
    const { state } = this.#host;
    for (const head of unfinished) {
      const isOwn = state.destinationOf(hashAddressText(head.sender)) === state.id;
      if (!isOwn || state.contents.outgoing.has(head.id)) continue;
      this.#host.enable("largeContents");
      this.#writeAbort(head);
    }
  }

  /** Called in each round of the worker's loop. A commit or an acknowledgement starts the next round. */
  step(): void {
    const uploads = this.#uploads;
    if (this.#mayAdmit && this.#queued.length > 0) this.#admit();
    for (let waiting = 0; waiting < uploads.length && !this.#waitsForSpace;) {
      const upload = uploads.shift()!;
      if (!upload.isWanted()) {
        this.abort(upload.stubs);
        if (upload.current !== undefined) this.#abort(upload.current.head.id);
        this.#end(upload, undefined);
      } else if (this.#mayWrite(upload)) {
        waiting = 0;
        this.#writeNext(upload);
      } else {
        waiting++;
        uploads.push(upload);
      }
    }
  }

  /** Begins the queued uploads whose destinations have few others, and those that only need to be aborted. */
  #admit(): void {
    this.#mayAdmit = false;
    const busy = [...this.#long].map((upload) => this.#destinationOf(upload));
    this.#queued = this.#queued.filter((upload) => {
      const destination = this.#destinationOf(upload);
      const isFull = busy.filter((each) => each === destination).length >= LONG_UPLOADS_MAX;
      if (isFull && upload.isWanted()) return true;
      busy.push(destination);
      this.#long.add(upload);
      this.#uploads.push(upload);
      return false;
    });
  }

  #destinationOf({ messages, stubs }: Upload): number {
    return this.#host.state.destinationOf(hashAddressText(messages[stubs.length]!.receiver));
  }

  #mayWrite(upload: Upload): boolean {
    const { state, frames } = this.#host;
    if (frames.isQuiescing || frames.openFrame.partBytes >= FRAME_SHARE_BYTES) return false;
    const destination = this.#destinationOf(upload);
    if (this.#lacksSlot(upload, destination)) return false;
    const parts = this.#inFlight.get(destination) ?? [];
    while (parts[0] !== undefined && parts[0].n < state.outbox(destination).firstN) parts.shift();
    return parts.reduce((sum, { length }) => sum + length, 0) < WINDOW_BYTES;
  }

  /** A long upload is admitted for its first destination, so a later one may have no free slot. */
  #lacksSlot(upload: Upload, destination: number): boolean {
    if (upload.current !== undefined || !this.#long.has(upload)) return false;
    const writing = [...this.#long].filter(
      (other) => other.current !== undefined && this.#destinationOf(other) === destination,
    );
    return writing.length >= LONG_UPLOADS_MAX;
  }

  #writeNext(upload: Upload): void {
    const { state, frames } = this.#host;
    const { messages, stubs } = upload;
    const { envelope, ...fields } = messages[stubs.length]!;
    const { head, parts } = (upload.current ??= {
      head: { ...fields, id: messageIdOf(state.idPrefix, state.nextSendNo++) },
      parts: [],
    });
    const from = envelopeParts(envelope, 0).content + parts.length * PART_BYTES;
    const part = encodePart(head, envelope, from);
    this.#waitsForSpace = true;
    frames.whenSpace(SMALL_ENTRY_BYTES + part.length, () => {
      this.#waitsForSpace = false;
      parts.push({ position: this.#write(head, part), length: part.length });
      frames.openFrame.partBytes += part.length;
      if (from + PART_BYTES >= envelope.length) {
        stubs.push(encodeStub(envelope, head.id, parts));
        upload.current = undefined;
        this.#mayAdmit = true;
      }
      if (stubs.length < messages.length) this.#uploads.push(upload);
      else this.#end(upload, stubs);
    });
  }

  #end(upload: Upload, stubs: Buffer[] | undefined): void {
    this.#mayAdmit = true;
    if (this.#long.delete(upload)) this.#host.ports.schedule();
    upload.done(stubs);
  }

  #abort(id: string): void {
    this.#writeAbort(this.#host.state.contents.outgoing.get(id)!.head);
  }

  #writeAbort(head: PartHead): void {
    const { frames } = this.#host;
    const abort = encodeAbort(head);
    frames.whenSpace(SMALL_ENTRY_BYTES + abort.length, () => this.#write(head, abort));
  }

  /** Returns the part's log position. */
  #write({ id, receiver, isRouted }: PartHead, part: Buffer): number {
    const { state, frames } = this.#host;
    const at = frames.writer.systemSend(sendNoOf(id), part, 0, part.length);
    const position = frames.position(at);
    state.contents.sent(part, 0, position);
    if (!isRouted) return position;
    const hash = hashAddressText(receiver);
    this.#mail.routeLogged(frames.writer.bytes, at, part.length, hash);
    const destination = state.destinationOf(hash);
    if (destination !== state.id) {
      const { newestN: n } = state.outbox(destination);
      this.#inFlight.getOrInsert(destination, []).push({ n, length: part.length });
    }
    return position;
  }
}
