/**
 * A socket that this node holds: its connection, and the time in which its client may resume it.
 *
 * Owns the connection, and the socket's reader of the actor's outputs.
 * 1. The client gets the outputs without a gap. If it can't get one, it gets no later one on this connection.
 * 2. The actor learns of the end only after all messages that the node has read.
 * 3. A client that may resume gets the actor's close, and all before it. So the socket outlasts that close until the client answers it.
 * 4. An idle socket has no timer and no buffer. socket-table.ts calls `tick`.
 */
import type { Duplex } from "node:stream";
import type { WebSocket } from "ws";
import { SMALL_MESSAGE_BYTES_MAX } from "../../../base/config/limit-bounds.ts";
import {
  CLOSE_UNKNOWN,
  isAgentCloseCode,
  SOCKET_CODE_HEADER,
  SOCKET_EVENT_HEADER,
  SOCKET_EXCEPT_HEADER,
  SOCKET_KEY_PREFIX,
  SOCKET_NUMBER_HEADER,
  SOCKET_PREFIX,
  SOCKET_REASON_HEADER,
  SOCKET_UNLISTED_HEADER,
} from "../../../actors/message/index.ts";
import type {
  Following,
  ListedSocket,
  Output,
  OutputReader,
} from "../../../actors/contract/index.ts";
import { type HttpRoute, SOCKET_LIMITS } from "../../../actors/agent/index.ts";
import { socketIn, type StoredSocket } from "../../../actors/partition/index.ts";
import { asCaxtonError, CaxtonError, hasCode, isPassing } from "../../../base/errors.ts";
import type { CloseCause } from "../../metrics/socket-metrics.ts";
import type { OpenCall } from "../../open-calls.ts";
import type { Access, AdmittedCall } from "../../pipeline.ts";
import type { ApiContext } from "../../request.ts";
import type { AgentUrl } from "../find-route.ts";
import { eventHeaders } from "./socket-events.ts";
import { type IntakePorts, SocketIntake } from "./socket-intake.ts";
import * as wire from "./wire.ts";

const ALL_SOCKETS = `${SOCKET_PREFIX}*`;
/** Bytes between two extra pings. The periodic ping waits behind all unread data, so a slow reader shows with these that it lives. */
const PING_BYTES = 32 * 1024;
const FRAGMENT_BYTES = 256 * 1024;
/** Bytes of large frames that may wait for a client beyond `sockets.unreadBytesMax`, unless the manifest has lowered that. */
const LARGE_BYTES_MAX = 64 * 1024 * 1024;
export const LOST: wire.Close = { code: wire.CLOSE_LOST, reason: "" };
/** Close codes by the errors of the package `ws`. */
const FAULTS: Readonly<Record<string, number>> = {
  WS_ERR_UNSUPPORTED_MESSAGE_LENGTH: wire.CLOSE_TOO_LARGE,
  WS_ERR_INVALID_UTF8: wire.CLOSE_NOT_TEXT,
};

export interface SocketFacts extends ListedSocket {
  readonly agent: string;
  readonly url: AgentUrl;
  readonly route: HttpRoute;
  readonly bodyBytesMax: number;
  readonly access: Access;
  readonly call: AdmittedCall;
  readonly client: string;
  readonly user: string | undefined;
  /** True if the client speaks the subprotocol. */
  readonly isResumable: boolean;
}

/** Removes a socket from its table. With `close`, the actor is told. */
export type Release = (socket: HeldSocket, close: wire.Close | undefined) => void;

export class HeldSocket implements OutputReader, OpenCall, IntakePorts {
  readonly isStream = true;
  readonly facts: SocketFacts;
  /** Set when the actor has had a key for the socket in its state. Kits of other languages may keep none. */
  isListed = false;
  /** True if the actor has closed the socket. Its client may resume only for the last frames, and the actor would drop its messages. */
  isClosing = false;
  readonly #api: ApiContext;
  readonly #release: Release;
  readonly #intake = new SocketIntake(this);
  #connection: WebSocket | undefined;
  #following: Following | undefined;
  /** Frames that wait for the handshake. Undefined after it. */
  #early: wire.Frame[] | undefined = [];
  #earlyBytes = 0;
  /** Size of the large frames that have not left the node completely. */
  #largeBytes = 0;
  /** True from the turn that opened the socket. Earlier broadcasts are not for it. */
  #hasBegun = false;
  /** Set when the connection has ended or is ending. `untilMs` is the end of the time to resume. */
  #ended:
    | { readonly close: wire.Close; untilMs: number; readonly awaitsAnswer: boolean }
    | undefined;
  /** True if `#stopWaitingUnlessClosing` could not read the socket's key. The next tick tries again. */
  #mustReadKey = false;
  #lastNumber = 0;
  #pingedAtMs = performance.now();
  #awaitsPong = false;
  #unpingedBytes = 0;

