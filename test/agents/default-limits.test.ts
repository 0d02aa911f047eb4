/** The default memory and fuel are enough for real work, and a turn that uses them up does not hold up other agents. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { manifest } from "../support/wire.ts";
import { deployScript } from "./limit-cases.ts";

const PHOTO = randomBytes(5_000_000);
const CHAT = `
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { generateText } from "ai";
const model = createOpenAICompatible({ name: "mock", baseURL: "$URL" })("m");
const said = (_, i) => ({ role: i % 2 ? "assistant" : "user", content: "It’s a word. ".repeat(70) });
export async function onMessage({ text }) {
  const data = text === "photo" && (await (await fetch("$URL/photo")).bytes());
  const content = [{ type: "text", text: "What’s this?" }, { type: "file", mediaType: "image/png", data }];
  const messages = data ? [{ role: "user", content }] : Array.from({ length: 2001 }, said);
  const answer = await generateText({ model, messages });
  return answer.text;
}`;
const COMPUTE = {
  "index.ts": `export function onMessage({ text }) { for (let i = 0; i < Number(text); i++); return "done"; }`,
};

const folder = mkdtempSync(join(tmpdir(), "caxton-default-limits-"));
const model = createServer((request, response) => {
  if (request.method === "GET") return void response.end(PHOTO);
  void json(request).then((body) => {
    const hasPhoto = JSON.stringify(body).includes(PHOTO.toString("base64"));
    const content = hasPhoto ? "a photo" : String((body as { messages: [] }).messages.length);
    const choices = [{ message: { role: "assistant", content }, finish_reason: "stop" }];
    response.setHeader("content-type", "application/json").end(JSON.stringify({ choices }));
  });
});
let server: ServerProcess;
let client: CaxtonClient;

async function deployChat(name: string, limits: object): Promise<void> {
  const host = `http://127.0.0.1:${(model.address() as AddressInfo).port}`;
  const spec = { limits, attemptsMax: 1, egress: [{ host, idempotent: true }] };
  const home = join(folder, name);
  mkdirSync(home);
  writeFileSync(join(home, "agent.yaml"), manifest(name, JSON.stringify(spec)));
  writeFileSync(join(home, "index.ts"), CHAT.replaceAll("$URL", host));
  const outcome = await runCommand(["agent", "deploy", home], { CAXTON_ENDPOINT: server.endpoint });
  expect(outcome).toMatchObject({ code: 0 });
}

async function limitsOf(name: string): Promise<unknown[]> {
  const { agent } = await client.agents.getAgent({ namespace: "default", name });
  const { memoryPagesMax, fuelPerMessage } = agent!.manifest!.limits;
  return [memoryPagesMax, fuelPerMessage];
}

beforeAll(async () => {
  symlinkSync(join(import.meta.dirname, "../../node_modules"), join(folder, "node_modules"));
  await once(model.listen(0, "127.0.0.1"), "listening");
  const sets = ["egress.allowedAddresses=127.0.0.1", "workers.count=1"];
  server = await startServerProcess({ sets: [...sets, "limits.liveActorBytesMax=1GiB"] });
  client = connect({ endpoint: server.endpoint, timeoutMs: 120_000 });
});

afterAll(async () => {
  client.close();
  model.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

test("the AI SDK passes on a photo of 5 MB and a conversation of 2,000 messages", async () => {
  await deployChat("chat", {});
  expect((await client.ask("default/chat/a", "photo")).text).toBe("a photo");
  expect((await client.ask("default/chat/b", "talk")).text).toBe("2001");
}, 180_000);

test("a photo that does not fit is blamed on the limit and the author's call of the SDK", async () => {
  await deployChat("small", { memoryPagesMax: 640 });
  await expect(client.ask("default/small/a", "photo")).rejects.toThrow(
    /out of memory.*spec.limits.memoryPagesMax[^]*at onMessage \(index.ts:10:/,
  );
}, 180_000);

test("a program gets the defaults, unless it is deployed with the earlier ones and unchanged", async () => {
  await deployScript(client, "old", COMPUTE, { memoryPagesMax: 256, fuelPerMessage: 5e9 });
  expect((await deployScript(client, "old", COMPUTE, {})).changed).toBe(false);
  await deployScript(client, "old", COMPUTE, { fuelPerMessage: 1e11 });
  expect(await limitsOf("old")).toEqual([256, 1e11]);
  const edited = { "index.ts": COMPUTE["index.ts"].replace("done", "over") };
  await deployScript(client, "old", edited, {});
  expect(await limitsOf("old")).toEqual([4096, 1e11]);
  expect((await deployScript(client, "old", edited, {})).changed).toBe(false);
});

test("a checkpoint follows a turn that is too long to replay on the worker's thread", async () => {
  const sets = ["limits.fuelPerMessageMax=100000000", "limits.interpretedFuelMax=10000000000"];
  const own = await startServerProcess({ sets: [...sets, "snapshots.intervalMs=1h"] });
  const other = connect({ endpoint: own.endpoint });
  onTestFinished(() => (other.close(), own.dispose()));
  await deployScript(other, "long", COMPUTE, {});
  await other.ask("default/long/a", "1e6");
  const hasSnapshot = async () =>
    (await other.actors.getActor({ address: "default/long/a" })).actor!.turnFrame === 0;
  await expect.poll(hasSnapshot, { timeout: 60_000 }).toBe(true);
});

test("another agent's long turn ends while an endless one runs", async () => {
  await deployScript(client, "endless", COMPUTE, { fuelPerMessage: 2e11 });
  await deployScript(client, "busy", COMPUTE, {});
  // Each agent's next turn then starts on the other thread at once.
  for (const name of ["endless", "busy"]) await client.ask(`default/${name}/a`, "1e6");
  const endless = async () =>
    (await client.actors.getActor({ address: "default/endless/a" })).actor!;
  await client.send("default/endless/a", "Infinity");
  await until(async () => (await endless()).mailboxMessages === 1);
  expect((await client.ask("default/busy/a", "1e6")).text).toBe("done");
  expect((await endless()).mailboxMessages).toBe(1);
});
