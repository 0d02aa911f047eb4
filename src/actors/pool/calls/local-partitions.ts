/**
 * Passes calls to the partitions of this node, and their results back: messages of clients, queries and changes.
 *
 * Owns the messages of clients that are in flight, and the batches that are sent to the workers.
 * 1. A message's request ends exactly once: with its result, at its deadline, or when its partition is lost.
 * 2. Messages beyond the limits of bytes-in-flight.ts are refused.
 * 3. A partition answers a query when everything in the answer is durable, and confirms a change when the change is durable.
 * 4. The answer to a query includes every change that any node acknowledged before the query, unless the query sets `allowsStale`.
 */
import type {
  BetweenPartitions,
  PartitionAnswers,
  PartitionCalls,
  PartitionQuery,
} from "../cluster-port.ts";
import type { NodeHealth } from "../health/node-health.ts";
import { BytesInFlight, type BytesInFlightPorts, type NamespaceLoad } from "./bytes-in-flight.ts";
import type { OwnershipCheck } from "./ownership-check.ts";
import { errorOf } from "./result-errors.ts";
import { RunsInFlight } from "./runs-in-flight.ts";
import { unavailable } from "../unavailable.ts";
import type { WorkerPool } from "../worker-pool.ts";
import { randomUUID } from "node:crypto";
import { Batches } from "../../../base/collections/batches.ts";
import { CaxtonError, hasCode } from "../../../base/errors.ts";
import {
  agentOf,
  escapeAddress,
  hashAddressText,
  namespaceOf,
  partitionOf,
} from "../../message/address.ts";
import {
  ASK_TIMEOUT_DEFAULT_MS,
  type AskInput,
  type AskResult,
  type RunListener,
  type SendInput,
  type SendResult,
  type SendRun,
  UNNAMED_CLIENT,
} from "../../contract/messages.ts";
import type { Control } from "../../partition/control.ts";
import type { RecentOutputs } from "../../feeds/outputs/recent-outputs.ts";
import type { SendTicket } from "../../partition/state/routed-sends.ts";
import type { ClientResult } from "../../partition/state/client-result.ts";
import { FLAG_CLIENT, FLAG_REPLY, FLAG_WANTS_REPLY } from "../../message/envelope-codes.ts";
import { askOf } from "../../message/event-token.ts";
import {
  FIELDS_BYTES_MAX,
  MESSAGE_ID_BYTES_MAX,
  decodeMessage,
  encodeEnvelope,
} from "../../message/envelope.ts";
import { LikeEnvelopes } from "../../message/like-envelopes.ts";
import { isStub } from "../../message/content-parts.ts";
import { type PartsLog, readWhole } from "../../log/read-parts.ts";
import { REPLY_GONE } from "../../partition/state/client-ids.ts";
import { SubmissionRows, unpackResults } from "../../worker/client-rows.ts";
import type { ClientResults } from "../../worker/from-worker.ts";

const DESTINATIONS_MAX = 10_000;
const CHANGES: ReadonlySet<string> = new Set(["replace", "cancel", "task-claim"]);
const CLIENT_NAME = /^[^/\0]{1,128}$/;

interface Request {
  readonly partition: number;
  readonly lane: number;
  readonly namespace: NamespaceLoad;
  readonly bytes: number;
  readonly id: string;
  /** Undefined for a send. */
  readonly timer: NodeJS.Timeout | undefined;
  readonly resolve: (result: SendResult | AskResult) => void;
  readonly reject: (error: CaxtonError) => void;
}

interface Destination {
  readonly receiver: string;
  readonly partition: number;
  readonly namespace: NamespaceLoad;
}

export interface LocalPartitionsPorts extends BytesInFlightPorts {
  readonly pool: WorkerPool;
  readonly partitions: number;
  readonly log: PartsLog;
  readonly health: NodeHealth;
  readonly outputs: Pick<RecentOutputs, "answer">;
  /** Undefined without a cluster. */
  readonly ownership: OwnershipCheck | undefined;
  /** Reads the records of the agents again. Rejects with AGENT_CONFLICT if a later change of the agent has superseded `control`. */
  checkChange(agent: string, control: Control): Promise<void>;
  /** Reads the records of the agents again, so that the workers know all revisions. */
  refreshAgents(): Promise<void>;
  /** Called when a change of an agent or of a schedule is durable. */
  agentChanged(partition: number): void;
}

