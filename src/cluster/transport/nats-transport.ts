/**
 * Sends messages and requests between nodes over NATS. Each node has a subject of its own, and there is one subject for
 * all nodes.
 *
 * Owns the requests in flight. Each ends exactly once: with its answer, after its timeout, or when the other node is
 * dead.
 */
import { deserialize, serialize } from "node:v8";
import type { NatsConnection, Subscription } from "@nats-io/transport-node";
import { asCaxtonError, CaxtonError, type ErrorCode, type Finding } from "../../base/errors.ts";
import type { NodeSubjects } from "../../base/nats/subjects.ts";
import type { SeededRandom } from "../../base/random.ts";
import type { Scheduler } from "../../base/scheduler.ts";
import { EVERYONE } from "../raft/messages.ts";
import type {
  NodeMessage,
  NodeRequestKind,
  NodeRequests,
  Transport,
  TransportHandler,
} from "./node-messages.ts";
import { PartJoiner, split } from "./parts.ts";

const PAYLOAD_BYTES_DEFAULT = 1024 * 1024;
const RETRY_AFTER_MS = 100;
const IDS_PER_PROCESS = 2 ** 20;

interface SentError {
  readonly code: ErrorCode;
  readonly message: string;
  readonly findings: readonly Finding[];
  readonly retryAfterMs: number | undefined;
}

/** A message between nodes. It is serialised in V8's format, which needs no encoding for bytes. */
type Envelope = { readonly from: string } & (
  | { readonly type: "message"; readonly message: NodeMessage }
  | {
      readonly type: "request";
      readonly id: number;
      readonly kind: NodeRequestKind;
      readonly request: unknown;
    }
  | { readonly type: "answer"; readonly id: number; readonly answer: unknown }
  | { readonly type: "error"; readonly id: number; readonly error: SentError }
);

interface Pending {
  readonly to: string;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: CaxtonError) => void;
  readonly cancelTimeout: () => void;
}

export interface NatsTransportOptions {
  readonly connection: NatsConnection;
  readonly subjects: NodeSubjects;
  /** Id of this node. */
  readonly self: string;
  readonly scheduler: Scheduler;
  readonly random: SeededRandom;
}

export class NatsTransport implements Transport {
  private readonly options: NatsTransportOptions;
  private readonly handler: TransportHandler;
  private readonly subscriptions: readonly Subscription[];
  private readonly joiner = new PartJoiner();
  private readonly pending = new Map<number, Pending>();
  /** Begins at random. An answer to a request of an earlier process of this node must not answer another request. */
  private lastId: number;

  constructor(options: NatsTransportOptions, handler: TransportHandler) {
    this.options = options;
    this.handler = handler;
    const { connection, subjects, self, random } = options;
    this.lastId = random.nextUint32() * IDS_PER_PROCESS;
    this.subscriptions = [subjects.node(self), subjects.allNodes].map((subject) =>
      connection.subscribe(subject, {
        callback: (error, { data }) => {
          if (error === null) this.arrived(data);
        },
      }),
    );
    void this.failAfterReconnects();
  }

  /** Fails all requests after each reconnect, because their answers may be lost. Returns when the connection is closed. */
  private async failAfterReconnects(): Promise<void> {
    for await (const { type } of this.options.connection.status()) {
      if (type !== "reconnect") continue;
      this.failAll();
      this.handler.reconnected();
    }
  }

  private failAll(): void {
    for (const [id, { to }] of this.pending) this.take(id)?.reject(unanswered(to));
  }

  post(to: string, message: NodeMessage): void {
    this.publish(to, { from: this.options.self, type: "message", message });
  }

  request<K extends NodeRequestKind>(
    to: string,
    kind: K,
    request: NodeRequests[K]["request"],
    timeoutMs: number,
  ): Promise<NodeRequests[K]["answer"]> {
    const { promise, resolve, reject } = Promise.withResolvers<NodeRequests[K]["answer"]>();
    const id = ++this.lastId;
    const cancelTimeout = this.options.scheduler.after(timeoutMs, () => {
      this.pending.delete(id);
      reject(unanswered(to));
    });
    this.pending.set(id, { to, resolve: resolve, reject, cancelTimeout });
    this.publish(to, { from: this.options.self, type: "request", id, kind, request });
    return promise;
  }

  failRequests(to: string): void {
    for (const [id, pending] of this.pending) {
      if (pending.to === to) this.take(id)?.reject(unanswered(to));
    }
  }

  close(): void {
    for (const subscription of this.subscriptions) subscription.unsubscribe();
    this.failAll();
  }

  private take(id: number): Pending | undefined {
    const pending = this.pending.get(id);
    this.pending.delete(id);
    pending?.cancelTimeout();
    return pending;
  }

  private publish(to: string, envelope: Envelope): void {
    const { connection, subjects, random } = this.options;
    if (connection.isClosed()) return;
    const subject = to === EVERYONE ? subjects.allNodes : subjects.node(to);
    const bytesMax = connection.info?.max_payload ?? PAYLOAD_BYTES_DEFAULT;
    for (const part of split(serialize(envelope), random.nextUint32(), bytesMax)) {
      connection.publish(subject, part);
    }
  }

  private arrived(data: Uint8Array): void {
    const bytes = this.joiner.add(data);
    if (bytes === undefined) return;
    const envelope = deserialize(bytes) as Envelope;
    switch (envelope.type) {
      case "message":
        this.handler.received(envelope.from, envelope.message);
        return;
      case "request":
        void this.answer(envelope);
        return;
      case "answer":
        this.take(envelope.id)?.resolve(envelope.answer);
        return;
      case "error": {
        const { code, message, findings, retryAfterMs } = envelope.error;
        const options = { findings, ...(retryAfterMs !== undefined && { retryAfterMs }) };
        this.take(envelope.id)?.reject(new CaxtonError(code, message, options));
      }
    }
  }

  private async answer({
    from: to,
    id,
    kind,
    request,
  }: Envelope & { type: "request" }): Promise<void> {
    const from = this.options.self;
    try {
      const answer = await this.handler.answer(kind, request as never);
      this.publish(to, { from, type: "answer", id, answer });
    } catch (thrown) {
      const { code, message, findings, retryAfterMs } = asCaxtonError(thrown);
      const error = { code, message, findings, retryAfterMs };
      this.publish(to, { from, type: "error", id, error });
    }
  }
}

function unanswered(node: string): CaxtonError {
  const text = `Node ${node} does not answer.`;
  return new CaxtonError("PARTITION_UNAVAILABLE", text, { retryAfterMs: RETRY_AFTER_MS });
}
