/** WebSockets while nodes are killed and stopped. */
import { rmSync } from "node:fs";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import { TestCluster } from "../support/cluster.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { until } from "../support/until.ts";
import { askRoom, deployRoom, Guest, Member, socketRoute } from "./room-agent.ts";

const ACTOR = "default/room/a";
const PARTITIONS = 4;
const UNANSWERED_MAX = 24;
const PINGS = "api.socketPingMs=3000";
/** The browser client needs 7.5 s to notice a silent connection with these pings, and pauses up to 5 s between attempts. */
const SOCKETS = { sockets: { resumeMs: 20_000 } };

const urlOf = (port: number | string, path = "room/rooms/a"): string =>
  `ws://127.0.0.1:${port}/agents/default/${path}`;

afterEach(() => Member.closeAll());

function clientOf({ endpoint }: ServerProcess): CaxtonClient {
  const client = connect({ endpoint });
  onTestFinished(() => client.close());
  return client;
}

async function start(sets: readonly string[], before?: ServerProcess): Promise<ServerProcess> {
  const port = `api.rest.port=${before?.restPort ?? 0}`;
  const server = await startServerProcess({
    sets: [...sets, port],
    ...(before && { directory: before.directory }),
  });
  onTestFinished(async () => {
    await server.dispose();
    rmSync(server.directory, { recursive: true, force: true });
  });
  return server;
}

async function closesOf(client: CaxtonClient, actor = ACTOR): Promise<string[]> {
  return (await askRoom(client, actor)).events.filter((event) => event.startsWith("close"));
}

test("one node keeps its sockets over a kill and a stop, and closes those that don't come back once", async () => {
  const first = await start([PINGS, "cluster.versionMax=4"]);
  const spec = { http: [socketRoute("rooms", SOCKETS)] };
  // Nodes of the previous release could neither serve such a route, nor replay such a send.
  await expect(deployRoom(clientOf(first), "room", spec)).rejects.toMatchObject({
    code: "CLUSTER_VERSION_TOO_OLD",
  });
  await deployRoom(clientOf(first), "room", { attemptsMax: 1 });
  await expect(askRoom(clientOf(first), ACTOR, { client: true })).rejects.toThrow(
    /deploy a new version/,
  );
  await first.kill("SIGKILL");

  const second = await start([PINGS], first);
  await deployRoom(clientOf(second), "room", spec);
  const url = urlOf(second.restPort);
  const [member, killed] = [await Member.join(url), await Guest.join(url)];
  await member.room.send("say before the kill");
  await second.kill("SIGKILL");
  expect((await killed.closed).code).toBe(1006);
  const sent = member.room.send("say during the kill");

  const third = await start([PINGS], second);
  expect(await sent).toBe(true);
  const client = clientOf(third);
  await until(async () => (await closesOf(client)).length > 0);
  const stopped = await Guest.join(url);
  expect(await third.kill("SIGTERM")).toEqual({ code: 0, signal: null });
  expect([(await stopped.closed).code, member.losses.some(({ code }) => code === 1012)]).toEqual([
    1012,
    true,
  ]);

  const fourth = clientOf(await start([PINGS], third));
  await member.room.send("say after the stop");
  await until(() => member.said.length === 3);
  expect((await closesOf(fourth)).map((event) => event.split(" ")[2])).toEqual(["1006", "1012"]);
  expect(await askRoom(fourth, ACTOR)).toMatchObject({ said: member.said, open: [member.room.id] });
  expect(member.resets).toBe(0);
});

