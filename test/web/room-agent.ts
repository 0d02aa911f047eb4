/** A room for the tests of WebSockets, and clients that record what they get. */
import { once } from "node:events";
import { WebSocket as PlainSocket } from "ws";
import { type Close, connect, type Room, type RoomOptions } from "../../sdk/browser/caxton.ts";
import { splitAgent } from "../../src/actors/message/address.ts";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { until } from "../support/until.ts";

/** `said` has every text that began with "say". A new socket gets it whole, and later texts one by one. */
const CODE = `
import { TerminalError } from "caxton";
const said = [], events = [], kept = [];
export async function onOpen(socket, ctx) {
  const { url, params, headers } = socket.request;
  if (url.includes("refuse=now")) throw new TerminalError("not for you");
  socket.setData({ url, params, cookie: headers.cookie, user: socket.user });
  events.push("open " + socket.id);
  if (url.includes("refuse=later")) { await ctx.sleep(1); throw new TerminalError("too late"); }
  kept.push(socket);
  socket.send({ said });
}
export async function onSocketMessage(socket, message, ctx) {
  const { text } = message;
  if (message.contentType === "application/octet-stream") socket.send(message.content);
  else if (text.startsWith("say")) { said.push(text); ctx.sockets.broadcast(text); }
  else if (text === "others") ctx.sockets.broadcast("from " + socket.id, { except: socket });
  else if (text === "data") socket.send(socket.data);
  else if (text === "kick unmarked") {
    const key = "caxton." + "socket." + socket.id, entry = ctx.state.getText(key);
    socket.close(4001, "kicked");
    ctx.state.put(key, entry);
  }
  else if (text === "kick") { socket.send("bye"); socket.close(4001, "kicked"); }
  else if (text === "kick destroy") { socket.send("bye"); socket.close(4001, "kicked"); ctx.destroy(); }
  else if (text === "destroy") ctx.destroy();
  else if (text === "hang") await ctx.sleep(600_000);
  else if (text === "wait") await ctx.sleep(300);
  else if (text.startsWith("order")) {
    if (text.endsWith("late")) await ctx.sleep(1);
    if (!ctx.state.get("fixed")) throw new Error("bug");
    said.push(text);
  }
  else if (text === "relist") {
    const key = "caxton.socket." + socket.id, entry = ctx.state.get(key);
    ctx.state.delete(key);
    ctx.state.put(key, entry);
    said.push(text);
  }
  else if (text === "bid") {
    if (!ctx.state.get("fixed")) throw new TerminalError("too early");
    said.push(text);
  }
  else if (text === "fail") throw new Error("bad message");
}
export function onClose(socket, { code, reason }) {
  events.push(["close", socket.id, code, reason].join(" ").trim());
  if (reason === "throw") throw new Error("bad close");
  while (socket.data.url.includes("spin"));
}
export function onMessage(message, ctx) {
  const { say, bytes, kept: toKept, socket, client, put } = message.json();
  if (put) ctx.state.put(put[0], "x".repeat(put[1]));
  if (say) { said.push(say); ctx.sockets.broadcast(say); }
  if (bytes) ctx.sockets.broadcast(new Uint8Array(bytes));
  if (toKept) for (const each of kept) each.send(toKept);
  if (socket) ctx.send("socket:" + socket, "direct");
  if (client) ctx.send(client === true ? message.sender : client, "answer");
  return { said, events, open: ctx.sockets.list().map(({ id }) => id), keys: ctx.state.list() };
}`;

export interface RoomState {
  readonly said: string[];
  readonly events: string[];
  readonly open: string[];
  readonly keys: string[];
}

export function socketRoute(name: string, more: object = {}): object {
  const route = { method: "GET", path: `/${name}/{id}`, key: "{id}", websocket: true };
  return { ...route, public: true, requestsMax: 1000, ...more };
}

export function deployRoom(
  client: CaxtonClient,
  name: string,
  spec: object,
  addedCode = "",
  resetMemory = false,
) {
  const manifest = JSON.stringify({
    apiVersion: "caxton/v1",
    kind: "Agent",
    metadata: name.includes("/") ? splitAgent(name) : { name },
    spec,
  });
  const value = { language: "typescript", files: { "index.ts": CODE + addedCode } };
  return client.deploy({ manifest, resetMemory, source: { $case: "bundle", value } });
}

export async function askRoom(
  client: CaxtonClient,
  address: string,
  order: object = {},
): Promise<RoomState> {
  const { message } = await client.ask(address, order);
  return JSON.parse(Buffer.from(message.content).toString()) as RoomState;
}

/** A client of the subprotocol. */
export class Member {
  static readonly #all: Member[] = [];
  readonly room: Room;
  readonly got: (string | Uint8Array)[] = [];
  readonly losses: Close[] = [];
  opens = 0;
  resets = 0;
  closed: Close | undefined;

  constructor(urls: string | string[], options: RoomOptions = {}) {
    this.room = connect(urls, {
      onopen: () => this.opens++,
      onmessage: (data) => this.got.push(data),
      onreconnecting: (why) => this.losses.push(why),
      onreset: () => this.resets++,
      onclose: (how) => (this.closed = how),
      ...options,
    });
    Member.#all.push(this);
  }

  static closeAll(): void {
    for (const { room } of Member.#all.splice(0)) room.close();
  }

  static async join(urls: string | string[], options?: RoomOptions): Promise<Member> {
    const member = new Member(urls, options);
    await until(() => member.got.length > 0 || member.closed !== undefined);
    if (member.closed !== undefined) throw new Error(member.closed.reason);
    return member;
  }

  /** The room's texts as a page would show them: the newest whole list, and what came after it. */
  get said(): string[] {
    const texts = this.got.filter((data) => typeof data === "string");
    const at = texts.findLastIndex((text) => text.startsWith('{"said"'));
    if (at < 0) return [];
    const { said } = JSON.parse(texts[at]!) as RoomState;
    return [...said, ...texts.slice(at).filter((text) => text.startsWith("say"))];
  }

  async end(): Promise<Close> {
    await until(() => this.closed !== undefined);
    return this.closed!;
  }
}

/** A plain WebSocket client. */
export class Guest {
  readonly socket: PlainSocket;
  readonly got: (string | Buffer)[] = [];
  readonly closed: Promise<Close>;

  constructor(url: string, protocols: string[] = [], options: PlainSocket.ClientOptions = {}) {
    this.socket = new PlainSocket(url, protocols, options).on("error", () => undefined);
    this.socket.on("message", (data: Buffer, isBinary) =>
      this.got.push(isBinary ? data : data.toString()),
    );
    this.closed = new Promise((resolve) => {
      this.socket.on("close", (code, reason) => resolve({ code, reason: reason.toString() }));
    });
  }

  static async join(...given: ConstructorParameters<typeof Guest>): Promise<Guest> {
    const guest = new Guest(...given);
    await once(guest.socket, "message");
    return guest;
  }

  /** Connects with the subprotocol, without the browser client. */
  static hello(url: string, hello: object): Guest {
    const text = Buffer.from(JSON.stringify(hello)).toString("base64url");
    return new Guest(url, ["caxton.v1", `caxton.hello.${text}`]);
  }

  async greeting(): Promise<{ open: { id: string; secret: string }; at: string }> {
    await until(() => this.got.length > 0);
    return JSON.parse(this.got[0] as string) as Awaited<ReturnType<Guest["greeting"]>>;
  }
}
