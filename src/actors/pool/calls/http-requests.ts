/**
 * Passes the outgoing HTTP requests of this node's actors to the HTTP gateway, and the results to the actors' partitions.
 *
 * Owns the requests in progress and their results.
 * 1. A partition announces a request when it is durable, and again after each recovery. A request that is announced again
 *    is not made again: its partition gets the result of the first one.
 * 2. A result is kept here until the partition reports that it has durably logged the result.
 * 3. When a partition moves to another node, its requests end here. The new owner announces them again.
 * 4. An actor can cancel its own HTTP requests. It then gets a failure in place of the response.
 * 5. When a worker crashes, responses that are being piped to clients are aborted, because a piece may be missing from the log.
 * 6. A partition also announces a request again when its agent has changed. The next attempt then uses the agent's new egress rules and paused state.
 * 7. No request leaves while the server is paused after a restore.
 */
import { randomUUID } from "node:crypto";
import { asCaxtonError, type ErrorCode } from "../../../base/errors.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import { envelopeParts, idOf, senderOf } from "../../message/envelope.ts";
import type { HttpResult } from "../../partition/mail/http-mail.ts";
import { traceOf } from "../../partition/turns/message-trace.ts";
import { asBuffer } from "../../../base/bytes.ts";
import type { HttpEnded, HttpRequested } from "../../worker/from-worker.ts";
import type { ToWorker } from "../../worker/to-worker.ts";
import { CallSpan } from "../../egress/call-span.ts";
import type { CallPermit, HttpGateway } from "../../egress/http-gateway.ts";
import type { SentByOldServer } from "../../egress/unknown-outcome.ts";
import type { WorkerPool } from "../worker-pool.ts";
import { keyOfEarlierCall } from "../../log/node-identity.ts";
import { factsOf } from "../../message/http-failure.ts";
import { idempotencyKeyOf } from "../../message/message-id.ts";
import { type AfterRestore, isFromBefore, isMarkedAsOld } from "../../message/old-work.ts";

export interface HttpRequestsOptions {
  readonly gateway: Pick<HttpGateway, "call">;
  revision(id: number): AgentRevision;
  readonly pool: Pick<WorkerPool, "control" | "owned" | "post" | "workerOf">;
  /** Times of the server's restores (see NodeIdentity). */
  readonly restoresAtS?: readonly number[] | undefined;
  /** True if spans are exported. */
  readonly isTracing?: boolean;
}

/** Codes of errors after which the partition announces the request again, here or on another node. */
const INTERRUPTED: ReadonlySet<ErrorCode> = new Set(["NOT_READY", "PARTITION_UNAVAILABLE"]);

interface OpenRequest {
  readonly partition: number;
  /** Address of the actor. */
  readonly actor: string;
  readonly isEphemeral: boolean;
  /** Whether pieces of the response were sent to a client. */
  isPiped: boolean;
  /** Whether the agent is suspended or the actor is quarantined. */
  isPaused: boolean;
  permit: CallPermit;
  /** Resolves `permit.paused`. */
  resume?: () => void;
  readonly abort: AbortController;
  result: HttpResult | undefined;
}

export class HttpRequests {
  readonly #options: HttpRequestsOptions;
  readonly #open = new Map<string, OpenRequest>();
  #restore: AfterRestore | undefined;

  constructor(options: HttpRequestsOptions) {
    this.#options = options;
  }

  received(message: HttpRequested | HttpEnded): void {
    if (message.kind === "http-ended") this.#end(keyOf(message));
    else this.#requested(message);
  }

  afterRestore(restore: AfterRestore): void {
    this.#restore = restore;
    for (const request of this.#open.values()) this.#permit(request, request.permit.rules);
  }

  #permit(request: OpenRequest, rules: CallPermit["rules"]): void {
    const isServerPaused = this.#restore !== undefined && this.#restore.resumed === undefined;
    permit(request, rules, request.isPaused || isServerPaused);
  }