test("a client begins again when the log no longer has what it has missed", async () => {
  const server = await start(["retention.logMs=0", "snapshots.logBytesMax=65536"]);
  const client = clientOf(server);
  await deployRoom(client, "room", { http: [socketRoute("rooms")] });
  const proxy = await TcpProxy.start(server.restPort);
  onTestFinished(() => proxy.close());
  const member = await Member.join(urlOf(proxy.url.split(":")[1]!));
  const first = member.room.id!;
  const { at: after, open } = await Guest.hello(urlOf(server.restPort), {}).greeting();
  proxy.disturb({ isCut: true });
  await askRoom(client, ACTOR, { say: "say missed" });
  // A second socket from the same moment shows when the log is trimmed.
  await until(async () => {
    for (let i = 0; i < 8; i++) await askRoom(client, ACTOR, { bytes: 200_000 });
    const probe = Guest.hello(urlOf(server.restPort), { resume: { secret: open.secret, after } });
    await until(() => probe.got.length > 1 || probe.socket.readyState === probe.socket.CLOSED);
    probe.socket.terminate();
    return (await probe.closed).code === 4410;
  });
  proxy.heal();
  await until(() => member.resets === 1 && member.said.length === 1);
  await until(async () => (await closesOf(client)).length === 2);
  expect((await closesOf(client))[1]).toContain(`${first} 4410 RESUME_TOKEN_EXPIRED`);
  expect((await askRoom(client, ACTOR)).open).toEqual([member.room.id]);
});

test("three nodes lose and repeat no message while the room's node is killed and another one stops", async () => {
  const cluster = await TestCluster.start(["a", "b", "c"], [PINGS]);
  onTestFinished(() => cluster.dispose());
  const admin = clientOf(cluster.node("a").server);
  await deployRoom(admin, "room", { http: [socketRoute("rooms", SOCKETS)] });
  const { partitions } = (await admin.cluster.getCluster({})).cluster!;
  const { owner } = partitions[partitionOfReceiver(ACTOR, PARTITIONS)]!;
  const [second, third] = [...cluster.nodes.keys()].filter((id) => id !== owner) as [
    string,
    string,
  ];
  for (const id of cluster.nodes.keys())
    await clientOf(cluster.node(id).server).agents.getAgent({ namespace: "default", name: "room" });
  const urls = [owner, second, third].map((id) => urlOf(cluster.node(id).server.restPort));
  const members = await Promise.all(
    urls.map((_, i) => Member.join([...urls.slice(i), ...urls.slice(0, i)])),
  );
  await Guest.join(urls[0]!);
  const plain = await Guest.join(urls[2]!);
  // The node that this client leaves lives on, and reports the end of its connection later.
  const proxy = await TcpProxy.start(cluster.node(third).server.restPort);
  onTestFinished(() => proxy.close());
  const mover = await Member.join([urlOf(proxy.url.split(":")[1]!), urls[1]!, urls[0]!, urls[2]!]);
  proxy.disturb({ isCut: true });
  await until(() => mover.opens === 2);
  members.push(mover);

  const sent = members.map((): string[] => []);
  const acknowledged: Promise<boolean>[] = [];
  let unanswered = 0;
  const speaking = setInterval(() => {
    // A busy machine would fall behind further and further.
    if (unanswered >= UNANSWERED_MAX) return;
    for (const [i, texts] of sent.entries()) {
      texts.push(`say ${i} ${texts.length}`);
      unanswered++;
      acknowledged.push(members[i]!.room.send(texts.at(-1)).finally(() => unanswered--));
    }
  }, 40);
  onTestFinished(() => clearInterval(speaking));
  const progress = async (): Promise<void> => {
    const count = acknowledged.length;
    await until(() => acknowledged.length > count + 15);
    await Promise.all([...acknowledged]);
  };
  await progress();
  const directory = await cluster.stop(owner, "SIGKILL");
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  await progress();
  await cluster.add(owner, directory);
  const stopped = await cluster.stop(second, "SIGTERM");
  rmSync(stopped, { recursive: true, force: true });
  await progress();
  clearInterval(speaking);
  expect(new Set(await Promise.all(acknowledged))).toEqual(new Set([true]));

  const client = clientOf(cluster.node(third).server);
  await until(async () => (await closesOf(client)).length > 0);
  await until(() => members.every(({ said }) => said.length >= acknowledged.length));
  const { said, open, events } = await askRoom(client, ACTOR);
  expect(sent.map((_, i) => said.filter((text) => text.startsWith(`say ${i} `)))).toEqual(sent);
  expect(members.map((member) => [member.said, member.resets])).toEqual(
    members.map(() => [said, 0]),
  );
  await until(() => plain.got.length > said.length);
  expect(plain.got.slice(1)).toEqual(said);
  expect([open.length, events.slice(6)]).toEqual([5, [expect.stringMatching(/^close \S+ 1006$/)]]);
}, 240_000);