  constructor(api: ApiContext, facts: SocketFacts, release: Release) {
    this.#api = api;
    this.facts = facts;
    this.#release = release;
  }

  get isConnected(): boolean {
    return this.#connection !== undefined && this.#ended === undefined;
  }

  get messagesPerSecond(): number {
    return this.#limits.messagesPerSecond;
  }

  get #limits() {
    return this.facts.route.sockets ?? SOCKET_LIMITS;
  }

  /** Begins to read the actor's outputs after a position that a client or the kernel has given. */
  follow(after: string): void {
    if (this.#ended !== undefined) return;
    this.#hasBegun = !after.startsWith(wire.BEFORE_OPENING);
    try {
      this.#following = this.#read(after, this);
    } catch (error) {
      this.failed(error);
    }
    // The first outputs may have ended the connection already.
    if (this.#hasEnded()) this.#following?.leave();
  }

  /** Reads the socket's key in the actor's state, which does not wake the actor. Rejects only if a retry may succeed. */
  async stored(): Promise<StoredSocket | undefined> {
    const { actor, id } = this.facts;
    try {
      return socketIn(
        (await this.#api.kernel.actors.getState(actor, SOCKET_KEY_PREFIX + id)).value,
      );
    } catch (error) {
      if (isPassing(asCaxtonError(error))) throw error;
      return undefined;
    }
  }

  /** Rejects unless the actor's close comes after the position. A client could otherwise skip the close, and read on. */
  async requireCloseAfter(after: string): Promise<void> {
    const found: { isClose?: true; error?: Error } = {};
    const following = this.#read(after, {
      deliver: ({ message: { receiver, headers } }) => {
        if (receiver === SOCKET_PREFIX + this.facts.id && SOCKET_CODE_HEADER in headers)
          found.isClose = true;
      },
      failed: (error) => (found.error = error),
    });
    await following.sync().finally(() => following.leave());
    if (found.isClose) return;
    throw found.error ?? new CaxtonError("SOCKET_EXPIRED", "The socket is closed.");
  }

  #read(after: string, reader: OutputReader): Following {
    try {
      return this.#api.kernel.outputs.follow(
        this.facts.actor,
        wire.withoutOpeningMark(after),
        reader,
      );
    } catch (error) {
      // The position may be from before a restore of the data.
      throw hasCode(error, "INVALID_ARGUMENT") ? new CaxtonError("SOCKET_EXPIRED") : error;
    }
  }

  #hasEnded(): boolean {
    return this.#ended !== undefined;
  }

  /** Called after the handshake. `greeting` is the first frame for a client of the subprotocol. */
  attach(connection: WebSocket, stream: Duplex, greeting: wire.Frame): void {
    const early = this.facts.isResumable ? [greeting, ...this.#early!] : this.#early!;
    this.#connection = connection;
    this.#early = undefined;
    connection.on("message", (data, isBinary) => this.#received(data as Buffer, isBinary));
    // Any bytes count as a pong, which may wait behind a large frame of the client.
    stream.on("data", () => (this.#awaitsPong = false));
    // The package answers each ping, also of a client that reads nothing.
    connection.on("ping", () => this.#checkUnread());
    connection.on("error", ({ code = "" }: NodeJS.ErrnoException) =>
      this.disconnect("protocol", { code: FAULTS[code] ?? wire.CLOSE_PROTOCOL_ERROR, reason: "" }),
    );
    connection.on("close", (code, reason) => {
      if (code === wire.CLOSE_LOST || code === wire.CLOSE_RECONNECTING) this.lose();
      else if (this.#ended?.awaitsAnswer === true) this.#stopWaiting();
      else this.disconnect("client", { code, reason: reason.toString() });
    });
    this.#largeBytes = 0;
    for (const frame of early) this.#write(frame);
    if (this.#ended !== undefined) this.#hangUp(this.#ended.close);
  }

  deliver(output: Output): void {
    const { receiver, headers } = output.message;
    const { id, isResumable } = this.facts;
    if (receiver === SOCKET_PREFIX + id) this.#hasBegun = true;
    else if (receiver !== ALL_SOCKETS || headers[SOCKET_EXCEPT_HEADER] === id) return;
    if (!this.#hasBegun || headers[SOCKET_EVENT_HEADER] !== undefined) return;
    if (headers[SOCKET_CODE_HEADER] === undefined) {
      this.#send(wire.frameOf(output, isResumable));
      return;
    }
    const wanted = Number(headers[SOCKET_CODE_HEADER]);
    const reason = wire.shortReason(headers[SOCKET_REASON_HEADER] ?? "");
    this.#intake.clear();
    const code = isAgentCloseCode(wanted) ? wanted : 1000;
    // A client that misses a reset gets one when it tries to resume.
    this.disconnect("agent", { code, reason }, code !== CLOSE_UNKNOWN);
    this.isClosing = true;
    if (this.#ended!.awaitsAnswer) void this.#stopWaitingUnlessClosing();
  }

  /** Other nodes learn of the close only from `closing` in the socket's key. Programs without an SDK may not store it. */
  async #stopWaitingUnlessClosing(): Promise<void> {
    this.#mustReadKey = false;
    try {
      if ((await this.stored())?.closing !== true) this.#stopWaiting();
    } catch {
      this.#mustReadKey = true;
    }
  }

  #stopWaiting(): void {
    this.#ended!.untilMs = 0;
    this.#releaseIfOver(performance.now());
  }

  failed(error: unknown): void {
    this.refused(asCaxtonError(error));
  }

  /** Ends the connection because of an error. */
  refused(error: CaxtonError): void {
    const mayResume = isPassing(error) || hasCode(error, "UNAUTHENTICATED");
    const cause = hasCode(error, "SUBSCRIBER_TOO_SLOW") ? "slow" : "refused";
    this.disconnect(cause, wire.closeFor(error), mayResume);
  }

  /** Called when the node stops. The partition's owner closes a resumable socket if its client does not come back. */
  end(): void {
    const close = { code: wire.CLOSE_RESTART, reason: "NOT_READY: The node is stopping." };
    this.#intake.clear();
    this.disconnect("stopping", close, true);
    this.#release(this, this.#ended!.untilMs > 0 ? undefined : this.#ended!.close);
  }

  /** Gives up a socket without telling its actor, which does not list this connection or soon lists another one. */
  drop(cause: CloseCause = "replaced"): void {
    const reason = "SOCKET_EXPIRED: The actor does not know this connection.";
    this.#intake.clear();
    this.#release(this, undefined);
    this.disconnect(cause, { code: wire.CLOSE_RESTART, reason });
  }

  lose(): void {
    this.disconnect("lost", LOST, true);
  }

  /** Ends the connection. The socket ends too, unless its client may resume it. */
  disconnect(cause: CloseCause, close: wire.Close, mayResume = false): void {
    if (this.#ended !== undefined) return;
    const waits = mayResume && this.facts.isResumable;
    const awaitsAnswer = waits && cause === "agent";
    // The connection counts as lost only when the close has had as much time for its answer as a ping.
    const answerMs = awaitsAnswer ? this.#api.config.current.api.socketPingMs : 0;
    const untilMs = waits ? performance.now() + answerMs + this.#limits.resumeMs : 0;
    this.#ended = { close, untilMs, awaitsAnswer };
    this.#following?.leave();
    this.#api.metrics.sockets.closed(cause);
    this.#hangUp(close);
    this.#releaseIfOver(performance.now());
  }

  #hangUp({ code, reason }: wire.Close): void {
    const connection = this.#connection;
    if (connection === undefined || connection.readyState !== connection.OPEN) return;
    // Reads on, or the client's answer to the close frame would not arrive.
    connection.resume();
    if (code === wire.CLOSE_LOST) connection.terminate();
    else connection.close(code, reason);
  }

  #releaseIfOver(nowMs: number): void {
    if (this.#ended === undefined || nowMs < this.#ended.untilMs || this.#intake.isBusy) return;
    this.#release(this, this.#ended.close);
  }

  tick(nowMs: number, pingMs: number): void {
    if (this.#mustReadKey) void this.#stopWaitingUnlessClosing();
    this.#releaseIfOver(nowMs);
    if (!this.isConnected || nowMs - this.#pingedAtMs < pingMs) return;
    const connection = this.#connection!;
    if (this.#awaitsPong && !connection.isPaused) {
      this.lose();
      return;
    }
    this.#pingedAtMs = nowMs;
    this.#awaitsPong = true;
    connection.ping();
    // Pages don't see pings. The position spares the next resumption the log until now.
    if (!this.facts.isResumable) return;
    const at = (this.#hasBegun ? "" : wire.BEFORE_OPENING) + this.#following!.position;
    this.#send(wire.controlFrame({ at }));
  }

  #send(frame: wire.Frame): void {
    this.#checkUnread();
    if (this.#ended !== undefined) return;
    if (this.#early === undefined) this.#write(frame);
    else {
      this.#early.push(frame);
      this.#earlyBytes += frame.bytes.length;
      if (frame.bytes.length > SMALL_MESSAGE_BYTES_MAX) this.#largeBytes += frame.bytes.length;
    }
  }

  #write({ bytes, isBinary }: wire.Frame): void {
    if (bytes.length > SMALL_MESSAGE_BYTES_MAX) {
      this.#writeLarge(bytes, isBinary);
      return;
    }
    this.#connection!.send(bytes, { binary: isBinary });
    this.#unpingedBytes += bytes.length;
    if (this.#unpingedBytes < PING_BYTES) return;
    this.#unpingedBytes = 0;
    this.#connection!.ping();
  }

  /** Sends fragments, so that pings can come between them. */
  #writeLarge(bytes: Uint8Array, binary: boolean): void {
    const connection = this.#connection!;
    this.#largeBytes += bytes.length;
    for (let at = 0; at < bytes.length; at += FRAGMENT_BYTES) {
      const fin = at + FRAGMENT_BYTES >= bytes.length;
      const sent = (): void => void (this.#largeBytes -= fin ? bytes.length : 0);
      connection.send(bytes.subarray(at, at + FRAGMENT_BYTES), { binary, fin }, sent);
      connection.ping();
    }
  }

  #checkUnread(): void {
    const { unreadBytesMax } = this.#limits;
    const unread = this.#connection?.bufferedAmount ?? this.#earlyBytes;
    const further =
      unreadBytesMax >= SOCKET_LIMITS.unreadBytesMax
        ? Math.min(this.#largeBytes, LARGE_BYTES_MAX)
        : 0;
    if (unread - further <= unreadBytesMax) return;
    const text = `The client has left more than ${unreadBytesMax} bytes unread (sockets.unreadBytesMax).`;
    this.refused(new CaxtonError("SUBSCRIBER_TOO_SLOW", text));
  }

  #received(data: Buffer, isBinary: boolean): void {
    if (this.#ended !== undefined || this.isClosing) return;
    const { isResumable, bodyBytesMax } = this.facts;
    const frame = isResumable
      ? wire.numberedFrameOf(data, isBinary)
      : { bytes: data, isBinary, number: ++this.#lastNumber };
    if (frame === undefined) {
      const reason = 'INVALID_ARGUMENT: A frame must begin with a line such as {"n":1}.';
      this.disconnect("protocol", { code: wire.CLOSE_PROTOCOL_ERROR, reason });
    } else if (frame.bytes.length > bodyBytesMax) {
      this.disconnect("protocol", { code: wire.CLOSE_TOO_LARGE, reason: "" });
    } else this.#intake.add(frame);
  }

  async forward({ bytes, isBinary, number }: wire.NumberedFrame): Promise<void> {
    const { pipeline, kernel } = this.#api;
    const { actor, client, user, access, call, isResumable } = this.facts;
    const headers = {
      ...eventHeaders(this.facts, "message"),
      [SOCKET_NUMBER_HEADER]: String(number),
      ...(!this.isListed && { [SOCKET_UNLISTED_HEADER]: "yes" }),
      ...(user !== undefined && { "http-user": user }),
    };
    const contentType = isBinary ? "application/octet-stream" : "text/plain";
    const input = { receiver: actor, client, contentType, content: bytes, headers };
    await pipeline.run(access, call, () => kernel.messages.send(input));
    if (isResumable) this.#send(wire.controlFrame({ ack: number }));
  }

  pause(): void {
    this.#connection?.pause();
  }

  drained(): void {
    // A pong may wait behind the messages that were not read.
    this.#awaitsPong = false;
    this.#connection?.resume();
    this.#releaseIfOver(performance.now());
  }
}
