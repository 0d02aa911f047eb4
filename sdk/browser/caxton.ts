/**
 * Connects a page, or a program on Node.js, to a room, and keeps it connected. Also cancels requests to routes. The guide is docs/agents/rooms.md. The node serves this file
 * at /agents/caxton.js, so it imports only sdk/content.
 *
 * 1. Each message of the actor reaches `onmessage` once and in order, until `onreset` or `onclose`.
 * 2. Each message of `send` reaches the actor at most once and in order.
 */
import { BlobReads } from "../content/blob-reads.ts";
import { encode as encodeValue, viewedBytes } from "../content/encode.ts";

export interface Close {
  readonly code: number;
  /** Begins with a code of docs/reference/errors.md if the node has closed the socket. */
  readonly reason: string;
}

export interface RoomOptions {
  /** A token, or a function that returns one. The function is called again when the node no longer accepts the token. */
  readonly token?: string | (() => string | Promise<string>) | undefined;
  /** Called for each connection that is established, also after a reconnect. */
  readonly onopen?: (() => void) | undefined;
  readonly onmessage?: ((data: string | Uint8Array) => void) | undefined;
  /** Called when a connection is lost or an attempt has failed. The next attempt follows by itself. */
  readonly onreconnecting?: ((why: Close) => void) | undefined;
  /** Called when the socket can't be resumed, so that messages were missed. A new socket follows, for which `onOpen` runs. */
  readonly onreset?: (() => void) | undefined;
  /** Called once, when the room is closed for good: by `close`, by the actor, or by a refusal. */
  readonly onclose?: ((how: Close) => void) | undefined;
  /** The class to connect with, where there is no global one. */
  readonly WebSocket?: typeof WebSocket | undefined;
}

/** `not-found`: the request has ended, has not arrived yet, or is another user's. */
export type CancelOutcome = "removed" | "stopping" | "not-found";

const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 5000;
/** Time for a node to open the socket. It grows after each failure, because an actor may be busy. */
const OPEN_MS = 5000;
const OPEN_MS_MAX = 60_000;
/** Time that a node's heartbeat may be late, besides its interval. */
const LATE_MS = 3000;
/** New tokens that may be refused in a row. */
const TOKENS_MAX = 3;
const LOST = 1006;
const RECONNECTING = 4499;
const UNAUTHENTICATED = 4401;
const EXPIRED = 4410;
/** Close codes after which the client connects again. */
const PASSING = new Set([1001, 1005, LOST, 1011, 1012, 1013, 1014, EXPIRED, RECONNECTING]);

interface Outgoing {
  readonly content: string | Uint8Array;
  /** Set when the message is first sent. */
  number?: number;
  done(isDurable: boolean): void;
}

interface Head {
  readonly open?: { id: string; secret: string; pingMs: number; bytesMax: number };
  readonly at?: string;
  readonly ack?: number;
}

/** Connects to the route of a room. With a list, the URLs are tried in turn. A page may give a path. */
export function connect(urls: string | readonly string[], options: RoomOptions = {}): Room {
  return new Room(urls, options);
}

/**
 * Cancels the caller's own request to a route. `id` is the header `caxton-stream` of its response, or the header `caxton-request-id` that
 * it was sent with. `url` and `init` must lead to the same actor, with the same user; the default method is POST. Rejects with an
 * error that has the node's `code` if the route refuses the caller.
 */
export async function cancel(
  url: string | URL,
  id: string,
  init: RequestInit = {},
): Promise<CancelOutcome> {
  const headers = new Headers(init.headers);
  headers.set("caxton-cancel-request", id);
  // A cache must not answer a GET in place of the node.
  const options = { method: "POST", ...init, headers, body: null, cache: "no-store" } as const;
  const response = await fetch(url, options);
  const answer: unknown = await response.json().catch(() => ({}));
  const { outcome, code, detail } = answer as {
    outcome?: CancelOutcome;
    code?: string;
    detail?: string;
  };
  if (outcome !== undefined) return outcome;
  throw Object.assign(new Error(detail ?? `The cancellation got the status ${response.status}.`), {
    code,
  });
}

