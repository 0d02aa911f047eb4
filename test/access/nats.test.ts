/** NATS clients and topics on a node that needs logins, with its own nats-server and with that of an operator. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { appliesDenials } from "../../src/storage/jetstream/client/server-version.ts";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { startDoorServer } from "../support/gateway-node.ts";
import { issuersSetting, startProvider, type TestProvider } from "../support/oidc.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { type Client, natsClient, Teams } from "./nats-teams.ts";

const USERS_MAX = 6;
const SHARED = "nats:CAXTON";
const lacks = (subject: string, target: string) =>
  `PERMISSION_DENIED: ${subject} lacks the permission messages.send for ${target}.`;

let provider: TestProvider;
let server: ServerProcess;
let teams: Teams;
let address: string;

beforeAll(async () => {
  provider = await startProvider();
  const logins = [
    issuersSetting(provider.issuer),
    "auth.admins=user:root",
    `storage.nats.usersMax=${USERS_MAX}`,
  ];
  server = await startServerProcess({ sets: ["storage.engine=jetstream", ...logins] });
  teams = await Teams.setUp(server.endpoint, await provider.mint({ sub: "root" }));
  const started = server.log().find(({ msg }) => msg === "started the node's nats-server")!;
  [address] = started["servers"] as [string];
});

afterAll(async () => {
  teams.admin.close();
  await Promise.all([server.dispose(), provider.stop()]);
  removeFolders();
});

async function user(role: string, scope: string, lifetimeMs?: number) {
  const { token, ...rest } = await teams.token(role, scope, lifetimeMs);
  return { ...rest, token, ...(await natsClient(address, { token })) };
}

describe("a user", () => {
  test("asks, sends, publishes and listens within its grants, under its own name", async () => {
    const { name, token, ...client } = await user("deployer", "pay");
    const [events, topics] = [
      await client.listen("events.pay.>"),
      await client.listen("topic.pay.>"),
    ];
    expect(await client.ask("pay.ledger.own")).toBe(name);
    expect(await client.publish("send.pay.ledger.own", "sent")).toBe("stored");
    expect(await client.publish("topic.pay.own", "published")).toBe("stored");
    await teams.emit("pay/ledger/own", "pay.done", "emitted");
    await expect
      .poll(() => teams.seen("pay/ledger/own"))
      .toEqual([`asked ${name}`, `sent ${name}`]);
    await expect
      .poll(() => teams.seen("pay/ledger"))
      .toEqual([`published ${name}`, `emitted ${SHARED} pay/ledger/own`]);
    expect(topics.texts).toEqual(["published", "emitted"]);
    expect(events.texts).toEqual(["emitted"]);
    const withPassword = await natsClient(address, { user: "token", pass: token });
    expect(await withPassword.ask("pay.ledger.password")).toBe(name);
  });

  test("is refused beyond its grants, with the missing permission, before anything is stored", async () => {
    const { name, ...client } = await user("deployer", "shop");
    const subject = `token:${name}`;
    expect(await client.ask("pay.ledger.far")).toBe(lacks(subject, "pay/ledger/far"));
    expect(await client.publish("send.pay.ledger.far", "x")).toBe(lacks(subject, "pay/ledger/far"));
    expect(await client.publish("send.open.spy.far", "x")).toBe(lacks(subject, "open/spy/far"));
    expect(await client.publish("topic.pay.far", "x")).toBe(lacks(subject, "pay"));
    for (const foreign of [
      "events.pay.>",
      "events.>",
      "events.*.ledger.*",
      "topic.pay.>",
      "topic.>",
      "errors.>",
      "events.dead-letter.pay",
      "ask.>",
    ]) {
      expect((await client.listen(foreign)).isRefused, foreign).toBe(true);
    }
    const statistics = await client.connection.request("$SRV.STATS", "", { timeout: 20_000 });
    expect(statistics.json()).toMatchObject({ endpoints: [{ last_error: "PERMISSION_DENIED" }] });
    expect(await teams.seen("pay/ledger/far")).toEqual([]);
    await teams.expectRefusal(`${subject} Ask pay/ledger/far PERMISSION_DENIED`);
    await teams.expectRefusal(`${subject} SendMessage pay/ledger/far PERMISSION_DENIED`);
    await teams.expectRefusal(`${subject} PublishTopic pay PERMISSION_DENIED`);
    await teams.expectRefusal(`${subject} Subscribe pay PERMISSION_DENIED`);
  });

  test("needs one permission to send and another to listen", async () => {
    const [caller, reader] = [await user("caller", "pay"), await user("reader", "pay")];
    expect((await caller.listen("events.pay.>")).isRefused).toBe(true);
    expect(await reader.ask("pay.ledger.roles")).toMatch(/^PERMISSION_DENIED/);
    expect(await reader.publish("topic.pay.roles", "x")).toMatch(/^PERMISSION_DENIED/);
  });

  test("can't log in with a wrong, expired or useless token", async () => {
    const [expired, useless] = [
      await teams.token("admin", "*", 1),
      await teams.token("viewer", "*"),
    ];
    for (const login of [
      { token: "caxton_wrong" },
      { user: "client", pass: "wrong" },
      expired,
      useless,
    ]) {
      const options = "name" in login ? { token: login.token } : login;
      await expect(natsClient(address, options)).rejects.toThrow(/authorization/i);
    }
    await teams.expectRefusal(" Login * UNAUTHENTICATED");
    await teams.expectRefusal(`token:${useless.name} Login * PERMISSION_DENIED`);
  });

  test("logs in with the token of an issuer, also with 500 groups, and reaches only its own actor", async () => {
    await teams.admin.access.createGrant({
      subject: "group:customers",
      role: "deployer",
      scope: "pay/ledger/{sub}",
    });
    const groups = [
      ...Array.from({ length: 500 }, (_, i) => `department-of-things-${i}`),
      "customers",
    ];
    const client = await natsClient(address, { token: await provider.mint({ sub: "u1", groups }) });
    expect(await client.ask("pay.ledger.u1")).toBe("user:u1");
    expect(await client.ask("pay.ledger.u2")).toBe(lacks("user:u1", "pay/ledger/u2"));
    expect((await client.listen("events.pay.ledger.u1")).isRefused).toBe(false);
    expect((await client.listen("events.pay.ledger.u2")).isRefused).toBe(true);
    expect((await client.listen("errors.user~3Au1.>")).isRefused).toBe(false);
    const foreign = await provider.mint({ sub: "u1", groups, aud: "other" });
    await expect(natsClient(address, { token: foreign })).rejects.toThrow(/authorization/i);
  });

  test("has message ids and errors of its own", async () => {
    const [one, other, shared] = [
      await user("caller", "open"),
      await user("caller", "open"),
      await natsClient(address),
    ];
    const id = { "Nats-Msg-Id": "same" };
    for (const [i, client] of [shared, one, other].entries()) {
      expect(await client.publish("send.open.spy.ids", `m${i}`, id)).toBe("stored");
    }
    expect(await one.publish("send.open.spy.ids", "m1", id)).toBe("duplicate");
    await expect
      .poll(() => teams.seen("open/spy/ids"))
      .toEqual([`m0 ${SHARED}`, `m1 ${one.name}`, `m2 ${other.name}`]);

    const [own, all] = [await one.listen(`errors.${one.name}.>`), await shared.listen("errors.>")];
    const to = { "Caxton-Error-To": `caxton.v1.errors.${one.name}.x` };
    expect(await other.publish("send.open.nobody.x", "", to)).toContain(
      `must begin with caxton.v1.errors.${other.name}.`,
    );
    await shared.publish("send.open.nobody.x", "", { ...to, "Nats-Msg-Id": "of-shared" });
    await one.publish("send.open.nobody.x", "", { ...to, "Nats-Msg-Id": "of-one" });
    const idsOf = ({ messages }: typeof own) =>
      messages.map((each) => each.json<{ id: string }>().id);
    await expect.poll(() => idsOf(own)).toEqual(["of-one"]);
    await expect.poll(() => idsOf(all)).toEqual(["of-shared"]);
  });

  test("can't be imitated with headers", async () => {
    const [victim, other, shared] = [
      await user("caller", "open"),
      await user("caller", "open"),
      await natsClient(address),
    ];
    const topics = await shared.listen("topic.open.signed");
    await victim.publish("topic.open.signed", "real", { "X-Empty": "", "X-Text": "größer: ja" });
    await expect.poll(() => topics.texts).toEqual(["real"]);
    const { headers } = topics.messages[0]!;
    const copied = {
      "X-Empty": "",
      "X-Text": "größer: ja",
      "Caxton-Sender": headers!.get("Caxton-Sender"),
      "Caxton-Proof": headers!.get("Caxton-Proof"),
      "Nats-Request-Info": JSON.stringify({ user: victim.name }),
    };
    for (const [client, name] of [
      [other, other.name],
      [shared, SHARED],
    ] as const) {
      expect(await client.ask("open.spy.asked", copied)).toBe(name);
      await client.publish("send.open.spy.signed", "real", copied);
      await client.publish("topic.open.signed", "changed", copied);
    }
    await expect
      .poll(() => teams.seen("open/spy/signed"))
      .toEqual([`real ${other.name}`, `real ${SHARED}`]);
    await expect
      .poll(async () => (await teams.seen("open/spy")).slice(-3))
      .toEqual([`real ${victim.name}`, `changed ${other.name}`, `changed ${SHARED}`]);
  });

  test("never gets the reply to the previous user of its account", async () => {
    const [gone, { token }] = [await user("caller", "pay"), await teams.token("caller", "shop")];
    gone.connection.publish("caxton.v1.ask.pay.ledger.late", "slowly", { reply: "_INBOX.gone" });
    await gone.connection.drain();
    const clients: Client[] = [];
    const overheard: string[] = [];
    while (clients.length < USERS_MAX) {
      const client = await natsClient(address, { token });
      client.connection.subscribe("_INBOX.gone", {
        callback: (_, reply) => void overheard.push(reply.string()),
      });
      clients.push(client);
    }
    await expect(natsClient(address, { token })).rejects.toThrow(/authorization/i);
    await expect.poll(() => teams.seen("pay/ledger/late")).toHaveLength(1);
    for (const client of clients) await client.ask("shop.cart.flush");
    expect(overheard).toEqual([]);
  });

  test("is disconnected when its token is revoked or expires", async () => {
    const [revoked, expiring] = [await user("reader", "pay"), await user("reader", "pay", 3000)];
    await teams.admin.tokens.revokeToken({ name: revoked.name });
    for (const { connection } of [revoked, expiring]) {
      expect(String(await connection.closed())).toMatch(/authorization/i);
    }
  });

  test("gets and loses subjects with its grants", async () => {
    const client = await user("caller", "shop");
    const grant = { subject: `token:${client.name}`, role: "reader", scope: "pay/ledger/a.b" };
    await teams.admin.access.createGrant(grant);
    await expect.poll(() => client.events).toContain("reconnect");
    expect((await client.listen("events.pay.ledger.*")).isRefused).toBe(true);
    const events = await client.listen("events.pay.ledger.a~2Eb");
    await teams.emit("pay/ledger/a.b", "own", "granted");
    await expect.poll(() => events.texts).toEqual(["granted"]);
    await teams.admin.access.revokeGrant(grant);
    await expect.poll(() => events.isRefused).toBe(true);
  });

  test("gets clear answers to messages that can't be stored", async () => {
    const client = await user("caller", "*");
    expect(await client.publish("send.Pay.ledger.x", "")).toMatch(/^INVALID_ADDRESS/);
    expect(await client.publish(`topic.${"long.".repeat(5000)}x`, "")).toMatch(/^INVALID_ARGUMENT/);
    expect(await client.publish("send.pay.ledger.x", "x".repeat(1024 * 1024 - 20))).toMatch(
      /^MESSAGE_TOO_LARGE/,
    );
    expect(await client.ask("pay.ledger.after")).toBe(client.name);
  });
});

describe("a client without a token", () => {
  test("uses an open namespace as before, and can't send to a declared one", async () => {
    const [client, reader] = [await natsClient(address), await user("reader", "pay")];
    expect(await client.ask("open.spy.shared")).toBe(SHARED);
    expect(await client.ask("pay.ledger.shared")).toBe(lacks(SHARED, "pay/ledger/shared"));
    const [errors, common] = [
      await client.listen("errors.mine"),
      await client.listen("events.dead-letter"),
    ];
    const [letters, topics] = [
      await reader.listen("events.dead-letter.pay"),
      await reader.listen("topic.pay.>"),
    ];
    await client.publish("send.pay.ledger.shared", "sent", {
      "Caxton-Error-To": "caxton.v1.errors.mine",
    });
    await expect.poll(() => errors.texts).toEqual([expect.stringContaining("PERMISSION_DENIED")]);
    await expect.poll(() => letters.texts).toEqual(["sent"]);
    client.connection.publish("caxton.v1.topic.pay.shared", "published");
    await expect.poll(() => client.events.join()).toMatch(/Permissions Violation for Publish/);
    expect([common.texts, topics.texts, await teams.seen("pay/ledger/shared")]).toEqual([
      [],
      [],
      [],
    ]);
    await teams.expectRefusal(`${SHARED} Ask pay/ledger/shared PERMISSION_DENIED`);
    await teams.expectRefusal(`${SHARED} SendMessage pay/ledger/shared PERMISSION_DENIED`);
    await teams.expectRefusal(`${SHARED} Publish pay PERMISSION_DENIED`);
    expect((await client.listen("events.shop.>")).isRefused).toBe(true);
    await teams.expectRefusal(`${SHARED} Subscribe shop PERMISSION_DENIED`);
  });

  test.each([
    ["events.>", undefined],
    ["events.*.*.wild", undefined],
    ["*.*.ledger.wild", undefined],
    ["topic.*.wild", undefined],
    ["topic.>", "workers"],
    [">", "workers"],
  ])("hears nothing of a declared namespace on %s", async (subject, queue) => {
    const [client, reader] = [await natsClient(address), await user("reader", "pay")];
    const [heard, end] = [
      await client.listen(subject, queue),
      await client.listen("topic.open.end"),
    ];
    const allowed = await reader.listen("topic.pay.wild");
    await teams.emit("pay/ledger/wild", "pay.wild", "secret");
    await expect.poll(() => allowed.texts).toEqual(["secret"]);
    await teams.emit("open/spy/wild", "open.end", "public");
    await expect.poll(() => end.texts).toEqual(["public"]);
    expect(heard.texts).not.toContain("secret");
    expect(heard.isRefused).toBe(!appliesDenials(client.connection.info!.version));
  });

  test("loses a namespace when it is declared, and gets it back with a grant", async () => {
    await teams.deploy("late/agent", {});
    await expect
      .poll(async () => (await (await natsClient(address)).listen("events.late.>")).isRefused)
      .toBe(false);
    const client = await natsClient(address);
    const before = await client.listen("events.late.>");
    await teams.declare("late");
    await expect.poll(() => before.isRefused).toBe(true);
    expect(await client.ask("late.agent.x")).toMatch(/^PERMISSION_DENIED/);
    client.events.length = 0;
    await teams.admin.access.createGrant({ subject: SHARED, role: "deployer", scope: "late" });
    await expect.poll(() => client.events).toContain("reconnect");
    const after = await client.listen("events.late.>");
    expect(await client.ask("late.agent.x")).toBe(SHARED);
    await teams.emit("late/agent/x", "own", "granted");
    await expect.poll(() => after.texts).toEqual(["granted"]);
  });
});

describe("an agent", () => {
  test("neither hears nor publishes the topics of another declared namespace, unless its namespace lists them", async () => {
    const has = async (agent: string, text: string) =>
      (await teams.seen(agent)).some((line) => line.startsWith(`${text} `));
    for (const agent of ["shop/cart", "open/spy"]) {
      await teams.emit(`${agent}/k`, "pay.forged", "forged");
      await teams.expectRefusal(`agent:${agent} PublishTopic pay TOPIC_NOT_ALLOWED`);
    }
    await teams.emit("pay/ledger/k", "pay.paid", "private");
    await expect.poll(() => has("pay/ledger", "private")).toBe(true);
    for (const agent of ["shop/cart", "open/spy"]) {
      expect(await has(agent, "private"), agent).toBe(false);
      await teams.expectRefusal(`agent:${agent} SubscribeTopic pay TOPIC_NOT_ALLOWED`);
    }
    expect(await has("pay/ledger", "forged")).toBe(false);

    await teams.declare("shop", { topics: { subscribe: ["pay.paid"], publish: ["pay.orders"] } });
    await teams.emit("pay/ledger/k", "pay.paid", "listed");
    await teams.emit("shop/cart/k", "pay.orders", "ordered");
    await expect.poll(() => teams.seen("shop/cart")).toEqual([`listed ${SHARED} pay/ledger/k`]);
    await expect.poll(() => has("pay/ledger", "ordered")).toBe(true);
  });

  test("is not deployed with topics that its namespace may not use", async () => {
    for (const [agent, topic] of [
      ["pay/greedy", ">"],
      ["open/greedy", "pay.paid"],
    ] as const) {
      await expect(teams.deploy(agent, { subscribe: [topic] })).rejects.toMatchObject({
        code: "TOPIC_NOT_ALLOWED",
        findings: [{ message: expect.stringContaining(`subscribe: ["${topic}"]`) as string }],
      });
    }
  });
});

test("sends over a rate wait, and arrive in order", async () => {
  await teams.deploy("open/slow", { quota: { messagesPerSecond: 5 } });
  const delays = async () => {
    const headers = { authorization: `Bearer ${await provider.mint({ sub: "root" })}` };
    const response = await fetch(`http://127.0.0.1:${server.httpPort}/metrics`, { headers });
    return Number(/^caxton_rate_refusals_total.*"agent".* (\d+)$/m.exec(await response.text())![1]);
  };
  const texts = Array.from({ length: 10 }, (_, i) => `m${i}`);
  const [client, shared] = [await user("caller", "open"), await natsClient(address)];
  for (const [{ publish }, key] of [
    [client, "user"],
    [shared, "shared"],
  ] as const) {
    const before = await delays();
    const outcomes = await Promise.all(texts.map((text) => publish(`send.open.slow.${key}`, text)));
    expect(new Set(outcomes)).toEqual(new Set(["stored"]));
    await expect.poll(delays).toBeGreaterThan(before);
    const seen = async () =>
      (await teams.seen(`open/slow/${key}`)).map((line) => line.split(" ")[0]);
    await expect.poll(seen, { interval: 500 }).toEqual(texts);
  }
});

test("on the servers of an operator, the node refuses messages to declared namespaces", async () => {
  const nats = await startDoorServer();
  const password = join(temporaryFolder(), "password");
  writeFileSync(password, "node");
  const login = [`servers=${nats.url}`, "user=node", `passwordFile=${password}`].map(
    (set) => `storage.nats.${set}`,
  );
  const node = await startServerProcess({ sets: ["storage.engine=jetstream", ...login] });
  onTestFinished(async () => {
    await node.dispose();
    await nats.dispose();
  });
  const there = await Teams.setUp(node.endpoint);
  onTestFinished(() => there.admin.close());
  const client = await natsClient(nats.url, { user: "client", pass: "client" });
  const letters = await client.listen("events.dead-letter.pay");
  expect(await client.ask("open.spy.x")).toBe(SHARED);
  expect(await client.ask("pay.ledger.x")).toBe(lacks(SHARED, "pay/ledger/x"));
  await client.publish("send.pay.ledger.x", "sent");
  await client.publish("topic.pay.x", "published", { "Caxton-Sender": "pay/ledger/x" });
  await expect.poll(() => letters.texts.toSorted()).toEqual(["published", "sent"]);
  await there.expectRefusal(`${SHARED} PublishTopic pay PERMISSION_DENIED`);
  await there.emit("pay/ledger/x", "pay.x", "emitted");
  await expect.poll(() => there.seen("pay/ledger")).toEqual([`emitted ${SHARED} pay/ledger/x`]);
  await there.admin.access.createGrant({ subject: SHARED, role: "caller", scope: "pay" });
  await client.publish("send.pay.ledger.x", "granted");
  await expect.poll(() => there.seen("pay/ledger/x")).toEqual([`granted ${SHARED}`]);
});
