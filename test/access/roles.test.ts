/** Roles, grants and tokens of two teams on one node. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import {
  Callers,
  deployTeam,
  OPERATOR_TOKEN,
  PRIVATE,
  readAll,
  WITH_OPERATOR,
} from "../support/teams.ts";
import { until } from "../support/until.ts";

const HOUR_MS = 3_600_000;
const DENIED = { code: "PERMISSION_DENIED" };

let server: ServerProcess;
let callers: Callers;
let admin: CaxtonClient;
/** The admin of the namespace `shop`, for an hour. */
let shop: CaxtonClient;

beforeAll(async () => {
  const sets = ["limits.subscriptionsMax=100", "limits.inflightBytesMax=1Mi", "workers.count=1"];
  server = await startServerProcess({ env: WITH_OPERATOR, sets });
  callers = new Callers(server);
  ({ admin } = callers);
  await Promise.all([deployTeam(admin, "pay/ledger"), deployTeam(admin, "shop/cart")]);
  await admin.ask("pay/ledger/main", PRIVATE);
  await callers.token("pay", "admin", "pay");
  shop = await callers.as("shop", "admin", "shop", HOUR_MS);
});

afterAll(async () => {
  callers.close();
  await server.dispose();
});

const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => "OK",
    (error: unknown) => (error as { code: string }).code,
  );

describe("an end user", () => {
  test("reaches only their own actors", async () => {
    const alice = await callers.as("alice", "caller", "shop/cart/{sub}");
    expect((await alice.ask("shop/cart/alice", "hi")).text).toBe("for alice");
    for (const other of ["shop/cart/bob", "shop/cart/alice2", "shop/cart/alice/x", "shop/cart"]) {
      await expect(alice.ask(other, "hi")).rejects.toMatchObject(DENIED);
    }
    await expect(alice.ask("shop/cart/bob", "hi")).rejects.toThrow(
      "token:alice lacks the permission messages.send for shop/cart/bob.",
    );
    const grant = { subject: "token:alice", role: "caller", scope: "shop/cart/{sub}/*" };
    await admin.access.createGrant(grant);
    expect(await codeOf(alice.ask("shop/cart/alice/x", "hi"))).toBe("OK");
    // A reply that streams needs no permission to read.
    expect(await codeOf(alice.ask("shop/cart/alice", "hi", { onPart: () => undefined }))).toBe(
      "OK",
    );
  });

  test("does not get the exceptions of the agent", async () => {
    const dan = await callers.as("dan", "caller", "shop/cart/{sub}");
    await expect(dan.ask("shop/cart/dan", "fail inside")).rejects.toMatchObject({
      code: "AGENT_FAILED",
      message: expect.not.stringContaining("inside") as string,
    });
    await expect(shop.ask("shop/cart/dan", "fail inside")).rejects.toThrow("failed with inside");
  });

  test("can't take the subscriptions of all", async () => {
    const bob = await callers.as("bob", "caller", "shop/cart/{sub}");
    const open = () => bob.messages.subscribeMessages({ repliesFrom: "shop/cart/bob" });
    const streams = Array.from({ length: 2 }, open);
    await Promise.all(streams.map(({ opened }) => opened));
    expect(await codeOf(readAll(open()))).toBe("OVERLOADED");
    for (const stream of streams) stream.close();
  });

  test("gets full pages of their own actors, whose tokens name no others", async () => {
    const keys = ["a", "b", "c", "d", "e"].flatMap((last) => [`carol-${last}`, `other-${last}`]);
    await Promise.all(keys.map((key) => admin.ask(`shop/cart/${key}`, "hi")));
    const carol = await callers.as("carol", "viewer", "shop/cart/{sub}-*");
    const sizes = [];
    for (let pageToken = ""; ;) {
      const page = await carol.actors.listActors({ pageSize: 2, pageToken });
      expect(page.actors.filter(({ address }) => !address.includes("carol"))).toEqual([]);
      sizes.push(page.actors.length);
      pageToken = page.nextPageToken;
      if (pageToken === "") break;
      expect(Buffer.from(pageToken, "base64url").toString()).toContain("carol");
    }
    expect(sizes).toEqual([2, 2, 1]);
  });
});