export class LocalPartitions implements PartitionCalls {
  private readonly ports: LocalPartitionsPorts;
  private readonly requests = new Map<number, Request>();
  private readonly runs: RunsInFlight;
  /**
   * Batches by worker. Posting a message to a thread takes longer than handling a small message, so all messages of one turn
   * of the event loop share a post.
   */
  private readonly batches: Batches<SubmissionRows>;
  private readonly bytesInFlight: BytesInFlight;
  /**
   * Cache of parsed addresses, keyed by the address as clients write it. Parsing an address takes longer than all other
   * work for a small message.
   */
  private readonly destinations = new Map<string, Destination>();
  accepted = 0;

  constructor(ports: LocalPartitionsPorts) {
    this.ports = ports;
    this.bytesInFlight = new BytesInFlight(ports);
    this.runs = new RunsInFlight(this.bytesInFlight);
    this.batches = new Batches(
      () => new SubmissionRows(),
      (worker, rows) => {
        const message = rows.finish();
        ports.pool.post(worker, message, [message.bytes.buffer]);
      },
    );
  }

  send(input: SendInput, ticket?: SendTicket): Promise<SendResult> {
    return this.submit(input, undefined, ticket) as Promise<SendResult>;
  }

  sendRun({ common, bytes, sends }: SendRun, listener: RunListener): void {
    let model;
    try {
      model = this.prepare(common);
    } catch (error) {
      for (const index of sends.keys()) listener.failed(index, error);
      return;
    }
    const run = this.runs.begin(sends.length, listener, model.namespace);
    const envelopes = new LikeEnvelopes(model.envelope, bytes);
    const waitsForMailbox = common.waitsForMailbox === true;
    for (const [index, send] of sends.entries()) {
      try {
        const partition = partitionOf(send.hash, this.ports.partitions);
        const worker = this.workerFor(partition);
        run.begin(index, partition, worker, envelopes.lengthOf(send));
        const rows = this.batches.openFor(worker);
        rows.addSend(partition, run.firstId + index, waitsForMailbox, envelopes, send);
      } catch (error) {
        listener.failed(index, error);
      }
    }
    this.runs.forgetIfEnded(run);
  }

  ask(input: AskInput): Promise<AskResult> {
    return this.submit(input, input.timeoutMs ?? ASK_TIMEOUT_DEFAULT_MS) as Promise<AskResult>;
  }

  query<K extends keyof PartitionAnswers>(query: PartitionQuery<K>): Promise<PartitionAnswers[K]> {
    return this.answer(query) as Promise<PartitionAnswers[K]>;
  }

  private async answer(query: PartitionQuery): Promise<unknown> {
    const { health } = this.ports;
    const isChange = CHANGES.has(query.kind);
    const refusal = isChange ? health.changeRefusal() : health.queryRefusal();
    if (refusal !== undefined) throw refusal;
    const { pool, ownership } = this.ports;
    const { partition } = query;
    if (!pool.isReady(partition)) throw unavailable(partition);
    if (query.kind === "rehearse") await this.ports.refreshAgents();
    if (query.kind === "outputs") {
      // A former owner's outputs are correct but may be incomplete. So ownership is confirmed only for a query that wants the newest ones without waiting.
      if (!query.waits) await ownership?.confirm(partition);
      return this.ports.outputs.answer(query);
    }
    // Confirms ownership before the query. A check after it could pass wrongly, if this node had lost the partition and opened it again meanwhile.
    if (query.allowsStale !== true) await ownership?.confirm(partition);
    const answer = pool.query(query);
    if (query.kind !== "revisions") return answer;
    // Adds the revisions that a checkpoint has dropped, and that the history needs but has not recorded yet. Otherwise the revision sweep would delete them.
    const needed = (await answer) as number[];
    const unlisted = await pool.retention.unlistedRevisions(partition);
    if (unlisted === undefined) throw unavailable(partition);
    return [...needed, ...unlisted];
  }

