/** Subscribers, traces, NATS publishers and suspended agents while their partitions move to other nodes. */
import { setTimeout as delay } from "node:timers/promises";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { sum } from "../../src/base/collections/long-lists.ts";
import { AgentStatus } from "../../src/gen/caxton/v1/agent.ts";
import { TraceEventKind } from "../../src/gen/caxton/v1/message.ts";
import { TestCluster } from "../support/cluster.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { actorsOf, addToAll, clientOf, metric, spreadOver } from "./clients.ts";

const IDS = ["a", "b", "c"];
/** Messages of a NATS publisher that are not acknowledged yet, for each actor. */
const IN_FLIGHT = 10;
/** Sends on a client's stream to each actor in one round. */
const BURST = 4;
/** Unacknowledged sends to each actor at which a round waits. */
const WINDOW = 200;
/** The pause between the rounds of a load leaves CPU time to the move. */
const PAUSE_MS = 20;
/** A trace searches all logs, which may take longer than its default limit on a busy machine. */
const SEARCH_MS = 80_000;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(IDS);
  for (const agent of ["adder", "probe", "sequence"]) {
    await cluster.node("a").wire.deploy(manifest(agent), fixtureModule(agent));
  }
});

afterAll(() => cluster.dispose());

const through = (id: string): CaxtonClient => clientOf(cluster.node(id));

/** Each takes the partitions from node c, and gives it partitions again. */
const MOVES = [
  {
    name: "drain",
    away: () => through("a").cluster.drainNode({ node: "c" }),
    back: () => through("a").cluster.undrainNode({ node: "c" }),
  },
  { name: "kill", away: () => cluster.kill("c"), back: () => cluster.add("c") },
];

/** Resolves when the partitions have left node c and returned. Runs `before` as they begin to leave, and `meanwhile` in between. */
type Move = (steps?: { before?: () => void; meanwhile?: () => Promise<void> }) => Promise<void>;
type Case = (name: string, move: Move) => Promise<void>;

/** Runs the cases over the same move, which begins when all of them have asked for it. */
async function overOneMove(
  { name, away, back }: (typeof MOVES)[number],
  ...cases: Case[]
): Promise<void> {
  await spreadOver(through("a"), IDS);
  const waiting: Parameters<Move>[0][] = [];
  const allWait = Promise.withResolvers<undefined>();
  const moved = allWait.promise.then(async () => {
    for (const steps of waiting) steps?.before?.();
    await away();
    await spreadOver(through("a"), ["a", "b"]);
    try {
      for (const steps of waiting) await steps?.meanwhile?.();
    } finally {
      await back();
      await spreadOver(through("a"), IDS);
    }
  });
  const move: Move = (steps) => {
    if (waiting.push(steps) === cases.length) allWait.resolve(undefined);
    return moved;
  };
  await Promise.all(cases.map((each) => each(name, move)));
}

// These come first, because a trace searches the logs, which the other tests fill.
describe.each(MOVES)("over a $name of the owner", (kind) => {
  // A kill resets the counters of its node.
  const counted = kind.name === "drain" ? [metricsCountAllTurns] : [];

  test("a trace has the steps before and after the move, and a suspended agent stays suspended, through every node", () =>
    overOneMove(kind, traceHasAllSteps, agentStaysSuspended, ...counted));
});

describe.each(MOVES)("over a $name of the owner", (kind) => {
  const { name, away, back } = kind;

  test("subscribers, a client's stream and a NATS publisher have each message once and in order", () =>
    overOneMove(kind, subscribersGetAll, streamKeepsOrder, publisherKeepsOrder));

  test("a subscriber resumes in the middle of the move, although nothing more is sent", async () => {
    await spreadOver(through("a"), IDS);
    const actors = actorsOf("adder", `quiet-${name}`);
    const { firstToken } = await subscribe(clientOf(cluster.node("b"), { attemptsMax: Infinity }));
    for (const actor of actors) await through("b").send(actor, "1");
    const expectResumed = async (): Promise<void> => {
      const { numbersFor } = await subscribe(through("a"), firstToken);
      await expect.poll(() => actors.map(numbersFor)).toEqual(actors.map(() => [1]));
    };
    await away();
    await expectResumed().finally(back);
  });
});

