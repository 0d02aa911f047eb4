/**
 * Packs the messages of clients, and their results, into arrays of numbers for another thread. Passing objects would be too slow: Node.js
 * takes longer to clone one small object than a worker takes for a turn.
 */
import { asBuffer } from "../../base/bytes.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { ClientSubmission } from "../partition/intake/client-intake.ts";
import type { ClientResult } from "../partition/state/client-result.ts";
import { Packer } from "./packed-bytes.ts";
import type { ClientResults } from "./from-worker.ts";
import type { SubmitMessages } from "./to-worker.ts";

/** Numbers per message: partition, request id, flags, length of the envelope, and the three fields of the `SendTicket` that identifies a forwarded send. */
const SUBMISSION_ROW = 7;
const CHOSEN_ID = 1;
const WANTS_REPLY = 2;
const LOOKUP = 4;
const IMPATIENT = 8;
const WAITS_FOR_MAILBOX = 16;
const TICKET = 32;

/** Numbers per result: index in KINDS, request id, 1 for a duplicate or else 0, frame number or 0, and length of the reply. */
const RESULT_ROW = 5;
const KINDS = ["accepted", "reply", "refused", "failure"] as const;

/** The messages that the main thread posts to one worker together. */
export class SubmissionRows {
  readonly #rows: number[] = [];
  /** Each message's envelope, or the function that writes it. */
  readonly #envelopes: (Buffer | ((target: Buffer, at: number) => void))[] = [];
  #bytes = 0;

  /** The caller must not use the envelope afterwards, because its buffer may be transferred. */
  add(partition: number, submission: ClientSubmission): void {
    const { requestId, envelope, ticket } = submission;
    const flags =
      (submission.chosenId ? CHOSEN_ID : 0) |
      (submission.wantsReply ? WANTS_REPLY : 0) |
      (submission.isLookup === true ? LOOKUP : 0) |
      (submission.isImpatient === true ? IMPATIENT : 0) |
      (submission.waitsForMailbox === true ? WAITS_FOR_MAILBOX : 0) |
      (ticket === undefined ? 0 : TICKET);
    this.#rows.push(partition, requestId, flags, envelope.length);
    this.#rows.push(ticket?.router ?? 0, ticket?.n ?? 0, ticket?.floor ?? 0);
    this.#envelopes.push(envelope);
    this.#bytes += envelope.length;
  }

  /** Adds a send whose id the client has chosen. `write` encodes it, later, into the buffer that the worker gets. */
  addSend(
    partition: number,
    requestId: number,
    waitsForMailbox: boolean,
    length: number,
    write: (target: Buffer, at: number) => void,
  ): void {
    const flags = CHOSEN_ID | (waitsForMailbox ? WAITS_FOR_MAILBOX : 0);
    this.#rows.push(partition, requestId, flags, length, 0, 0, 0);
    this.#envelopes.push(write);
    this.#bytes += length;
  }

  finish(): SubmitMessages {
    return { kind: "submit", rows: this.#rows, bytes: new Uint8Array(this.#joined()) };
  }

  #joined(): ArrayBuffer {
    const [first] = this.#envelopes;
    // Copying a large envelope would block this thread, so its buffer is transferred. A small one is in a pooled buffer, which can't be transferred.
    const isWhole =
      this.#envelopes.length === 1 &&
      first instanceof Buffer &&
      first.buffer instanceof ArrayBuffer &&
      first.length === first.buffer.byteLength;
    if (isWhole) return first.buffer;
    const joined = Buffer.allocUnsafeSlow(this.#bytes);
    let at = 0;
    for (const [i, envelope] of this.#envelopes.entries()) {
      if (typeof envelope === "function") envelope(joined, at);
      else envelope.copy(joined, at);
      at += this.#rows[i * SUBMISSION_ROW + 3]!;
    }
    return joined.buffer;
  }
}

export function eachSubmission(
  message: SubmitMessages,
  take: (partition: number, submission: ClientSubmission) => void,
): void {
  const { rows } = message;
  const bytes = asBuffer(message.bytes);
  for (let at = 0, offset = 0; at < rows.length; at += SUBMISSION_ROW) {
    const flags = rows[at + 2]!;
    const hasTicket = (flags & TICKET) !== 0;
    take(rows[at]!, {
      requestId: rows[at + 1]!,
      chosenId: (flags & CHOSEN_ID) !== 0,
      wantsReply: (flags & WANTS_REPLY) !== 0,
      isLookup: (flags & LOOKUP) !== 0,
      isImpatient: (flags & IMPATIENT) !== 0,
      waitsForMailbox: (flags & WAITS_FOR_MAILBOX) !== 0,
      ticket: hasTicket
        ? { router: rows[at + 4]!, n: rows[at + 5]!, floor: rows[at + 6]! }
        : undefined,
      envelope: bytes.subarray(offset, (offset += rows[at + 3]!)),
    });
  }
}

export function packResults(results: readonly ClientResult[]): ClientResults {
  const replies = new Packer();
  const rows: number[] = [];
  const texts: string[] = [];
  for (const result of results) {
    let frame = 0;
    let length = 0;
    if (result.kind === "accepted" || result.kind === "reply") frame = result.frame ?? 0;
    else texts.push(result.code, result.reason);
    if (result.kind === "reply")
      length = replies.add(result.envelope, 0, result.envelope.length).length;
    const isDuplicate = result.kind !== "refused" && result.duplicate;
    rows.push(KINDS.indexOf(result.kind), result.requestId, isDuplicate ? 1 : 0, frame, length);
  }
  return { kind: "results", rows, texts, bytes: replies.finish() };
}

export function unpackResults({ rows, texts, ...message }: ClientResults): ClientResult[] {
  const bytes = asBuffer(message.bytes);
  const results: ClientResult[] = [];
  for (let at = 0, offset = 0, text = 0; at < rows.length; at += RESULT_ROW) {
    const kind = KINDS[rows[at]!]!;
    const requestId = rows[at + 1]!;
    const duplicate = rows[at + 2] === 1;
    const frame = rows[at + 3]!;
    if (kind === "accepted") results.push({ kind, requestId, duplicate, frame });
    else if (kind === "reply") {
      const envelope = bytes.subarray(offset, (offset += rows[at + 4]!));
      results.push({ kind, requestId, duplicate, envelope, frame: frame || undefined });
    } else {
      const [code, reason] = [texts[text++] as ErrorCode, texts[text++]!];
      const failure = { requestId, code, reason };
      results.push(kind === "refused" ? { kind, ...failure } : { kind, duplicate, ...failure });
    }
  }
  return results;
}
