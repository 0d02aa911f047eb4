/** The WebSockets of a room that destroys itself or is deleted. */
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { until } from "../support/until.ts";
import { askRoom, deployRoom, Guest, Member, socketRoute } from "./room-agent.ts";

const SPEC = { http: [socketRoute("rooms", { sockets: { resumeMs: 600_000 } })] };
const KICKED = { code: 4001, reason: "kicked" };

let server: ServerProcess;
let client: CaxtonClient;
let proxy: TcpProxy;

beforeAll(async () => {
  server = await startServerProcess({});
  client = connect({ endpoint: server.endpoint });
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

const urlOf = (key: string, agent = "room", port: number | string = server.restPort): string =>
  `ws://127.0.0.1:${port}/agents/default/${agent}/rooms/${key}`;
const ask = (key: string, order?: object) => askRoom(client, `default/room/${key}`, order);
const exists = async (keyPrefix: string) =>
  (await client.actors.listActors({ namespace: "default", agent: "room", keyPrefix })).actors
    .length > 0;
const socketsOf = async (key: string) =>
  (await client.actors.getActor({ address: `default/room/${key}` })).actor!.stateKeys;
const whileSuspended = async (work: () => Promise<unknown>) => {
  await client.agents.suspendAgent({ namespace: "default", name: "room" });
  await work();
  await client.agents.resumeAgent({ namespace: "default", name: "room" });
};

test.for(["actor", "agent"])(
  "a socket gets no broadcast of the next actor after its %s is deleted",
  async (kind) => {
    await deployRoom(client, kind, SPEC);
    const address = `default/${kind}/a`;
    const guest = await Guest.join(urlOf("a", kind));
    if (kind === "actor") await client.actors.deleteActor({ address });
    else await client.agents.deleteAgent({ namespace: "default", name: kind });
    await deployRoom(client, kind, SPEC);
    await askRoom(client, address, { say: "say secret" });
    // The periodic check of sockets may come first.
    expect([kind === "actor" ? 4410 : 4404, 1012]).toContain((await guest.closed).code);
    expect(guest.got).toHaveLength(1);
  },
);

test.for([false, true])(
  "a client that is away gets the last frames of a destroyed actor; its key is used again: %s",
  async (isReused) => {
    const key = `last-${isReused}`;
    const member = await Member.join(urlOf(key, "room", proxy.url.split(":")[1]));
    proxy.swallowAnswers();
    void member.room.send("kick destroy");
    await until(() => proxy.swallowed.includes("kicked"));
    if (isReused) expect(await ask(key)).toMatchObject({ events: [], open: [] });
    proxy.cut();
    await until(() => member.closed !== undefined || member.resets > 0);
    expect([member.got.slice(1), member.closed]).toEqual([["bye"], KICKED]);
    await until(async () => (isReused ? (await socketsOf(key)) === 0 : !(await exists(key))));
    if (isReused) expect((await ask(key)).events).toEqual([]);
  },
);

test("an acknowledged message behind a destroy reaches the new actor", async () => {
  const [sender, other] = [await Member.join(urlOf("next")), await Guest.join(urlOf("next"))];
  await ask("next", { say: "say old" });
  await whileSuspended(async () => {
    expect([await sender.room.send("destroy"), await sender.room.send("say new")]).toEqual([
      true,
      true,
    ]);
  });
  expect([4410, 1012]).toContain((await other.closed).code);
  await until(() => sender.resets > 0 && sender.opens > 1);
  await until(async () => (await socketsOf("next")) === 1);
  expect(await ask("next")).toMatchObject({
    said: ["say new"],
    events: [`open ${sender.room.id!}`],
  });
  expect((await client.deadLetters.listDeadLetters({})).deadLetters).toEqual([]);
});

test("the messages of a closed socket create no new actor", async () => {
  const member = await Member.join(urlOf("dropped"));
  await whileSuspended(async () => {
    for (const text of ["kick destroy", "say late"]) await member.room.send(text);
  });
  expect(await member.end()).toEqual(KICKED);
  await until(async () => !(await exists("dropped")));
  expect((await client.deadLetters.listDeadLetters({})).deadLetters).toEqual([]);
});
