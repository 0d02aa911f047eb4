/** WebSockets on one node. rooms-faults.test.ts kills nodes. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { json } from "node:stream/consumers";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import type { connect as connectRoom } from "../../sdk/browser/caxton.ts";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { withoutOpeningMark } from "../../src/api/web/sockets/wire.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { OPERATOR_TOKEN, WITH_OPERATOR } from "../support/teams.ts";
import { until } from "../support/until.ts";
import { askRoom, deployRoom, Guest, Member, socketRoute } from "./room-agent.ts";

const ROUTES = [
  socketRoute("rooms", { sockets: { messagesPerSecond: 10_000 } }),
  socketRoute("brief", { sockets: { resumeMs: 0 } }),
  socketRoute("patient", { sockets: { resumeMs: 600_000 } }),
  socketRoute("small", { bodyBytesMax: 10, sockets: { max: 2, messagesPerSecond: 5 } }),
  socketRoute("users", { public: false, users: true }),
  socketRoute("private", { public: false }),
];
const LIMITS = { mailboxMessagesMax: 8, fuelPerMessage: 50_000_000 };
const SPEC = { http: ROUTES, attemptsMax: 1, limits: LIMITS };

let server: ServerProcess;
let client: CaxtonClient;
let proxy: TcpProxy;

const urlOf = (path: string, port: number | string = server.restPort): string =>
  `ws://127.0.0.1:${port}/agents/default/${path}`;
const proxied = (path: string): string => urlOf(path, proxy.url.split(":")[1]);
const ask = (key: string, order?: object) => askRoom(client, `default/room/${key}`, order);
const turnsOf = async (key: string) =>
  (await client.actors.getActor({ address: `default/room/${key}` })).actor!.turns;
const matching = (pattern: RegExp): unknown => expect.stringMatching(pattern);
const range = (count: number): string[] => Array.from({ length: count }, (_, i) => `say ${i}`);

/** Resolves with the events of a room when it has this many closes. */
async function afterCloses(key: string, count: number, agent = "room"): Promise<string[]> {
  const events = async () => (await askRoom(client, `default/${agent}/${key}`)).events;
  await until(
    async () => (await events()).filter((event) => event.startsWith("close")).length >= count,
  );
  return events();
}

async function refusalOf(url: string, options = {}): Promise<object> {
  const [, response] = (await once(new Guest(url, [], options).socket, "unexpected-response")) as [
    unknown,
    IncomingMessage,
  ];
  return { ...((await json(response)) as object), status: response.statusCode };
}

async function metric(name: string): Promise<number> {
  const headers = { authorization: `Bearer ${OPERATOR_TOKEN}` };
  const text = await (
    await fetch(`http://127.0.0.1:${server.httpPort}/metrics`, { headers })
  ).text();
  return Number(
    text
      .split("\n")
      .find((line) => line.startsWith(name))
      ?.split(" ")[1] ?? 0,
  );
}

beforeAll(async () => {
  server = await startServerProcess({
    sets: ["api.socketPingMs=500", "storage.sizeBytesMax=268435456"],
    env: WITH_OPERATOR,
  });
  client = connect({ endpoint: server.endpoint, token: OPERATOR_TOKEN });
  proxy = await TcpProxy.start(server.restPort);
  await deployRoom(client, "room", SPEC);
});

afterEach(() => proxy.heal());

afterAll(async () => {
  Member.closeAll();
  client.close();
  await proxy.close();
  await server.dispose();
});

