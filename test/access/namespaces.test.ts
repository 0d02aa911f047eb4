/** Declared namespaces keep the agents of two teams apart: on one node, across kills, and in a cluster. */
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule } from "../support/wire.ts";

const SOURCE = `
let heard = 0;
export async function onMessage(message, ctx) {
  const [verb, to] = message.text.split(" ");
  try {
    if (verb === "ask") return (await ctx.ask(to, "hello")).text;
    if (verb === "fetch") return await (await fetch(to)).text();
  } catch (error) {
    return (error.code ?? error.cause?.code) + ": " + error.message;
  }
  if (verb === "send") ctx.send(to, "bounce", { replyTo: "pay/ledger/main" });
  if (verb === "bounce") return ctx.reply("hello");
  if (verb === "heard") return String(heard);
  if (verb === "hello") heard++;
  return "hello " + message.sender;
}`;

const agentManifest = (agent: string, spec: object): string => {
  const [namespace, name] = agent.split("/");
  const metadata = { namespace, name };
  return JSON.stringify({ apiVersion: "caxton/v1", kind: "Agent", metadata, spec });
};
const namespaceManifest = (name: string, spec: object = {}): string =>
  JSON.stringify({ apiVersion: "caxton/v1", kind: "Namespace", metadata: { name }, spec });
const declare = (client: CaxtonClient, name: string, spec?: object) =>
  client.namespaces.setNamespace({ manifest: namespaceManifest(name, spec) });
const deployModule = (client: CaxtonClient, agent: string, fixture: string, spec = {}) =>
  client.agents.deployAgent({
    manifest: agentManifest(agent, spec),
    source: { $case: "module", value: fixtureModule(fixture) },
  });
const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => undefined,
    (error: unknown) => (error as { code: string }).code,
  );

