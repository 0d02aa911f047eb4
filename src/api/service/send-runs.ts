/**
 * Makes a run of like sends (see ../grpc/read-batch.ts). The run is authorized, validated and counted once.
 *
 * 1. If the sends could have different outcomes before they reach the kernel, or if each must leave a record, they become ordinary calls.
 * 2. A send that fails, or whose caller's rights have changed meanwhile, ends as an ordinary call.
 * 3. The answers need only copies of the receivers and ids, so they keep no request, whose other calls may be large.
 */
import type { RunListener, RunSend, SendInput } from "../../actors/contract/index.ts";
import { copyShort } from "../../base/bytes.ts";
import { MessageCall } from "../../gen/caxton/v1/message.ts";
import type { Passage } from "../pipeline.ts";
import { RequestRecord } from "../request.ts";
import { sendingTo } from "./access-rules.ts";
import { type Batch, BatchedCall, SEND_METHOD } from "./message-batches.ts";
import { sendInput } from "./message-service.ts";
import { checkContents } from "./validate.ts";

/** A send of a run. `from` and `to` are the offsets of its MessageCall. */
export interface EncodedSend extends RunSend {
  readonly callId: number;
  readonly from: number;
  readonly to: number;
}

export interface CallRun {
  readonly first: MessageCall;
  readonly bytes: Buffer;
  readonly sends: readonly EncodedSend[];
}

/** Identifies the send that an answer belongs to. Its receiver ends in `names` where its id begins. */
export interface SentAnswer {
  readonly callId: number;
  readonly contentBytes: number;
  readonly names: Buffer;
  readonly receiverFrom: number;
  readonly idFrom: number;
  readonly idTo: number;
}

export interface RunBatch extends Batch {
  /** Returns the tag for `answered`. */
  tagOf(contentBytes: number): number;
  /** Like `answered`, for a send that was accepted. */
  sent(answer: SentAnswer, duplicate: boolean, partition: number, frame: number): void;
}

/** The sends reach the kernel in the same step. Returns false, and does nothing, if they must be made as ordinary calls. */
export function makeRun(batch: RunBatch, run: CallRun): boolean {
  const { api, incoming, refusal } = batch;
  if (refusal !== undefined || api.spans !== undefined || api.log.isLevelEnabled("debug"))
    return false;
  const record = new RequestRecord(api, SEND_METHOD, run.first.traceparent || incoming.traceparent);
  const common = commonInput(batch, run, record.traceparent);
  if (common === undefined || common.isLookup === true) return false;
  const entered = api.pipeline.enterAll(
    sendingTo(common.receiver),
    incoming.caller,
    run.sends.length,
  );
  if (entered === undefined) return false;
  const listener = new RunAnswers(batch, new RunNames(run), entered, record);
  api.kernel.messages.sendRun({ common, bytes: run.bytes, sends: run.sends }, listener);
  return true;
}

export function callsOf({ bytes, sends }: CallRun): MessageCall[] {
  return sends.map(({ from, to }) => MessageCall.decode(bytes.subarray(from, to)));
}

/** Returns undefined if a send is invalid. */
function commonInput(
  { api, incoming: { caller }, attempts }: Batch,
  { first, bytes, sends }: CallRun,
  traceparent: string | undefined,
): SendInput | undefined {
  try {
    const input = sendInput(api, first.message, "inform", { caller, traceparent });
    checkContents(
      first.message!.contentType,
      bytes,
      sends,
      api.config.current.limits.messageBytesMax,
    );
    input.waitsForMailbox = true;
    input.attempts = attempts;
    return input;
  } catch {
    return undefined;
  }
}

/** Numbers per send in `RunNames`: its call id, the size of its content, and the ends of its receiver and its id. */
const ROW = 4;

/** Builds the `SentAnswer` of a send when its result arrives. An object that waited would outlive several garbage collections. */
class RunNames {
  readonly #names: Buffer;
  readonly #rows: Uint32Array;

  constructor({ bytes, sends }: CallRun) {
    let length = 0;
    for (const send of sends) length += send.idTo - send.receiverFrom;
    const names = (this.#names = Buffer.allocUnsafe(length));
    const rows = (this.#rows = new Uint32Array(sends.length * ROW));
    let [row, to] = [0, 0];
    for (const send of sends) {
      rows[row++] = send.callId;
      rows[row++] = send.contentTo - send.contentFrom;
      rows[row++] = to = copyShort(bytes, send.receiverFrom, send.receiverTo, names, to);
      rows[row++] = to = copyShort(bytes, send.idFrom, send.idTo, names, to);
    }
  }

  at(index: number): SentAnswer {
    const [rows, row] = [this.#rows, index * ROW];
    return {
      callId: rows[row]!,
      contentBytes: rows[row + 1]!,
      names: this.#names,
      receiverFrom: index === 0 ? 0 : rows[row - 1]!,
      idFrom: rows[row + 2]!,
      idTo: rows[row + 3]!,
    };
  }
}

type Entered = Pick<Passage, "grant" | "version">;

class RunAnswers implements RunListener {
  readonly #batch: RunBatch;
  readonly #answers: RunNames;
  readonly #entered: Entered;
  readonly #record: RequestRecord;
  /** Accepted sends that the metrics have not counted yet. */
  #uncounted = 0;

  constructor(batch: RunBatch, answers: RunNames, entered: Entered, record: RequestRecord) {
    this.#batch = batch;
    this.#answers = answers;
    this.#entered = entered;
    this.#record = record;
  }

  accepted(index: number, duplicate: boolean, partition: number, frame: number): void {
    const { gate, metrics } = this.#batch.api;
    const answer = this.#answers.at(index);
    if (gate.version !== this.#entered.version) {
      const id = answer.names.toString("latin1", answer.idFrom, answer.idTo);
      this.#callOf(answer).succeeded({ id, duplicate, partition, frame });
      return;
    }
    if (!duplicate) metrics.messageAccepted();
    if (this.#uncounted++ === 0) queueMicrotask(() => this.#count());
    this.#batch.sent(answer, duplicate, partition, frame);
  }

  failed(index: number, error: unknown): void {
    this.#callOf(this.#answers.at(index)).failed(error);
  }

  #count(): void {
    this.#batch.api.metrics.requestEnded(
      SEND_METHOD,
      "OK",
      this.#record.durationMs / 1000,
      this.#uncounted,
    );
    this.#uncounted = 0;
  }

  #callOf({ callId, contentBytes, names, receiverFrom, idFrom }: SentAnswer): BatchedCall {
    const batch = this.#batch;
    const receiver = names.toString("latin1", receiverFrom, idFrom);
    const { traceparent, startedAtMs } = this.#record;
    const record = new RequestRecord(batch.api, SEND_METHOD, traceparent, true, startedAtMs);
    const call = new BatchedCall(batch, receiver, callId, record, batch.tagOf(contentBytes));
    return Object.assign(call, this.#entered);
  }
}
