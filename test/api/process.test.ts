import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, type ClientRequest, type IncomingMessage, request } from "node:http";
import { connect, constants } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { status } from "@grpc/grpc-js";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { EXIT } from "../../src/base/exit-codes.ts";
import { ActorStatus, ListActorsRequest } from "../../src/gen/caxton/v1/actor.ts";
import { SubscribeMessagesRequest } from "../../src/gen/caxton/v1/message.ts";
import {
  runServerToItsEnd,
  type ServerOptions,
  type ServerProcess,
  startServerProcess,
} from "../support/server.ts";
import { fixtureModule, manifest, refusal, Wire, type WireError } from "../support/wire.ts";

let directory: string;
let cleanups: (() => Promise<void> | void)[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "caxton-process-"));
});

afterEach(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
  cleanups = [];
  rmSync(directory, { recursive: true, force: true });
});

async function start(options: ServerOptions = {}): Promise<{ server: ServerProcess; wire: Wire }> {
  const server = await startServerProcess({ directory: join(directory, "data"), ...options });
  const wire = new Wire(server.endpoint);
  cleanups.push(
    () => server.dispose(),
    () => wire.close(),
  );
  return { server, wire };
}

async function readiness({ httpPort }: ServerProcess): Promise<number> {
  return (await fetch(`http://127.0.0.1:${httpPort}/readyz`)).status;
}

async function hasActor(wire: Wire): Promise<boolean> {
  const { actors } = wire;
  const page = await wire.call(actors.listActors.bind(actors), ListActorsRequest.create());
  return page.actors.length > 0;
}

const NOT_RELOADED = "configuration not reloaded";

