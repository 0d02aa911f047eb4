import { pino } from "pino";
import { expect, test } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { usedId } from "../../../src/base/errors.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { systemScheduler } from "../../../src/base/scheduler.ts";
import { NatsTransport } from "../../../src/cluster/transport/nats-transport.ts";
import type { TransportHandler } from "../../../src/cluster/transport/node-messages.ts";
import { Wires } from "../../support/wires.ts";

let silenced = "";
let nowMs = 0;
let carried = 0;
const wires = new Wires<string>((from, _to, arrive) => {
  carried++;
  if (from !== silenced) arrive();
});

function nodeOf(
  self: string,
  seed: number,
  answer?: () => Promise<unknown>,
  version = 1,
  received: TransportHandler["received"] = () => undefined,
): NatsTransport {
  const config = loadConfig({ sets: [`node.id=${self}`] });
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

test("a new bridge fails the small requests to its node, and spares the large ones", async () => {
  const answered = Promise.withResolvers<string>();
  nodeOf("far", 1, () => answered.promise);
  const caller = nodeOf("near", 2);
  const ends = [1, 2 * 1024 * 1024].map((bytes) =>
    caller
      .request("far", "send", { input: { content: new Uint8Array(bytes) } } as never, 60_000)
      .catch((error: unknown) => (error as { code: string }).code),
  );
  caller.links.reported("bridge", ["near", "far"], true, nowMs);
  caller.chooseBridges(nowMs);
  answered.resolve("answer");
  expect(await Promise.all(ends)).toEqual(["PARTITION_UNAVAILABLE", "answer"]);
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
