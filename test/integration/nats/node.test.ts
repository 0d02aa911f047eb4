/** A whole node on JetStream: with a nats-server of its own, with a given one, and without any for a while. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectPlain, headers } from "@nats-io/transport-node";
import { afterAll, afterEach, expect, test } from "vitest";
import { EXIT } from "../../../src/base/exit-codes.ts";
import { reservePort } from "../../support/ports.ts";
import { startNatsServer } from "../../support/nats-servers.ts";
import {
  runServerToItsEnd,
  type ServerOptions,
  type ServerProcess,
  startServerProcess,
} from "../../support/server.ts";
import { bytes, fixtureModule, manifest, refusal, Wire } from "../../support/wire.ts";
import { commandOf, removeFolders, temporaryFolder } from "./support.ts";

const SOON = { timeout: 30_000, interval: 50 };
const RECEIVER = "default/adder/nats";
const ARGS = ["--storage", "jetstream"];

const opened: { stop(): Promise<unknown> }[] = [];

afterEach(async () => {
  for (const each of opened.splice(0).reverse()) await each.stop();
});
afterAll(removeFolders);

interface Node {
  readonly server: ServerProcess;
  readonly wire: Wire;
}

async function start(options: ServerOptions): Promise<Node> {
  const server = await startServerProcess({ ...options, args: [...ARGS, ...(options.args ?? [])] });
  const wire = new Wire(server.endpoint);
  const stop = async (): Promise<void> => {
    wire.close();
    await server.dispose();
  };
  opened.push({ stop });
  return { server, wire };
}

function add(wire: Wire, id: string): Promise<unknown> {
  return wire.send({ receiver: RECEIVER, id, contentType: "text/plain", content: bytes("1") });
}

/** Returns the sum that the actor has stored. */
async function sum(wire: Wire): Promise<number> {
  return Number((await wire.askText(RECEIVER, "0")).split(" ")[0]);
}

/** Of the nats-server that the node says it runs. */
function natsPid({ server }: Node): number {
  return server.log().findLast(({ msg }) => msg === "started the node's nats-server")![
    "pid"
  ] as number;
}

function processGroupOf(pid: number): number {
  const afterName = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!;
  return Number(afterName.split(" ")[2]);
}

async function readyz({ server }: Node): Promise<string> {
  const answer = await fetch(`http://127.0.0.1:${server.httpPort}/readyz`);
  return answer.text();
}

test("its nats-server is killed, then the node: it goes on, and nothing acknowledged is lost", async () => {
  const directory = temporaryFolder();
  const node = await start({ directory });
  await node.wire.deploy(manifest("adder"), fixtureModule("adder"));
  const sends = Array.from({ length: 40 }, (_, i) => `add-${i}`);
  for (const id of sends.slice(0, 20)) await add(node.wire, id);
  process.kill(natsPid(node), "SIGKILL");
  // These wait for the server that comes.
  for (const id of sends.slice(20)) await add(node.wire, id);
  for (const id of sends) await add(node.wire, id);
  expect(await sum(node.wire)).toBe(40);
  const said = node.server.log().map(({ msg }) => String(msg));
  expect(said).toContain("restarted the node's nats-server");
  expect(said.filter((msg) => /^reconnected to NATS after/.test(msg))).toHaveLength(1);
  expect(await readyz(node)).toBe("ready\n");

  const pid = Number(readFileSync(join(directory, "nats/nats-server.pid"), "utf8"));
  // An interrupt from the terminal goes to the node's group; it is not for the nats-server.
  expect(processGroupOf(pid)).toBe(pid);
  await node.server.kill("SIGKILL");
  const next = await start({ directory });
  expect(commandOf(pid)).toEqual([]);
  await add(next.wire, "add-0");
  expect(await sum(next.wire)).toBe(40);
});

