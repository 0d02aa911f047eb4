/** A message id belongs to the client that chose it and to the receiver. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { escapeAddress } from "../../../../src/actors/message/address.ts";
import { encodeEnvelope, findHeader } from "../../../../src/actors/message/envelope.ts";
import {
  AnsweredWebhooks,
  requestIdOf,
} from "../../../../src/actors/partition/state/answered-webhooks.ts";
import { seriesPlaceOf } from "../../../../src/actors/partition/state/id-series.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { ShardDriver, type Told } from "../../../support/shard-driver.ts";
import { seriesPrefix } from "../../../support/series.ts";
import { UNLIMITED } from "../../../../src/actors/partition/state/state-settings.ts";
import { clientIdsWith } from "../../../support/client-ids.ts";

const module = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../../agents/fixtures", name, "agent.wasm"));
const adder = { name: "adder", wasm: module("adder") };
const ADDER = "default/adder/one";
const DAY_MS = 86_400_000;
const REUSED = { kind: "refused", code: "MESSAGE_ID_REUSED" };

function said(
  driver: ShardDriver,
  receiver: string,
  text: string,
  options: Parameters<ShardDriver["submit"]>[2],
): Told | undefined {
  const requestId = driver.submit(receiver, text, options);
  driver.settle();
  return driver.told.find((one) => one.requestId === requestId);
}

/** As it lives, and from its log and a checkpoint. */
const LIVES = [
  ["that lives on", () => undefined],
  [
    "that is recovered from its log",
    (driver: ShardDriver) => {
      driver.restart();
    },
  ],
  [
    "that is recovered from a checkpoint",
    (driver: ShardDriver) => {
      driver.checkpoint();
      driver.restart();
    },
  ],
] as const;