describe("a stream", () => {
  test("has only the messages of the caller's namespace", async () => {
    const events = shop.subscribe({});
    await events.opened;
    await admin.ask("pay/ledger/main", PRIVATE);
    await admin.ask("shop/cart/x", "own");
    for await (const { message } of events) {
      expect(message).toMatchObject({ receiver: "shop/cart/x" });
      break;
    }
  });

  test("ends when its grant is revoked, and a waiting ask gets no reply", async () => {
    const client = await callers.as("guest", "viewer", "shop");
    const grant = { subject: "token:guest", role: "deployer", scope: "shop" };
    await admin.access.createGrant(grant);
    const events = client.subscribe({});
    await events.opened;
    const asked = codeOf(client.ask("shop/cart/waiting", "wait"));
    const ended = codeOf(readAll(events));
    const state = { address: "shop/cart/waiting", key: "event" };
    await until(async () => (await codeOf(admin.state.getState(state))) === "OK");
    await admin.access.revokeGrant(grant);
    const path = Buffer.from((await admin.state.getState(state)).entry!.value).toString();
    await fetch(`http://127.0.0.1:${server.restPort}${path}`, { method: "POST" });
    expect(await asked).toBe("PERMISSION_DENIED");
    let code = "open";
    void ended.then((each) => (code = each));
    await expect.poll(() => code, { timeout: 10_000 }).toBe("PERMISSION_DENIED");
  });
});

describe("an ask", () => {
  test("whose answer is withheld names the revocation of its token", async () => {
    const client = await callers.as("leaver", "caller", "shop");
    const asked = client.ask("shop/cart/leaver", "wait").catch(String);
    const state = { address: "shop/cart/leaver", key: "event" };
    await until(async () => (await codeOf(admin.state.getState(state))) === "OK");
    await admin.tokens.revokeToken({ name: "leaver" });
    const path = Buffer.from((await admin.state.getState(state)).entry!.value).toString();
    await fetch(`http://127.0.0.1:${server.restPort}${path}`, { method: "POST" });
    expect(await asked).toMatch(/revoked.* The answer is withheld/);
  });
});

test("a caller cancels only its own messages, also ahead of them", async () => {
  const otherToken = await callers.token("other", "caller", "shop/cart");
  const [owner, other, operator] = [
    await callers.as("owner", "caller", "shop/cart"),
    callers.with(otherToken),
    await callers.as("night-shift", "operator", "shop/cart"),
  ];
  const running = { receiver: "shop/cart/cancelled", id: "running" };
  const later = { ...running, id: "later" };
  await owner.send(running.receiver, "wait", { id: running.id });
  for (const request of [running, later]) {
    const cancel = (more: object) => other.messages.cancelMessage({ ...request, ...more });
    expect(await cancel({})).toEqual({ outcome: "CANCEL_OUTCOME_NOT_FOUND" });
    expect(await codeOf(cancel({ client: "owner" }))).toBe("CLIENT_NOT_ALLOWED");
    for (const sender of ["owner", "*"]) expect(await codeOf(cancel({ sender }))).toBe(DENIED.code);
  }
  const taskId = Buffer.from('["cancelled","running"]').toString("base64url");
  const overA2a = await fetch(`http://127.0.0.1:${server.restPort}/a2a/shop/cart`, {
    method: "POST",
    headers: { authorization: `Bearer ${otherToken}`, "content-type": "application/json" },
    body: JSON.stringify({ jsonrpc: "2.0", id: 1, method: "CancelTask", params: { id: taskId } }),
  });
  expect(await overA2a.json()).toMatchObject({ error: { message: "There is no such task." } });
  const outcomeOf = async (request: object) =>
    (await operator.messages.cancelMessage({ ...request, sender: "owner" })).outcome;
  expect(await outcomeOf(running)).toMatch(/STOPPING|REMOVED/);
  expect(await outcomeOf(later)).toBe("CANCEL_OUTCOME_NOT_FOUND");
  expect((await owner.ask(later.receiver, "hi", { id: later.id })).text).toBe("for owner");
});

describe("a task runner", () => {
  test("serves the queues of its namespace until its token is revoked, and does nothing else", async () => {
    const runner = await callers.as("bank", "task-runner", "pay");
    expect(await codeOf(runner.serve("shop/bank", () => "").ready)).toBe(DENIED.code);
    expect(await codeOf(runner.send("pay/ledger/main", "a"))).toBe(DENIED.code);
    const bank = { namespace: "pay", queue: "bank" };
    expect(await codeOf(runner.tasks.listTasks(bank))).toBe(DENIED.code);
    const program = runner.serve("pay/bank", () => "");
    await program.ready;
    const queuesOf = async ({ tasks }: CaxtonClient) => (await tasks.listQueues({})).queues;
    await expect.poll(() => queuesOf(admin)).toMatchObject([{ name: "bank" }]);
    expect(await queuesOf(shop)).toEqual([]);
    await admin.tokens.revokeToken({ name: "bank" });
    expect(await codeOf(program.closed)).toBe("UNAUTHENTICATED");
  });
});

