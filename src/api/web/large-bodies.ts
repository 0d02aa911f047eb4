/**
 * Sends the large bodies of routes with `bodyBytesMax`: as one message, or in parts ahead of the request (see body-sizes.ts and
 * src/actors/message/large-bodies.ts).
 *
 * Owns a queue of such requests for each actor.
 * 1. An actor gets one large body at a time from this node, because the bodies share its memory.
 * 2. A body counts against limits.receivingBytesMax until it is sent.
 * 3. The parts have the id of their request, so a cancellation at any node that removes a waiting part ends the upload.
 */
import { hash, randomUUID } from "node:crypto";
import type { AskInput } from "../../actors/contract/index.ts";
import {
  BODY_AT_HEADER,
  BODY_BYTES_HEADER,
  BODY_ID_HEADER,
  BODY_PART,
  LARGE_BODIES_FEATURE,
  NO_BODY,
  PART_BYTES_DEFAULT,
  PART_BYTES_HEADER,
  REQUEST_ID_HEADER,
} from "../../actors/message/index.ts";
import { requestIdOf } from "../../actors/partition/index.ts";
import { SINCE, supports } from "../../base/cluster-version.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { ApiContext } from "../request.ts";
import { clusterVersionOf } from "../service/granting.ts";
import type { LargeBodySizes } from "./body-sizes.ts";
import type { RouteTarget } from "./find-route.ts";
import { PAGE_BYTES } from "../../base/quantities/units.ts";

export interface BodyLimit {
  readonly bytes: number;
  readonly name: string;
}

/** Returns the lowest of the limits for the body of a request. */
export function bodyLimitOf(api: ApiContext, target: RouteTarget): BodyLimit {
  const { kernel, config } = api;
  const { agent, route, bodyBytesMax: bytes } = target;
  if (route.bodyBytesMax === bytes) return { bytes, name: "bodyBytesMax" };
  if (route.bodyBytesMax === undefined || !kernel.agents.hasFeature(agent, LARGE_BODIES_FEATURE))
    return { bytes, name: "limits.messageBytesMax" };
  if (!supports(clusterVersionOf(api), "streams"))
    return { bytes, name: `limits.messageBytesMax, below cluster version ${SINCE.streams}` };
  const { memoryPagesMax } = kernel.agents.manifestOf(agent)!.limits;
  return [
    { bytes: route.bodyBytesMax, name: "bodyBytesMax" },
    { bytes: memoryPagesMax * PAGE_BYTES, name: "limits.memoryPagesMax" },
    { bytes: config.current.limits.receivingBytesMax, name: "limits.receivingBytesMax" },
  ].reduce((a, b) => (b.bytes < a.bytes ? b : a));
}

/** Returns the header that tells a kit to cut a large response into smaller parts than it does by default, if it has to. */
export function partHeaderOf({ kernel }: ApiContext, agent: string): Record<string, string> {
  const limits = kernel.agents.manifestOf(agent)?.limits;
  if (limits === undefined) return {};
  const bytes = Math.min(limits.messageBytesMax, Math.ceil(limits.effectsBytesMax / 2));
  return bytes < PART_BYTES_DEFAULT ? { [PART_BYTES_HEADER]: String(bytes) } : {};
}

export class LargeBodies {
  readonly #api: ApiContext;
  /** Resolves when the last request in an actor's queue is answered, by the actor's address. */
  readonly #queues = new Map<string, Promise<unknown>>();

  /** The uploads whose requests are not sent yet. */
  readonly #uploads = new Set<Upload>();

  constructor(api: ApiContext) {
    this.#api = api;
  }

  /** Ends the uploads of the caller's requests with this id. Returns false if this node has none. */
  cancel({ receiver, client }: AskInput, id: string): boolean {
    const before = this.#uploads.size;
    for (const upload of this.#uploads) {
      const { request, cancellation } = upload;
      if (request.receiver !== receiver || request.client !== client) continue;
      if (request.headers?.[REQUEST_ID_HEADER] !== id) continue;
      const text = "The request was cancelled before its actor had the body.";
      cancellation.abort(new CaxtonError("MESSAGE_CANCELLED", text));
      this.#uploads.delete(upload);
    }
    return this.#uploads.size < before;
  }

