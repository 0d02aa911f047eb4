/** Bodies of requests that are larger than the agent's limit for a message. */
import { createHash, createHmac, randomBytes, randomUUID } from "node:crypto";
import { afterAll, beforeAll, expect, test } from "vitest";
import { fixture as compiled } from "../agents/modules.ts";
import { until } from "../support/until.ts";
import { ANY_ROUTE, fixture, KitNode, manifestOf } from "./kit-node.ts";

const SECRET = "a secret of the test";
const MB = 1_000_000;
const node = new KitNode(["limits.receivingBytesMax=8388608", "limits.sentBytesMax=0"], {
  CAXTON_SECRET_KEY: SECRET,
});

const CODE = `
let handled = 0, last, ballast;
const hex = (bytes) => [...new Uint8Array(bytes)].map((b) => b.toString(16).padStart(2, "0")).join("");
export async function onMessage(message, ctx) {
  const path = message.headers["http-path"];
  if (path === undefined) return last?.content.length ?? 0;
  if (path === "/ballast") return (ballast = new Uint8Array(Number(message.text))).length;
  if (path === "/caught") try { new Uint8Array(1e8); } catch (error) { return console.error(error); }
  if (path === "/keep") last = message;
  if (path === "/wait") {
    const event = ctx.event("go", { timeoutMs: 600000 });
    ctx.state.put("path", event.path);
    await event.message;
  }
  const digest = hex(await crypto.subtle.digest("SHA-256", message.content));
  ctx.state.put("digest", digest);
  return { version: 1, handled: ++handled, digest, type: message.contentType };
}`;

const LARGE = { bodyBytesMax: 2 * MB, key: "{headers.x-key}" };
const SPEC = {
  limits: { memoryPagesMax: 96 },
  http: [
    { ...LARGE, path: "/signed", signature: { scheme: "github", secret: "KEY" } },
    { ...LARGE, path: "/token", users: true, idHeader: "x-id" },
    { ...LARGE, ...ANY_ROUTE, path: "/hasty", timeoutMs: 200 },
    { ...LARGE, ...ANY_ROUTE, path: "/huge", bodyBytesMax: 100 * MB },
    { ...LARGE, ...ANY_ROUTE, cancellable: true },
  ],
};
let warnings: readonly { at: string; message: string; hint: string }[];

beforeAll(async () => {
  await node.start();
  ({ warnings } = await node.deploy("big", CODE, SPEC));
});

afterAll(() => node.stop());

const digestOf = (body: Uint8Array) => createHash("sha256").update(body).digest("hex");

function post(path: string, key: string, body: Buffer | string, headers = {}): Promise<Response> {
  return node.fetch(`big${path}`, { method: "POST", body, headers: { "x-key": key, ...headers } });
}

async function state(key: string, name: string): Promise<string | undefined> {
  const found = await node.client.state
    .getState({ address: `default/big/${key}`, key: name })
    .catch(() => undefined);
  return found && Buffer.from(found.entry!.value).toString();
}

async function resume(key: string): Promise<void> {
  await fetch(node.origin + (await state(key, "path"))!, { method: "POST" });
}

test.each([32, 262_144, 262_145, 2 * MB])("passes %i bytes to onMessage", async (length) => {
  const body = randomBytes(length);
  const response = await post("/any", `size-${length}`, body, { "content-type": "image/png" });
  const digest = digestOf(body);
  expect(await response.json()).toMatchObject({ handled: 1, digest, type: "image/png" });
});

test("passes a form with a large file to Hono, again and again", async () => {
  const manifest = manifestOf("hono", {
    http: [{ ...ANY_ROUTE, bodyBytesMax: MB }],
    limits: { memoryPagesMax: 144 },
  });
  expect(
    (await node.client.deploy({ ...(await fixture("hono")), manifest })).warnings,
  ).toMatchObject([{ hint: expect.stringContaining("memoryPagesMax to 435") as string }]);
  const [bytes, body] = [randomBytes(0.99 * MB), new FormData()];
  body.set("file", new File([bytes], "große.bin"));
  for (let round = 0; round < 3; round++) {
    const response = await node.fetch("hono/files", { method: "POST", body });
    const digest = [...Buffer.from(digestOf(bytes), "hex")];
    expect(await response.json()).toMatchObject({ name: "große.bin", digest });
  }
});