describe.each(LIVES)("in a partition %s", (_what, pass) => {
  test("the same id for another receiver or of another client is a message of its own", () => {
    const driver = new ShardDriver([adder]);
    const first = { id: "1", client: "ada", wantsReply: true };
    expect(said(driver, ADDER, "5", first)).toMatchObject({ text: "5 1" });
    pass(driver);
    expect(said(driver, "default/adder/two", "7", first)).toMatchObject({ text: "7 1" });
    expect(said(driver, ADDER, "6", { ...first, client: "bob" })).toMatchObject({ text: "11 2" });
    expect(said(driver, ADDER, "5", first)).toMatchObject({ text: "5 1", duplicate: true });
  });

  test("a socket's message is accepted once while the socket is open, and takes no id", () => {
    const driver = new ShardDriver([{ name: "probe", wasm: module("probe") }], 1, {
      clientIdsMax: 1,
    });
    driver.control({ kind: "cluster-version", version: 8 });
    const send = (text: string, headers = {}) =>
      said(driver, "default/probe/one", text, { headers });
    const numbered = (socket: string, number: number) =>
      send("delete other", { "http-socket": socket, "http-socket-number": String(number) });
    const repeats = (socket: string, ...numbers: number[]) =>
      numbers.map((number) => numbered(socket, number)!.duplicate);
    for (const socket of ["a", "b"]) send(`put caxton.socket.${socket} {}`);
    expect([repeats("a", 1, 2), repeats("b", 1)]).toEqual([[false, false], [false]]);
    send("put caxton.socket.a []");
    driver.nowMs += DAY_MS;
    pass(driver);
    expect(repeats("a", 1, 2, 3, 3)).toEqual([true, true, false, true]);
    expect(repeats("b", 1, 2)).toEqual([true, false]);
    expect(said(driver, "default/probe/one", "delete other", { id: "1" })?.kind).toBe("accepted");
    send("delete caxton.socket.a");
    pass(driver);
    expect(repeats("a", 3)).toEqual([false]);
  });

  test("who asks for the reply to an earlier ask need not know its content", () => {
    const driver = new ShardDriver([adder]);
    driver.ask(ADDER, "5", "1");
    pass(driver);
    const again = { wantsReply: true, isLookup: true };
    expect(said(driver, ADDER, "", { ...again, id: "1" })).toMatchObject({ text: "5 1" });
    const unknown = { kind: "refused", code: "MESSAGE_NOT_FOUND" };
    expect(said(driver, ADDER, "", { ...again, id: "2" })).toMatchObject(unknown);
    expect(driver.ask(ADDER, "6", "2")).toMatchObject({ text: "11 2" });
  });

  test("a repeat gets the frame of the reply, not that of the ask", () => {
    const driver = new ShardDriver([{ name: "ticker", wasm: module("ticker") }]);
    const ask = () => said(driver, "default/ticker/1", "wait 1 50", { id: "1", wantsReply: true });
    const send = () => said(driver, "default/ticker/2", "wait 1 9000", {})!.frame!;
    expect(ask()).toBeUndefined();
    const before = send();
    driver.nowMs += 50;
    driver.tick();
    const after = send();
    pass(driver);
    const { frame } = ask()!;
    expect(frame).toBeGreaterThan(before);
    expect(frame).toBeLessThan(after);
  });

  test("the same id with other content is refused, with another trace it is a repeat", () => {
    const driver = new ShardDriver([adder]);
    driver.ask(ADDER, "5", "1");
    pass(driver);
    expect(driver.ask(ADDER, "6", "1")).toMatchObject(REUSED);
    const again = { id: "1", wantsReply: true, headers: { traceparent: "00-1-2-01" } };
    expect(said(driver, ADDER, "5", again)).toMatchObject({ text: "5 1", duplicate: true });
  });

  const hook = (driver: ShardDriver, path: string, text: string, client = "http") => {
    const headers = { "http-method": "POST", "http-path": path };
    return said(driver, ADDER, text, { id: "event", client, wantsReply: true, headers });
  };

  test("the id of a webhook holds for one route, whatever the body is", () => {
    const driver = new ShardDriver([adder]);
    driver.control({ kind: "cluster-version", version: 2 });
    expect(hook(driver, "/review", "5")).toMatchObject({ text: "5 1" });
    pass(driver);
    expect(hook(driver, "/build", "5")).toMatchObject({ text: "10 2" });
    expect(hook(driver, "/review", "6")).toMatchObject({ text: "5 1", duplicate: true });
    expect(hook(driver, "/review", "1", "ada")).toMatchObject({ text: "11 3" });
    expect(hook(driver, "/build", "1", "ada")).toMatchObject({ text: "12 4" });
    expect(hook(driver, "/build", "2", "ada")).toMatchObject(REUSED);
  });

  test("a webhook from before cluster version 2 is still recognised", () => {
    const driver = new ShardDriver([adder]);
    hook(driver, "/review", "5");
    driver.control({ kind: "cluster-version", version: 2 });
    driver.settle();
    driver.nowMs += DAY_MS;
    driver.ask(ADDER, "0", "later");
    pass(driver);
    expect(hook(driver, "/review", "5")).toMatchObject({ text: "5 1", duplicate: true });
  });

  test("an ask with the id of a send is refused at once, and the other way round", () => {
    const driver = new ShardDriver([adder]);
    driver.submit(ADDER, "5", { id: "sent" });
    driver.ask(ADDER, "6", "asked");
    pass(driver);
    expect(driver.ask(ADDER, "5", "sent")).toMatchObject(REUSED);
    expect(said(driver, ADDER, "6", { id: "asked" })).toMatchObject(REUSED);
  });
});