  async control(partition: number, control: Control): Promise<void> {
    const refusal = this.ports.health.changeRefusal();
    if (refusal !== undefined) throw refusal;
    const changesAgent = "agent" in control && control.kind !== "schedule-run";
    if (changesAgent) await this.ports.checkChange(control.agent, control);
    if (control.kind === "pin") await this.ports.checkChange(agentOf(control.actor), control);
    const isWritten = await this.ports.pool.control(partition, control);
    if (changesAgent) this.ports.agentChanged(partition);
    const takesLetter = control.kind === "dead-letter-retry" || control.kind === "dead-letter-drop";
    if (takesLetter && isWritten === false) {
      const text = `The dead letter ${partition}-${control.seq} was retried, dropped or evicted meanwhile.`;
      throw new CaxtonError("DEAD_LETTER_NOT_FOUND", text);
    }
  }

  deliver(message: BetweenPartitions): void {
    this.ports.pool.deliver(message);
  }

  /**
   * Checks a message and encodes it for its partition. Throws INVALID_ARGUMENT, INVALID_ADDRESS or MESSAGE_TOO_LARGE.
   */
  prepare(input: SendInput, flags = 0) {
    const { receiver, partition, namespace } = this.destinationOf(input.receiver);
    const { messageBytesMax } = this.ports.limits;
    if (input.content.length > messageBytesMax) {
      throw new CaxtonError(
        "MESSAGE_TOO_LARGE",
        `The content has ${String(input.content.length)} bytes, limits.messageBytesMax is ${String(messageBytesMax)}.`,
      );
    }
    const id = input.id ?? randomUUID();
    // A UTF-16 code unit takes at most three bytes in UTF-8, so only a long id needs its bytes counted.
    const isLong = id.length * 3 > MESSAGE_ID_BYTES_MAX;
    if (id === "" || (isLong && Buffer.byteLength(id) > MESSAGE_ID_BYTES_MAX)) {
      const max = String(MESSAGE_ID_BYTES_MAX);
      throw new CaxtonError("INVALID_ARGUMENT", `A message id has 1 to ${max} bytes.`);
    }
    const sender = input.client ?? UNNAMED_CLIENT;
    if (sender !== UNNAMED_CLIENT && !CLIENT_NAME.test(sender)) {
      throw new CaxtonError(
        "INVALID_ARGUMENT",
        `"${sender}" is no client name: it may hold no "/".`,
      );
    }
    const head =
      input.settlesEvent === true
        ? { id, receiver, sender, flags: FLAG_REPLY, correlation: correlationOf(id) }
        : { id, receiver, sender, flags: flags | FLAG_CLIENT, correlation: undefined };
    const envelope = encodeEnvelope(head, input);
    const fieldsBytes = envelope.length - input.content.length;
    if (fieldsBytes > FIELDS_BYTES_MAX) {
      const max = String(FIELDS_BYTES_MAX);
      throw new CaxtonError(
        "MESSAGE_TOO_LARGE",
        `The message's fields besides its content have ${String(fieldsBytes)} bytes, the maximum is ${max}.`,
      );
    }
    return { id, partition, namespace, envelope };
  }

  private destinationOf(text: string): Destination {
    const known = this.destinations.get(text);
    if (known !== undefined) return known;
    const receiver = escapeAddress(text);
    const partition = partitionOf(hashAddressText(receiver), this.ports.partitions);
    if (this.destinations.size === DESTINATIONS_MAX) {
      this.destinations.clear();
      this.bytesInFlight.forgetIdle();
    }
    const namespace = this.bytesInFlight.loadOf(namespaceOf(receiver));
    const destination = { receiver, partition, namespace };
    this.destinations.set(text, destination);
    return destination;
  }

  /** Submits an ask if `timeoutMs` is set, and otherwise a send. Never throws: a refused message rejects the promise, like any other failure. */
  private submit(
    input: AskInput,
    timeoutMs: number | undefined,
    ticket?: SendTicket,
  ): Promise<SendResult | AskResult> {
    return new Promise((resolve, reject) => {
      const wantsReply = timeoutMs !== undefined;
      const { id, partition, namespace, envelope } = this.prepare(
        input,
        wantsReply ? FLAG_WANTS_REPLY : 0,
      );
      const worker = this.workerFor(partition);
      const lane = this.bytesInFlight.reserve(worker, namespace, envelope.length);
      const requestId = this.runs.idOutsideRuns();
      const timer = wantsReply ? this.startTimeout(requestId, partition, id, timeoutMs) : undefined;
      const bytes = envelope.length;
      this.requests.set(requestId, {
        partition,
        lane,
        namespace,
        bytes,
        id,
        timer,
        resolve,
        reject,
      });
      this.batches.openFor(worker).add(partition, {
        requestId,
        chosenId: ticket === undefined && input.id !== undefined,
        wantsReply,
        isLookup: input.isLookup === true,
        isImpatient: input.isImpatient === true,
        waitsForMailbox: input.waitsForMailbox === true,
        ticket,
        envelope,
      });
    });
  }