describe("stopping and starting again", () => {
  test("SIGTERM stops the stages in reverse order, and kill -9 loses no acknowledged message", async () => {
    const file = join(directory, "ports.json");
    const { server, wire } = await start({ args: ["--ports-file", file] });
    const ports = (): unknown => JSON.parse(readFileSync(file, "utf8"));
    const { pid, grpcPort, httpPort, restPort } = server;
    const consolePort = Number(new URL(server.consoleUrl).port);
    expect(ports()).toEqual({ pid, grpcPort, httpPort, restPort, consolePort });
    await wire.deploy(manifest("adder"), fixtureModule("adder"));
    expect(await wire.askText("default/adder/x", "3")).toBe("3 1");
    expect(await server.kill("SIGTERM")).toEqual({ code: EXIT.ok, signal: null });
    expect(ports).toThrow("ENOENT");
    const stages = (msg: string): unknown[] =>
      server
        .log()
        .filter((line) => line["msg"] === msg)
        .map((line) => line["stage"]);
    expect(stages("stage stopped")).toEqual([7, 6, 5, 4, 3, 2, 1]);
    expect(stages("stage stopped")).toEqual(stages("stage started").reverse());

    const again = await start();
    const { node } = again.wire;
    const { status } = await again.wire.call(node.getStatus.bind(node), {});
    expect(status!.storage!.cleanStart).toBe(true);
    expect(await again.wire.askText("default/adder/x", "4")).toBe("7 2");
    for (let i = 0; i < 20; i++) await again.wire.askText("default/adder/x", "1");
    await again.server.kill("SIGKILL");

    const last = await start();
    expect(await last.wire.askText("default/adder/x", "0")).toBe("27 23");
    expect(last.server.log()).toContainEqual(
      expect.objectContaining({ msg: "the last stop was not clean" }),
    );
    await last.server.kill("SIGTERM");
    const sets = ["partitions.count=8"];
    const refused = await runServerToItsEnd({ directory: join(directory, "data"), sets });
    expect(refused.code).not.toBe(EXIT.ok);
    expect(refused.stderr).toContain("partitions.count");
  });

  test("SIGHUP reloads the configuration without interrupting messages, and notifies systemd", async () => {
    const file = join(directory, "caxton.yaml");
    writeFileSync(file, "limits: {messageBytesMax: 200}\n");
    const told = join(directory, "told");
    const notify = join(directory, "systemd-notify");
    writeFileSync(notify, `#!/bin/sh\necho "$*" >> ${told}\n`, { mode: 0o755 });
    const env = { NOTIFY_SOCKET: "@nobody", PATH: `${directory}:${process.env["PATH"]}` };
    const { server, wire } = await start({ args: ["--config", file], env });
    await wire.deploy(manifest("echo"), fixtureModule("echo"));
    const long = "x".repeat(101);
    expect(await wire.askText("default/echo/x", long)).toBe(long);
    const flow = new AbortController();
    const flowing = (async () => {
      for (let i = 0; !flow.signal.aborted; i++) {
        expect(await wire.askText("default/echo/y", String(i))).toBe(String(i));
      }
    })();
    writeFileSync(file, "limits: {messageBytesMax: 0}\n");
    server.signal("SIGHUP");
    await expect.poll(() => server.log().map(({ msg }) => msg)).toContain(NOT_RELOADED);
    writeFileSync(file, "limits: {messageBytesMax: 100}\nlog: {level: warn}\n");
    server.signal("SIGHUP");
    const codeOf = async (): Promise<string> => {
      const answered = wire.askText("default/echo/x", long).then(() => "");
      return answered.catch((error: unknown) => (error as WireError).detail!.code);
    };
    await expect.poll(codeOf).toBe("MESSAGE_TOO_LARGE");
    flow.abort();
    await flowing;
    await server.kill("SIGTERM");
    const reload = ["RELOADING=1", "READY=1"];
    const states = readFileSync(told, "utf8").split("\n");
    expect(states.map((line) => line.replace(/ MONOTONIC_USEC=\d+$/, ""))).toEqual([
      "READY=1",
      ...reload,
      ...reload,
      "STOPPING=1",
      "",
    ]);
  });

  test("SIGINT ends open streams, and asks that take longer than api.drainMs, with the reason", async () => {
    const { server, wire } = await start({ sets: ["api.drainMs=50"] });
    await wire.deploy(manifest("probe"), fixtureModule("probe"));
    const filter = { address: "default/nobody" };
    const stream = wire.messages.subscribeMessages(SubscribeMessagesRequest.create(filter));
    await new Promise((resolve) => stream.once("metadata", resolve));
    const reading = stream.toArray();
    const asking = refusal(wire.askText("default/probe/x", "wait 1 600000"));
    await expect.poll(() => hasActor(wire)).toBe(true);
    const ended = server.kill("SIGINT");
    await expect(reading).rejects.toThrow("The node is stopping.");
    expect((await asking).detail?.code).toBe("NOT_READY");
    expect(await ended).toEqual({ code: EXIT.ok, signal: null });
  });

  test("calls in flight finish over gRPC and REST while the node is not ready", async () => {
    const { server, wire } = await start({ sets: ["api.drainMs=60000"] });
    await wire.deploy(manifest("probe"), fixtureModule("probe"));
    const asked = wire.askText("default/probe/grpc", "wait 1 1500");
    const body = JSON.stringify({ receiver: "default/probe/rest", content: "wait 2 1500" });
    const url = `http://127.0.0.1:${server.restPort}/api/v1/messages:ask`;
    const headers = { "content-type": "application/json" };
    const fetched = fetch(url, { method: "POST", headers, body });
    const { actors } = wire;
    const open = async () => {
      const request = ListActorsRequest.create({ agent: "probe", status: ActorStatus.OPEN });
      return (await wire.call(actors.listActors.bind(actors), request)).actors.length;
    };
    await expect.poll(open).toBe(2);
    const ended = server.kill("SIGTERM");
    await expect.poll(() => readiness(server)).toBe(503);
    const events = await fetch(url.replace(":ask", ":stream"));
    expect([events.status, await events.text()]).toEqual([200, expect.stringMatching(/^retry: /)]);
    expect(await asked).toBe("timer 1");
    expect(await (await fetched).json()).toMatchObject({ reply: { content: "timer 2" } });
    expect(await ended).toEqual({ code: EXIT.ok, signal: null });
  });

  test("REST answers new requests with NOT_READY while a request in flight finishes", async () => {
    const { server, wire } = await start({ sets: ["api.drainMs=600000"] });
    await wire.deploy(manifest("echo"), fixtureModule("echo"));
    const address = { host: "127.0.0.1", port: server.restPort, path: "/api/v1/messages:ask" };
    const headers = { "content-type": "application/json" };
    const ask = (options: object = {}): ClientRequest =>
      request({ ...address, method: "POST", headers, ...options });
    const answerOf = async (sent: ClientRequest): Promise<IncomingMessage> =>
      ((await once(sent, "response")) as [IncomingMessage])[0];
    const body = JSON.stringify({ receiver: "default/echo/x", content: "late" });

    const inFlight = ask({ headers: { ...headers, expect: "100-continue" } });
    inFlight.flushHeaders();
    await once(inFlight, "continue");
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const kept = await answerOf(ask({ agent }).end(body));
    expect(await json(kept)).toMatchObject({ reply: { content: "late" } });

    const ended = server.kill("SIGTERM");
    const newStatus = async (): Promise<number> => {
      const answer = await answerOf(ask({ agent: false }).end(body));
      answer.resume();
      return answer.statusCode!;
    };
    await expect.poll(newStatus).toBe(503);
    expect(await readiness(server)).toBe(503);
    const again = ask({ agent }).end(body);
    const refused = await answerOf(again);
    expect(again.reusedSocket).toBe(true);
    expect(refused.headers).toMatchObject({ "retry-after": "1", connection: "close" });
    expect(await json(refused)).toMatchObject({ status: 503, code: "NOT_READY" });

    const finished = await answerOf(inFlight.end(body));
    expect(finished.headers.connection).toBe("close");
    expect(await json(finished)).toMatchObject({ reply: { content: "late" } });
    expect(await ended).toEqual({ code: EXIT.ok, signal: null });
  });

  test("a second signal ends the process at once", async () => {
    const { server, wire } = await start({ sets: ["api.drainMs=600000"] });
    await wire.deploy(manifest("probe"), fixtureModule("probe"));
    const asked = refusal(wire.askText("default/probe/grpc", "wait 1 600000"));
    await expect.poll(() => hasActor(wire)).toBe(true);
    server.signal("SIGTERM");
    await expect.poll(() => readiness(server)).toBe(503);
    expect(await server.kill("SIGTERM")).toEqual({ code: EXIT.failure, signal: null });
    expect((await asked).status).toBe(status.UNAVAILABLE);
  });
});