test.each([
  ["its log", () => undefined],
  ["a checkpoint", (driver: ShardDriver) => driver.checkpoint()],
])("the reply to a webhook is remembered for days, over a restart from %s", (_, save) => {
  const probe = { name: "probe", wasm: module("probe"), spec: "attemptsMax: 1" };
  const driver = new ShardDriver([adder, probe], 1, { webhookIdsMax: 2 });
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  const ask = (text: string, id: string, client = "http", to = ADDER) =>
    said(driver, to, text, { id, client, wantsReply: true });
  const fail = () => ask("trap", "failing", "http", "default/probe/one");
  /** Old ids are forgotten when a message with a new one is accepted. */
  const pass = (days: number): void => {
    driver.nowMs += days * DAY_MS;
    ask("0", `after ${driver.nowMs}`, "ada");
  };
  ask("5", "hook");
  ask("5", "call", "ada");
  expect(fail()).toMatchObject({ kind: "failure", duplicate: false });
  pass(3);
  expect(ask("5", "hook")).toMatchObject({ text: "5 1", duplicate: true });
  save(driver);
  driver.restart();
  expect(ask("5", "hook")).toMatchObject({ text: "5 1", duplicate: true });
  expect(ask("5", "call", "ada")).toMatchObject({ duplicate: false });
  expect(fail()).toMatchObject({ duplicate: false });
  pass(2);
  expect(ask("5", "hook")).toMatchObject({ duplicate: false });
  for (const id of ["a", "b", "c"]) ask("1", id);
  pass(1);
  save(driver);
  driver.restart();
  const repeats = ["a", "b", "c"].map((id) => ask("1", id)!);
  expect(repeats.map(({ duplicate }) => duplicate)).toEqual([true, true, true]);
  expect(repeats.map(({ text }) => text === "")).toEqual([true, false, false]);
  pass(3.1);
  expect(ask("1", "a")).toMatchObject({ duplicate: false });
});