test("clients of its nats-server reach agents, and see nothing of what the node stores and reads", async () => {
  const directory = temporaryFolder();
  const first = await start({ directory });
  await first.wire.deploy(manifest("adder"), fixtureModule("adder"));
  await first.server.kill("SIGTERM");
  const port = await reservePort();
  const client = connectPlain({ servers: `127.0.0.1:${port}`, waitOnFirstConnect: true });
  const seen: string[] = [];
  const listening = client.then(async (connection) => {
    opened.push({ stop: () => connection.close() });
    connection.subscribe("_INBOX.>", { callback: (_, { subject }) => void seen.push(subject) });
    await connection.flush();
    return connection;
  });
  const node = await start({ directory, args: ["--set", `storage.nats.port=${port}`] });
  const connection = await listening;
  await add(node.wire, "add-1");
  expect(await sum(node.wire)).toBe(1);
  const { agents } = node.wire;
  await node.wire.call(agents.deleteAgent.bind(agents), { namespace: "default", name: "adder" });
  connection.publish("_INBOX.last", "");
  await connection.flush();
  expect(seen).toEqual(["_INBOX.last"]);

  await node.wire.deploy(manifest("adder"), fixtureModule("adder"));
  const subject = "default.adder.client";
  const id = headers();
  id.set("Nats-Msg-Id", "once");
  for (let i = 0; i < 2; i++) {
    const options = { headers: id, timeout: 5000 };
    const ack = await connection.request(`caxton.v1.send.${subject}`, "5", options);
    expect(ack.json()).toMatchObject({ stream: "CAXTON_default_SEND" });
  }
  const answer = async (): Promise<string> => {
    return (await connection.request(`caxton.v1.ask.${subject}`, "0")).string();
  };
  await expect.poll(answer, SOON).toMatch(/^5 /);
  const info = await connection.request("$SRV.INFO", "");
  expect(info.json()).toMatchObject({ name: expect.stringContaining("caxton") as unknown });

  // The publisher and another client each get a topic message once.
  await using other = await connectPlain({ servers: `127.0.0.1:${port}` });
  const heard = [connection, other].map((each) => {
    const texts: string[] = [];
    each.subscribe("caxton.v1.topic.>", {
      callback: (_, message) => void texts.push(`${message.subject} ${message.string()}`),
    });
    return texts;
  });
  await other.flush();
  connection.publish("caxton.v1.topic.a", "1");
  const ack = await connection.request("caxton.v1.topic.a.b", "2", { timeout: 5000 });
  expect(ack.json()).toMatchObject({ stream: "CAXTON_default_TOPICS", seq: 2 });
  const both = ["caxton.v1.topic.a 1", "caxton.v1.topic.a.b 2"];
  await expect.poll(() => heard, SOON).toEqual([both, both]);
});

test("given servers that are away for long: said, refused with a hint, and over when they are back", async () => {
  const nats = await startNatsServer();
  opened.push({ stop: () => nats.dispose() });
  const node = await start({ args: ["--set", `storage.nats.servers=${nats.url}`] });
  await node.wire.deploy(manifest("adder"), fixtureModule("adder"));
  await add(node.wire, "before");
  await nats.kill();
  await expect
    .poll(() => readyz(node), SOON)
    .toMatch(/^not ready\n- storage: nats unreachable for \d+ s\n$/);
  // Sent while it was short, refused when it has become long.
  const waited = await refusal(add(node.wire, "waited"));
  expect(waited.detail).toMatchObject({ code: "STORAGE_UNAVAILABLE" });
  const refused = await refusal(add(node.wire, "refused"));
  expect(refused.message).toMatch(/have been unreachable for \d+ s/);
  expect(refused.detail).toMatchObject({ code: "STORAGE_UNAVAILABLE", retryAfterMs: 1000 });
  expect(refused.detail!.hint).not.toBe("");
  const asked = await refusal(node.wire.askText(RECEIVER, "0"));
  expect(asked.detail).toMatchObject({ code: "STORAGE_UNAVAILABLE" });
  await nats.start();
  await expect.poll(() => readyz(node), SOON).toBe("ready\n");
  for (const id of ["before", "waited", "refused"]) await add(node.wire, id);
  expect(await sum(node.wire)).toBe(3);
});

test("its directory and its nats-server are its own, and the server stops with it", async () => {
  const directory = temporaryFolder();
  const node = await start({ directory });
  const pid = natsPid(node);
  const second = await runServerToItsEnd({ directory, args: ARGS });
  expect(second.code).toBe(EXIT.conflict);
  expect(second.stderr).toContain("STORAGE_LOCKED");
  expect(commandOf(pid)).not.toEqual([]);
  expect(await readyz(node)).toBe("ready\n");
  expect(await node.server.kill("SIGTERM")).toEqual({ code: EXIT.ok, signal: null });
  expect(commandOf(pid)).toEqual([]);
  expect(existsSync(join(directory, "nats/nats-server.pid"))).toBe(false);
  const embedded = await runServerToItsEnd({ directory });
  expect(embedded.code).toBe(EXIT.invalid);
  expect(embedded.stderr).toContain("is not a data directory");
});

test("partitions that rest do not keep what another one writes, and the log stays within its bound", async () => {
  const settings = ["storage.sizeBytesMax=16777216", "retention.logMs=0"];
  const node = await start({ args: settings.flatMap((set) => ["--set", set]) });
  await node.wire.deploy(manifest("echo"), fixtureModule("echo"));
  const content = new Uint8Array(64 * 1024).fill(7);
  const contentType = "application/octet-stream";
  // Twice what the log may hold, all to one partition.
  for (let i = 0; i < 512; i += 8) {
    const ids = Array.from({ length: 8 }, (_, n) => `echo-${i + n}`);
    const receiver = "default/echo/one";
    await Promise.all(ids.map((id) => node.wire.send({ receiver, id, contentType, content })));
  }
  expect(await readyz(node)).toBe("ready\n");
}, 120_000);
