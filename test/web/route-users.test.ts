/** End users of routes on two nodes whose API needs a login. */
import { jetstream } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { cancel } from "../../sdk/browser/caxton.ts";
import { TestCluster } from "../support/cluster.ts";
import { issuersSetting, startProvider, type TestProvider } from "../support/oidc.ts";
import { startServerProcess } from "../support/server.ts";
import { Callers, OPERATOR_TOKEN, WITH_OPERATOR } from "../support/teams.ts";
import { until } from "../support/until.ts";
import { bearer, callAt, deployMirror } from "./route-calls.ts";

const BASE = "/agents/shop/web";
const ADA = { address: "shop/web/ada", user: "ada" };

let staff: TestProvider;
let partners: TestProvider;
let cluster: TestCluster;
let callers: Callers;

/** Calls the node that makes no tokens. */
const call = (line: string, token: string) =>
  callAt(cluster.node("b").server.restPort, line, bearer(token));

beforeAll(async () => {
  [staff, partners] = await Promise.all([startProvider(), startProvider()]);
  cluster = await TestCluster.start(
    [],
    [
      issuersSetting(staff.issuer, { ...partners.issuer, name: "partners" }),
      ...["partitions.count=1", "rates.callerOverrides=user:eager=1"],
      "api.rest.agentDomain=apps.example.org",
    ],
  );
  callers = new Callers((await cluster.add("a", undefined, undefined, WITH_OPERATOR)).server);
  const { admin } = callers;
  await until(async () => (await admin.node.getStatus({})).status!.ready);
  await until(async () => (await admin.node.getVersion({})).clusterVersion >= 5);
  const http = [
    { path: "/me", users: ["default"], key: "{user}" },
    { path: "/shared", users: ["default"], key: "shared", cancellable: true, bodyBytesMax: 1e6 },
    { path: "/staff", key: "ada" },
  ];
  await deployMirror(admin, "shop/web", { http, subscribe: ["shop.news"] });
  await cluster.add("b", undefined, undefined, WITH_OPERATOR);
  await until(async () => (await call(`POST ${BASE}/staff`, OPERATOR_TOKEN)).status === 200);
});

afterAll(async () => {
  callers.close();
  await Promise.all([cluster.dispose(), staff.stop(), partners.stop()]);
});

test("a user's token counts on every node until the token of its backend is revoked", async () => {
  const backend = await callers.as("backend", "caller", "shop/web", 600_000);
  const { secret, expiresAtMs, warnings } = await backend.tokens.createUserToken(ADA);
  expect(expiresAtMs).toBe((await callers.admin.tokens.listTokens({})).tokens[0]!.expiresAtMs);
  expect(warnings).toEqual([expect.stringContaining("expires together")]);
  expect((await call(`POST ${BASE}/me`, secret)).json).toMatchObject({ user: "ada" });
  await callers.admin.tokens.revokeToken({ name: "backend" });
  await until(async () => (await call(`POST ${BASE}/me`, secret)).status === 401);
});

test("a user's token counts neither at the API nor at other routes of its actor", async () => {
  const { secret } = await callers.admin.tokens.createUserToken(ADA);
  const lines = ["GET /api/v1/version", "POST /api/v1/user-tokens", "POST /mcp/shop"];
  for (const line of [...lines, "POST /a2a/shop/web", `POST ${BASE}/staff`]) {
    const { status, json } = await call(line, secret);
    expect([status, json.detail]).toEqual([401, expect.stringContaining("for an end user")]);
  }
  const asking = callers.with(secret).ask(ADA.address, "");
  await expect(asking).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
});

test("a route takes the users of the issuers that it names, and gives them nothing else", async () => {
  const token = await staff.mint({ sub: "ada" });
  const seen = { actor: ADA.address, user: "ada", sender: "user:ada" };
  expect((await call(`POST ${BASE}/me`, token)).json).toMatchObject(seen);
  expect((await call(`POST ${BASE}/staff`, token)).json.code).toBe("PERMISSION_DENIED");
  const asking = callers.with(token).ask(ADA.address, "");
  await expect(asking).rejects.toMatchObject({ code: "PERMISSION_DENIED" });
  const expired = await staff.mint({ sub: "ada", exp: 1 });
  for (const other of [await partners.mint({ sub: "ada" }), expired, OPERATOR_TOKEN]) {
    expect((await call(`POST ${BASE}/me`, other)).status).toBe(401);
  }
});