  /** Calls `ask` with a message that fits. If this rejects before that call, the agent has seen nothing of the request. */
  send<T>(
    target: RouteTarget,
    message: AskInput,
    ask: (message: AskInput) => Promise<T>,
  ): Promise<T> {
    const sizes = target.largeBodies;
    if (sizes === undefined || message.content.length <= sizes.partBytes) return ask(message);
    const { receiver } = message;
    const before = this.#queues.get(receiver);
    const answer = this.#sendLarge(new Upload(this.#api, target, sizes, message), before, ask);
    const last = Promise.allSettled([before, answer]).then(() => {
      if (this.#queues.get(receiver) === last) this.#queues.delete(receiver);
    });
    this.#queues.set(receiver, last);
    return answer;
  }

  async #sendLarge<T>(
    upload: Upload,
    before: Promise<unknown> | undefined,
    ask: (message: AskInput) => Promise<T>,
  ): Promise<T> {
    const message = upload.request;
    try {
      this.#uploads.add(upload);
      await this.#api.openCalls
        .untilStopped(upload.run(before))
        .finally(() => this.#uploads.delete(upload));
      // The cancellation may have come after the last part.
      upload.cancellation.signal.throwIfAborted();
      if (upload.isWhole) return await ask(message);
      const content = hash("sha256", message.content, "buffer");
      release(message.content);
      const headers = { ...message.headers, [BODY_ID_HEADER]: upload.id };
      return await ask({ ...message, content, headers });
    } finally {
      upload.end();
    }
  }
}

class Upload {
  readonly id = randomUUID();
  readonly #api: ApiContext;
  readonly #target: RouteTarget;
  readonly #partBytes: number;
  readonly request: AskInput;
  /** True if the body needs no parts, and only waits for its turn. */
  readonly isWhole: boolean;
  readonly cancellation = new AbortController();
  /** True if the actor may have parts. */
  #hasBegun = false;

  constructor(api: ApiContext, target: RouteTarget, sizes: LargeBodySizes, request: AskInput) {
    this.#api = api;
    this.#target = target;
    this.#partBytes = sizes.partBytes;
    this.request = request;
    this.isWhole = request.content.length <= sizes.wholeBytesMax;
  }

  /** Resolves when the request can be sent. Begins after `before`. */
  async run(before: Promise<unknown> | undefined): Promise<void> {
    const { agent, route } = this.#target;
    const { length } = this.request.content;
    const ended = Promise.withResolvers<never>();
    this.cancellation.signal.addEventListener("abort", () =>
      ended.reject(this.cancellation.signal.reason),
    );
    const counted = this.#api.receiving.begin(ended.reject);
    const timer = setTimeout(() => {
      const text = `${agent} did not take the body within ${route.timeoutMs} ms, and has not got the request.`;
      ended.reject(new CaxtonError("ASK_TIMEOUT", text));
    }, route.timeoutMs);
    try {
      counted.add(length);
      await Promise.race([ended.promise, before]);
      if (this.isWhole) return;
      for (let at = 0; at < length;) at = await Promise.race([ended.promise, this.#sendPart(at)]);
    } finally {
      clearTimeout(timer);
      counted.end();
    }
  }

  /** Lets the actor free the body, in case that no request has taken it: a repeat, for example, never arrives. */
  end(): void {
    if (!this.#hasBegun) return;
    // The kit also drops bodies that are idle, so the failure of this message needs no report.
    this.#api.kernel.messages.send(this.#part(NO_BODY, new Uint8Array())).catch(() => undefined);
  }

  /** Resolves with the offset of the next part. */
  async #sendPart(at: number): Promise<number> {
    const { agent, route } = this.#target;
    const { content, headers } = this.request;
    const id = headers?.[REQUEST_ID_HEADER];
    const part = this.#part(at, content.subarray(at, at + this.#partBytes), id);
    this.#hasBegun = true;
    const { reply } = await this.#api.kernel.messages.ask({
      ...part,
      id: requestIdOf(part),
      timeoutMs: route.timeoutMs,
    });
    const next = Number(reply.headers[BODY_AT_HEADER]);
    if (next === at + part.content.length || (next === 0 && at > 0)) return next;
    this.#hasBegun = false;
    const text =
      next === NO_BODY
        ? `The actor of ${agent} has no free memory for a body of ${content.length} bytes (limits.memoryPagesMax).`
        : `The actor of ${agent} still runs a version that takes no body in parts, and this route sends a body of ${content.length} bytes in parts.`;
    throw new CaxtonError("MESSAGE_TOO_LARGE", text);
  }

  #part(at: number, content: Uint8Array, requestId?: string): AskInput {
    const { receiver, client } = this.request;
    const headers = {
      ...(requestId !== undefined && { [REQUEST_ID_HEADER]: requestId }),
      [BODY_ID_HEADER]: this.id,
      [BODY_AT_HEADER]: String(at),
      [BODY_BYTES_HEADER]: String(this.request.content.length),
    };
    return { receiver, ...(client && { client }), performative: BODY_PART, headers, content };
  }
}

/** Frees the memory of a body now. The callers reference it until the response has ended. */
function release({ buffer, length }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === length) buffer.transfer(0);
}