describe("a room", () => {
  test("passes texts and bytes to one socket, to the others and to all", async () => {
    const member = await Member.join(urlOf("room/rooms/a"));
    const guest = await Guest.join(urlOf("room/rooms/a?x=1"), ["chat"], {
      headers: { cookie: "a=1" },
    });
    for (const sent of ["say ä\nb", "others", Uint8Array.of(10, 255), "say end"])
      void member.room.send(sent);
    await until(() => member.got.length === 4);
    expect(member.got).toEqual(['{"said":[]}', "say ä\nb", Uint8Array.of(10, 255), "say end"]);
    guest.socket.send("data");
    await until(() => guest.got.length === 5);
    expect(guest.got.slice(0, 4)).toEqual([
      '{"said":[]}',
      "say ä\nb",
      `from ${member.room.id!}`,
      "say end",
    ]);
    const url = `http://127.0.0.1:${server.restPort}/rooms/a?x=1`;
    expect(JSON.parse(guest.got[4] as string)).toEqual({ url, params: { id: "a" }, cookie: "a=1" });
    expect(guest.socket.protocol).toBe("chat");
    const { open, keys } = await ask("a");
    expect([open.length, keys]).toEqual([2, []]);
    expect(await metric('caxton_sockets{state="connected"}')).toBe(2);
    guest.socket.close(4002, "done");
    await afterCloses("a", 1);
    member.room.close();
    expect((await afterCloses("a", 2)).slice(2)).toEqual([
      matching(/ 4002 done$/),
      `close ${member.room.id!} 1000`,
    ]);
    expect(await metric('caxton_socket_closes_total{cause="client"}')).toBe(2);
  });

  test("gives a socket the broadcasts from its opening on, and none before", async () => {
    const speaker = await Member.join(urlOf("room/rooms/joining"));
    // The broadcast happens while the node follows the actor for the new socket, whose opening waits in the mailbox.
    await speaker.room.send("wait");
    await speaker.room.send("say before");
    const late = await Member.join(urlOf("room/rooms/joining"));
    await speaker.room.send("say after");
    await until(() => late.got.includes("say after"));
    expect(late.got).toEqual(['{"said":["say before"]}', "say after"]);
  });

  test("keeps an actor from the sockets of another", async () => {
    const member = await Member.join(urlOf("room/rooms/mine"));
    await ask("other", { socket: member.room.id, say: "say other" });
    await ask("mine", { say: "say mine" });
    await ask("mine", { socket: member.room.id });
    await until(() => member.got.length >= 3);
    expect(member.got.slice(1)).toEqual(["say mine", "direct"]);
  });

  test("refuses a client for whom onOpen throws, and lists no socket for it", async () => {
    const refused = { code: 4422, reason: matching(/^AGENT_REFUSED.*not for you/) };
    expect(await new Member(urlOf("room/rooms/no?refuse=now")).end()).toEqual(refused);
    expect(await refusalOf(urlOf("room/rooms/no?refuse=later"))).toMatchObject({
      status: 422,
      code: "AGENT_REFUSED",
    });
    expect(await afterCloses("no", 1)).toHaveLength(2);
    expect((await ask("no")).open).toEqual([]);
  });

  test("closes a socket for the actor after its last message, and handles none after that", async () => {
    const member = await Member.join(urlOf("room/rooms/kick"));
    for (const text of ["wait", "kick", "say too late"]) void member.room.send(text);
    expect(await member.end()).toEqual({ code: 4001, reason: "kicked" });
    expect(member.got.at(-1)).toBe("bye");
    expect((await afterCloses("kick", 1))[1]).toBe(`close ${member.room.id!} 4001 kicked`);
    expect((await ask("kick")).said).toEqual([]);
  });

  test("goes on after a message that fails, and forgets a socket whose onClose fails", async () => {
    const member = await Member.join(urlOf("room/rooms/bad"));
    void member.room.send("fail");
    await member.room.send("say on");
    member.room.close(1000, "throw");
    expect(await afterCloses("bad", 1)).toHaveLength(2);
    expect(await ask("bad")).toMatchObject({ open: [], said: ["say on"] });
    (await Member.join(urlOf("room/rooms/bad?spin"))).room.close();
    await until(async () => (await ask("bad")).open.length === 0);
  });

  test("keeps its sockets, and those in variables, over a deployment", async () => {
    await deployRoom(client, "changing", SPEC);
    const member = await Member.join(urlOf("changing/rooms/a"));
    await deployRoom(client, "changing", SPEC, "export const added = 1;");
    await askRoom(client, "default/changing/a", { kept: "kept" });
    await member.room.send("say still here");
    await until(() => member.got.length === 3);
    expect([member.got.slice(1), member.opens]).toEqual([["kept", "say still here"], 1]);

    await client.agents.suspendAgent({ namespace: "default", name: "changing" });
    expect(await member.room.send("say later")).toBe(true);
    const waiting = new Member(urlOf("changing/rooms/a"));
    await until(() => waiting.losses.length > 0);
    expect(waiting.losses[0]).toMatchObject({ code: 1013, reason: matching(/^AGENT_SUSPENDED/) });
    await client.agents.resumeAgent({ namespace: "default", name: "changing" });
    await until(() => waiting.said.length === 2 && member.got.length === 4);

    const [guest, brief] = [
      await Guest.join(urlOf("changing/rooms/a")),
      await Member.join(urlOf("changing/brief/a")),
    ];
    await deployRoom(
      client,
      "changing",
      { ...SPEC, http: [socketRoute("rooms")] },
      "export const added = 1;",
    );
    expect([(await guest.closed).code, (await brief.end()).code]).toEqual([1012, 4404]);
    await until(() => member.opens === 2);
    await afterCloses("a", 2, "changing");
    await client.agents.deleteAgent({ namespace: "default", name: "changing" });
    expect([(await member.end()).code, member.resets]).toEqual([4404, 0]);
  });

  test("mends its list of sockets after a rollback has restored an earlier state", async () => {
    await deployRoom(client, "restored", SPEC);
    const left = await Member.join(urlOf("restored/rooms/a"));
    await deployRoom(client, "restored", SPEC, "export const added = 1;");
    const later = await Member.join(urlOf("restored/rooms/a"));
    const agent = { namespace: "default", name: "restored" };
    await client.agents.suspendAgent(agent);
    left.room.close();
    // The connection's `close`, and the sweep's `close` and `forget`. The rollback undoes all three, mostly before the next sweep.
    const actor = async () =>
      (await client.actors.getActor({ address: "default/restored/a" })).actor!;
    await until(async () => (await actor()).mailboxMessages >= 3);
    await client.agents.resumeAgent(agent);
    await afterCloses("a", 1, "restored");
    await client.releases.rollBackAgent({ ...agent, restore: true });
    await until(() => later.resets === 1 && later.opens === 2);
    expect(await afterCloses("a", 1, "restored")).toContain(`close ${left.room.id!} 1006`);
    expect((await askRoom(client, "default/restored/a")).open).toEqual([later.room.id]);
  });

  test("resets its clients whenever its state is replaced, also one that is away", async () => {
    const [name, address] = ["replaced", "default/replaced/a"];
    await deployRoom(client, name, SPEC);
    const members = [
      await Member.join(urlOf("replaced/rooms/a")),
      await Member.join(proxied("replaced/rooms/a")),
    ];
    const other = await Member.join(urlOf("replaced/rooms/b"));
    let resets = 0;
    const expectAfter = async (replace: () => Promise<unknown>, said: string[]) => {
      await askRoom(client, address, { say: "say spam" });
      await until(() => members.every((each) => each.said.includes("say spam")));
      await replace();
      resets++;
      const shown = () => members.map((each) => [each.resets, each.said]);
      await expect.poll(shown).toEqual(members.map(() => [resets, said]));
    };
    await askRoom(client, address, { say: "say hello" });
    const { turns } = (await client.actors.getActor({ address })).actor!;
    const guest = await Guest.join(urlOf("replaced/rooms/a"));
    const ids = members.map(({ room }) => room.id);
    await expectAfter(
      () => client.actors.revertActor({ address, to: { point: { $case: "turn", value: turns } } }),
      ["say hello"],
    );
    expect((await guest.closed).code).toBe(4410);
    expect((await afterCloses("a", 3, name)).join()).toContain(`close ${ids[0]} 4410`);

    await deployRoom(client, name, SPEC, "export const added = 1;");
    const agent = { namespace: "default", name };
    await expectAfter(
      () => client.releases.rollBackAgent({ ...agent, restore: true }),
      ["say hello"],
    );
    await expectAfter(async () => {
      proxy.disturb({ isCut: true });
      await client.actors.resetActor({ address });
      proxy.heal();
    }, []);
    expect(other.resets).toBe(0);
    await expectAfter(() => deployRoom(client, name, SPEC, "export const added = 2;", true), []);
    await until(() => other.resets === 1);
  });

  test("lets its clients resume when a route's parameter is renamed", async () => {
    await deployRoom(client, "renamed", SPEC);
    const member = await Member.join(urlOf("renamed/rooms/a"));
    const http = [socketRoute("rooms", { path: "/{kind}/{room}", key: "{room}" })];
    await deployRoom(client, "renamed", { ...SPEC, http });
    await until(() => member.opens === 2 || member.closed !== undefined);
    expect([member.closed, member.resets]).toEqual([undefined, 0]);
  });

  test("learns of closed sockets while it is over its storage quota", async () => {
    await deployRoom(client, "full", { ...SPEC, quota: { storedBytesMax: 100_000 } });
    const member = await Member.join(urlOf("full/rooms/a"));
    await askRoom(client, "default/full/a", { put: ["large", 110_000] });
    const refusal = () => client.send("default/full/a", {}).catch((error: unknown) => error);
    await expect.poll(refusal).toMatchObject({ code: "STORAGE_QUOTA_EXCEEDED" });
    member.room.close();
    await afterCloses("a", 1, "full");
  });

  test("acknowledges no message of a socket whose actor was deleted", async () => {
    await deployRoom(client, "deleted", SPEC);
    const member = await Member.join(urlOf("deleted/rooms/a"));
    // Sends as soon as the deletion is durable, which is mostly before the next sweep.
    await client.actors.deleteActor({ address: "default/deleted/a" });
    const isAcknowledged = await member.room.send("say lost");
    await until(() => member.opens === 2);
    const { said } = await askRoom(client, "default/deleted/a");
    expect(said).toEqual(isAcknowledged ? ["say lost"] : []);
  });

  test("lets an agent send to a client, whose subscription gets the message", async () => {
    const events = client.subscribe({ address: "default/room/sender" });
    await events.opened;
    await client.send("default/room/sender", { client: true });
    await client.send("default/room/sender", { client: "client:shop" });
    const receivers: string[] = [];
    for await (const { message } of events) {
      if (message?.sender === "default/room/sender") receivers.push(message.receiver);
      if (receivers.length === 2) break;
    }
    expect(receivers).toEqual(["operator", "shop"]);
    await expect(ask("sender", { client: "shop" })).rejects.toThrow(/client:NAME/);
  });
});