export class Room {
  readonly #urls: readonly string[];
  readonly #options: RoomOptions;
  readonly #blobs = new BlobReads(() => Promise.resolve(false));
  /** Messages that are not acknowledged yet. */
  #outbox: Outgoing[] = [];
  #connection: WebSocket | undefined;
  /** The facts of the socket. Undefined until the first connection, and after a reset. */
  #socket: Head["open"];
  #position = "";
  #lastNumber = 0;
  #token: string | undefined;
  #refusedTokens = 0;
  #attempts = 0;
  #failures = 0;
  #isOpen = false;
  #isClosed = false;
  /** Starts the next attempt, or gives up a silent connection. */
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(urls: string | readonly string[], options: RoomOptions) {
    const page = (globalThis as { location?: { href: string } }).location?.href;
    this.#urls = [urls].flat().map((url) => new URL(url, page).href.replace(/^http/, "ws"));
    const isValid = this.#urls.length > 0 && this.#urls.every((url) => /^wss?:[^#]*$/.test(url));
    if (!isValid) throw new TypeError("A room needs URLs with http, https, ws or wss, and no #.");
    if (options.WebSocket === undefined && !("WebSocket" in globalThis))
      throw new TypeError("There is no global WebSocket. Pass a class as the option WebSocket.");
    this.#options = options;
    this.#after(0, () => void this.#connect());
  }

  /** The id by which the actor knows this client. It changes with a reset. */
  get id(): string | undefined {
    return this.#socket?.id;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /**
   * Sends a text, bytes, a Blob, or any other value as JSON, now or after the next reconnect. Resolves with true when the message is durable.
   * Resolves with false if a reset or a close comes first: the actor may or may not have got the message then. Throws a
   * TypeError with the code INVALID_CONTENT for a value of which a part would be lost.
   */
  send(value: unknown): Promise<boolean> {
    // Any view is a binary frame, as in WebSocket.send.
    const body = ArrayBuffer.isView(value) ? viewedBytes(value) : encodeValue(value).body;
    // Copies bytes, because they may be sent again later.
    const own = body instanceof Uint8Array ? new Uint8Array(body) : body;
    const { bytesMax = Infinity } = this.#socket ?? {};
    const sized = typeof own === "string" ? encode(own) : own;
    const length = sized instanceof Uint8Array ? sized.length : sized.size;
    if (length > bytesMax)
      throw new RangeError(`The message has ${length} bytes, and the route takes ${bytesMax}.`);
    return this.#blobs.inOrder<string | Uint8Array, boolean>(own, Infinity, (content) =>
      this.#post(content),
    );
  }

  #post(content: string | Uint8Array): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false);
    return new Promise((done) => {
      const message = { content, done };
      this.#outbox.push(message);
      if (this.#isOpen) this.#transmit(message);
    });
  }

  close(code = 1000, reason = ""): void {
    this.#connection?.close(code, reason);
    this.#end({ code, reason });
  }

