/**
 * WebSockets. The node holds the connections, and reports their events as messages (src/actors/message/socket-headers.ts).
 *
 * Owns the keys of the open sockets in the actor's key-value state. They are there and not in memory, so that they survive every
 * deployment, and the node can read them without waking the actor.
 */
import type { Close, Content, Context, Message, OpeningSocket, Socket } from "caxton";
import { INFORM } from "../../../../src/actors/message/envelope-codes.ts";
import {
  CLOSE_REASON_BYTES_MAX,
  CLOSE_UNKNOWN,
  isAgentCloseCode,
  SOCKET_CODE_HEADER,
  SOCKET_EVENT_HEADER,
  SOCKET_EXCEPT_HEADER,
  SOCKET_HEADER,
  SOCKET_HOLDER_HEADER,
  SOCKET_KEY_PREFIX,
  SOCKET_NUMBER_HEADER,
  SOCKET_OPENED,
  SOCKET_REASON_HEADER,
  SOCKET_RETRIES_FEATURE,
  SOCKET_UNKNOWN,
  type SocketEvent,
} from "../../../../src/actors/message/socket-headers.ts";
import { SOCKET_PREFIX, STATUS_HEADER } from "../../../../src/actors/message/web-headers.ts";
import { jsonOf } from "../../../content/encode.ts";
import { HandlerContext, stateKeys } from "../context.ts";
import { draftOf } from "../draft.ts";
import { isInTurn } from "../handlers.ts";
import { host } from "../host.ts";
import { log } from "../log.ts";
import { type Room, web } from "../requests.ts";
import { features } from "../serve.ts";
import { RUNTIME_CLASSES } from "../variables/classes.ts";

/** Size of a socket's data as JSON. It is written to the log again with each message of the socket. */
const DATA_BYTES_MAX = 4096;
const PARAMETER_PREFIX = "http-param-";

type Headers = Readonly<Record<string, string>>;

interface Entry {
  readonly holder: string;
  readonly user?: string | undefined;
  /** Number of the newest message that was handled. */
  readonly number: number;
  /** Id of that message. The retry of a dead letter has the same id, and a duplicate from the client has another one. */
  readonly message?: string;
  readonly data?: unknown;
  /** True from `socket.close()` until the node reports the end of the connection. */
  readonly closing?: boolean;
  /** Set by the node if the socket was opened by an earlier actor, which has destroyed itself. */
  readonly inherited?: boolean;
}

function entryOf(id: string): Entry | undefined {
  const bytes = host.stateGet(SOCKET_KEY_PREFIX + id);
  return bytes && (JSON.parse(host.decode(bytes)) as Entry);
}

function store(id: string, entry: Entry): void {
  host.statePut(SOCKET_KEY_PREFIX + id, host.encode(JSON.stringify(entry)));
}

function sendTo(id: string, content: Content, headers?: Headers): void {
  if (!isInTurn()) throw new Error("this is only possible while a message is handled");
  // Drops the type of a blob, with which the node might choose a text frame.
  const body = typeof content === "string" ? content : (web.blobBytes?.(content) ?? content);
  const draft = draftOf(body, INFORM, headers && { headers });
  host.send(SOCKET_PREFIX + id, draft.codes, draft.content, draft.extensions);
}

function sendClose(id: string, code: number, reason: string): void {
  sendTo(id, "", { [SOCKET_CODE_HEADER]: String(code), [SOCKET_REASON_HEADER]: reason });
}

class ActorSocket implements Socket {
  readonly id: string;
  readonly user: string | undefined;
  /** The data as this object has last seen it. Used when the socket is closed. */
  private lastData: unknown;

  /** An upgrade calls it too, for a socket in a variable. */
  constructor(
    id: string,
    user: string | undefined,
    data?: unknown,
    request?: OpeningSocket["request"],
  ) {
    this.id = id;
    this.user = user;
    this.lastData = data;
    if (request !== undefined) Object.assign(this, { request });
  }

  get data(): unknown {
    const entry = entryOf(this.id);
    return entry === undefined ? this.lastData : entry.data;
  }

  setData(data: unknown): void {
    const json = jsonOf(data ?? null);
    const { length } = host.encode(json);
    if (length > DATA_BYTES_MAX) {
      const text = `The data of a socket has ${length} bytes as JSON, more than ${DATA_BYTES_MAX}.`;
      throw new RangeError(`${text} Keep more in a variable, by socket.id.`);
    }
    this.lastData = data === undefined ? data : JSON.parse(json);
    const entry = entryOf(this.id);
    if (entry !== undefined) store(this.id, { ...entry, data: this.lastData });
  }

  send(content: Content): void {
    sendTo(this.id, content);
  }

  close(code = 1000, reason = ""): void {
    if (!isAgentCloseCode(code))
      throw new RangeError(`${code} is no close code of WebSockets. Use 1000, or 4000 to 4399.`);
    if (host.encode(reason).length > CLOSE_REASON_BYTES_MAX)
      throw new RangeError(`The reason of a close has at most ${CLOSE_REASON_BYTES_MAX} bytes.`);
    const entry = entryOf(this.id);
    if (entry === undefined || entry.closing === true) return;
    store(this.id, { ...entry, closing: true });
    sendClose(this.id, code, reason);
  }
}