describe("a lost connection", () => {
  test("is resumed without a gap or a repeat in either direction", async () => {
    const member = await Member.join(proxied("room/rooms/cut"));
    proxy.swallowAnswers();
    const sent = range(3).map((text) => member.room.send(text));
    await until(async () => (await ask("cut")).said.length === 3);
    proxy.cut();
    await ask("cut", { say: "say meanwhile" });
    sent.push(member.room.send("say last"));
    expect(await Promise.all(sent)).toEqual([true, true, true, true]);
    await until(() => member.got.includes("say last") && member.got.includes("say meanwhile"));
    const { said, events } = await ask("cut");
    expect([member.said, said.length, events.length, member.opens]).toEqual([said, 5, 1, 2]);
  });

  /** The node sends the last frame and the close into a connection that is dead. See also room-closes.test.ts. */
  async function kickUnheard(send: () => unknown): Promise<void> {
    proxy.swallowAnswers();
    send();
    await until(() => proxy.swallowed.includes("kicked"));
  }

  test("keeps the last frames and the close of its actor until the client is back", async () => {
    const member = await Member.join(proxied("room/rooms/last"));
    await kickUnheard(() => member.room.send("kick"));
    proxy.cut();
    await until(() => member.closed !== undefined || member.resets > 0);
    expect(member.got.slice(1)).toEqual(["bye"]);
    expect(member.closed).toEqual({ code: 4001, reason: "kicked" });
    expect((await afterCloses("last", 1)).slice(1)).toEqual([
      `close ${member.room.id!} 4001 kicked`,
    ]);
  });

  test("ends with its actor's close if the client does not come back", async () => {
    const member = await Member.join(proxied("room/brief/gone"));
    await kickUnheard(() => member.room.send("kick"));
    proxy.disturb({ isCut: true });
    expect((await afterCloses("gone", 1))[1]).toMatch(/ 4001 kicked$/);
  });

  test("ends with its actor's close if the actor has not marked it as closing", async () => {
    const member = await Member.join(proxied("room/patient/unmarked"));
    await kickUnheard(() => member.room.send("kick unmarked"));
    // The route would wait ten minutes for the client.
    const second = async () => (await ask("unmarked")).events[1];
    await expect.poll(second, { timeout: 20_000 }).toMatch(/ 4001 kicked$/);
    proxy.cut();
  });

  test("can't be resumed at a position after its actor's close", async () => {
    const url = urlOf("room/rooms/banned");
    const banned = Guest.hello(proxied("room/rooms/banned"), {});
    const { secret } = (await banned.greeting()).open;
    await kickUnheard(() => banned.socket.send('{"n":1}\nkick'));
    proxy.cut();
    const { at: after } = await Guest.hello(url, {}).greeting();
    await ask("banned", { say: "say secret" });
    const again = Guest.hello(url, { resume: { secret, after: withoutOpeningMark(after) } });
    await until(() => again.got.length > 0 || again.socket.readyState === again.socket.CLOSED);
    expect(again.got).toEqual([]);
    expect((await again.closed).code).toBe(4410);
    await afterCloses("banned", 1);
  });

  test("can't be resumed at a position from before its opening", async () => {
    const url = urlOf("room/rooms/newcomer");
    const member = Guest.hello(url, {});
    const after = withoutOpeningMark((await member.greeting()).at);
    await ask("newcomer", { say: "say secret" });
    await until(() => member.got.join().includes("say secret"));
    const { secret } = (await Guest.hello(url, {}).greeting()).open;
    const [random] = secret.split(".");
    for (const tried of [random, `${random}.${after}`, secret]) {
      const again = Guest.hello(url, { resume: { secret: tried, after } });
      await until(() => again.got.length > 0 || again.socket.readyState === again.socket.CLOSED);
      expect(again.got).toEqual([]);
      expect((await again.closed).code).toBe(4410);
    }
  });

  test("gets no broadcast from before its opening if it is resumed without the mark", async () => {
    const url = urlOf("room/rooms/unmarking");
    const speaker = await Member.join(url);
    // The broadcast follows the new socket's position, and precedes its opening, which waits in the mailbox.
    await speaker.room.send("wait");
    await speaker.room.send("say before");
    const { open, at } = await Guest.hello(url, {}).greeting();
    const again = Guest.hello(url, {
      resume: { secret: open.secret, after: withoutOpeningMark(at) },
    });
    await again.greeting();
    await speaker.room.send("say after");
    await until(() => again.got.join().includes("say after"));
    expect(again.got.join()).not.toContain("\nsay before");
  });

  test("is resumed on its node without a turn, and pings cause none", async () => {
    const member = await Member.join(proxied("room/rooms/asleep"));
    const turns = await turnsOf("asleep");
    proxy.cut();
    await until(() => member.opens === 2);
    const other = Guest.hello(urlOf("room/rooms/beside"), {});
    await until(
      () => other.got.filter((frame) => /^{"at":"[^"]+"}$/.test(frame as string)).length >= 2,
    );
    expect([await turnsOf("asleep"), member.opens]).toEqual([turns, 2]);
  });

  test("is noticed by both sides if it is silent, and begins again after the time to resume", async () => {
    const member = await Member.join(proxied("room/brief/silent"));
    const first = member.room.id!;
    proxy.disturb({ held: ["requests", "answers"] });
    const unsure = member.room.send("say unsure");
    expect((await afterCloses("silent", 1))[1]).toBe(`close ${first} 1006`);
    await until(() => member.losses.length > 0);
    const queued = member.room.send("say queued");
    proxy.heal();
    expect([await unsure, await queued, member.resets]).toEqual([false, true, 1]);
    expect(await ask("silent")).toMatchObject({ said: ["say queued"], open: [member.room.id] });
  });

  test("can't be resumed with the socket's id, for another actor, or at a made-up position", async () => {
    const owner = Guest.hello(urlOf("room/rooms/owned"), {});
    const { open, at: after } = await owner.greeting();
    const attempt = (key: string, resume: object) =>
      Guest.hello(urlOf(`room/rooms/${key}`), { resume }).closed;
    const expired = { code: 4410, reason: matching(/^SOCKET_EXPIRED/) };
    expect(await attempt("owned", { secret: open.id, after })).toEqual(expired);
    expect(await attempt("foreign", { secret: open.secret, after })).toEqual(expired);
    expect(owner.socket.readyState).toBe(owner.socket.OPEN);
    expect(await attempt("owned", { secret: open.secret, after: "made-up" })).toEqual(expired);
    expect(await afterCloses("owned", 1)).toHaveLength(2);
    expect((await attempt("owned", { secret: 1 })).code).toBe(4400);
  });
});

describe("a client", () => {
  test("keeps the order of its messages while the mailbox is full, also if it closes at once", async () => {
    const guest = await Guest.join(urlOf("room/rooms/flood"));
    for (const text of ["wait", ...range(40)]) guest.socket.send(text);
    guest.socket.close();
    const member = await Member.join(urlOf("room/rooms/flood"));
    await until(() => member.said.length === 40);
    expect(member.said).toEqual(range(40));
  });

  test("has to wait beyond its rate, and is closed at a frame that is too large or malformed", async () => {
    const guest = await Guest.join(urlOf("room/small/a1"));
    const member = await Member.join(urlOf("room/small/a2"));
    expect(await refusalOf(urlOf("room/small/a3"))).toMatchObject({
      status: 429,
      detail: matching(/sockets.max/),
    });
    expect(() => member.room.send("say 1234567")).toThrow(/11 bytes/);
    const beganMs = performance.now();
    for (const text of range(100)) void member.room.send(text);
    await until(() => member.said.length >= 10);
    // A slow machine can only lower the count.
    expect(member.said.length).toBeLessThan(7 + (5 * (performance.now() - beganMs)) / 1000);
    member.room.close();
    guest.socket.send("say 1234567");
    expect((await guest.closed).code).toBe(1009);
    const malformed = Guest.hello(urlOf("room/rooms/malformed"), {});
    await malformed.greeting();
    malformed.socket.send("say without a head");
    expect((await malformed.closed).code).toBe(1002);
  });

  test("is disconnected if it does not read, while the others get everything", async () => {
    const [slow, quick] = [
      await Guest.join(urlOf("room/rooms/slow")),
      await Member.join(urlOf("room/rooms/slow")),
    ];
    slow.socket.pause();
    // Unasked pongs keep the connection from counting as lost.
    const alive = setInterval(() => slow.socket.pong(), 50);
    let sent = 0;
    while (sent < 200 && (await ask("slow", { bytes: 200_000 })).open.length === 2) sent++;
    clearInterval(alive);
    expect((await ask("slow")).events.at(-1)).toMatch(/1013 SUBSCRIBER_TOO_SLOW.*unreadBytesMax/);
    await until(() => quick.got.length === sent + 2);
    expect(quick.opens).toBe(1);
    slow.socket.terminate();
  });

  test("gets pings between large frames, by which a slow reader shows that it lives", async () => {
    const guest = await Guest.join(urlOf("room/rooms/slow"));
    const pingedAfter = new Set<number>();
    guest.socket.on("ping", () => pingedAfter.add(guest.got.length));
    for (let i = 0; i < 4; i++) await ask("slow", { bytes: 40_000 });
    await expect.poll(() => [2, 3, 4, 5].every((count) => pingedAfter.has(count))).toBe(true);
  });

  test("gets a clear answer at the wrong kind of route, and from a foreign page", async () => {
    const plain = await fetch(urlOf("room/rooms/a").replace("ws", "http"));
    expect([plain.status, plain.headers.get("upgrade")]).toEqual([426, "websocket"]);
    expect(await plain.json()).toMatchObject({ code: "WEBSOCKET_EXPECTED" });
    expect(await refusalOf(urlOf("room/none"))).toMatchObject({
      status: 404,
      detail: matching(/websocket: true/),
    });
    expect(await refusalOf(urlOf("room/rooms/a"), { origin: "https://example.org" })).toMatchObject(
      { status: 403 },
    );
    const headers = { connection: "upgrade", upgrade: "h2c" };
    const [script] = (await once(
      request({
        host: "127.0.0.1",
        port: server.restPort,
        path: "/agents/caxton.js",
        headers,
      }).end(),
      "response",
    )) as [IncomingMessage];
    const code = Buffer.concat(await script.toArray()).toString("base64");
    const served = (await import(`data:text/javascript;base64,${code}`)) as {
      connect: typeof connectRoom;
    };
    const room = served.connect(urlOf("room/rooms/served"));
    expect(await room.send("say hello")).toBe(true);
    room.close();
  });

  test("fetches a new token when its token expires, and keeps its socket", async () => {
    const tokenFor = async (user: string, lifetimeMs = 60_000) =>
      (await client.tokens.createUserToken({ address: "default/room/u", user, lifetimeMs })).secret;
    let tokens = 0;
    const member = await Member.join(urlOf("room/users/u"), {
      token: () => tokenFor("ann", ++tokens === 1 ? 1500 : 60_000),
    });
    await until(() => member.opens === 2);
    expect([member.losses[0]!.code, member.resets, tokens]).toEqual([4401, 0, 2]);
    await member.room.send("data");
    await until(() => member.got.length === 2);
    expect(JSON.parse(member.got[1] as string)).toMatchObject({ user: "ann" });
    expect((await new Member(urlOf("room/users/u")).end()).code).toBe(4401);
    expect(
      (await new Member(urlOf("room/users/v"), { token: await tokenFor("ann") }).end()).code,
    ).toBe(4403);
    const { open, at: after } = await Guest.hello(urlOf("room/users/u"), {
      token: await tokenFor("ann"),
    }).greeting();
    const other = Guest.hello(urlOf("room/users/u"), {
      token: await tokenFor("bob"),
      resume: { secret: open.secret, after },
    });
    expect((await other.closed).code).toBe(4410);
  });

  test("is closed when its token of the node is revoked", async () => {
    expect(await refusalOf(urlOf("room/private/p"))).toMatchObject({ status: 401 });
    const { secret } = await client.tokens.createToken({ name: "page" });
    const member = await Member.join(urlOf("room/private/p"), { token: secret });
    await client.tokens.revokeToken({ name: "page" });
    expect((await member.end()).code).toBe(4401);
  });
});

test("refuses a manifest whose WebSockets can't work", async () => {
  const http = [socketRoute("a", { method: "POST", idHeader: "x" }), { path: "/b", sockets: {} }];
  const places = ["0.method", "0.idHeader", "0.websocket", "1.sockets"];
  await expect(
    deployRoom(client, "wrong", { http, durability: "ephemeral" }),
  ).rejects.toMatchObject({
    findings: places.map((place) => ({ at: `spec.http.${place}` })),
  });
});

test("an operator cancels the handler of a socket's message, and the socket goes on", async () => {
  const address = "default/room/cancelled";
  const member = new Member(urlOf("room/rooms/cancelled"));
  await member.room.send("hang");
  await member.room.send("say next");
  const handler = async () =>
    (await client.actors.getActor({ address })).waits.find(
      ({ kind }) => kind === "WAIT_KIND_HANDLER",
    );
  await expect.poll(handler).toBeDefined();
  const { messageId: id, name: sender } = (await handler())!;
  await client.messages.cancelMessage({ receiver: address, id, sender });
  await expect.poll(() => member.got).toContain("say next");
  expect([member.opens, member.closed]).toEqual([1, undefined]);
});