describe("on one node", () => {
  const folder = mkdtempSync(join(tmpdir(), "caxton-namespaces-"));
  /** Values of the header with the secret, as the agents' server has got them. */
  const received: unknown[] = [];
  const outside = createServer((request, response) => {
    received.push(request.headers["x-key"]);
    response.end("fetched");
  });
  let origin: string;
  let server: ServerProcess;
  let client: CaxtonClient;

  async function start(): Promise<void> {
    server = await startServerProcess({
      directory: join(folder, "data"),
      sets: [`egress.secretsDirectory=${folder}/secrets`, "egress.allowedAddresses=127.0.0.1"],
      env: { CAXTON_SECRET_VARIABLE: "from-the-variable" },
    });
    client = connect({ endpoint: server.endpoint });
  }
  const tell = async (actor: string, text: string) => (await client.ask(actor, text)).text;
  const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });

  beforeAll(async () => {
    mkdirSync(join(folder, "secrets/shop"), { recursive: true });
    writeFileSync(join(folder, "secrets/file"), "from-the-shared-file");
    writeFileSync(join(folder, "secrets/shop/own"), "from-the-own-file");
    await once(outside.listen(0, "127.0.0.1"), "listening");
    origin = `http://127.0.0.1:${(outside.address() as AddressInfo).port}`;
    await start();
    const egress = ["variable", "file", "own", "absent"].map((name) => ({
      host: origin,
      paths: [`/${name}`],
      headers: { "x-key": `{{secrets.${name}}}` },
    }));
    const http = [{ path: "/hook", signature: { scheme: "github", secret: "variable" } }];
    const schedules = [{ name: "yearly", cron: "0 0 1 1 *", key: "timed", content: "hello" }];
    const value = { language: "typescript", files: { "index.ts": SOURCE } };
    const source = { $case: "bundle", value } as const;
    await Promise.all([
      client.agents.deployAgent({ manifest: agentManifest("shop/cart", { egress, http }), source }),
      client.agents.deployAgent({ manifest: agentManifest("pay/ledger", { schedules }), source }),
      deployModule(client, "open/echo", "echo"),
    ]);
  });

  afterAll(async () => {
    client.close();
    outside.close();
    await server.dispose();
    rmSync(folder, { recursive: true });
  });

  test("a namespace is open until it is declared, and then closed until it lists the caller", async () => {
    const askLedger = () => tell("shop/cart/a", "ask pay/ledger/main");
    expect(await askLedger()).toBe("hello shop/cart/a");
    await Promise.all([declare(client, "pay"), declare(client, "shop")]);
    expect(await askLedger()).toMatch(/^CALLER_NOT_ALLOWED: .*"shop\/cart"/);
    expect(await tell("shop/cart/a", "ask open/echo/a")).toBe("hello");
    expect(await tell("shop/cart/a", "ask shop/cart/b")).toBe("hello shop/cart/a");
    await declare(client, "pay", { callers: ["shop/cart"] });
    expect(await askLedger()).toBe("hello shop/cart/a");
    expect(await tell("pay/ledger/a", "ask shop/cart/a")).toMatch(/^CALLER_NOT_ALLOWED/);
    await declare(client, "pay");
  });

  test("a refused send is in the sender's log, and leaves nothing with the receiver", async () => {
    await tell("shop/cart/a", "send pay/ledger/unborn");
    await expect
      .poll(async () => (await caxton("agent", "logs", "shop/cart")).stdout)
      .toContain("dropped a message: CALLER_NOT_ALLOWED: pay/ledger accepts no messages");
    const actor = client.actors.getActor({ address: "pay/ledger/unborn" });
    expect(await failureOf(actor)).toBe("ACTOR_NOT_FOUND");
    expect((await client.deadLetters.listDeadLetters({})).deadLetters).toEqual([]);
  });

  test("the reply to a send needs permission, and goes to the sender whatever replyTo says", async () => {
    const before = await tell("pay/ledger/main", "heard");
    await declare(client, "pay", { callers: ["shop"] });
    await tell("shop/cart/a", "send pay/ledger/a");
    await expect
      .poll(async () => (await caxton("agent", "logs", "pay/ledger")).stdout)
      .toContain("shop/cart accepts no messages from pay/ledger");
    expect(await tell("pay/ledger/main", "heard")).toBe(before);
    await declare(client, "pay");
  });

  test("schedules reach their closed agent", async () => {
    await client.schedules.triggerSchedule({ namespace: "pay", agent: "ledger", name: "yearly" });
    expect(await tell("pay/ledger/timed", "heard")).toBe("1");
  });

  test("HTTP calls get shared secrets only if the namespace lists them", async () => {
    const fetchWith = (name: string) => tell("shop/cart/a", `fetch ${origin}/${name}`);
    const refusal = await fetchWith("variable");
    expect(refusal).toMatch(/^SECRET_NOT_SHARED: .*add "variable" to spec.sharedSecrets/);
    for (const name of ["file", "absent"]) {
      expect(await fetchWith(name)).toBe(refusal.replaceAll("variable", name));
    }
    expect(await fetchWith("own")).toBe("fetched");
    await declare(client, "shop", { sharedSecrets: ["file"] });
    expect(await fetchWith("file")).toBe("fetched");
    expect(await fetchWith("variable")).toBe(refusal);
    expect(received).toEqual(["from-the-own-file", "from-the-shared-file"]);
  });

  test("a signed route checks with a shared secret only if the namespace lists it", async () => {
    const body = "hook";
    const mac = createHmac("sha256", "from-the-variable").update(body).digest("hex");
    const headers = { "x-hub-signature-256": `sha256=${mac}` };
    const url = `http://127.0.0.1:${server.restPort}/agents/shop/cart/hook`;
    const post = async () => (await fetch(url, { method: "POST", body, headers })).status;
    expect(await post()).toBe(503);
    await declare(client, "shop", { sharedSecrets: ["variable"] });
    expect(await post()).toBe(200);
  });

  test("the audit log has each refusal, with its agent", async () => {
    const refusals = async () => {
      const { records } = await client.audit.listAuditRecords({ refused: true });
      return records.map(({ caller, target, detail, result }) =>
        [caller, target, detail, result].filter(Boolean).join(" "),
      );
    };
    await expect
      .poll(refusals)
      .toEqual(
        expect.arrayContaining([
          "agent:shop/cart pay/ledger CALLER_NOT_ALLOWED",
          "agent:pay/ledger shop/cart CALLER_NOT_ALLOWED",
          "agent:shop/cart shop variable SECRET_NOT_SHARED",
          "agent:shop/cart shop file SECRET_NOT_SHARED",
        ]),
      );
  });

  test("a dry run and a refused change leave the namespace as it is", async () => {
    const manifest = namespaceManifest("pay", { callers: ["*"] });
    const { namespaces } = client;
    const { changed, before, after } = await namespaces.setNamespace({ manifest, dryRun: true });
    expect([changed, before.includes('"*"'), after.includes('"*"')]).toEqual([true, false, true]);
    const failures = [
      namespaces.setNamespace({ manifest, mustBeNew: true }),
      declare(client, "pay", { callers: "*" }),
      namespaces.deleteNamespace({ name: "pay" }),
      namespaces.deleteNamespace({ name: "open" }),
    ];
    expect(await Promise.all(failures.map(failureOf))).toEqual([
      "NAMESPACE_EXISTS",
      "INVALID_MANIFEST",
      "NAMESPACE_NOT_EMPTY",
      "NAMESPACE_NOT_FOUND",
    ]);
    expect(await declare(client, "pay")).toMatchObject({ changed: false, after: before });
    expect((await namespaces.listNamespaces({})).namespaces).toMatchObject([
      { name: "open", declared: false, agents: 1 },
      { name: "pay", declared: true, agents: 1, callers: [] },
      { name: "shop", declared: true, agents: 1, sharedSecrets: ["variable"] },
    ]);
  });

  test("refuses more namespaces than fit into the log", async () => {
    const long = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(200, "x"));
    const spec = { sharedSecrets: long, topics: { subscribe: long, publish: long } };
    let code: string | undefined;
    for (let i = 0; code === undefined; i++) code = await failureOf(declare(client, `n${i}`, spec));
    expect(code).toBe("NAMESPACES_FULL");
  });

  test("stays closed after a kill, and opens when its declaration is removed", async () => {
    await declare(client, "shop");
    client.close();
    await server.kill("SIGKILL");
    await start();
    expect(await tell("shop/cart/a", "ask pay/ledger/main")).toMatch(/^CALLER_NOT_ALLOWED/);
    expect(await tell("shop/cart/a", `fetch ${origin}/file`)).toMatch(/^SECRET_NOT_SHARED/);
    await client.namespaces.deleteNamespace({ name: "pay", force: true });
    expect(await tell("shop/cart/a", "ask pay/ledger/main")).toBe("hello shop/cart/a");
  });
});

