/** Messages of WebSockets that fail: their repeats, and the retries of their dead letters. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { until } from "../support/until.ts";
import { askRoom, deployRoom, Guest, Member, socketRoute } from "./room-agent.ts";

const SPEC = { http: [socketRoute("rooms")], attemptsMax: 1 };

let server: ServerProcess;
let client: CaxtonClient;

const urlOf = (path: string) => `ws://127.0.0.1:${server.restPort}/agents/default/${path}`;
const ask = (key: string, order?: object) => askRoom(client, `default/room/${key}`, order);

const lettersOf = async (key: string, agent = "room") =>
  (await client.deadLetters.listDeadLetters({})).deadLetters.filter(
    ({ message }) => message!.receiver === `default/${agent}/${key}`,
  );

async function deployCode(name: string, code: string) {
  const manifest = JSON.stringify({
    apiVersion: "caxton/v1",
    kind: "Agent",
    metadata: { name },
    spec: SPEC,
  });
  const value = { language: "typescript", files: { "index.ts": code } };
  await client.deploy({ manifest, source: { $case: "bundle", value } });
}

beforeAll(async () => {
  server = await startServerProcess({});
  client = connect({ endpoint: server.endpoint });
  await deployRoom(client, "room", SPEC);
});

afterAll(async () => {
  Member.closeAll();
  client.close();
  await server.dispose();
});

describe("the repeat of a message", () => {
  test.each([
    ["bid", 0],
    ["order", 1],
  ])("is dropped also if the first turn was undone: %s", async (key, letters) => {
    const proxy = await TcpProxy.start(server.restPort);
    onTestFinished(() => proxy.close());
    const member = await Member.join(`ws://${proxy.url}/agents/default/room/rooms/${key}`);
    proxy.swallowAnswers();
    const sent = member.room.send(key);
    await until(() => proxy.swallowed.includes('{"ack":1}'));
    proxy.disturb({ isCut: true });
    await ask(key, { put: ["fixed", 1] });
    proxy.heal();
    expect([await sent, await member.room.send("say next")]).toEqual([true, true]);
    expect((await ask(key)).said).toEqual(["say next"]);
    expect([(await lettersOf(key)).length, member.resets]).toEqual([letters, 0]);
  });

  test("is dropped by the SDK if the partition lacks its number, as in earlier releases", async () => {
    const guest = Guest.hello(urlOf("room/rooms/relist"), {});
    await guest.greeting();
    for (const [i, frame] of ['{"n":1}\nrelist', '{"n":1}\nrelist', '{"n":2}\nsay'].entries()) {
      guest.socket.send(frame);
      await until(() => guest.got.filter((each) => each.includes('"ack"')).length > i);
      await ask("relist");
    }
    expect((await ask("relist")).said).toEqual(["relist", "say"]);
  });
});

describe("a dead letter of a socket", () => {
  async function fail(key: string, text: string) {
    const member = await Member.join(urlOf(`room/rooms/${key}`));
    await member.room.send(text);
    await until(async () => (await lettersOf(key)).length === 1);
    await ask(key, { put: ["fixed", 1] });
    const { id } = (await lettersOf(key))[0]!;
    return { room: member.room, retry: () => client.deadLetters.retryDeadLetter({ id }) };
  }

  test.each(["order", "order late"])("runs once when it is retried: %s", async (text) => {
    const key = `retry-${text.length}`;
    await (await fail(key, text)).retry();
    expect([(await ask(key)).said, await lettersOf(key)]).toEqual([[text], []]);
  });

  test("stays if its retry would be dropped", async () => {
    const { room, retry } = await fail("overtaken", "order late");
    const expectRefusal = async (why: RegExp) => {
      await expect(retry()).rejects.toMatchObject({
        code: "SOCKET_EXPIRED",
        message: expect.stringMatching(why) as unknown,
      });
      expect(await lettersOf("overtaken")).toHaveLength(1);
    };
    const agent = { namespace: "default", name: "room" };
    await client.agents.suspendAgent(agent);
    try {
      await room.send("say later");
      await expectRefusal(/in the mailbox/);
    } finally {
      await client.agents.resumeAgent(agent);
    }
    await ask("overtaken");
    await expectRefusal(/a later message/);
    room.close();
    await until(async () => (await ask("overtaken")).open.length === 0);
    await expectRefusal(/is closed/);
  });

  test("is made of an acknowledged message whose socket the actor has lost meanwhile", async () => {
    const code = `export function onOpen(socket) { socket.send("open"); }
    export function onSocketMessage(socket, message, ctx) {
      ctx.state.delete("caxton.socket." + socket.id);
    }`;
    await deployCode("losing", code);
    const { room } = await Member.join(urlOf("losing/rooms/a"));
    const agent = { namespace: "default", name: "losing" };
    await client.agents.suspendAgent(agent);
    expect([await room.send("first"), await room.send("second")]).toEqual([true, true]);
    await client.agents.resumeAgent(agent);
    const contents = async () =>
      (await lettersOf("a", "losing")).map(({ message }) =>
        Buffer.from(message!.content).toString(),
      );
    await expect.poll(contents).toEqual(["second"]);
  });

  test("stays if the agent stores numbers without ids, as earlier SDKs do", async () => {
    const code = `export async function onMessage({ headers }, ctx) {
      const number = Number(headers["http-socket-number"] ?? 0);
      ctx.state.put("caxton." + "socket." + headers["http-socket"], { holder: headers["http-socket-holder"], number });
      if (number === 0) return ctx.reply("", { headers: { "http-status": "101" } });
      await ctx.sleep(1);
      throw new Error("bug");
    }`;
    await deployCode("early", code);
    await new Member(urlOf("early/rooms/a")).room.send("order");
    await until(async () => (await lettersOf("a", "early")).length === 1);
    const { id } = (await lettersOf("a", "early"))[0]!;
    await expect(client.deadLetters.retryDeadLetter({ id })).rejects.toThrow(/as a duplicate/);
  });
});