  #sentByOldServer(envelope: Buffer): SentByOldServer {
    const restore = this.#restore;
    if (restore === undefined || restore.resumed?.repeatsCalls === true) return undefined;
    if (isFromBefore(restore, envelope, 0)) return "same id";
    return isMarkedAsOld(envelope, 0) ? "other id" : undefined;
  }

  #requested(message: HttpRequested): void {
    const { partition, ask, isEphemeral, isPaused } = message;
    const key = keyOf(message);
    const before = this.#open.get(key);
    const { egress: rules } = this.#options.revision(message.revision).manifest;
    if (before !== undefined) {
      if (before.result !== undefined) this.#respond(partition, ask, before.result);
      before.isPaused = isPaused;
      this.#permit(before, rules);
      return;
    }
    const actor = senderOf(asBuffer(message.envelope));
    const abort = new AbortController();
    const request = {
      partition,
      actor,
      isEphemeral,
      isPiped: false,
      isPaused,
      abort,
      permit: { rules },
      result: undefined,
    };
    this.#permit(request, rules);
    this.#open.set(key, request);
    void this.#make(message, request);
  }

  /**
   * Called when partitions were closed, or when their worker has crashed. Ends the requests that will not be announced
   * here again.
   */
  lost(partitions: readonly number[]): void {
    const { owned } = this.#options.pool;
    for (const [key, { partition, isEphemeral, isPiped }] of this.#open) {
      if (!partitions.includes(partition)) continue;
      if (isEphemeral || isPiped || !owned.includes(partition)) this.#end(key);
    }
  }

  #end(key: string): void {
    const request = this.#open.get(key);
    this.#open.delete(key);
    if (request !== undefined && request.result === undefined) request.abort.abort();
  }

  async #make(message: HttpRequested, request: OpenRequest): Promise<void> {
    const { partition, ask, mayHaveLeft } = message;
    const { signal } = request.abort;
    const envelope = asBuffer(message.envelope);
    const { content, end } = envelopeParts(envelope, 0);
    const { manifest } = this.#options.revision(message.revision);
    const trace =
      this.#options.isTracing === true
        ? traceOf({ bytes: envelope, offset: 0 }, undefined)
        : undefined;
    let cancelled: number | undefined;
    try {
      const response = await this.#options.gateway.call({
        id: this.#idempotencyKey(message),
        agent: `${manifest.namespace}/${manifest.name}`,
        permit: () => request.permit,
        request: envelope.subarray(content, end),
        responseBytesMax: manifest.limits.sentBytesMax && manifest.limits.messageBytesMax,
        mayHaveLeft,
        sentByOldServer: () => this.#sentByOldServer(envelope),
        recordDeparture: async (hasLeft) => {
          if (!request.isEphemeral) await this.#recordDeparture(partition, ask, hasLeft);
        },
        piped: (bytes) => {
          request.isPiped = true;
          this.#post(partition, { kind: "http-piped", partition, ask, bytes });
        },
        cancel: (other) => {
          cancelled = other;
          this.#abort(request, other);
        },
        usedTokens: message.hasFlags ? (tokens) => this.#countTokens(request, tokens) : undefined,
        span: trace?.isSampled === true ? new CallSpan(trace, request.actor) : undefined,
        signal,
      });
      request.result = { kind: "done", response, cancelled };
    } catch (thrown) {
      const { code, message: reason } = asCaxtonError(thrown);
      // The node is stopping, or the worker crashed before the request was sent. Forgets the request, because the partition will announce it again.
      if (INTERRUPTED.has(code)) {
        this.#open.delete(keyOf(message));
        return;
      }
      request.result = signal.aborted
        ? { kind: "cancelled" }
        : { kind: "failed", code, reason, facts: factsOf(thrown) };
    }
    if (this.#open.get(keyOf(message)) === request) this.#respond(partition, ask, request.result);
  }

  #idempotencyKey({ envelope, isEphemeral, turnNowMs }: HttpRequested): string {
    // The calls of an ephemeral actor are not repeated after a crash, but its message ids are.
    if (isEphemeral) return randomUUID();
    const id = idOf(asBuffer(envelope));
    if (turnNowMs === undefined) return keyOfEarlierCall(id, this.#options.restoresAtS);
    return idempotencyKeyOf(id, turnNowMs);
  }

  /** Aborts the request number `ask` if it belongs to the same actor. Does so at once, so that a request that is still waiting is never sent. */
  #abort({ partition, actor }: OpenRequest, ask: number): void {
    const request = this.#open.get(keyOf({ partition, ask }));
    if (request?.actor === actor) request.abort.abort();
  }

  /**
   * Logs whether a POST or PATCH may have been sent, so that it is not repeated after a crash. Resolves when the entry is durable.
   * Rejects with one of the codes in INTERRUPTED if the partition was lost.
   */
  #recordDeparture(partition: number, ask: number, mayHaveLeft: boolean): Promise<unknown> {
    const control = {
      kind: "http-leaving",
      ask,
      ...(!mayHaveLeft && { isUndone: true as const }),
    } as const;
    return this.#options.pool.control(partition, control);
  }

  /** Adds LLM tokens to the usage of the actor's flag variants. Does not retry, so the count is lost if the partition has closed or crashed. */
  #countTokens({ partition, actor: address }: OpenRequest, modelTokens: number): void {
    const control = { kind: "flag-usage", address, modelTokens } as const;
    this.#options.pool.control(partition, control).catch(() => undefined);
  }

  #respond(partition: number, ask: number, result: HttpResult): void {
    this.#post(partition, { kind: "http-responded", partition, ask, result });
  }

  #post(partition: number, message: ToWorker): void {
    const { pool } = this.#options;
    if (pool.owned.includes(partition)) pool.post(pool.workerOf(partition), message);
  }
}

/** Sets the rules for the next attempts at a request, and pauses or resumes them. */
function permit(request: OpenRequest, rules: CallPermit["rules"], isPaused: boolean): void {
  const { paused } = request.permit;
  if (rules === request.permit.rules && isPaused === (paused !== undefined)) return;
  if (!isPaused) request.resume?.();
  const pause = (): Promise<void> => new Promise((resolve) => (request.resume = resolve));
  request.permit = { rules, paused: isPaused ? (paused ?? pause()) : undefined };
}

function keyOf({ partition, ask }: { readonly partition: number; readonly ask: number }): string {
  return `${partition}/${ask}`;
}
