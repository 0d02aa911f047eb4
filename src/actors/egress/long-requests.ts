/**
 * Bodies of requests that are longer than a message. Agents send them in parts, before the request itself (see
 * http-parts.ts).
 *
 * The bodies are kept only in memory. If the node stops before the request is sent, the agent gets an error and can start again.
 * If the request may already have been sent, see unknown-outcome.ts.
 */
import { randomUUID } from "node:crypto";
import { CaxtonError } from "../../base/errors.ts";

/** Maximum size of all bodies together, as a multiple of the maximum size of one body. */
const BODIES_MAX = 8;

export interface LongRequestsOptions {
  readonly bodyBytesMax: number;
  /** Time after which a body is dropped if no further part arrives. */
  readonly pauseMsMax: number;
}

interface Body {
  readonly parts: Uint8Array[];
  bytes: number;
  timer?: NodeJS.Timeout;
}

export class LongRequests {
  readonly #options: LongRequestsOptions;
  readonly #bodies = new Map<string, Body>();
  #bytes = 0;

  constructor(options: LongRequestsOptions) {
    this.#options = options;
  }

  /** Adds a part to the body with this id, or begins a body if `id` is undefined. Returns the id. */
  add(id: string | undefined, part: Uint8Array): string {
    const { bodyBytesMax, pauseMsMax } = this.#options;
    const body: Body = id === undefined ? { parts: [], bytes: 0 } : this.#remove(id);
    body.parts.push(new Uint8Array(part));
    body.bytes += part.byteLength;
    this.check(body.bytes);
    if (this.#bytes + body.bytes > BODIES_MAX * bodyBytesMax) {
      const message = "The node has no space for a long request now. It was not sent.";
      throw new CaxtonError("HTTP_CALL_FAILED", message);
    }
    const next = id ?? randomUUID();
    body.timer = setTimeout(() => this.#remove(next), pauseMsMax).unref();
    this.#bodies.set(next, body);
    this.#bytes += body.bytes;
    return next;
  }

  /** Throws if a body of this size is too long. */
  check(bytes: number): void {
    if (bytes <= this.#options.bodyBytesMax) return;
    const limit = `the ${this.#options.bodyBytesMax} bytes of egress.requestBytesMax`;
    throw new CaxtonError("HTTP_REQUEST_INVALID", `The request has more than ${limit}.`);
  }

  /** Removes a body and returns its parts. Throws HTTP_CALL_FAILED if the node does not have it. */
  take(id: string): readonly Uint8Array[] {
    return this.#remove(id).parts;
  }

  #remove(id: string): Body {
    const body = this.#bodies.get(id);
    if (body === undefined) {
      const message =
        "The node has dropped the beginning of a long request: it was restarted, or the next part took longer than egress.timeoutMs.";
      throw new CaxtonError("HTTP_CALL_FAILED", message);
    }
    clearTimeout(body.timer);
    this.#bodies.delete(id);
    this.#bytes -= body.bytes;
    return body;
  }
}