test("a user cancels only their own requests, also while the actor is busy with one", async () => {
  const [ada, bob] = await Promise.all([staff.mint({ sub: "ada" }), staff.mint({ sub: "bob" })]);
  const { restPort } = cluster.node("b").server;
  const ask = (token: string, id: string, body?: Buffer) =>
    callAt(
      restPort,
      `POST ${BASE}/shared?wait`,
      { ...bearer(token), "caxton-request-id": id },
      body,
    );
  const url = `http://127.0.0.1:${cluster.node("a").server.restPort}${BASE}/shared`;
  const stop = (token: string, id: string) => cancel(url, id, { headers: bearer(token) });
  const actor = () => callers.admin.actors.getActor({ address: "shop/web/shared" });
  const [running, waiting, inParts] = [
    crypto.randomUUID(),
    crypto.randomUUID(),
    crypto.randomUUID(),
  ];
  const asked = [ask(ada, running)];
  await expect.poll(async () => (await actor()).waits).not.toEqual([]);
  asked.push(ask(bob, waiting), ask(bob, inParts, Buffer.alloc(1e6)));
  await expect.poll(async () => (await actor()).actor!.mailboxMessages).toBe(2);
  const atUpload = `http://127.0.0.1:${restPort}${BASE}/shared`;
  expect(await cancel(atUpload, inParts, { headers: bearer(ada) })).toBe("not-found");
  expect([await stop(ada, inParts), await stop(bob, inParts)]).toEqual(["not-found", "removed"]);
  expect([await stop(bob, running), await stop(ada, waiting)]).toEqual(["not-found", "not-found"]);
  await expect(cancel(url, running)).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
  expect([await stop(bob, waiting), await stop(ada, running)]).toEqual(["removed", "stopping"]);
  for (const { status, json } of await Promise.all(asked))
    expect([status, json.code]).toEqual([409, "MESSAGE_CANCELLED"]);
  expect((await ask(ada, "short")).json.code).toBe("INVALID_ARGUMENT");
  await expect(stop(ada, "")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test("a login with a grant for keys can't make a token under another name", async () => {
  const grant = { subject: "user:bob", role: "caller", scope: "shop/web/{sub}" };
  await callers.admin.access.createGrant(grant);
  const { tokens } = callers.with(await staff.mint({ sub: "bob" }));
  const asking = () => tokens.createUserToken({ address: "shop/web/bob", user: "ada" });
  await expect(asking()).rejects.toThrow("is an end user itself");
  await callers.admin.access.createGrant({ ...grant, scope: "shop/web" });
  expect((await asking()).secret).toMatch(/^caxton_user_/);
});

test("an end user has the rate of a caller", async () => {
  const token = await staff.mint({ sub: "eager" });
  const answers = await Promise.all(
    Array.from({ length: 20 }, () => call(`POST ${BASE}/me`, token)),
  );
  expect(answers.map(({ json }) => json.code)).toContain("RATE_EXCEEDED");
});

test("no name below the agents' domain has the API", async () => {
  const port = cluster.node("b").server.restPort;
  const at = (host: string) =>
    callAt(port, "GET /api/v1/version", { host, ...bearer(OPERATOR_TOKEN) });
  expect((await at("none.shop.apps.example.org")).status).toBe(404);
  expect((await at("web.shop.localhost")).status).toBe(200);
});

test("no client can name an end user or a socket", async () => {
  const { admin } = callers;
  for (const name of ["http-user", "HTTP-User", "http-socket", "http-socket-event"]) {
    const sending = admin.send(ADA.address, "", { headers: { [name]: "ada" } });
    await expect(sending).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  }
  const nats = await connect({ servers: cluster.nats.url });
  onTestFinished(() => nats.close());
  const forged = headers();
  forged.set("Http-User", "ada");
  forged.set("kept", "yes");
  const reply = await nats.request("caxton.v1.ask.shop.web.ada", "", {
    headers: forged,
    timeout: 30_000,
  });
  expect(reply.string()).toContain("only the node can set http-user");
  await jetstream(nats).publish("caxton.v1.topic.shop.news", "", { headers: forged });
  const read = () => admin.state.getState({ address: "shop/web", key: "published" });
  await expect.poll(() => read().then(Boolean, () => false), { timeout: 20_000 }).toBe(true);
  const published: unknown = JSON.parse(Buffer.from((await read()).entry!.value).toString());
  expect(published).toEqual({ kept: "yes", topic: "shop.news" });
});

test("routes for users and their tokens wait for the cluster version", async () => {
  const server = await startServerProcess({ sets: ["cluster.versionMax=4"], env: WITH_OPERATOR });
  const old = new Callers(server);
  onTestFinished(() => (old.close(), server.dispose()));
  const refusal = { code: "CLUSTER_VERSION_TOO_OLD" };
  await expect(old.admin.tokens.createUserToken(ADA)).rejects.toMatchObject(refusal);
  const deploying = deployMirror(old.admin, "shop/web", { http: [{ path: "/", users: true }] });
  await expect(deploying).rejects.toMatchObject(refusal);
});