  /** Returns the worker that takes a message. Throws if the partition accepts no message now. */
  private workerFor(partition: number): number {
    const refusal = this.ports.health.messageRefusal(partition);
    if (refusal !== undefined) throw refusal;
    return this.ports.pool.workerOf(partition);
  }

  private startTimeout(
    requestId: number,
    partition: number,
    id: string,
    timeoutMs: number,
  ): NodeJS.Timeout {
    const timer = setTimeout(() => {
      const worker = this.ports.pool.workerOf(partition);
      this.ports.pool.post(worker, { kind: "forget", partition, requestId });
      const waited = String(timeoutMs);
      const text = `No reply to message ${id} came within ${waited} ms.`;
      this.fail(requestId, new CaxtonError("ASK_TIMEOUT", text));
    }, timeoutMs);
    return timer;
  }

  private take(requestId: number): Request | undefined {
    const request = this.requests.get(requestId);
    if (request === undefined) return undefined;
    this.requests.delete(requestId);
    clearTimeout(request.timer);
    this.bytesInFlight.release(request.lane, request.namespace, request.bytes);
    return request;
  }

  private fail(requestId: number, error: CaxtonError): void {
    this.take(requestId)?.reject(error);
  }

  results(message: ClientResults): void {
    for (const result of unpackResults(message)) {
      const { requestId } = result;
      const isFailed = result.kind === "refused" || result.kind === "failure";
      const run = this.runs.find(requestId);
      if (run !== undefined) {
        const index = requestId - run.firstId;
        if (isFailed) run.failed(index, errorOf(result));
        else if (run.accepted(index, result.duplicate, result.frame!)) this.accepted++;
        this.runs.forgetIfEnded(run);
      } else if (isFailed) {
        this.fail(requestId, errorOf(result));
      } else {
        const request = this.take(requestId);
        if (request !== undefined) this.finish(request, result);
      }
    }
  }

  private async finishLarge(
    request: Request,
    result: ClientResult & { kind: "reply" },
  ): Promise<void> {
    try {
      const envelope = await readWhole(this.ports.log, request.partition, result.envelope);
      if (envelope === undefined) request.reject(errorOf({ kind: "failure", ...REPLY_GONE }));
      else this.finish(request, { ...result, envelope });
    } catch (error) {
      if (hasCode(error, "STORAGE_CORRUPT")) {
        request.reject(errorOf({ kind: "failure", code: error.code, reason: error.message }));
      } else {
        // The caller retries the ask with its id, and gets the reply then.
        request.reject(unavailable(request.partition));
      }
    }
  }

  private finish(request: Request, result: ClientResult & { kind: "accepted" | "reply" }): void {
    const { id, partition, timer, resolve, reject } = request;
    switch (result.kind) {
      case "accepted":
        this.accepted++;
        if (timer === undefined)
          resolve({ id, duplicate: result.duplicate, partition, frame: result.frame });
        else
          reject(new CaxtonError("ASK_TIMEOUT", `Message ${id} is durable, and has no reply yet.`));
        return;
      case "reply":
        if (isStub(result.envelope, 0)) return void this.finishLarge(request, result);
        this.accepted++;
        resolve({
          id,
          duplicate: result.duplicate,
          reply: decodeMessage(result.envelope, 0, true),
          ...(result.frame !== undefined && { replyFrame: result.frame }),
        });
        return;
    }
  }

  /** Fails the requests in flight to `partitions`, or all requests in flight if `partitions` is undefined. */
  failAll(error: CaxtonError, partitions?: ReadonlySet<number>): void {
    for (const [requestId, { partition }] of this.requests) {
      if (partitions?.has(partition) !== false) this.fail(requestId, error);
    }
    this.runs.failAll(error, partitions);
  }
}

/** Returns the number of the ask that an event belongs to, or 0 if the text is not a token. */
function correlationOf(eventToken: string): bigint {
  const ask = askOf(eventToken);
  return Number.isSafeInteger(ask) && ask > 0 ? BigInt(ask) : 0n;
}