test("gives an actor one body after the other, although it can't hold them all", async () => {
  const bodies = Array.from({ length: 4 }, () => randomBytes(1.5 * MB));
  const responses = await Promise.all(bodies.map((body) => post("/any", "parallel", body)));
  const answers = await Promise.all(responses.map((response) => response.json()));
  expect(answers).toMatchObject(bodies.map((body) => ({ digest: digestOf(body) })));
});

test.each([
  ["/any", 2 * MB + 1, "bodyBytesMax"],
  ["/huge", 7 * MB, "limits.memoryPagesMax"],
])("refuses a body for %s of %i bytes, and names %s", async (path, length, limit) => {
  const response = await post(path, "refused", Buffer.alloc(length));
  expect([response.status, await response.text()]).toEqual([413, expect.stringContaining(limit)]);
});

test("names a body that can't fit at the deployment", () => {
  expect(warnings.find(({ at }) => at === "spec.http.3.bodyBytesMax")).toMatchObject({
    message: expect.stringContaining("can't fit") as string,
    hint: expect.stringContaining(
      "59069781, and set spec.limits.memoryPagesMax to 16384",
    ) as string,
  });
});

test("refuses a body for which the actor has no free memory, and goes on", async () => {
  await post("/ballast", "full", String(3 * MB));
  const response = await post("/any", "full", Buffer.alloc(2 * MB));
  expect(response.status).toBe(413);
  expect(await response.text()).toContain("no free memory");
  expect(await (await post("/any", "full", Buffer.alloc(0.3 * MB))).json()).toMatchObject({
    handled: 1,
  });
});

test("names the limit in the log when a program catches and prints 'out of memory'", async () => {
  await post("/caught", "caught", "");
  await until(() =>
    JSON.stringify(node.server.log()).includes("out of memory (see limits.memoryPagesMax)"),
  );
});

test("checks the signature of a large webhook, and frees the bodies of its repeats", async () => {
  const body = randomBytes(1.5 * MB);
  const send = (secret: string) =>
    post("/signed", "hook", body, {
      "x-github-delivery": "event-1",
      "x-hub-signature-256": `sha256=${createHmac("sha256", secret).update(body).digest("hex")}`,
    });
  expect((await send("wrong")).status).toBe(401);
  for (let repeat = 0; repeat < 4; repeat++) {
    expect(await (await send(SECRET)).json()).toMatchObject({ handled: 1, digest: digestOf(body) });
  }
});

test("tells a repeat from another large body with the same id", async () => {
  const user = { address: "default/big/ids", user: "ada" };
  const { secret } = await node.client.tokens.createUserToken(user);
  const headers = { "x-id": "one", authorization: `Bearer ${secret}` };
  const send = (fill: number) => post("/token", "ids", Buffer.alloc(MB, fill), headers);
  expect(await (await send(1)).json()).toMatchObject({ handled: 1 });
  expect(await (await send(1)).json()).toMatchObject({ handled: 1 });
  expect(await (await send(2)).json()).toMatchObject({ code: "MESSAGE_ID_REUSED" });
});

test("drops a request whose actor is too busy to take the body", async () => {
  const waiting = post("/wait", "busy", "");
  await until(async () => (await state("busy", "path")) !== undefined);
  const response = await post("/hasty", "busy", Buffer.alloc(MB));
  expect(response.status).toBe(504);
  expect(await response.text()).toContain("has not got the request");
  await resume("busy");
  await waiting;
  expect(await (await post("/any", "busy", "")).json()).toMatchObject({ handled: 2 });
});