/** Calls `round` with 1, 2, 3 and so on, until the partitions have moved and returned. Resolves with the last number. */
async function roundsDuring(move: Move, round: (n: number) => Promise<unknown>): Promise<number> {
  let rounds = 0;
  let isOver = false;
  await round(++rounds);
  const repeat = async (): Promise<void> => {
    while (!isOver) await Promise.all([round(++rounds), delay(PAUSE_MS)]);
  };
  await Promise.all([repeat(), move().finally(() => (isOver = true))]);
  return rounds;
}

async function subscribersGetAll(name: string, move: Move): Promise<void> {
  const actors = actorsOf("adder", `subscribed-${name}`);
  const endpoint = ["c", "b"].map((id) => cluster.node(id).server.endpoint);
  const subscribers = [
    await subscribe(clientOf(cluster.node("a"), { attemptsMax: Infinity })),
    await subscribe(
      clientOf(cluster.node("c"), { attemptsMax: Infinity, endpoint, inOrder: true }),
    ),
  ];
  const sender = through("b");
  const rounds = await roundsDuring(move, (n) =>
    Promise.all(actors.map((actor) => sender.send(actor, String(n)))),
  );
  // Reads what all three nodes have written into the logs.
  subscribers.push(await subscribe(through("c"), subscribers[0]!.firstToken));

  const sent = Array.from({ length: rounds }, (_, i) => i + 1);
  for (const subscriber of subscribers) {
    await expect.poll(() => actors.map(subscriber.numbersFor)).toEqual(actors.map(() => sent));
  }
}

async function streamKeepsOrder(name: string, move: Move): Promise<void> {
  const actors = actorsOf("sequence", `streamed-${name}`);
  const client = clientOf(cluster.node("b"), { attemptsMax: Infinity });
  const sent: Promise<unknown>[] = [];
  const send = (count: number): void => {
    for (let i = 0; i < count; i++) {
      const content = `stream ${sent.length + 1}`;
      sent.push(Promise.all(actors.map((actor) => client.send(actor, content))));
    }
  };
  const moveWithFullWindow = () => move({ before: () => send(WINDOW) });
  await roundsDuring(moveWithFullWindow, async () => {
    send(BURST);
    await sent.at(-WINDOW);
  });
  const last = (await Promise.all(sent)).length;
  for (const actor of actors) {
    await client.ask(actor, "behind 1");
    const { entry } = await client.state.getState({ address: actor, key: "stream" });
    expect(Buffer.from(entry!.value).toString()).toBe(
      `${last} ${last} ${(last * (last + 1)) / 2} 0`,
    );
  }
}

async function publisherKeepsOrder(name: string, move: Move): Promise<void> {
  const connection = await connect({ servers: cluster.nats.url });
  onTestFinished(() => connection.close());
  const publisher = jetstream(connection, { timeout: 30_000 });
  const actors = actorsOf("sequence", `published-${name}`);
  let last = 0;
  const publishToAll = (): Promise<unknown>[] => {
    const content = `nats ${++last}`;
    const subjects = actors.map((actor) => `caxton.v1.send.${actor.replaceAll("/", ".")}`);
    return subjects.map((subject) => publisher.publish(subject, content));
  };
  await roundsDuring(move, () =>
    Promise.all(Array.from({ length: IN_FLIGHT }, publishToAll).flat()),
  );

  const client = through("c");
  for (const address of actors) {
    const received = async (): Promise<string> => {
      const { entry } = await client.state.getState({ address, key: "nats" });
      return Buffer.from(entry!.value).toString();
    };
    // The number of messages, the last one, their sum, and the number of those out of order.
    await expect.poll(received).toBe(`${last} ${last} ${(last * (last + 1)) / 2} 0`);
  }
}

