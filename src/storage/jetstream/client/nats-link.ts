/**
 * Sends requests over one NATS connection, each with a timeout.
 *
 * Owns the subscription for responses and the requests in flight.
 * 1. Each request has one outcome: `answered` or `lost`. A request is lost after its timeout, when the connection
 *    breaks, or when the stream elects a new leader. The caller then does not know whether the request took effect.
 * 2. Nothing is published while the connection is down, because the client library would keep the message and send it
 *    later.
 */
import {
  createInbox,
  type Msg,
  type MsgHdrs,
  type NatsConnection,
  type Subscription,
} from "@nats-io/transport-node";
import { DEFAULT_API_PREFIX } from "../../../base/config/config-nats.ts";
import { CaxtonError, ensureError } from "../../../base/errors.ts";
import { type DiskSpace, UNKNOWN_DISK_SPACE } from "./disk-space.ts";
import { StuckStreams } from "./stuck-streams.ts";

export type RequestOutcome =
  | { readonly kind: "answered"; readonly data: Uint8Array }
  /** No answer arrived. The request may have taken effect, or may still do so. */
  | { readonly kind: "lost"; readonly cause: string; readonly isTimeout?: true };

export interface RequestOptions {
  readonly headers?: MsgHdrs;
  /** Name of the stream whose leader answers the request. */
  readonly stream?: string | undefined;
}

interface PendingRequest {
  readonly stream: string | undefined;
  readonly settle: (answer: RequestOutcome) => void;
  readonly timer: NodeJS.Timeout;
}

/** Default timeout of a request. */
const REQUEST_TIMEOUT_MS = 5000;
const NO_RESPONDERS = 503;

export class NatsLink {
  readonly connection: NatsConnection;
  readonly space: DiskSpace;
  readonly stuck: StuckStreams;
  readonly requestTimeoutMs: number;
  /** Prefix of the subjects of the JetStream API. */
  readonly apiPrefix: string;
  readonly #inbox: string;
  readonly #subscriptions: Subscription[];
  readonly #pending = new Map<string, PendingRequest>();
  readonly #waitingForConnection = new Set<() => void>();
  #requests = 0;
  #isUnreachable = false;
  #isClosing = false;
  #isClosed = false;

  constructor(
    connection: NatsConnection,
    inboxPrefix: string,
    space = UNKNOWN_DISK_SPACE,
    requestTimeoutMs = REQUEST_TIMEOUT_MS,
    apiPrefix = DEFAULT_API_PREFIX,
  ) {
    this.apiPrefix = apiPrefix;
    this.connection = connection;
    this.space = space;
    this.requestTimeoutMs = requestTimeoutMs;
    this.stuck = new StuckStreams(space, requestTimeoutMs);
    this.#inbox = createInbox(inboxPrefix);
    const responses = this.#subscribe(`${this.#inbox}.*`, (message) => this.#received(message));
    this.#subscriptions = [responses];
    void this.#watchConnection();
  }

  /** True when the storage is closing. Callers must then not retry. */
  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Called before the storage closes. Ends the requests that wait for a broken connection. */
  prepareClose(): void {
    this.#isClosing = true;
    for (const resume of [...this.#waitingForConnection]) resume();
  }

  async request(
    subject: string,
    payload: Uint8Array | string,
    { headers, stream }: RequestOptions = {},
  ): Promise<RequestOutcome> {
    if (this.#isClosed) throw new CaxtonError("NOT_READY", "Storage is closed.");
    if (this.#isUnreachable && this.#isClosing) return lost("there is no connection");
    if (this.#isUnreachable && !(await this.#waitForReconnect()))
      return lost("there is no connection");
    return new Promise((settle) => {
      const token = (this.#requests++).toString(36);
      const timer = setTimeout(() => {
        const cause = `no answer within ${this.requestTimeoutMs} ms`;
        this.#settle(token, { kind: "lost", cause, isTimeout: true });
      }, this.requestTimeoutMs);
      this.#pending.set(token, { stream, settle, timer });
      const reply = `${this.#inbox}.${token}`;
      try {
        const options = headers === undefined ? { reply } : { reply, headers };
        this.connection.publish(subject, payload, options);
      } catch (error) {
        this.#settle(token, lost(ensureError(error).message));
      }
    });
  }

  /** Ends the requests in flight for this stream as lost whenever the stream elects a new leader. */
  watchLeader(stream: string): void {
    const advisory = `$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.${stream}`;
    const changed = (): void => {
      for (const [token, pending] of [...this.#pending]) {
        if (pending.stream === stream) this.#settle(token, lost("the stream has a new leader"));
      }
    };
    this.#subscriptions.push(this.#subscribe(advisory, changed));
  }

  /** Ends all requests. Leaves the connection open, because it belongs to the caller that opened the storage. */
  close(): void {
    this.#isClosed = true;
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    this.#loseRequests("storage is closed");
  }

  #subscribe(subject: string, receive: (message: Msg) => void): Subscription {
    return this.connection.subscribe(subject, {
      // Ignores errors, which mean that the server does not permit the subscription. Requests then end only by their
      // timeout.
      callback: (error, message) => {
        if (error === null) receive(message);
      },
    });
  }

  async #watchConnection(): Promise<void> {
    for await (const status of this.connection.status()) {
      if (status.type === "disconnect" || status.type === "close") {
        this.#isUnreachable = true;
        this.#loseRequests("the connection was lost");
      } else if (status.type === "reconnect") {
        this.#isUnreachable = false;
        for (const resume of [...this.#waitingForConnection]) resume();
      }
    }
  }

  #received(message: Msg): void {
    const token = message.subject.slice(this.#inbox.length + 1);
    const hasNoResponder = message.headers?.code === NO_RESPONDERS && message.data.length === 0;
    this.#settle(
      token,
      hasNoResponder ? lost("no server responds") : { kind: "answered", data: message.data },
    );
  }

  #settle(token: string, answer: RequestOutcome): void {
    const pending = this.#pending.get(token);
    if (pending === undefined) return;
    this.#pending.delete(token);
    clearTimeout(pending.timer);
    pending.settle(answer);
  }

  #loseRequests(cause: string): void {
    for (const token of [...this.#pending.keys()]) this.#settle(token, lost(cause));
  }

  #waitForReconnect(): Promise<boolean> {
    return new Promise((resolve) => {
      const resume = (): void => {
        this.#waitingForConnection.delete(resume);
        clearTimeout(timer);
        resolve(!this.#isUnreachable);
      };
      const timer = setTimeout(resume, this.requestTimeoutMs);
      this.#waitingForConnection.add(resume);
    });
  }
}

function lost(cause: string): RequestOutcome {
  return { kind: "lost", cause };
}