const sockets = {
  list(): Socket[] {
    const ids = stateKeys(SOCKET_KEY_PREFIX).map((key) => key.slice(SOCKET_KEY_PREFIX.length));
    return ids.flatMap((id) => sockets.get(id) ?? []);
  },
  get(id: string): Socket | undefined {
    const entry = entryOf(id);
    return entry === undefined || entry.closing === true
      ? undefined
      : new ActorSocket(id, entry.user, entry.data);
  },
  broadcast(content: Content, options?: { readonly except?: Socket | string | undefined }): void {
    const { except } = options ?? {};
    const id = typeof except === "string" ? except : except?.id;
    sendTo("*", content, id === undefined ? undefined : { [SOCKET_EXCEPT_HEADER]: id });
  },
};

function requestOf(headers: Headers): OpeningSocket["request"] {
  const { "http-origin": origin, "http-path": path, "http-query": query = "" } = headers;
  const all = Object.entries(headers);
  const params = all
    .filter(([name]) => name.startsWith(PARAMETER_PREFIX))
    .map(([name, value]) => [name.slice(PARAMETER_PREFIX.length), value] as const);
  return {
    url: `${origin}${path}${query === "" ? "" : "?"}${query}`,
    params: Object.fromEntries(params),
    headers: Object.fromEntries(all.filter(([name]) => !name.startsWith("http-"))),
  };
}

function open(room: Room, id: string, headers: Headers, ctx: Context): unknown {
  const entry: Entry = {
    holder: headers[SOCKET_HOLDER_HEADER]!,
    user: headers["http-user"],
    number: 0,
  };
  store(id, entry);
  // Tells the node from which point on broadcasts are for this socket too.
  sendTo(id, "", { [SOCKET_EVENT_HEADER]: "open" });
  const accept = (): void => ctx.reply("", { headers: { [STATUS_HEADER]: SOCKET_OPENED } });
  const socket = Object.assign(new ActorSocket(id, entry.user, entry.data), {
    request: requestOf(headers),
  });
  const result = room.onOpen?.(socket, ctx);
  if (result instanceof Promise) return result.then(accept);
  accept();
  return undefined;
}

function resume(id: string, headers: Headers, ctx: Context): void {
  const entry = entryOf(id);
  if (entry !== undefined) store(id, { ...entry, holder: headers[SOCKET_HOLDER_HEADER]! });
  ctx.reply("", { headers: { [STATUS_HEADER]: entry ? SOCKET_OPENED : SOCKET_UNKNOWN } });
}

function receive(room: Room, id: string, number: number, message: Message, ctx: Context): unknown {
  const entry = entryOf(id);
  if (entry === undefined) {
    sendClose(id, CLOSE_UNKNOWN, "SOCKET_EXPIRED: The actor does not know this socket.");
    // Keeps the acknowledged message as a dead letter. A failure in this turn would undo the close.
    return ctx.sleep(1).then(() => {
      throw new Error(`The socket ${id} was closed before its message was handled.`);
    });
  }
  const isDuplicate = number <= entry.number && message.id !== entry.message;
  if (entry.closing === true || isDuplicate) return undefined;
  store(id, { ...entry, number, message: message.id });
  return room.onSocketMessage?.(new ActorSocket(id, entry.user, entry.data), message, ctx);
}

function close(room: Room, id: string, headers: Headers, ctx: Context): unknown {
  const entry = entryOf(id);
  // The socket may have a newer connection, on another node.
  if (entry === undefined || entry.holder !== headers[SOCKET_HOLDER_HEADER]) return undefined;
  host.stateDelete(SOCKET_KEY_PREFIX + id);
  if (headers[SOCKET_EVENT_HEADER] === "forget" || entry.inherited === true) return undefined;
  const how: Close = {
    code: Number(headers[SOCKET_CODE_HEADER]),
    reason: headers[SOCKET_REASON_HEADER] ?? "",
  };
  // A failure would undo the turn, and so bring the socket back.
  const report = (error: unknown): void => log.error("onClose failed:", error);
  try {
    const result = room.onClose?.(new ActorSocket(id, entry.user, entry.data), how, ctx);
    return result instanceof Promise ? result.catch(report) : undefined;
  } catch (error) {
    report(error);
    return undefined;
  }
}

web.socketEvent = (room, message, ctx) => {
  const { headers } = message;
  const id = headers[SOCKET_HEADER]!;
  switch (headers[SOCKET_EVENT_HEADER] as SocketEvent) {
    case "open":
      return open(room, id, headers, ctx);
    case "resume":
      resume(id, headers, ctx);
      return undefined;
    case "message":
      return receive(room, id, Number(headers[SOCKET_NUMBER_HEADER]), message, ctx);
    case "close":
    case "forget":
      return close(room, id, headers, ctx);
  }
};
features.push(SOCKET_RETRIES_FEATURE);
RUNTIME_CLASSES.Socket = ActorSocket;
Object.defineProperty(HandlerContext.prototype, "sockets", { value: sockets });
