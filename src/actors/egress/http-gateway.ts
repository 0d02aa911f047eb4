/**
 * Calls HTTP servers for agents. This file runs on the main thread, where it limits and retries the calls. Another thread
 * sends the requests (http-sender.ts).
 *
 * A call does not count as a concurrent call while it waits for its next attempt, for a rate limit, or for its paused actor to resume.
 */
import { once } from "node:events";
import { setTimeout } from "node:timers/promises";
import { backoff } from "../../base/backoff.ts";
import type { EgressConfig } from "../../base/config/config-egress.ts";
import { asCaxtonError, CaxtonError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import type { Rates } from "../../base/rate-limits/rates.ts";
import type { SpanSink } from "../../base/tracing/trace.ts";
import { BODY_HEADER, BODY_URL, isIdempotent, NO_CONTENT } from "../message/http-parts.ts";
import type { CallSpan } from "./call-span.ts";
import { CallRates } from "./limits/call-rates.ts";
import { type EgressRule, secretsIn } from "./egress-rules.ts";
import { FairSlots } from "./limits/fair-slots.ts";
import { ModelTokens } from "./limits/model-tokens.ts";
import type { Answer, Attempt, Repeat } from "./sender/gateway-protocol.ts";
import { GatewayThread } from "./sender/gateway-thread.ts";
import { allowingRule, type HttpRequest, parseRequest } from "./http-message.ts";
import { LongRequests } from "./long-requests.ts";
import { readNetworkSettings } from "../../base/network/network-settings.ts";
import { type NodeRequest, nodeRequestOf } from "./node-requests.ts";
import { type CallInProgress, OpenResponses } from "./open-responses.ts";
import { namespaceOf } from "../message/address.ts";
import { reportUnshared, type SecretStore } from "./secrets/secret-store.ts";
import {
  failureOf,
  repeatsOldServer,
  sentBefore,
  type SentByOldServer,
  sentByOldServer,
} from "./unknown-outcome.ts";

export interface CallPermit {
  /** Rules in the manifest of the agent. */
  readonly rules: readonly EgressRule[];
  /** Set while the agent is suspended or the actor is quarantined. Resolves when the suspension or quarantine ends. */
  readonly paused?: Promise<void> | undefined;
}

export interface HttpCall {
  /**
   * Id of the call. A call that is repeated after a crash has the same id. It is sent as the header Idempotency-Key, unless
   * the agent has set this header.
   */
  readonly id: string;
  /** Agent that makes the call: `namespace/name`. */
  readonly agent: string;
  /** Called before each attempt, because an operator may change the agent while the call waits. Returns the same object until such a change. */
  readonly permit: () => CallPermit;
  /**
   * HTTP/1.1 message (RFC 9112) with a whole URL as its target: `POST https://host/path HTTP/1.1`, headers, an empty line
   * and the body. The body ends with the message.
   */
  readonly request: Uint8Array;
  /** True if an earlier call with the same id may have sent the request. */
  readonly mayHaveLeft: boolean;
  /** Says whether the Caxton server from before a restore may have sent the request. Called before each attempt. */
  readonly sentByOldServer?: () => SentByOldServer;
  /**
   * Called with true before a POST or PATCH is first sent, and with false if it then turns out not to have been sent.
   * Resolves when the value is durable. If the promise rejects, the request is not sent, and the call rejects too.
   */
  readonly recordDeparture: (mayHaveLeft: boolean) => Promise<void>;
  /** Called with each piece of a response that is piped to a client (see http-parts.ts). */
  readonly piped: (bytes: Uint8Array) => void;
  /** Called if this request cancels another ask of the actor, whose response the actor no longer waits for. `ask` is that ask's number. */
  readonly cancel: (ask: number) => void;
  /** Called at the end of a response in which a model has reported tokens. */
  readonly usedTokens?: ((tokens: number) => void) | undefined;
  /** Set if the call belongs to a sampled trace, and spans are exported. */
  readonly span?: CallSpan | undefined;
  /** Size of a response that the agent takes in one message, if it can take large contents. */
  readonly responseBytesMax?: number | undefined;
  /** Cancels the call, which then rejects with the reason of the signal. */
  readonly signal: AbortSignal;
}

/** A call that has ended, for metrics. */
export interface EndedHttpCall {
  readonly agent: string;
  /**
   * Class of the response's status, such as `2xx`, or the error code. `cancelled` if the call was aborted through its signal.
   */
  readonly outcome: string;
  /** Time from the start of the call to its end, including all attempts and the time between them. */
  readonly durationMs: number;
}

export interface HttpGatewayOptions {
  readonly config: EgressConfig;
  readonly rates: Rates;
  readonly secrets: Pick<SecretStore, "find" | "sharing">;
  /** Returns the size of a part of a response, which is logged without being cut again. */
  readonly messageBytesMax: () => number;
  readonly log: Logger;
  readonly onEnd?: (call: EndedHttpCall) => void;
  readonly spans?: SpanSink | undefined;
}

interface NextAttempt {
  readonly permit: CallPermit;
  readonly isRepeatable: boolean;
  readonly attemptNo: number;
  /** Whether an earlier attempt may have sent the request. */
  readonly mayHaveLeft: boolean;
}

const BACKOFF_INITIAL_MS = 250;
const BACKOFF_MAX_MS = 30_000;

export class HttpGateway {
  readonly #options: HttpGatewayOptions;
  readonly #rates: CallRates;
  readonly #slots: FairSlots;
  readonly #thread: GatewayThread;
  readonly #responses: OpenResponses;
  readonly #requests: LongRequests;
  /** Controllers that cancel the open calls. */
  readonly #open = new Set<AbortController>();
  #isStopping = false;

  /** Throws INVALID_CONFIG if a file of the configuration can't be read. */
  constructor(options: HttpGatewayOptions) {
    const { config, log } = options;
    this.#options = options;
    this.#rates = new CallRates(options.rates, {
      callsPerMinuteMax: config.namespaceCallsPerMinuteMax,
      modelTokensPerMinuteMax: config.namespaceModelTokensPerMinuteMax,
    });
    this.#slots = new FairSlots(config.callsMax, config.callsPerAgentMax);
    this.#thread = new GatewayThread({ config, network: readNetworkSettings(config) }, log);
    this.#requests = new LongRequests({
      bodyBytesMax: config.requestBytesMax,
      pauseMsMax: config.timeoutMs,
    });
    this.#responses = new OpenResponses({
      thread: this.#thread,
      idleMax: config.idleResponsesMax ?? 2 * config.callsMax,
      pauseMsMax: config.timeoutMs,
    });
  }

  /**
   * Resolves with the response as an HTTP/1.1 message: status line, headers, an empty line and the decoded body. If the agent
   * reads the response in parts, the message has only the first part (see http-parts.ts). Also resolves if the status of the
   * response is an error. Rejects with a CaxtonError.
   *
   * `stop` rejects unfinished calls with NOT_READY. The node has to retry them after its restart, so this error must not
   * reach the agent.
   */
  async call(call: HttpCall): Promise<Uint8Array> {
    const ending = new AbortController();
    const abort = (): void => ending.abort(call.signal.reason);
    call.signal.addEventListener("abort", abort);
    this.#open.add(ending);
    if (call.signal.aborted) abort();
    if (this.#isStopping) ending.abort(new CaxtonError("NOT_READY"));
    try {
      const request = nodeRequestOf(call.request);
      return await (request === undefined
        ? this.#send(call, ending.signal)
        : this.#answer(request, call, ending.signal));
    } catch (error) {
      throw asCaxtonError(ending.signal.aborted ? ending.signal.reason : error);
    } finally {
      call.signal.removeEventListener("abort", abort);
      this.#open.delete(ending);
    }
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const ending of this.#open) ending.abort(new CaxtonError("NOT_READY"));
    await this.#thread.stop();
  }

  #secretsOf(namespace: string, rules: readonly EgressRule[]): Map<string, string> {
    const found = new Map<string, string>();
    for (const name of rules.flatMap(({ headers }) => Object.values(headers)).flatMap(secretsIn)) {
      const encrypted = this.#options.secrets.find(namespace, name);
      if (encrypted !== undefined) found.set(name, encrypted);
    }
    return found;
  }

  async #answer(
    request: NodeRequest,
    { piped, cancel }: HttpCall,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    if (request.kind === "cancel" || request.kind === "end") {
      if (request.kind === "end") this.#responses.end(request.id);
      else cancel(request.ask);
      return Buffer.from(NO_CONTENT);
    }
    if (request.kind !== "body") {
      return this.#responses.read(request, this.#options.messageBytesMax(), piped, signal);
    }
    signal.throwIfAborted();
    const id = this.#requests.add(request.id, request.part);
    return Buffer.from(`HTTP/1.1 201 Created\r\n${BODY_HEADER}: ${BODY_URL}/${id}\r\n\r\n`);
  }

  async #send(call: HttpCall, signal: AbortSignal): Promise<Uint8Array> {
    const { id, agent, request, span } = call;
    const startedAtMs = performance.now();
    const server = serverOf(request);
    const counter = (call.usedTokens ?? span) && new ModelTokens();
    let tokens = 0;
    const ended = (outcome: string): void => {
      const end = { agent, outcome, durationMs: performance.now() - startedAtMs };
      this.#options.log.debug({ ...end, id, server }, "ended HTTP call");
      this.#options.onEnd?.(end);
      if (tokens > 0) call.usedTokens?.(tokens);
      if (span !== undefined) this.#options.spans?.add(span.end(outcome, counter!));
    };
    try {
      const { answer, ...response } = await this.#repeat(call, signal);
      span?.answered(answer.status);
      const received = (part: Uint8Array): void => {
        response.received(part);
        tokens += counter?.add(part) ?? 0;
      };
      this.#responses.add(answer, { ...response, received, agent, ended });
      return answer.response;
    } catch (error) {
      const { code } = asCaxtonError(signal.aborted ? signal.reason : error);
      ended(call.signal.aborted ? "cancelled" : code);
      throw error;
    }
  }

  /** Makes attempts until the call has a response or fails. Each attempt waits while the actor is paused, and until the limits allow it. */
  async #repeat(
    call: HttpCall,
    signal: AbortSignal,
  ): Promise<Pick<CallInProgress, "received" | "release"> & { readonly answer: Answer }> {
    const { agent } = call;
    let request = parseRequest(call.request);
    let { mayHaveLeft } = call;
    try {
      request = this.#wholeRequest(call, request);
      call.span?.requested(request);
      for (let attemptNo = 1; ;) {
        await unlessAborted(call.permit().paused, signal);
        const permit = call.permit();
        const { rules } = permit;
        const rule = allowingRule(agent, rules, request);
        const isRepeatable = isIdempotent(request.method) || rule.idempotent;
        if (mayHaveLeft && !isRepeatable) throw sentBefore(request);
        if (repeatsOldServer(call.sentByOldServer?.(), request, rule))
          throw sentByOldServer(request);
        const ruleIndex = rules.indexOf(rule);
        const received = await this.#rates.acquire({ agent, rule, ruleIndex }, signal);
        const release = await this.#slots.acquire(agent, signal);
        call.span?.attempted(attemptNo);
        const result = await this.#attempt(
          call,
          request,
          { permit, isRepeatable, attemptNo, mayHaveLeft },
          signal,
        ).catch((error: unknown) => {
          release();
          throw error;
        });
        if (result?.kind === "answer") return { answer: result, received, release };
        release();
        if (result === undefined) continue;
        mayHaveLeft ||= result.hasLeft;
        await setTimeout(Math.max(result.afterMs, backoffMs(attemptNo++)), undefined, { signal });
      }
    } catch (error) {
      reportUnshared(this.#options.secrets.sharing, agent, error);
      const { rules } = call.permit();
      const sent = call.sentByOldServer?.();
      throw failureOf({ request, rules, mayHaveLeft, sent }, asCaxtonError(error));
    }
  }

  /** Completes a long request: prepends the parts of the body that the agent sent ahead of it. */
  #wholeRequest(call: HttpCall, request: HttpRequest): HttpRequest {
    if (request.bodyId === undefined) {
      this.#requests.check(request.body.byteLength);
      return request;
    }
    if (call.mayHaveLeft) throw sentBefore(request);
    const body = Buffer.concat([...this.#requests.take(request.bodyId), request.body]);
    return { ...request, body };
  }

  /** Resolves with undefined, and sends nothing, if `permit` does not allow the attempt or is outdated. */
  async #attempt(
    call: HttpCall,
    request: HttpRequest,
    { permit, isRepeatable, attemptNo, mayHaveLeft }: NextAttempt,
    signal: AbortSignal,
  ): Promise<Answer | Repeat | undefined> {
    const { config, secrets, messageBytesMax } = this.#options;
    const namespace = namespaceOf(call.agent);
    const isPermitted = (): boolean => call.permit() === permit && permit.paused === undefined;
    if (!isPermitted()) return undefined;
    const isRecorded = !isIdempotent(request.method) && !mayHaveLeft;
    if (isRecorded) await call.recordDeparture(true);
    const attempt: Attempt = {
      kind: "attempt",
      idempotencyKey: call.id,
      agent: call.agent,
      rules: permit.rules,
      encryptedSecrets: this.#secretsOf(namespace, permit.rules),
      sharedSecrets: secrets.sharing.sharedWith(namespace),
      // Copies the body, because its whole underlying ArrayBuffer is transferred to the thread.
      request: { ...request, url: request.url.href, body: new Uint8Array(request.body) },
      responseBytesMax: (request.parts === undefined && call.responseBytesMax) || messageBytesMax(),
      isRepeatable,
      attemptsLeft: config.attemptsMax - attemptNo,
    };
    const result = isPermitted() ? await this.#thread.run(attempt, signal) : undefined;
    const hasLeft = result !== undefined && (result.kind === "answer" || result.hasLeft);
    if (isRecorded && !hasLeft) await call.recordDeparture(false);
    return result;
  }
}

async function unlessAborted(wait: Promise<void> | undefined, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  if (wait !== undefined) await Promise.race([wait, once(signal, "abort")]);
  signal.throwIfAborted();
}

/** Returns the method and the server of a request for the log. The rest of the URL may contain credentials. */
function serverOf(request: Uint8Array): string {
  const start = Buffer.from(request.subarray(0, 300)).toString("latin1");
  return /^[A-Z]+ https?:\/\/[\w.:[\]-]+(?=[/?# ])/.exec(start)?.[0] ?? "";
}

/** Returns the backoff with random jitter, so that calls that failed together are not retried together. */
function backoffMs(attemptNo: number): number {
  return backoff(attemptNo, BACKOFF_INITIAL_MS, BACKOFF_MAX_MS) * (0.5 + Math.random() / 2);
}
