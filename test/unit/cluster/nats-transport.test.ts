import { pino } from "pino";
import { expect, test } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { usedId } from "../../../src/base/errors.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { systemScheduler } from "../../../src/base/scheduler.ts";
import { Router, type RouterPorts } from "../../../src/cluster/router.ts";
import { NatsTransport } from "../../../src/cluster/transport/nats-transport.ts";
import type { TransportHandler } from "../../../src/cluster/transport/node-messages.ts";
import { Wires } from "../../support/wires.ts";

let silenced = "";
let nowMs = 0;
let carried = 0;
/** The messages that wait on slow links, by the names of both ends. */
const delayed = new Map<string, (() => void)[]>();
const wires = new Wires<string>((from, to, arrive) => {
  carried++;
  const link = delayed.get(`${from} ${to}`);
  if (link !== undefined) link.push(arrive);
  else if (from !== silenced) arrive();
});

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;
const settled = (): Promise<unknown> => new Promise(setImmediate);

/** Delays the messages of a link. `resume` delivers them, and ends the delay. */
function delay(from: string, to: string): { waiting: unknown[]; resume: () => void } {
  const waiting: (() => void)[] = [];
  delayed.set(`${from} ${to}`, waiting);
  const resume = (): void => {
    while (waiting.length > 0) waiting.shift()!();
    delayed.delete(`${from} ${to}`);
  };
  return { waiting, resume };
}

function ask(from: NatsTransport, to: string, bytes: number): Promise<unknown> {
  const request = { input: { content: Buffer.alloc(bytes) } };
  return from.request(to, "ask", request as never, DAY_MS).then(
    () => "answered",
    () => "failed",
  );
}

function nodeOf(
  self: string,
  seed: number,
  answer?: () => Promise<unknown>,
  version = 1,
  received: TransportHandler["received"] = () => undefined,
): NatsTransport {
  const config = loadConfig({ sets: [`node.id=${self}`, `limits.memoryBytesMax=${256 * MIB}`] });
  const time = { clock: { ...systemClock, monotonicMs: () => nowMs }, scheduler: systemScheduler };
  const options = {
    config,
    connection: wires.connect(self),
    log: pino({ enabled: false }),
    ...time,
  };
  const handler = {
    clusterVersion: () => version,
    answer,
    received,
  } as unknown as TransportHandler;
  return new NatsTransport(options, new SeededRandom(seed), handler);
}

test("an answer to an earlier process of a node does not answer a request of the present one", async () => {
  const answers: ((text: string) => void)[] = [];
  nodeOf("b", 1, () => new Promise((resolve) => answers.push(resolve)));
  const request = (node: NatsTransport): Promise<unknown> =>
    node.request("b", "query", {} as never, 5000).catch(() => "failed");
  const killed = nodeOf("a", 2);
  void request(killed);
  killed.close();
  const restarted = request(nodeOf("a", 3));
  answers[0]!("first");
  answers[1]!("second");
  expect(await restarted).toBe("second");
});

test("fails a request that was lost, or whose answer was, and keeps one that is worked on", async () => {
  const answers: ((text: string) => void)[] = [];
  nodeOf("owner", 1, () => new Promise((resolve) => answers.push(resolve)));
  const caller = nodeOf("caller", 2);
  const ends: unknown[] = [];
  const request = (name: string): Promise<unknown> =>
    caller.request("owner", "ask", {} as never, 86_400_000).then(
      (answer) => ends.push(answer),
      (error: unknown) => ends.push(`${name}: ${(error as { code: string }).code}`),
    );
  const [slow] = [request("slow"), request("lost answer")];
  silenced = "caller";
  void request("lost request");
  silenced = "owner";
  answers[1]!("never arrives");
  await new Promise(setImmediate);
  silenced = "";
  nowMs += 10_000;
  caller.post("owner", { kind: "report", report: { id: "caller", open: [] } as never });
  answers[0]!("slow answer");
  await slow;
  caller.close();
  expect(ends).toEqual([
    "lost answer: PARTITION_UNAVAILABLE",
    "lost request: PARTITION_UNAVAILABLE",
    "slow answer",
  ]);
});