async function traceHasAllSteps(name: string, move: Move): Promise<void> {
  const actors = actorsOf("probe", `traced-${name}`);
  const conversationId = `traced-${name}`;
  const client = through("a");
  const ids: string[] = [];
  const askAround = async (): Promise<void> => {
    for (const [i, actor] of actors.entries()) {
      const question = `ask ${actors.at(i - 1)!} 30000 self`;
      ids.push((await client.ask(actor, question, { conversationId })).id);
    }
  };
  const expectTrace = async (id: string): Promise<void> => {
    const { messages } = clientOf(cluster.node(id), { timeoutMs: 2 * SEARCH_MS });
    const { events, complete } = await messages.traceMessage({
      conversationId,
      timeoutMs: SEARCH_MS,
    });
    const handled = events.filter(({ kind }) => kind === TraceEventKind.HANDLED);
    const handledIds = handled.map(({ messageId }) => messageId);
    expect(complete).toBe(true);
    expect(handledIds.filter((each) => ids.includes(each)).sort()).toEqual(ids.toSorted());
    // Each question of the client leads to a question to another actor, and to its reply.
    expect(handled).toHaveLength(3 * ids.length);
  };
  await askAround();
  await move({ meanwhile: () => askAround().then(() => expectTrace("b")) });
  await askAround();
  for (const id of IDS) await expectTrace(id);
}

async function metricsCountAllTurns(name: string, move: Move): Promise<void> {
  const actors = actorsOf("sequence", `counted-${name}`);
  const counter = 'agent_messages_handled_total{agent="default/sequence"}';
  const handled = async (): Promise<number> =>
    sum(await Promise.all(IDS.map((id) => metric(cluster.node(id), counter))));
  const before = await handled();
  for (const actor of actors) await through("a").ask(actor, "counted 1");
  await move();
  expect((await handled()) - before).toBe(actors.length);
}

async function agentStaysSuspended(name: string, move: Move): Promise<void> {
  const key = `suspended-${name}`;
  const actors = actorsOf("adder", key);
  const expectSuspended = async (id: string): Promise<void> => {
    const client = through(id);
    const { agent } = await client.agents.getAgent({ namespace: "default", name: "adder" });
    expect(agent!.status).toBe(AgentStatus.SUSPENDED);
    for (const actor of actors) {
      await expect(client.ask(actor, "1")).rejects.toMatchObject({ code: "AGENT_SUSPENDED" });
    }
  };
  await through("c").agents.suspendAgent({ namespace: "default", name: "adder" });
  for (const id of IDS) await expectSuspended(id);
  for (const actor of actors) await through("a").send(actor, "1");
  try {
    await move({ meanwhile: () => expectSuspended("b") });
    await expectSuspended("c");
  } finally {
    await through("b").agents.resumeAgent({ namespace: "default", name: "adder" });
  }
  // The messages that were sent meanwhile have waited.
  await addToAll(through("c"), key, 2);
}

/** Subscribes to the messages for adders, from now on or from a token. */
async function subscribe(client: CaxtonClient, resumeToken = "") {
  const messages = client.subscribe({ address: "default/adder", resumeToken });
  await messages.opened;
  onTestFinished(() => messages.close());
  const received: { receiver: string; n: number }[] = [];
  let failure: Error | undefined;
  const read = async (): Promise<void> => {
    for await (const { message } of messages) {
      received.push({ receiver: message!.receiver, n: Number(Buffer.from(message!.content)) });
    }
  };
  read().catch((error: unknown) => (failure = error as Error));
  return {
    firstToken: messages.resumeToken,
    numbersFor: (actor: string): number[] => {
      if (failure !== undefined) throw failure;
      return received.filter(({ receiver }) => receiver === actor).map(({ n }) => n);
    },
  };
}