describe("receipts of webhooks", () => {
  const keyOf = (agent: string, id: number) => [`${agent}/a`, "http", `id/${id}`].join("\0");
  const DELETED = { kind: "failure", code: "ACTOR_DELETED", reason: "" } as const;
  function webhooksWith(clientIdBytesMax: number, webhookIdsMax = 1) {
    const ids = clientIdsWith(10, clientIdBytesMax, 100, {
      webhookIdsMax,
      webhookWindowMs: DAY_MS,
    });
    let nowMs = 0;
    const answer = (key: string, headers = {}): void => {
      const names = { flags: 0, id: "1", sender: ADDER, receiver: "http" };
      const envelope = encodeEnvelope({ ...names, headers, content: Buffer.alloc(1) });
      ids.accept({ key, digest: 1, wantsReply: true }, nowMs, 1);
      ids.complete(key, { kind: "reply", envelope }, nowMs);
      ids.expire((nowMs += 101));
    };
    const statusOf = (key: string) => {
      const outcome = ids.get(key)?.outcome;
      return outcome?.kind === "reply" ? findHeader(outcome.envelope, 0, "http-status") : undefined;
    };
    return { ids, answer, statusOf };
  }

  test("recognise as many ids as the manual says, and no other", () => {
    const { ids, answer, statusOf } = webhooksWith((32 * 1024 * 1024) / 10);
    const keys = Array.from({ length: 34_000 }, (_, id) => keyOf(`shop/hooks${id % 1000}`, id));
    for (const key of [...keys, keyOf("shop/last", 0)]) answer(key);
    expect(keys.filter((key) => statusOf(key) !== "200")).toEqual([]);
    expect(keys.filter((key) => ids.get(`${key}0.`) !== undefined)).toEqual([]);
    expect(ids.webhooks.receipts.forgotten.size).toBe(0);
  });

  test.each([
    [{ "http-status": "202" }, "202"],
    [{ "http-stream-status": "404" }, "404"],
    [{ "http-status": "0" }, "422"],
    [{ "http-status": "503" }, undefined],
  ])("keep the status of %j as %s", (headers, status) => {
    const { answer, statusOf } = webhooksWith(65_536);
    answer(keyOf("shop/hooks", 0), headers);
    answer(keyOf("shop/hooks", 1));
    expect(statusOf(keyOf("shop/hooks", 0))).toBe(status);
  });

  test("and answers are not displaced by requests without an id", () => {
    const { ids, answer } = webhooksWith(65_536);
    answer(keyOf("shop/hooks", 0));
    const id = requestIdOf({ receiver: "shop/pages/a b" });
    answer([escapeAddress("shop/pages/a b"), "http", id, "route"].join("\0"));
    expect([...ids.values()].map(({ key }) => key)).toEqual([keyOf("shop/hooks", 0)]);
    expect(ids.webhooks.receipts.blocks).toEqual([]);
    for (const receiver of ["shop/hooks/a", "shop/pages/a b"]) {
      const passedOn = [escapeAddress(receiver), "http", requestIdOf({ id, receiver })].join("\0");
      answer(passedOn);
      expect(ids.get(passedOn)).toBeDefined();
    }
  });

  test("are not kept if webhookIdsMax is 0", () => {
    const { ids, answer } = webhooksWith(65_536, 0);
    answer(keyOf("shop/hooks", 0));
    expect(ids.get(keyOf("shop/hooks", 0))).toBeUndefined();
  });

  test("outlast their actor, but not their agent", () => {
    const { ids, answer, statusOf } = webhooksWith(65_536);
    const keys = [keyOf("shop/gone", 0), keyOf("shop/hooks", 1), keyOf("shop/hooks", 2)];
    for (const key of keys) answer(key);
    ids.eraseActor("shop/hooks/a", DELETED, 400);
    answer(keyOf("shop/other", 3));
    ids.forgetAgent("shop/gone");
    expect(keys.map(statusOf)).toEqual([undefined, "200", "410"]);
  });

  test("of many namespaces with a few each fit the smallest limit", () => {
    const { ids, answer } = webhooksWith(65_536);
    const keys = Array.from({ length: 400 }, (_, id) => keyOf(`team${id % 20}/hooks`, id));
    for (const key of keys) answer(key);
    expect(keys.filter((key) => ids.get(key) === undefined)).toEqual([]);
  });

  test("of a quiet namespace outlast the flood of another", () => {
    const { ids, answer, statusOf } = webhooksWith(256 * 1024);
    for (const id of [0, 1]) answer(keyOf("pay/hooks", id));
    for (let id = 0; id < 3000; id++) answer(keyOf("shop/hooks", id));
    const asked = [keyOf("pay/hooks", 0), keyOf("shop/hooks", 0), keyOf("shop/hooks", 2000)];
    expect(asked.map(statusOf)).toEqual(["200", undefined, "200"]);
    expect([...ids.webhooks.receipts.forgotten]).toEqual(["shop"]);
  });

  test("are reported in the agent's log when they are forgotten early", () => {
    const hooks = { ...adder, spec: "http: [{path: /hook, public: true, idHeader: id}]" };
    const driver = new ShardDriver([hooks], 1, { webhookIdsMax: 1, clientIdBytesMax: 65_536 });
    for (let id = 0; id < 1000; id++) {
      if (id === 600) expect(driver.logged).toEqual([]);
      if (id % 100 === 0) driver.nowMs += 121_000;
      said(driver, ADDER, "1", { id: String(id), client: "http", wantsReply: true });
    }
    expect(driver.logged[0]).toContain("raise limits.clientIdBytesMax");
  });
});

test.for([{ webhookIdsMax: 4 }, { clientIdBytesMax: 2400 }])(
  "a flood of webhooks does not push out those of another namespace: %j",
  (limit) => {
    const webhooks = new AnsweredWebhooks();
    webhooks.configure({ ...UNLIMITED, ...limit });
    const names = { flags: 0, id: "1", sender: ADDER, receiver: "http" };
    const envelope = encodeEnvelope({ ...names, content: Buffer.alloc(100) });
    const keep = (namespace: string, id: number): string => {
      const key = [`${namespace}/hooks/a`, "http", id].join("\0");
      const outcome = { kind: "reply", envelope } as const;
      webhooks.keep({ key, digest: 1, wantsReply: true, keptFromMs: 0, frame: 1, outcome });
      return key;
    };
    const quiet = keep("pay", 0);
    const flood = Array.from({ length: 20 }, (_, id) => keep("shop", id));
    const kept = [...webhooks.values()].map(({ key }) => key);
    expect(kept.length).toBeLessThan(5);
    expect(kept).toEqual([quiet, ...flood.slice(1 - kept.length)]);
  },
);