/** Three nodes. The first sends messages through a router to the second, which notes their ids. */
function triangle(name: string) {
  const [from, to, via] = [`${name}-from`, `${name}-to`, `${name}-via`];
  const accepted = new Set<string>();
  const answer = (kind: string, request: { input: { id: string } }): Promise<unknown> => {
    if (kind === "ask") return new Promise(() => undefined);
    if (kind === "send") accepted.add(request.input.id);
    return Promise.resolve({});
  };
  const transport = nodeOf(from, 1, undefined, 7);
  nodeOf(to, 2, answer as never, 7);
  nodeOf(via, 3, answer as never, 7);
  const router = new Router({
    ...{ self: from, partitions: 1, transport, isAlive: () => true, forwarded: () => undefined },
    ...{ clock: systemClock, scheduler: systemScheduler, random: new SeededRandom(1) },
    placement: { table: { partitions: [{ owner: to }] } },
  } as unknown as RouterPorts);
  const send = (id: string, bytes: number): Promise<unknown> =>
    router.send({ id, receiver: "default/a/b", content: Buffer.alloc(bytes) });
  const route = (isDirect: boolean): void => {
    transport.links.reported(via, [from, to], true, nowMs);
    transport.links.reported(to, isDirect ? [from, via] : [via], true, nowMs);
    transport.chooseBridges(nowMs);
  };
  const report = (): void =>
    transport.post(to, { kind: "report", report: { id: from, open: [] } as never });
  return { from, to, via, transport, accepted, send, route, report };
}

test.for([1, 20 * MIB])(
  "no message overtakes one of %i bytes that a cut link has lost",
  async (bytes) => {
    const { from, to, accepted, send, route, report } = triangle(`cut-${bytes}`);
    delay(from, to);
    const sent = [send("lost", bytes)];
    await settled();
    sent.push(send("batched", 1));
    route(false);
    await settled();
    sent.push(send("later", 1));
    await settled();
    report();
    await Promise.all(sent);
    expect([...accepted]).toEqual(["lost", "batched", "later"]);
  },
);

test.for([1, 20 * MIB])(
  "no message overtakes one of %i bytes that is still on a former bridge",
  async (bytes) => {
    const { from, via, accepted, send, route } = triangle(`healed-${bytes}`);
    route(false);
    const link = delay(from, via);
    const slow = send("slow", bytes);
    await settled();
    route(true);
    await settled();
    const later = send("later", 1);
    await settled();
    link.resume();
    await Promise.all([slow, later]);
    expect([...accepted]).toEqual(["slow", "later"]);
  },
);

test("a new bridge spares an ask that has arrived, which holds back calls to its node only for a while", async () => {
  const { to, via, transport, route, report } = triangle("spared");
  const send = (node: string): Promise<unknown> =>
    transport.request(node, "send", { input: { id: "1", content: [] } } as never, DAY_MS);
  const asked = ask(transport, to, 2 * MIB);
  await settled();
  route(false);
  await expect(send(to)).rejects.toMatchObject({ code: "PARTITION_UNAVAILABLE" });
  await send(via);
  report();
  nowMs += 10_000;
  route(false);
  await send(to);
  expect(await Promise.race([asked, settled().then(() => "waits")])).toBe("waits");
});

test("a route that keeps changing holds back calls only once, also without a report", async () => {
  const { to, transport, route } = triangle("flapping");
  void ask(transport, to, 1);
  await settled();
  for (let i = 0; i < 6; i++) {
    nowMs += 1000;
    route(i % 2 === 1);
  }
  const request = { input: { id: "1", content: [] } };
  await transport.request(to, "send", request as never, DAY_MS);
});

test("the end of a bridge does not fail a large call that still waits for it", async () => {
  const { from, to, via, transport, route, report } = triangle("waiting");
  route(false);
  const link = delay(from, via);
  const request = { input: { id: "1", content: Buffer.alloc(20 * MIB) } };
  const sent = transport.request(to, "send", request as never, DAY_MS);
  await settled();
  route(true);
  report();
  link.resume();
  await expect(sent).resolves.toEqual({});
});

test.for([
  [6, 6],
  [7, 2],
])(
  "with cluster version %i, three asks and their answers take %i messages",
  async ([version, messages]) => {
    const answer = () => Promise.resolve("answer");
    nodeOf(`owner-${version}`, 1, answer, version);
    const caller = nodeOf(`caller-${version}`, 2, answer, version);
    carried = 0;
    const asks = [1, 2, 3].map(() => caller.request(`owner-${version}`, "ask", {} as never, 5000));
    expect(await Promise.all(asks)).toEqual(["answer", "answer", "answer"]);
    expect(carried).toBe(messages);
  },
);

test("a node that leaves the cluster lets the caller retry, instead of answering with its own failure", async () => {
  const work = Promise.withResolvers();
  const twin = nodeOf("twin", 1, () => work.promise);
  const request = nodeOf("forwarder", 2).request("twin", "ask", {} as never, 86_400_000);
  twin.close();
  work.reject(usedId("twin"));
  await expect(request).rejects.toMatchObject({ code: "PARTITION_UNAVAILABLE" });
});

