/** Closes of WebSockets while the node can't read the sockets' keys. The node runs in this process, so that its reads can fail. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { ActorAdmin } from "../../src/control/actors/actor-admin.ts";
import { HeldSocket } from "../../src/api/web/sockets/held-socket.ts";
import { SocketIntake } from "../../src/api/web/sockets/socket-intake.ts";
import { LiveConfig } from "../../src/base/config/live-config.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import { createLogger } from "../../src/base/log/log.ts";
import { type RunningServer, startServer } from "../../src/node/server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { until } from "../support/until.ts";
import { askRoom, deployRoom, Guest, socketRoute } from "./room-agent.ts";

const [TRY_AGAIN, EXPIRED] = [1013, 4410];
const KICKED = { code: 4001, reason: "kicked" };
const folder = mkdtempSync(join(tmpdir(), "caxton-room-closes-"));

let server: RunningServer;
let client: CaxtonClient;
let proxy: TcpProxy;

async function start(): Promise<void> {
  const sets = ["grpc", "http", "rest"].map((name) => `api.${name}.port=0`);
  sets.push("workers.count=1", "partitions.count=1", "api.console.enabled=false");
  sets.push("api.socketPingMs=500", "log.level=error", `storage.directory=${folder}`);
  const live = new LiveConfig({ sets });
  server = await startServer(live, createLogger(live.current.log));
  client = connect({ endpoint: `127.0.0.1:${server.grpcPort}` });
  proxy = await TcpProxy.start(server.restPort);
}

async function stop(): Promise<void> {
  client.close();
  await proxy.close();
  await server.stop();
}

async function restart(): Promise<void> {
  await stop();
  await start();
}

beforeAll(async () => {
  await start();
  const http = [socketRoute("rooms", { sockets: { resumeMs: 600_000 } })];
  await deployRoom(client, "room", { http });
});

afterEach(() => {
  vi.restoreAllMocks();
  proxy.heal();
});

afterAll(async () => {
  await stop();
  rmSync(folder, { recursive: true });
});

const urlOf = (key: string, port: number | string = server.restPort): string =>
  `ws://127.0.0.1:${port}/agents/default/room/rooms/${key}`;
const ask = (key: string, order?: object) => askRoom(client, `default/room/${key}`, order);
const failReads = () =>
  vi.spyOn(ActorAdmin.prototype, "getState").mockRejectedValue(new CaxtonError("NOT_READY"));
const expectClose = (key: string) =>
  expect.poll(async () => (await ask(key)).events[1], { timeout: 20_000 }).toMatch(/ 4001 kicked$/);

/** Opens a socket whose actor closes it. The last frames go into a connection that is dead. */
async function kickUnheard(key: string, order: string) {
  const guest = Guest.hello(urlOf(key, proxy.url.split(":")[1]), {});
  const { open, at: after } = await guest.greeting();
  proxy.swallowAnswers();
  guest.socket.send(`{"n":1}\n${order}`);
  await until(() => proxy.swallowed.includes("kicked"));
  proxy.cut();
  return { secret: open.secret, after };
}

/** A number is the code of a refusal. */
async function outcomeOf(guest: Guest): Promise<number | "resumed"> {
  await until(() => guest.got.length > 0 || guest.socket.readyState === guest.socket.CLOSED);
  return guest.got.length > 0 ? "resumed" : (await guest.closed).code;
}

test("a client gets the last frames and the close, although a read has failed", async () => {
  const reads = failReads();
  const resume = await kickUnheard("last", "kick");
  expect(reads).toHaveBeenCalled();
  reads.mockRestore();
  const again = Guest.hello(urlOf("last"), { resume });
  expect(await again.closed).toEqual(KICKED);
  expect(again.got.at(-1)).toMatch(/\nbye$/);
  await expectClose("last");
});

test("a socket that is not marked as closing ends as soon as its key can be read", async () => {
  const reads = failReads();
  await kickUnheard("unmarked", "kick unmarked");
  reads.mockRestore();
  await expectClose("unmarked");
});

test("a client can't skip a close that is not marked while the node waits for the key", async () => {
  const reads = failReads().mockReturnValueOnce(new Promise(() => undefined));
  const { secret } = await kickUnheard("banned", "kick unmarked");
  const { at } = await Guest.hello(urlOf("banned"), {}).greeting();
  const resume = { secret, after: at.replace("~", "") };
  expect(await outcomeOf(Guest.hello(urlOf("banned"), { resume }))).toBe(TRY_AGAIN);
  reads.mockRestore();
  expect(await outcomeOf(Guest.hello(urlOf("banned"), { resume }))).toBe(EXPIRED);
});

test("a client that resumes for the last frames gets no message acknowledged", async () => {
  const resume = await kickUnheard("late", "kick");
  // The next process learns of the close from the socket's key.
  await restart();
  const sends = vi.spyOn(SocketIntake.prototype, "add");
  // Holds back the close, as a long scan of the log would.
  vi.spyOn(HeldSocket.prototype, "deliver").mockReturnValue();
  const again = Guest.hello(urlOf("late"), { resume });
  await again.greeting();
  again.socket.send('{"n":2}\nsay late');
  again.socket.ping();
  await once(again.socket, "pong");
  expect(sends).not.toHaveBeenCalled();
});

test("a socket outlasts a failed read after its actor has named this node as the holder", async () => {
  const { open, at: after } = await Guest.hello(urlOf("moved"), {}).greeting();
  await restart();
  const resume = { secret: open.secret, after };
  // This error alone does not say that the actor may have handled the resumption.
  const reads = failReads().mockRejectedValue(new CaxtonError("OVERLOADED"));
  expect(await outcomeOf(Guest.hello(urlOf("moved"), { resume }))).toBe(TRY_AGAIN);
  reads.mockRestore();
  // The second sweep begins when the first one has closed the sockets that no node holds.
  const sweeps = vi.spyOn(ActorAdmin.prototype, "sockets");
  await until(() => sweeps.mock.calls.filter(([, , allowsStale]) => !allowsStale).length >= 2);
  expect(await outcomeOf(Guest.hello(urlOf("moved"), { resume }))).toBe("resumed");
});

test("a sweep that ends while the node stops leaves the sockets to their clients", async () => {
  const { open, at: after } = await Guest.hello(urlOf("stopped"), {}).greeting();
  const ends = vi.spyOn(HeldSocket.prototype, "end");
  const listed = await new Promise<{ id: string }[]>((resolve) => {
    const listing = vi.spyOn(ActorAdmin.prototype, "sockets");
    listing.mockImplementation(async function (this: ActorAdmin, partition, process) {
      listing.mockRestore();
      const found = await this.sockets(partition, process);
      const draining = new Promise<void>((drained) => {
        ends.mockImplementationOnce(function (this: HeldSocket) {
          ends.mockRestore();
          this.end();
          drained();
        });
      });
      resolve(found);
      await draining;
      return found;
    });
  });
  expect(listed.map(({ id }) => id)).toContain(open.id);
  await restart();
  const resume = { secret: open.secret, after };
  expect(await outcomeOf(Guest.hello(urlOf("stopped"), { resume }))).toBe("resumed");
});