  async #connect(): Promise<void> {
    const { token, WebSocket: Class = WebSocket } = this.#options;
    let connection: WebSocket;
    try {
      this.#token ??= typeof token === "function" ? await token() : token;
      if (this.#isClosed) return;
      const resume = this.#socket && { secret: this.#socket.secret, after: this.#position };
      const hello = base64Url(JSON.stringify({ token: this.#token, resume }));
      const url = this.#urls.at(this.#attempts % this.#urls.length)!;
      connection = this.#connection = new Class(url, ["caxton.v1", `caxton.hello.${hello}`]);
    } catch (error) {
      this.#lost({ code: LOST, reason: String(error) });
      return;
    }
    connection.binaryType = "arraybuffer";
    // A close follows each error.
    connection.addEventListener("error", () => undefined);
    connection.addEventListener("message", ({ data }) => {
      if (connection === this.#connection) this.#received(data as string | ArrayBuffer);
    });
    connection.addEventListener("close", ({ code, reason }) => {
      if (connection === this.#connection) this.#lost({ code, reason });
    });
    this.#expectFrame(Math.min(OPEN_MS * (this.#failures + 1), OPEN_MS_MAX));
  }

  #received(data: string | ArrayBuffer): void {
    const [{ open, at, ack }, content] = parse(data);
    this.#socket = open ?? this.#socket;
    this.#position = at ?? this.#position;
    this.#expectFrame(1.5 * this.#socket!.pingMs + LATE_MS);
    while ((this.#outbox[0]?.number ?? Infinity) <= (ack ?? 0)) this.#outbox.shift()!.done(true);
    if (open !== undefined) {
      [this.#isOpen, this.#failures, this.#refusedTokens] = [true, 0, 0];
      for (const message of this.#outbox) this.#transmit(message);
      this.#options.onopen?.();
    }
    if (content !== undefined) this.#options.onmessage?.(content);
  }

  #transmit(message: Outgoing): void {
    const { content } = message;
    const head = `{"n":${(message.number ??= ++this.#lastNumber)}}\n`;
    if (typeof content === "string") {
      this.#connection!.send(head + content);
      return;
    }
    const frame = new Uint8Array(head.length + content.length);
    frame.set(encode(head));
    frame.set(content, head.length);
    this.#connection!.send(frame);
  }

  /** Gives the connection up after a silence. A machine that is lost closes nothing. */
  #expectFrame(withinMs: number): void {
    this.#after(withinMs, () => {
      const connection = this.#connection;
      this.#connection = undefined;
      connection?.close(RECONNECTING);
      this.#lost({ code: LOST, reason: `The node has sent nothing for ${withinMs} ms.` });
    });
  }

  #lost(why: Close): void {
    if (this.#isClosed) return;
    [this.#connection, this.#isOpen] = [undefined, false];
    const isRenewable = why.code === UNAUTHENTICATED && typeof this.#options.token === "function";
    if (isRenewable && this.#refusedTokens++ < TOKENS_MAX) this.#token = undefined;
    else if (!PASSING.has(why.code)) {
      this.#end(why);
      return;
    }
    // Stays with a node that has only refused the token or the socket.
    if (why.code !== UNAUTHENTICATED && why.code !== EXPIRED) this.#attempts++;
    // The random part spreads the clients of a lost node.
    const waitMs = Math.min(RETRY_MS_MIN * 2 ** this.#failures++, RETRY_MS_MAX);
    this.#after(waitMs * (0.5 + Math.random() / 2), () => void this.#connect());
    if (why.code === EXPIRED && this.#socket !== undefined) this.#reset();
    else this.#options.onreconnecting?.(why);
  }

  #reset(): void {
    [this.#socket, this.#lastNumber] = [undefined, 0];
    // The actor may have handled the messages that were sent. On a new socket it could not tell a repeat.
    for (const message of this.#outbox) if (message.number !== undefined) message.done(false);
    this.#outbox = this.#outbox.filter(({ number }) => number === undefined);
    this.#options.onreset?.();
  }

  #end(how: Close): void {
    if (this.#isClosed) return;
    [this.#connection, this.#isOpen, this.#isClosed] = [undefined, false, true];
    clearTimeout(this.#timer);
    for (const message of this.#outbox.splice(0)) message.done(false);
    this.#blobs.close();
    this.#options.onclose?.(how);
  }

  #after(delayMs: number, run: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(run, delayMs);
  }
}

/** Returns the head of a frame, and its message if it has one. */
function parse(data: string | ArrayBuffer): [Head, string | Uint8Array | undefined] {
  if (typeof data !== "string") {
    const bytes = new Uint8Array(data);
    const end = bytes.indexOf(10);
    return [
      JSON.parse(new TextDecoder().decode(bytes.subarray(0, end))) as Head,
      bytes.slice(end + 1),
    ];
  }
  const end = data.indexOf("\n");
  if (end < 0) return [JSON.parse(data) as Head, undefined];
  return [JSON.parse(data.slice(0, end)) as Head, data.slice(end + 1)];
}

function encode(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function base64Url(text: string): string {
  const base64 = btoa(Array.from(encode(text), (byte) => String.fromCharCode(byte)).join(""));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