test("cancels a request whose body waits for a busy actor, or behind another body", async () => {
  const waiting = post("/wait", "stopped", "");
  await until(async () => (await state("stopped", "path")) !== undefined);
  const [first, second] = [randomUUID(), randomUUID()];
  const upload = (id: string) =>
    post("/any", "stopped", Buffer.alloc(MB), { "caxton-request-id": id });
  const cancel = async (id: string) =>
    (await post("/any", "stopped", "", { "caxton-cancel-request": id })).json();
  const actor = () => node.client.actors.getActor({ address: "default/big/stopped" });
  const responses = [upload(first)];
  await until(async () => (await actor()).actor!.mailboxMessages === 1);
  responses.push(upload(second));
  await expect.poll(() => cancel(second)).toEqual({ outcome: "removed" });
  expect(await cancel(first)).toEqual({ outcome: "removed" });
  for (const response of await Promise.all(responses))
    expect(await response.json()).toMatchObject({ code: "MESSAGE_CANCELLED" });
  await resume("stopped");
  await waiting;
  expect(await (await post("/any", "stopped", "")).json()).toMatchObject({ handled: 2 });
});

test("cancels a request together with its retries", async () => {
  const id = randomUUID();
  const send = (body: Buffer | string) =>
    post("/wait", "retried", body, { "caxton-request-id": id });
  const actor = () => node.client.actors.getActor({ address: "default/big/retried" });
  const responses = [send("")];
  await until(async () => (await state("retried", "path")) !== undefined);
  responses.push(send(""), send(Buffer.alloc(MB)));
  await until(async () => (await actor()).actor!.mailboxMessages === 2);
  const cancelled = await post("/any", "retried", "", { "caxton-cancel-request": id });
  expect(await cancelled.json()).toEqual({ outcome: "stopping" });
  for (const response of await Promise.all(responses))
    expect(await response.json()).toMatchObject({ code: "MESSAGE_CANCELLED" });
});

test("counts the bodies that wait for their actor against receivingBytesMax", async () => {
  const waiting = post("/wait", "crowd", "");
  await until(async () => (await state("crowd", "path")) !== undefined);
  const statusOf = ({ status }: Response) => status;
  const statuses = Array.from({ length: 5 }, () =>
    // The node may close the connection of a refused request before the client has sent all.
    post("/any", "crowd", Buffer.alloc(2 * MB)).then(statusOf, () => 429),
  );
  expect(await Promise.race(statuses)).toBe(429);
  await resume("crowd");
  await waiting;
  expect(await Promise.all(statuses)).toContain(200);
});

test("does not call the agent for a request whose body the actor lacks", async () => {
  const headers = { "http-body": "unknown", "http-path": "/any" };
  const { message } = await node.client.ask("default/big/lost", new Uint8Array(32), { headers });
  expect(message.headers["http-status"]).toBe("503");
  expect(await state("lost", "digest")).toBeUndefined();
});

test("asks for a body from its start if it has lost the earlier parts", async () => {
  const headers = { "http-body": "unknown", "http-body-at": "10", "http-body-bytes": "20" };
  const part = { performative: "body", headers };
  const { message } = await node.client.ask("default/big/lost", new Uint8Array(10), part);
  expect(message.headers["http-body-at"]).toBe("0");
});

test("keeps the body of an open handler over a crash, and a kept one over a deployment", async () => {
  const body = randomBytes(MB);
  await post("/keep", "kept", body);
  const lost = post("/wait", "crash", body).catch(() => undefined);
  await until(async () => (await state("crash", "path")) !== undefined);
  await node.crash();
  await lost;
  await resume("crash");
  await until(async () => (await state("crash", "digest")) === digestOf(body));
  await node.deploy("big", CODE.replace("version: 1", "version: 2"), SPEC);
  expect((await node.client.ask("default/big/kept", "last")).text).toBe(String(body.length));
  expect(await (await post("/any", "kept", body)).json()).toMatchObject({ version: 2, handled: 2 });
});

test("refuses a large body for a kit that takes none, after a warning", async () => {
  const manifest = manifestOf("compiled", { http: [{ ...ANY_ROUTE, bodyBytesMax: MB }] });
  const source = { $case: "module", value: compiled("probe") } as const;
  const deployed = await node.client.deploy({ manifest, source });
  expect(deployed.warnings).toMatchObject([
    { message: expect.stringContaining("only the kits") as string },
  ]);
  const response = await node.fetch("compiled/any", { method: "POST", body: Buffer.alloc(MB) });
  expect(response.status).toBe(413);
  expect(await response.text()).toContain("more than 262144 bytes (limits.messageBytesMax)");
});
