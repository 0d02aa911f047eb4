/**
 * A node with an agent that calls a server and waits, and the tests that hold for each kit with promises. The agent has the name
 * of its language.
 */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { type ServerProcess, startServerProcess } from "./server.ts";

interface Program {
  readonly language: string;
  readonly file: string;
  /** VERSION in it stands for a number. */
  readonly code: string;
  /** The variables that its export leaves out. */
  readonly drop?: readonly string[];
}

type Client = ReturnType<typeof connect>;
type Actor = NonNullable<Awaited<ReturnType<Client["actors"]["getActor"]>>["actor"]>;

/** Responses that go on when a test says so. */
export const open: { readonly request: IncomingMessage; readonly response: ServerResponse }[] = [];
export let base: string;
export let client: Client;
let node: ServerProcess;
let program: Program;

/** Resolves with a function that stops the node and the server. */
export async function startWaitingAgent(given: Program): Promise<() => Promise<void>> {
  const server = createServer((request, response) => {
    if (request.url === "/short") response.end("short");
    else if (request.url === "/endless") response.write("first");
    else open.push({ request, response });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  node = await startServerProcess({
    sets: ["egress.allowedAddresses=127.0.0.1", "egress.callsPerAgentMax=1"],
  });
  client = connect({ endpoint: node.endpoint });
  program = given;
  await deploy(1);
  return async () => {
    client.close();
    await node.dispose();
    rmSync(node.directory, { recursive: true, force: true });
    server.close().closeAllConnections();
  };
}

async function rest(path: string, body?: object): Promise<{ status: number; text: string }> {
  const headers = { "content-type": "application/json" };
  const options = body && { method: "POST", headers, body: JSON.stringify(body) };
  const response = await fetch(`http://127.0.0.1:${node.restPort}${path}`, options);
  return { status: response.status, text: await response.text() };
}

export async function deploy(
  version: number,
  more: { upgrade?: object; [key: string]: unknown } = {},
  code = program.code,
): Promise<void> {
  const { language, file, drop = [] } = program;
  const limits = { timersMax: 5, asksPendingMax: 5 };
  const spec = {
    reentrant: true,
    attemptsMax: 1,
    egress: [{ host: base }],
    limits,
    ...more,
    upgrade: { drop, ...more.upgrade },
  };
  const manifest = { apiVersion: "caxton/v1", kind: "Agent", metadata: { name: language }, spec };
  const bundle = { language, files: { [file]: code.replace("VERSION", String(version)) } };
  const answer = await rest("/api/v1/agents", { manifest: JSON.stringify(manifest), bundle });
  expect(answer).toMatchObject({ status: 200 });
}

export async function ask(actor: string, text: string, parts?: string[]): Promise<string> {
  const options = parts && { onPart: (part: { text: string }) => parts.push(part.text) };
  return (await client.ask(`default/${actor}`, text, options)).text;
}

export async function nextRequest(): Promise<(typeof open)[number]> {
  await expect.poll(() => open.length).toBeGreaterThan(0);
  return open.shift()!;
}

export const actorOf = async (actor: string): Promise<Actor> =>
  (await client.actors.getActor({ address: `default/${actor}` })).actor!;

export function testWaits(language: string): void {
  test("waits that are no longer needed use no timers and asks", async () => {
    expect(await ask(`${language}/many`, `many ${base}/short`)).toBe("done");
    expect(await actorOf(`${language}/many`)).toMatchObject({ timers: 0 });
  });

  test("an event that has lost a race ends, unless the program can still await it", async () => {
    const race = (how: string): Promise<string> =>
      ask(`${language}/races`, `race ${how} ${base}/short`);
    const kept = await race("keep");
    const lost = [];
    for (let i = 0; i < 7; i++) lost.push(await race("drop"));
    expect(await ask(`${language}/loops`, `race loop ${base}/short`)).toBe("done");
    expect(await rest(lost[0]!, {})).toMatchObject({ status: 404 });
    expect(await rest(kept, { ok: 2 })).toMatchObject({ status: 204 });
    expect(await race("await")).toBe('{"ok":2}');
    expect(await rest(await race("listen"), { ok: 3 })).toMatchObject({ status: 204 });
    expect(await ask(`${language}/races`, "version")).toBe('1 {"ok":3}');
  });

  test("a request is sent again if its response breaks before the first byte, unless it must not be repeated", async () => {
    const turns = async (): Promise<number> => (await actorOf(`${language}/again`)).turns;
    const breakAfter = async (text: string): Promise<IncomingMessage> => {
      const { request, response } = await nextRequest();
      const before = await turns();
      response.setHeader("etag", "first").write(text);
      await expect.poll(turns).toBeGreaterThan(before);
      response.destroy();
      return request;
    };
    // The text of the failure quotes the URL, which must not pass for the name of a limit.
    const repeated = ask(`${language}/again`, `get ${base}/(egress.timeoutMs)`);
    const { headers } = await breakAfter("");
    const { request, response } = await nextRequest();
    response.setHeader("etag", "first").end("whole");
    expect([await repeated, request.headers["idempotency-key"]]).toEqual([
      "whole",
      headers["idempotency-key"],
    ]);
    const changed = ask(`${language}/again`, `get ${base}/head`);
    await breakAfter("");
    (await nextRequest()).response.setHeader("etag", "newer").end("whole");
    expect(await changed).toBe("OUTCOME_UNKNOWN");
    for (const [method, text] of [
      ["post", ""],
      ["get", "begun"],
    ] as const) {
      const lost = ask(`${language}/again`, `${method} ${base}/head`);
      await breakAfter(text);
      expect(await lost).toBe("OUTCOME_UNKNOWN");
    }
  });

  test("the call of a worker has an unknown outcome if the handler that has woken it fails", async () => {
    const actor = `${language}/worker`;
    await ask(actor, `worker ${base}/short`);
    await expect(ask(actor, "job")).rejects.toMatchObject({ code: "AGENT_FAILED" });
    await expect.poll(() => ask(actor, "version")).toBe("1 OUTCOME_UNKNOWN");
  });

  test("a POST has an unknown outcome if its response breaks and it can't be sent again", async () => {
    await deploy(1, { egress: [{ host: base, idempotent: true }] });
    const lost = ask(`${language}/refused`, `post ${base}/head`);
    const { response } = await nextRequest();
    response.write("");
    await expect.poll(() => actorOf(`${language}/refused`)).toMatchObject({ turns: 2 });
    await deploy(1, { egress: [{ host: base, methods: ["GET"] }] });
    response.destroy();
    expect(await lost).toBe("OUTCOME_UNKNOWN");
    await deploy(1);
  });

  test("work that no handler awaits keeps its actor on the version, and is reported if drainMs ends it", async () => {
    const [kept, dropped] = [
      await ask(`${language}/kept`, "event"),
      await ask(`${language}/dropped`, "event"),
    ];
    await ask(`${language}/sleeps`, "sleep");
    await deploy(2);
    expect(await ask(`${language}/sleeps`, "version")).toBe("1 undefined");
    expect(await rest(kept, { ok: 1 })).toMatchObject({ status: 204 });
    expect(await ask(`${language}/kept`, "version")).toBe('2 {"ok":1}');
    await deploy(2, { upgrade: { drainMs: 1 } });
    await expect.poll(() => ask(`${language}/dropped`, "version")).toBe("2 undefined");
    expect(await rest(dropped, {})).toMatchObject({ status: 404 });
    await expect.poll(() => actorOf(`${language}/sleeps`)).toMatchObject({ timers: 0 });
    const { text } = await rest(`/api/v1/agents/default/${language}/log`);
    expect(text).toContain(
      "dropped work that no handler awaited (asks, calls and events: 1, timers: 0",
    );
  });
}