test("an idle partition forgets the failure of a webhook", () => {
  const driver = new ShardDriver([
    { name: "probe", wasm: module("probe"), spec: "attemptsMax: 1" },
  ]);
  const fail = () =>
    said(driver, "default/probe/one", "trap", { id: "1", client: "http", wantsReply: true });
  expect([fail(), fail()]).toMatchObject([{ duplicate: false }, { duplicate: true }]);
  driver.nowMs += DAY_MS;
  expect(fail()).toMatchObject({ kind: "failure", duplicate: false });
});

test.for(["http-status", "http-stream-status"])(
  "a reply whose %s asks the sender of a webhook to try again is not kept",
  (name) => {
    const webhooks = new AnsweredWebhooks();
    webhooks.configure({ ...UNLIMITED, webhookIdsMax: 100, webhookWindowMs: DAY_MS });
    const isKept = (status: string): boolean => {
      const names = { flags: 0, id: "1", sender: ADDER, receiver: "http" };
      const headers = { "x-http-status": "500", [name]: status };
      const envelope = encodeEnvelope({ ...names, content: Buffer.alloc(0), headers });
      const key = [ADDER, "http", status].join("\0");
      const times = { keptFromMs: 0, frame: 1 };
      webhooks.keep({
        key,
        digest: 1,
        wantsReply: true,
        ...times,
        outcome: { kind: "reply", envelope },
      });
      return webhooks.get(key) !== undefined;
    };
    expect(["200", "400", "408", "410", "429", "500", "503"].filter(isKept)).toEqual([
      "200",
      "400",
      "410",
    ]);
  },
);

test("an agent that was deleted and is deployed again does not know the ids of the old one", () => {
  const driver = new ShardDriver([adder, { ...adder, name: "adder2" }]);
  driver.ask(ADDER, "5", "1");
  driver.ask("default/adder2/one", "5", "1");
  driver.control({ kind: "remove", agent: "default/adder" });
  driver.control({ kind: "deploy", agent: "default/adder", revision: 1, resetMemory: false });
  driver.settle();
  expect(driver.ask(ADDER, "6", "1")).toMatchObject({ text: "6 1", duplicate: false });
  expect(driver.ask("default/adder2/one", "5", "1")).toMatchObject({ duplicate: true });
});

test("asks of an ephemeral agent with one id get one reply while they wait, others are refused", () => {
  const driver = new ShardDriver([{ ...adder, spec: "durability: ephemeral" }]);
  driver.handle({ kind: "ephemeral", agents: ["default/adder"] });
  const ask = (text: string): number => driver.submit(ADDER, text, { id: "1", wantsReply: true });
  const [first, repeat, other] = [ask("5"), ask("5"), ask("6")];
  driver.settle();
  const of = (requestId: number) => driver.told.find((one) => one.requestId === requestId);
  expect(of(first)).toMatchObject({ text: "5 1", duplicate: false });
  expect(of(repeat)).toMatchObject({ text: "5 1", duplicate: true });
  expect(of(other)).toMatchObject(REUSED);
  expect(driver.ask(ADDER, "6", "1")).toMatchObject({ text: "11 2" });
});

const inSeries = (n: number): string => `${seriesPrefix(ADDER)}${n}`;

function driverOf(version: number, clientIdsMax: number): ShardDriver {
  const driver = new ShardDriver([adder], 1, { clientIdsMax });
  driver.control({ kind: "cluster-version", version });
  return driver;
}