test("a viewer gets no contents, and a reader does", async () => {
  await admin.ask("pay/ledger/failing", `fail ${PRIVATE}`).catch(() => undefined);
  const seenBy = async ({ agents, deadLetters }: CaxtonClient) =>
    [await agents.listAgents({}), await deadLetters.listDeadLetters({})].map((answer) =>
      JSON.stringify(answer).includes(PRIVATE),
    );
  expect(await seenBy(await callers.as("looks", "viewer", "*"))).toEqual([false, false]);
  expect(await seenBy(await callers.as("reads", "reader", "pay"))).toEqual([true, true]);
});

describe("the admin of a namespace", () => {
  test("gives nothing beyond their own rights", async () => {
    await admin.access.setRole({ name: "lead", permissions: ["access.grant", "messages.send"] });
    const lead = await callers.as("shop-lead", "lead", "shop/cart");
    const give = (by: CaxtonClient, role: string, scope: string) =>
      codeOf(by.access.createGrant({ subject: "group:x", role, scope }));
    expect(await give(lead, "caller", "shop/cart/{sub}")).toBe("OK");
    expect(await give(shop, "admin", "shop/*")).toBe("OK");
    expect([
      await give(lead, "reader", "shop/cart"),
      await give(lead, "caller", "shop"),
      await give(shop, "viewer", "*"),
      await give(shop, "viewer", "pay"),
      await codeOf(lead.access.revokeGrant({ subject: "group:x", role: "admin", scope: "shop" })),
      await codeOf(lead.tokens.revokeToken({ name: "shop" })),
      await codeOf(shop.tokens.createToken({ name: "shop-root" })),
      await codeOf(shop.access.setRole({ name: "lead", permissions: ["server.backup"] })),
    ]).toEqual(Array(8).fill("PERMISSION_DENIED"));
  });

  test("takes no name of another team, or with other grants", async () => {
    await admin.access.createGrant({ subject: "token:shop-ci", role: "reader", scope: "pay" });
    for (const name of ["pay", "billing", "shop-ci"]) {
      const request = { name, role: "caller", scope: "shop" };
      await expect(shop.tokens.createToken(request)).rejects.toMatchObject(DENIED);
    }
  });

  test("makes no token that outlives their own", async () => {
    const request = { name: "shop-web", role: "caller", scope: "shop" };
    const { token, warnings } = await shop.tokens.createToken(request);
    expect(token!.expiresAtMs).toBe((await shop.access.getCaller({})).expiresAtMs);
    expect(warnings).toEqual(["The token expires together with the token that has made it."]);
    const successor = await admin.tokens.createToken({ name: "shop-web" });
    expect(successor.token).toMatchObject({ role: "caller", scope: "shop" });
    expect(successor.warnings.join()).toContain("never expires");
  });

  test("can't use up the space for the grants of others", async () => {
    const give = (i: number, scope: string) =>
      codeOf(
        admin.access.createGrant({
          ...{ subject: `user:${i}`, role: "caller", scope },
          origin: "x".repeat(2000),
        }),
      );
    let i = 0;
    while ((await give(i, "greedy")) === "OK") i++;
    expect([await give(i, "greedy"), await give(i, "pay")]).toEqual(["TOO_MANY_GRANTS", "OK"]);
  });
});

test("names the grants that a new token inherits from a revoked one", async () => {
  const request = { name: "rotated", role: "viewer", scope: "shop" };
  await admin.tokens.createToken(request);
  await admin.access.createGrant({ subject: "token:rotated", role: "reader", scope: "pay" });
  await admin.tokens.revokeToken({ name: "rotated" });
  const { warnings } = await admin.tokens.createToken(request);
  expect(warnings).toEqual([expect.stringContaining("also has the role reader for pay")]);
  expect((await admin.tokens.createToken(request)).warnings, "of a rotation").toEqual([]);
});

test("refuses a change that would leave the server without an admin", async () => {
  const bare = await startServerProcess();
  const own = new Callers(bare);
  try {
    const limited = { name: "web", role: "admin", scope: "shop" };
    expect(await codeOf(own.admin.tokens.createToken(limited))).toBe("LAST_ADMIN");
    const first = await own.admin.tokens.createToken({ name: "root" });
    expect(first.warnings).toEqual(["The token has no role, so it is an admin of everything."]);
    const root = own.with(first.secret);
    const web = own.with((await root.tokens.createToken(limited)).secret);
    expect(await codeOf(root.tokens.revokeToken({ name: "root", evenLast: true }))).toBe(
      "LAST_ADMIN",
    );
    const grant = { subject: "token:web", role: "admin", scope: "*" };
    await root.access.createGrant(grant);
    await root.tokens.revokeToken({ name: "root" });
    expect(await codeOf(web.access.revokeGrant(grant))).toBe("LAST_ADMIN");
    // The last valid token is no admin once this one has expired. It must not open the server.
    const brief = await web.tokens.createToken({ name: "brief", lifetimeMs: 1500 });
    await web.access.revokeGrant(grant);
    await until(async () => (await codeOf(own.with(brief.secret).node.getVersion({}))) !== "OK");
    const opening = web.tokens.revokeToken({ name: "web", evenLast: true });
    expect(await codeOf(opening)).toBe("PERMISSION_DENIED");
  } finally {
    own.close();
    await bare.dispose();
  }
});