describe("the node keeps running when standard error", () => {
  const readerIsStuck = 'mkfifo "$0" && exec 2<>"$0" && head -c 65536 /dev/zero >&2 && exec "$@"';
  test.each([
    ["is on a full disk", 'exec "$@" 2>/dev/full'],
    ["has a stuck reader", readerIsStuck],
  ])("%s", async (_, script) => {
    const via = ["sh", "-c", script, join(directory, "pipe")];
    const { server, wire } = await start({ via, sets: ["log.level=debug"] });
    const { node } = wire;
    for (let i = 0; i < 20; i++) await wire.call(node.getStatus.bind(node), {});
    expect(await readiness(server)).toBe(200);
    expect(await server.kill("SIGTERM")).toEqual({ code: EXIT.ok, signal: null });
  });
});

describe("connections", () => {
  test("are pinged when idle", async () => {
    const { server } = await start({ sets: ["api.grpc.keepAliveMs=1000"] });
    const session = connect(`http://${server.endpoint}`);
    await new Promise((resolve) => session.once("ping", resolve));
    session.destroy();
  });

  test("end at their maximum age, after their calls", async () => {
    const sets = ["api.grpc.connectionAgeMs=1500", "api.grpc.connectionAgeGraceMs=60000"];
    const { server, wire } = await start({ sets });
    await wire.deploy(manifest("probe"), fixtureModule("probe"));
    // The connection reaches its maximum age during the call.
    const young = new Wire(server.endpoint);
    cleanups.push(() => young.close());
    const asked = young.askText("default/probe/long", "wait 1 2500");
    const session = connect(`http://${server.endpoint}`);
    const code = await new Promise<number>((resolve) => session.once("goaway", resolve));
    expect(code).toBe(constants.NGHTTP2_NO_ERROR);
    session.destroy();
    expect(await asked).toBe("timer 1");
    expect(await young.askText("default/probe/long", "self")).toBe("default/probe/long");
  });
});

describe("refuses to start", () => {
  test("--daemon", async () => {
    const { code, stderr } = await runServerToItsEnd({ args: ["--daemon"] });
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain("systemd");
  });

  test("with an invalid configuration: lists every mistake and writes nothing", async () => {
    const file = join(directory, "config.yaml");
    writeFileSync(file, "storage: {directroy: x}\nlog: {level: loud}\n");
    const data = join(directory, "data");
    const { code, stderr } = await runServerToItsEnd({
      directory: data,
      args: ["--config", file],
    });
    expect(code).toBe(EXIT.invalid);
    expect(stderr).toContain('storage.directroy: unknown key (Did you mean "directory"?)');
    expect(stderr).toContain("log.level: expected one of");
    expect(stderr).toContain("fix: ");
    expect(() => readFileSync(join(data, "FORMAT"))).toThrow("ENOENT");
  });

  test("with a listener for other machines, unless --insecure is given", async () => {
    const sets = ["api.grpc.host=0.0.0.0"];
    const { code, stderr } = await runServerToItsEnd({ directory: join(directory, "data"), sets });
    expect(code).toBe(EXIT.invalid);
    expect(stderr).toContain("code: INSECURE_BIND");
    expect(await readiness((await start({ sets, args: ["--insecure"] })).server)).toBe(200);
  });
});