describe.each(LIVES)("a series of ids in a partition %s", (_what, pass) => {
  test("takes the space of one id, and no message of it takes effect twice", () => {
    const driver = driverOf(8, 3);
    driver.ask(ADDER, "1", "chosen");
    for (let n = 1; n <= 10; n++) driver.ask(ADDER, "1", inSeries(n));
    pass(driver);
    expect(driver.ask(ADDER, "1", inSeries(10))).toMatchObject({ text: "11 11", duplicate: true });
    expect(driver.ask(ADDER, "1", inSeries(9))).toMatchObject(REUSED);
    expect(driver.ask(ADDER, "1", "chosen")).toMatchObject({ text: "1 1", duplicate: true });
    expect(driver.ask(ADDER, "1", inSeries(11))).toMatchObject({ text: "12 12" });
  });

  test("answers the repeats of its earlier sends, and of its earlier asks while there is space", () => {
    const driver = driverOf(7, 10);
    for (const n of [1, 2]) driver.ask(ADDER, "1", inSeries(n));
    for (const n of [3, 4]) said(driver, ADDER, "1", { id: inSeries(n) });
    pass(driver);
    expect(driver.ask(ADDER, "1", inSeries(1))).toMatchObject({ text: "1 1", duplicate: true });
    expect(driver.ask(ADDER, "1", inSeries(2))).toMatchObject({ text: "2 2", duplicate: true });
    expect(said(driver, ADDER, "1", { id: inSeries(3) })).toMatchObject({
      kind: "accepted",
      duplicate: true,
    });
    expect(driver.ask(ADDER, "0")).toMatchObject({ text: "4 5" });
  });

  test("is forgotten after the window of its newest id", () => {
    const driver = driverOf(7, 2);
    driver.ask(ADDER, "1", inSeries(1));
    driver.nowMs += 100_000;
    driver.ask(ADDER, "1", inSeries(2));
    pass(driver);
    driver.nowMs += 100_000;
    driver.ask(ADDER, "1", "first");
    expect(driver.ask(ADDER, "1", "second")).toMatchObject({ code: "DEDUP_WINDOW_FULL" });
    driver.nowMs += 22_000;
    expect(driver.ask(ADDER, "1", "second")).toMatchObject({ text: "4 4" });
  });
});

test("a recovery that dates ids late forgets none of them, also beyond the limit", () => {
  const ids = clientIdsWith(2, 1_000_000, 1000);
  const keys = [inSeries(1), "a", "b"].map((id) => `${ADDER}\0client\0${id}`);
  for (const key of keys) {
    ids.accept({ key, digest: 1, wantsReply: false, place: seriesPlaceOf(key) }, 5000, 1);
  }
  expect(keys.filter((key) => ids.get(key) === undefined)).toEqual([]);
  expect([ids.hasSpace(5999), ids.hasSpace(6000)]).toEqual([false, true]);
});

test("each id of a series is kept while a node of an earlier release may take the partition over", () => {
  const driver = driverOf(6, 3);
  for (const n of [1, 2]) driver.ask(ADDER, "1", inSeries(n));
  expect(driver.ask(ADDER, "1", inSeries(1))).toMatchObject({ text: "1 1", duplicate: true });
});

test("the ids of a series are ordinary ones for another receiver, in any order", () => {
  const driver = driverOf(7, 10);
  for (const n of [1, 2, 3]) said(driver, ADDER, "1", { id: inSeries(n) });
  const passOn = (n: number) => said(driver, `${ADDER}-2`, "1", { id: inSeries(n) })?.duplicate;
  expect([2, 1].map(passOn)).toEqual([false, false]);
  driver.checkpoint();
  driver.restart();
  expect([4, 3, 1].map(passOn)).toEqual([false, false, true]);
});

test("a series keeps its number when its receiver is deleted", () => {
  const driver = driverOf(7, 10);
  for (const n of [1, 2]) said(driver, ADDER, "1", { id: inSeries(n) });
  driver.control({ kind: "remove", agent: "default/adder" });
  driver.checkpoint();
  driver.restart();
  expect(said(driver, ADDER, "1", { id: inSeries(1) })).toMatchObject({ duplicate: true });
});