test("the command line manages roles and grants", async () => {
  const caxton = async (line: string, token = OPERATOR_TOKEN) => {
    const env = { CAXTON_ENDPOINT: server.endpoint, CAXTON_TOKEN: token };
    const { code, stdout, stderr } = await runCommand(line.split(" "), env);
    return `${code} ${stdout}${stderr}`;
  };
  expect(await caxton("auth role set support agents.view contents.raed")).toContain(
    'Did you mean "contents.read"?',
  );
  await caxton("auth role set support contents.read agents.view");
  expect(await caxton("auth role list")).toMatch(/\nsupport +own +agents.view contents.read\n/);
  expect(await caxton("auth grant group:help suport shop")).toMatch(
    /^3 .*"support".*ROLE_NOT_FOUND/s,
  );
  expect(await caxton("auth grant help support shop")).toMatch(/^6 .*group:NAME/s);
  expect(await caxton("auth grant group:help support shop/cart/{sub}*")).toMatch(/^6 .*separator/s);
  expect(await caxton("auth grant group@default:help support shop/*")).toBe(
    "0 Granted support for shop to group:help.\nwarning: Nobody can log in as group:help now.\n",
  );
  expect(await caxton("auth grants")).toMatch(/\ngroup:help +support +shop\n/);
  expect(await caxton("auth can-i contents.read shop/cart/a --as user:u group:help")).toBe(
    "0 yes: support for shop to group:help\n",
  );
  expect(await caxton("auth role delete support")).toContain("ROLE_IN_USE");
  await caxton("auth revoke-grant group:help support shop");
  expect(await caxton("auth revoke-grant group:help support shop")).toContain("GRANT_NOT_FOUND");
  expect(await caxton("auth role delete support")).toBe("0 Deleted the role support.\n");
  const [, token] = (await caxton("auth token create dev --role deployer --scope shop")).split(
    /\s/,
  );
  expect(await caxton("auth whoami", token)).toMatch(/subject: +token:dev\n.*deployer +shop\n$/s);
  expect(await caxton("auth can-i agents.deploy pay", token)).toBe(`${EXIT.denied} no\n`);
  expect(await caxton("health", token)).toBe("0 ready\n");
  expect(await caxton("top --interval 100ms", token)).toMatch(/^0 AGENT .*\nshop\/cart .*\n$/);
});

describe("a team", () => {
  const LEFT = "is left to other namespaces";

  test("leaves subscriptions to another one, however many tokens it has", async () => {
    const [first, second] = [
      await callers.as("one", "caller", "shop"),
      await callers.as("two", "caller", "shop"),
    ];
    const auditor = await callers.as("auditor", "caller", "pay");
    for (const name of ["one", "two", "auditor"])
      await admin.access.createGrant({ subject: `token:${name}`, role: "caller", scope: "common" });
    const open = (client: CaxtonClient) =>
      client.messages.subscribeMessages({ repliesFrom: "shop/cart/a" });
    const streams = [first, second].flatMap((client) =>
      Array.from({ length: 45 }, () => open(client)),
    );
    await Promise.all(streams.map(({ opened }) => opened));
    const ask = (client: CaxtonClient, actor: string) =>
      client.ask(actor, "hi", { onPart: () => undefined });
    await expect(ask(second, "shop/cart/a")).rejects.toThrow(LEFT);
    expect(await codeOf(ask(auditor, "pay/ledger/a"))).toBe("OK");
    expect(await codeOf(ask(admin, "shop/cart/a"))).toBe("OK");
    for (const stream of streams) stream.close();
    await expect.poll(() => codeOf(ask(second, "shop/cart/a"))).toBe("OK");
  });

  test("leaves space for messages in flight to another one", async () => {
    const large = (word: string) => `${word} ${"x".repeat(100_000)}`;
    const asks = Array.from({ length: 10 }, () => admin.ask("shop/cart/stuck", large("wait")));
    await expect(Promise.race(asks)).rejects.toThrow(LEFT);
    expect(await codeOf(admin.ask("pay/ledger/large", large("hi")))).toBe("OK");
    await admin.actors.deleteActor({ address: "shop/cart/stuck" });
    await Promise.allSettled(asks);
    expect(await codeOf(admin.ask("shop/cart/large", large("hi")))).toBe("OK");
  });
});