test.for(["answers", "does not know", "never gets"])(
  "only a report overtakes a large message to a node that %s requests for receipts",
  async (receipts) => {
    const [from, to] = [`sender-${receipts}`, `receiver-${receipts}`].map((id) =>
      id.replaceAll(" ", "-"),
    );
    const got: string[] = [];
    const answer = (kind: string): Promise<unknown> => {
      if (kind !== "receipt") return Promise.resolve(got.push(kind));
      return receipts === "does not know" ? Promise.reject(new Error(kind)) : Promise.resolve();
    };
    nodeOf(to!, 1, answer as never, 1, (_, { kind }) => got.push(kind));
    const sender = nodeOf(from!, 2);
    const request = (kind: "ask" | "send", bytes: number): Promise<unknown> =>
      sender.request(to!, kind, { input: { content: Buffer.alloc(bytes) } } as never, 60_000);
    if (receipts === "never gets") silenced = from!;
    const calls = Promise.allSettled([request("ask", 32 * 1024 * 1024), request("send", 1)]);
    silenced = "";
    sender.post(to!, { kind: "report", report: { id: from, open: [] } as never });
    if (receipts === "never gets") sender.failRequests(to);
    await calls;
    await request("send", 1);
    const large = receipts === "never gets" ? [] : ["ask"];
    expect(got).toEqual(["report", ...large, "send", "send"]);
  },
);

test("a failed receipt lets only one more window pass to a busy node, and nothing is lost", async () => {
  nodeOf("busy", 1, () => Promise.resolve({}));
  const sender = nodeOf("patient", 2);
  const link = delay("patient", "busy");
  void ask(sender, "busy", 30 * MIB);
  const firstWindows = link.waiting.length;
  sender.failRequests("busy");
  const later = ask(sender, "busy", 1);
  await settled();
  expect(link.waiting.length).toBe(2 * firstWindows);
  link.resume();
  expect(await later).toBe("answered");
});

/** Returns a sender with a delayed link, and the kinds of all that its receiver gets except receipts. */
function backlogged(name: string) {
  const [to, got] = [`${name}-behind`, [] as string[]];
  const note = (kind: string): Promise<unknown> =>
    Promise.resolve(kind === "receipt" || got.push(kind));
  nodeOf(to, 1, note as never, 1, (_, { kind }) => void note(kind));
  return { sender: nodeOf(name, 2), to, got, link: delay(name, to) };
}

test("a full backlog of messages drops further ones, but no calls", async () => {
  const { sender, to, got, link } = backlogged("posting");
  for (const node of ["x".repeat(40 * MIB), "dropped"]) sender.post(to, { kind: "forget", node });
  const last = ask(sender, to, 1);
  link.resume();
  expect(await last).toBe("answered");
  expect(got).toEqual(["forget", "ask"]);
});

test("a full backlog of calls refuses sends and asks until it drains, and drops nothing", async () => {
  const { sender, to, got, link } = backlogged("calling");
  void ask(sender, to, 40 * MIB);
  const refused = Promise.allSettled(
    (["send", "ask"] as const).map((kind) => sender.request(to, kind, {} as never, DAY_MS)),
  );
  sender.post(to, { kind: "forget", node: "kept" });
  const query = sender.request(to, "query", {} as never, DAY_MS);
  link.resume();
  await query;
  expect(got).toEqual(["ask", "forget", "query"]);
  const refusal = { reason: { code: "OVERLOADED" } };
  expect(await refused).toMatchObject([refusal, refusal]);
  expect(await ask(sender, to, 1)).toBe("answered");
});

test("drops the backlog of a dead node, and publishes it when closing", async () => {
  nodeOf("silent", 1);
  const sender = nodeOf("survivor", 2);
  const { waiting } = delay("survivor", "silent");
  const lost = ask(sender, "silent", 20 * MIB);
  waiting.length = 0;
  sender.lose("silent");
  expect(await lost).toBe("failed");
  await settled();
  expect(waiting).toEqual([]);
  void ask(sender, "silent", 20 * MIB);
  sender.close();
  expect(waiting.length).toBeGreaterThan(20);
});

test("a report fails no ask whose reply still waits for the direct link", async () => {
  const near = nodeOf("near", 1, () => Promise.resolve());
  const far = nodeOf("far", 2, () =>
    Promise.resolve({ reply: { content: Buffer.alloc(20 * MIB) } }),
  );
  nodeOf("bridge", 3);
  const link = delay("far", "near");
  const large = ask(near, "far", 1);
  await settled();
  nowMs += 10_000;
  far.links.reported("bridge", ["near", "far"], true, nowMs);
  far.chooseBridges(nowMs);
  near.post("far", { kind: "report", report: { id: "near", open: [], hears: [] } as never });
  link.resume();
  expect(await large).toBe("answered");
});