test("in a cluster, all partitions follow a change, also if its node is killed halfway", async () => {
  const cluster = await TestCluster.start(["a"]);
  onTestFinished(() => cluster.dispose());
  await cluster.add("b", undefined, undefined, { CAXTON_FAULT_POINT: "namespace.after-record:3" });
  const clientOf = (id: string) => {
    const client = connect({ endpoint: cluster.node(id).server.endpoint });
    onTestFinished(() => client.close());
    return client;
  };
  const [a, b] = [clientOf("a"), clientOf("b")];
  const env = { CAXTON_ENDPOINT: cluster.node("a").server.endpoint };
  expect((await runCommand(["cluster", "rebalance", "--wait"], env)).stdout).toContain("b 2");
  await deployModule(a, "shop/cart", "asker");
  await deployModule(a, "pay/ledger", "echo");
  /** Returns the different results of asks to actors in all partitions. */
  const results = async () => {
    const asks = Array.from({ length: 16 }, (_, i) =>
      a.ask(`shop/cart/${i % 3}`, `pay/ledger/${i} 20000 hello`),
    );
    return [...new Set((await Promise.all(asks)).map(({ text }) => text.split(":")[0]))];
  };

  await declare(b, "pay");
  expect(await results()).toEqual(["CALLER_NOT_ALLOWED"]);
  await declare(b, "pay", { callers: ["shop"] });
  expect(await results()).toEqual(["hello"]);
  const manifest = namespaceManifest("pay");
  void failureOf(b.namespaces.setNamespace({ manifest }, { timeoutMs: 5000 }));
  expect(await cluster.node("b").server.ended).toMatchObject({ signal: "SIGKILL" });
  await expect.poll(results, { timeout: 60_000 }).toEqual(["CALLER_NOT_ALLOWED"]);
});
