/** Runs the tasks of a TypeScript agent on one node. */
import { cpSync, rmSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { LastingEffectKind, WaitKind } from "../../src/gen/caxton/v1/actor.ts";
import {
  type ServeTasksRequest,
  type ServeTasksResponse,
  TaskReport,
  TaskReportKind,
} from "../../src/gen/caxton/v1/task.ts";
import { Jobs } from "../support/cancelled-jobs.ts";
import { MIB } from "../support/large-contents.ts";
import { reservePort } from "../support/ports.ts";
import { RawProgram } from "../support/raw-program.ts";
import { aborted, TaskAgent, testTasks } from "../support/task-agent.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { until } from "../support/until.ts";
import { KitNode } from "./kit-node.ts";

// Programs find the node again after a restart.
const port = await reservePort();
const node = new KitNode([
  "storage.sizeBytesMax=1073741824",
  "limits.receivingBytesMax=67108864",
  `api.grpc.port=${port}`,
  "egress.allowedAddresses=127.0.0.1",
]);
const agent = new TaskAgent(node, "typescript");

const raw = (offer: Partial<ServeTasksRequest>) => new RawProgram(node.server.endpoint, offer);

/** Returns a client that outlasts the node's restarts. */
function ownClient(endpoint = node.server.endpoint) {
  const client = connect({ endpoint });
  onTestFinished(() => client.close());
  return client;
}

async function tasksIn(queue: string) {
  return (await node.client.tasks.listTasks({ namespace: "default", queue })).tasks;
}

async function otherAgent(name: string, spec: object = {}): Promise<TaskAgent> {
  const other = new TaskAgent(node, "typescript", name);
  await other.deploy(spec);
  return other;
}

beforeAll(async () => {
  await node.start();
  await agent.deploy();
});

afterAll(() => node.stop());

// These two come first, because their restarts would have to read the large contents of the other tests.
test("an ephemeral actor's tasks have new keys after a restart, and those from its durable time don't run again", async () => {
  const brief = await otherAgent("brief");
  await brief.send({ queue: "once", attemptsMax: 1 });
  await until(async () => (await tasksIn("once")).length === 1);
  await brief.deploy({ durability: "ephemeral" });
  const once = brief.serve("once", () => "", {}, ownClient());
  const { attempts } = brief.serve("brief", () => "done", {}, ownClient());
  await until(async () => (await tasksIn("once")).length === 0);
  expect(await brief.run({ queue: "brief" })).toMatchObject({ result: "done" });
  await node.crash();
  expect(await brief.run({ queue: "brief" })).toMatchObject({ result: "done" });
  expect(attempts[0]!.idempotencyKey).not.toBe(attempts[1]!.idempotencyKey);
  expect([await tasksIn("once"), once.attempts.length]).toEqual([[], 1]);
});

test("a copy of the data gives new tasks and HTTP calls other keys than the original has used", async () => {
  const jobs = new Jobs(node, "typescript");
  await jobs.server.start();
  onTestFinished(() => jobs.server.stop());
  await jobs.deploy("job");
  const keyOfNext = async () => {
    const times = jobs.server.calls("hang/copied").length + 1;
    const called = jobs.start("ignore copied");
    const response = await jobs.server.called("hang/copied", times);
    response.end();
    await called;
    const { server } = agent.serve("copied", ({ idempotencyKey }) => idempotencyKey);
    const { result } = await agent.run({ queue: "copied" });
    await server.stop();
    return { task: result, call: response.req.headers["idempotency-key"] };
  };
  const { directory } = node.server;
  const stop = () => (node.client.close(), node.server.kill("SIGTERM"));
  await stop();
  cpSync(directory, `${directory}-copy`, { recursive: true });
  await node.start(directory);
  const first = await keyOfNext();
  await stop();
  rmSync(directory, { recursive: true });
  await node.start(`${directory}-copy`);
  const second = await keyOfNext();
  expect(second.task).not.toBe(first.task);
  expect(second.call).not.toBe(first.call);
});

testTasks(node, agent);

describe("a lease", () => {
  test("that is not renewed ends, and only the result of the next attempt counts", async () => {
    const silent = raw({ queue: "late", leaseMs: 1000 });
    const outcome = agent.run({ queue: "late", retryDelayMs: 0 });
    const first = await silent.task();
    // The same program's next stream, so that only the lease tells the attempts apart.
    const next = raw({ queue: "late", stream: 2, slots: 2, held: [first.lease], leaseMs: 1000 });
    await until(() => next.answers.get(first.lease) === "stop");
    next.write({});
    const second = await next.task();
    expect(second).toMatchObject({ attempt: 2, idempotencyKey: first.idempotencyKey });
    expect(await next.succeed(first.lease, "late")).toBe("refused");
    expect(await next.succeed(second.lease, "in time")).toBe("accepted");
    expect(await next.succeed(second.lease, "again")).toBe("refused");
    expect(await outcome).toMatchObject({ result: "in time" });
  });

  test("is renewed by the library for as long as the handler runs", async () => {
    const { attempts } = agent.serve("long", aborted, { leaseMs: 2000 });
    const outcome = await agent.run({ queue: "long", attemptTimeoutMs: 3500, attemptsMax: 1 });
    expect(outcome.error).toContain("longer than its timeout");
    expect(attempts).toHaveLength(1);
  });

  test("outlasts handlers that together block the program for longer", async () => {
    const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
    await agent.send({ queue: "blocking", inputs: [1, 2, 3, 4, 5, 6, 7], attemptsMax: 1 });
    await until(async () => (await agent.queue("blocking"))?.waiting === 7);
    agent.serve("blocking", block, { leaseMs: 3000 });
    expect(await agent.outcomes("blocking")).toMatchObject(Array(7).fill({ result: "timed-out" }));
  });

  test("counts only for its own program and queue", async () => {
    const owner = raw({ queue: "owned" });
    const outcome = agent.run({ queue: "owned" });
    const { lease } = await owner.task();
    for (const other of [{ program: "other" }, { namespace: "other" }, { queue: "other" }])
      expect(await raw({ queue: "owned", ...other }).succeed(lease, "forged")).toBe("refused");
    await owner.succeed(lease, "own");
    expect(await outcome).toMatchObject({ result: "own" });
  });

  test("of a task that has not reached its program costs no attempt", async () => {
    const outcome = agent.run({ queue: "unseen", attemptsMax: 1 });
    await raw({ queue: "unseen" }).task();
    const second = raw({ queue: "unseen", stream: 2 });
    expect(await second.task()).toMatchObject({ attempt: 1 });
    second.write({ draining: true, done: true });
    expect(await second.ended).toBeUndefined();
    agent.serve("unseen", ({ attempt }) => attempt);
    expect(await outcome).toMatchObject({ result: "1" });
  });

  test("whose result comes in the first request of a stream is not released", async () => {
    // The second result reaches its partition only after the first is durable.
    const [bytes, kind] = [2 ** 20, TaskReportKind.SUCCEEDED];
    const outcomes = agent.runAll({ queue: "reported", inputs: [1, 2], bytes: 1, attemptsMax: 1 });
    const first = raw({ queue: "reported", slots: 2 });
    await first.task(1);
    const content = Buffer.alloc(bytes);
    const reports = first.tasks.map(({ lease }) => TaskReport.create({ lease, kind, content }));
    const next = raw({ queue: "reported", stream: 2, reports });
    const answers = () => reports.map(({ lease }) => next.answers.get(lease) ?? "");
    await until(() => answers().every((answer) => /accepted|refused/.test(answer)));
    expect(answers()).toEqual(["accepted", "accepted"]);
    expect(await outcomes).toMatchObject([{ result: bytes }, { result: bytes }]);
  });

  test("ends soon after its program has gone, and a task with one attempt does not run again", async () => {
    const gone = raw({ queue: "gone", slots: 2 });
    const [once, retried] = [1, 2].map((attemptsMax) =>
      // The whole lease would end after this deadline.
      agent.run(
        { queue: "gone", attemptsMax, retryDelayMs: 0, timeoutMs: 30_000 },
        `gone${attemptsMax}`,
      ),
    );
    await gone.task(1);
    const { attempts } = agent.serve("gone", () => "second");
    // A cancelled call can look like this.
    gone.write({ draining: true });
    gone.stream.end();
    expect(await once).toMatchObject({ code: "OUTCOME_UNKNOWN" });
    expect(await retried).toMatchObject({ result: "second" });
    expect(attempts).toMatchObject([{ attempt: 2 }]);
  });
});

describe("a running task is not repeated", () => {
  test("if the connection is cut, and the answer to its result is lost", async () => {
    const proxy = await TcpProxy.start(port);
    onTestFinished(() => proxy.close());
    const gate = Promise.withResolvers<string>();
    const { attempts, server, warnings } = agent.serve(
      "cut",
      () => gate.promise,
      {},
      ownClient(proxy.url),
    );
    const outcome = agent.run({ queue: "cut", attemptsMax: 1 });
    await until(() => attempts.length === 1);
    proxy.swallowAnswers();
    gate.resolve("done");
    expect(await outcome).toMatchObject({ result: "done" });
    proxy.cut();
    await server.stop();
    expect([attempts.length, warnings]).toEqual([1, []]);
  });

  test("if its node was frozen for longer than the lease", async () => {
    const gate = Promise.withResolvers<string>();
    const { attempts } = agent.serve(
      "frozen",
      (task) => (task.text === "early" ? gate.promise : aborted(task)),
      { leaseMs: 3000 },
      ownClient(),
    );
    await agent.send({ queue: "frozen", inputs: ["early", "late"], attemptsMax: 1 });
    await until(() => attempts.length === 2);
    const { pid } = node.server;
    process.kill(pid, "SIGSTOP");
    onTestFinished(() => void process.kill(pid, "SIGCONT"));
    gate.resolve("done");
    await aborted(attempts[1]!);
    // The node's side of the lease has a margin.
    await delay(1000);
    process.kill(pid, "SIGCONT");
    expect(await agent.outcomes("frozen")).toMatchObject([
      { result: "done" },
      { code: "OUTCOME_UNKNOWN", error: expect.stringContaining("returned after its abort") },
    ]);
  });

  test.for(["SIGKILL", "SIGTERM"] as const)(
    "after %s, and waiting tasks keep their state",
    async (signal) => {
      const [queue, gate] = [`restart-${signal}`, Promise.withResolvers<string>()];
      const handler = (task: Parameters<typeof aborted>[0]) => {
        task.progress(task.text);
        if (task.text === "failing") throw new Error("broken");
        return gate.promise;
      };
      const { attempts } = agent.serve(queue, handler, { slots: 1 }, ownClient());
      await agent.send({ queue, inputs: ["failing", "running", "waiting"], retryDelayMs: 600_000 });
      await until(async () =>
        (await tasksIn(queue)).some(
          ({ progress }) => Buffer.from(progress).toString() === "running",
        ),
      );
      const stateOf = async () =>
        (await tasksIn(queue)).map((task) => ({
          ...task,
          ageMs: 0,
          retryInMs: task.retryInMs > 0,
        }));
      const before = await stateOf();
      expect(before).toMatchObject([
        { attempts: 1, program: "", lastError: "failed: broken", retryInMs: true },
        { attempts: 1, program: expect.stringContaining(`-${process.pid}-`) },
        { attempts: 0 },
      ]);
      node.client.close();
      await node.server.kill(signal);
      await node.start(node.server.directory);
      expect(await stateOf()).toEqual(before);
      gate.resolve("done");
      await until(async () => (await tasksIn(queue)).length === 1);
      expect(attempts.map(({ text }) => text)).toEqual(["failing", "running", "waiting"]);
    },
  );
});

test("a program that stops with `abort` starts no task that was on its way", async () => {
  const proxy = await TcpProxy.start(port);
  onTestFinished(() => proxy.close());
  const { attempts, server } = agent.serve("aborting", aborted, {}, ownClient(proxy.url));
  await agent.send({ queue: "aborting" }, "aborting-1");
  await until(() => attempts.length === 1);
  proxy.disturb({ held: ["answers"] });
  await agent.send({ queue: "aborting" }, "aborting-2");
  await until(async () => (await agent.queue("aborting"))!.running === 2);
  const stopped = server.stop({ abort: true });
  proxy.heal();
  await stopped;
  expect(attempts.map(({ signal }) => signal.aborted)).toEqual([true]);
});

test("a result counts only if its handler has returned before the abort", async () => {
  const gate = Promise.withResolvers<string>();
  const { attempts, server } = agent.serve("returning", (task) =>
    task.text === "early" ? gate.promise : aborted(task),
  );
  const outcomes = agent.runAll({ queue: "returning", inputs: ["early", "late"], attemptsMax: 1 });
  await until(() => attempts.length === 2);
  gate.resolve("done");
  await new Promise(setImmediate);
  await server.stop({ abort: true });
  expect(await outcomes).toMatchObject([
    { result: "done" },
    { code: "OUTCOME_UNKNOWN", error: expect.stringContaining("returned after its abort") },
  ]);
});

test("a synchronous handler may return a buffer that it reuses", async () => {
  const inputs = ["a", "b", "c", "d"];
  await agent.send({ queue: "reused", inputs });
  await until(async () => (await agent.queue("reused"))?.waiting === inputs.length);
  const scratch = Buffer.alloc(1);
  agent.serve("reused", ({ text }) => scratch.fill(text));
  expect(await agent.outcomes("reused")).toMatchObject(inputs.map((result) => ({ result })));
});

describe("a large input", () => {
  // Exceeds what gRPC reads ahead.
  const bytes = 8 * MIB;

  /** Resolves when the first piece has arrived. The program then reads no more. */
  async function stalled(offer: Partial<ServeTasksRequest>): Promise<RawProgram> {
    const program = raw({ ...offer, takesPieces: true });
    program.stream.on("data", function pause({ tasks }: ServeTasksResponse) {
      if (tasks.length > 0) program.stream.pause().off("data", pause);
    });
    await until(() => (program.write({}), program.tasks.length > 0));
    expect(program.tasks[0]).toMatchObject({ isPiece: true });
    return program;
  }

  test("arrives whole at a program that takes no pieces", async () => {
    await agent.send({ queue: "uncut", bytes });
    const { content, isPiece } = await raw({ queue: "uncut" }).task();
    expect([content.length, isPiece]).toEqual([bytes, false]);
  });

  test("is taken back if its task ends on the way, which frees its slot", async () => {
    await agent.send({ queue: "withdrawn", bytes }, "withdrawn-large");
    const program = await stalled({ queue: "withdrawn" });
    await node.client.cancel(agent.address("withdrawn-large"), "withdrawn");
    await agent.send({ queue: "withdrawn", inputs: ["small"] });
    await until(async () => {
      program.write({});
      const [task] = await tasksIn("withdrawn");
      return task?.sender === agent.address("withdrawn") && task.program === "raw";
    });
    program.stream.resume();
    await until(() => program.tasks.some(({ isPiece }) => !isPiece));
    const whole = program.tasks.filter(({ isPiece }) => !isPiece);
    expect(whole.map(({ content }) => String(content))).toEqual(["small"]);
  });

  test("keeps its lease on the way while other tasks end in a limited queue", async () => {
    const offer = { queue: "beside", slots: 2, queueSlots: 2, leaseMs: 4000 };
    await agent.send({ queue: "beside", bytes, attemptsMax: 1 });
    const program = await stalled(offer);
    // A task that no program serves lets the server's clock pass the lease.
    let hasPassed = false;
    void agent.run({ queue: "beside-unserved", timeoutMs: 5000 }).then(() => (hasPassed = true));
    const kind = TaskReportKind.FAILED;
    let ask = 0;
    await until(() => {
      program.write({ reports: [TaskReport.create({ lease: `1-${++ask}-9-9`, kind })] });
      return hasPassed;
    });
    expect(await tasksIn("beside")).toMatchObject([{ program: "raw" }]);
  });

  test("costs no attempt if its program leaves on the way, until that has happened five times", async () => {
    const outcome = agent.run({ queue: "undelivered", bytes, attemptsMax: 1 });
    for (let count = 1; count <= 5; count++)
      (await stalled({ queue: "undelivered", program: `raw-${count}` })).stream.cancel();
    expect(await outcome).toMatchObject({
      code: "TASK_FAILED",
      error: expect.stringContaining("last raw-5, broke 5 times") as string,
    });
  });
});

describe("a large result", () => {
  test("arrives beside others, although they exceed limits.receivingBytesMax together", async () => {
    const [bytes, inputs] = [30 * MIB, [1, 2, 3]];
    const all = Promise.withResolvers<undefined>();
    let begun = 0;
    const handler = async () => {
      if (++begun === inputs.length) all.resolve(undefined);
      await all.promise;
      return Buffer.alloc(bytes);
    };
    const proxy = await TcpProxy.start(node.server.grpcPort);
    onTestFinished(() => proxy.close());
    proxy.disturb({ bytesPerSecond: 20 * MIB });
    for (const _ of inputs) agent.serve("crowded", handler, { slots: 1 }, ownClient(proxy.url));
    const order = { queue: "crowded", bytes: 1, attemptsMax: 1 };
    const outcomes = await Promise.all(inputs.map((key) => agent.run(order, `crowded-${key}`)));
    expect(outcomes).toMatchObject(inputs.map(() => ({ result: bytes })));
    expect(proxy.passedBytes).toBeLessThan(1.05 * inputs.length * bytes);
  });

  test("that stalls gives way to those that wait for its space", async () => {
    const programs = ["first", "second", "third"].map((program, i) =>
      raw({ queue: "stalled", program, leaseMs: i === 0 ? 1000 : 0 }),
    );
    programs[0]!.writePieces("1-1-1-1", 100);
    // The answer shows that the node has read the pieces.
    await programs[0]!.succeed("1-2-1-1", "");
    for (const program of programs.slice(1)) program.writePieces("1-1-1-1", 100);
    expect((await programs[0]!.ended)?.message).toContain("is too slow");
    for (const program of programs.slice(1))
      expect(await program.succeed("1-1-1-1", "rest")).toBe("refused");
  });

  test("interrupts its attempt if five streams break before it has arrived", async () => {
    const outcome = agent.run({ queue: "resent", attemptsMax: 1 });
    const { lease } = await raw({ queue: "resent" }).task();
    for (let stream = 2; stream <= 7; stream++) {
      expect(await tasksIn("resent")).toMatchObject([{ program: "raw" }]);
      const program = raw({ queue: "resent", stream, held: [lease] });
      program.writePieces(lease, 1);
      // The answer shows that the node has read the piece.
      await program.succeed("1-2-1-1", "");
    }
    expect(await outcome).toMatchObject({
      code: "OUTCOME_UNKNOWN",
      error: expect.stringContaining("5 streams of the program raw have ended") as string,
    });
  });
});

describe("a queue", () => {
  test("runs no more tasks than the lowest limit of its programs", async () => {
    let [running, most] = [0, 0];
    const handler = async () => {
      most = Math.max(most, ++running);
      await agent.queue("limited");
      running--;
    };
    await agent.serve("limited", handler, { queueSlots: 3 }).server.ready;
    await until(async () => (await agent.queue("limited"))?.queueSlots === 3);
    agent.serve("limited", handler, { queueSlots: 5 }, ownClient());
    const inputs = Array.from({ length: 30 }, (_, i) => i);
    const orders = ["a", "b", "c"].map((key) => agent.runAll({ queue: "limited", inputs }, key));
    expect((await Promise.all(orders)).flat().filter(({ code }) => code)).toEqual([]);
    expect(most).toBe(3);
    expect(await agent.queue("limited")).toMatchObject({ programs: 2, slots: 20, queueSlots: 3 });
  });

  test("lets actors take turns, and shows what waits for a program", async () => {
    const keys = ["p", "q", "r", "s"];
    for (const key of keys) await agent.send({ queue: "fair", inputs: Array(20).fill(key) }, key);
    await until(async () => (await agent.queue("fair"))?.waiting === 80);
    expect(await agent.queue("fair")).toMatchObject({
      running: 0,
      programs: 0,
      oldestWaitingMs: expect.toSatisfy((ms) => ms > 0),
    });
    const { waits } = await node.client.actors.getActor({ address: agent.address("p") });
    expect(waits).toContainEqual(expect.objectContaining({ kind: WaitKind.TASK, name: "fair" }));
    const metrics = async () =>
      (await fetch(`http://127.0.0.1:${node.server.httpPort}/metrics`)).text();
    expect(await metrics()).toContain('caxton_tasks_waiting{namespace="default",queue="fair"} 80');
    const { attempts, server } = agent.serve("fair", () => "", { slots: 1 });
    for (const key of keys) await agent.outcomes(key);
    expect(new Set(attempts.slice(0, 12).map(({ text }) => text)).size).toBe(4);
    await server.stop();
    expect(await metrics()).toContain('queue="fair",outcome="succeeded"} 80');
    await until(async () => (await agent.queue("fair")) === undefined);
  });

  test("holds back the tasks of a suspended agent", async () => {
    const paused = await otherAgent("paused");
    const name = { namespace: "default", name: "paused" };
    await paused.send({ queue: "held", inputs: ["paused"] });
    await until(async () => (await agent.queue("held")) !== undefined);
    await node.client.agents.suspendAgent(name);
    const { attempts } = agent.serve("held", () => "");
    for (const key of ["a", "b", "c", "d"])
      await agent.run({ queue: "held", inputs: ["other"] }, `held-${key}`);
    expect(attempts.map(({ text }) => text)).not.toContain("paused");
    await node.client.agents.resumeAgent(name);
    expect(await paused.outcomes("held")).toMatchObject([{ result: "" }]);
  });
});

describe("open tasks end with their actor's memory", () => {
  const actors = () => node.client.actors;
  test.for([
    ["reset", (address: string) => actors().resetActor({ address })],
    ["deleted", (address: string) => actors().deleteActor({ address })],
    ["removed", () => node.client.agents.deleteAgent({ namespace: "default", name: "removed" })],
    [
      "reverted",
      async (address: string, key: string) => {
        const to = { point: { $case: "turn", value: 1 } } as const;
        const { tasks, effects } = await actors().revertActor({ address, to });
        expect([tasks, effects[0]]).toMatchObject([
          2,
          {
            kind: LastingEffectKind.TASK,
            target: "reverted",
            messageId: key,
          },
        ]);
      },
    ],
  ] as const)("%s", async ([queue, end]) => {
    const own = queue === "removed" ? await otherAgent(queue) : agent;
    await own.outcomes(queue);
    const { attempts } = own.serve(queue, aborted, { slots: 1 });
    await own.send({ queue, inputs: [1, 2] });
    await until(() => attempts.length === 1);
    await end(own.address(queue), attempts[0]!.idempotencyKey);
    await aborted(attempts[0]!);
    expect(await tasksIn(queue)).toEqual([]);
  });

  test("a fork gets none of them, and its own tasks have other keys", async () => {
    const address = agent.address("forked");
    await agent.outcomes("forked");
    await agent.send({ queue: "forked" });
    await until(async () => (await tasksIn("forked")).length === 1);
    await expect(actors().forkActor({ address, key: "busy" })).rejects.toMatchObject({
      code: "POINT_BUSY",
    });
    await actors().forkActor({ address, key: "fork", at: { point: { $case: "turn", value: 1 } } });
    await agent.send({ queue: "forked" }, "fork");
    await until(async () => (await tasksIn("forked")).length === 2);
    expect(new Set((await tasksIn("forked")).map((task) => task.idempotencyKey)).size).toBe(2);
  });
});

test("the dead letter at the end of a grace period names the compensation's task", async () => {
  const hasty = await otherAgent("hasty", { cancelGraceMs: 100 });
  await hasty.send({ queue: "charge", undo: "refund" });
  await until(async () => (await tasksIn("charge")).length === 1);
  await node.client.cancel(hasty.address("charge"), "charge");
  const letters = async () =>
    (await node.client.deadLetters.listDeadLetters({ namespace: "default", agent: "hasty" }))
      .deadLetters;
  await expect
    .poll(letters)
    .toMatchObject([{ reason: expect.stringContaining("Unfinished: a task in the queue refund") }]);
});

describe("bad input", () => {
  test("a task whose deadline has passed does not start", async () => {
    const { attempts, server } = agent.serve("past", () => "");
    await server.ready;
    const outcomes = await agent.runAll({ queue: "past", inputs: [1, 2, 3], timeoutMs: 0 });
    expect([outcomes.map(({ code }) => code), attempts]).toEqual([
      Array(3).fill("ASK_TIMEOUT"),
      [],
    ]);
  });

  test("a result that no agent can get fails its task without a retry", async () => {
    const small = await otherAgent("small", { limits: { messageBytesMax: 1024 } });
    const results = {
      promise: { later: Promise.resolve() },
      long: "x".repeat(2000),
      huge: Buffer.alloc(2 ** 25 + 1),
    };
    const { attempts } = small.serve("bad", ({ text }) => results[text as keyof typeof results]);
    expect(await small.runAll({ queue: "bad", inputs: Object.keys(results) })).toMatchObject(
      ["Promise", "spec.limits.messageBytesMax", "limits.messageBytesMax"].map((text) => ({
        code: "TASK_REJECTED",
        error: expect.stringContaining(text),
      })),
    );
    expect(attempts).toHaveLength(3);
    const [program, outcome] = [raw({ queue: "json" }), agent.run({ queue: "json" })];
    await program.succeed((await program.task()).lease, "{", "application/json");
    expect(await outcome).toMatchObject({ code: "TASK_REJECTED" });
  });

  test.each([
    ["is short", [["one", 1]]],
    ["interrupts another result", [["one"], ["two"]]],
  ] as [string, [string, number?][]][])("a piece that %s ends the stream", async (_, pieces) => {
    const program = raw({ queue: "pieces" });
    for (const [lease, length] of pieces) program.writePieces(lease, 1, length);
    expect((await program.ended)?.message).toContain("INVALID_ARGUMENT");
  });

  test("a result whose pieces exceed the limit fails only its task", async () => {
    const program = raw({ queue: "excess" });
    const outcome = agent.run({ queue: "excess" });
    const { lease } = await program.task();
    program.writePieces(lease, 129);
    expect(await program.succeed(lease, "rest")).toBe("accepted");
    expect(await outcome).toMatchObject({
      code: "TASK_REJECTED",
      error: expect.stringContaining("33816580 bytes") as string,
    });
  });

  test("progress that does not fit its type arrives as bytes", async () => {
    const program = raw({ queue: "untyped" });
    await agent.send({ queue: "untyped" });
    const { lease } = await program.task();
    const progress = { contentType: "application/json", content: Buffer.from("{") };
    const kind = TaskReportKind.PROGRESS;
    program.write({ reports: [TaskReport.create({ lease, kind, ...progress })] });
    await expect
      .poll(() => tasksIn("untyped"))
      .toMatchObject([
        { progressContentType: "application/octet-stream", progress: progress.content },
      ]);
  });

  test.for([
    { queue: "" },
    { queue: "a/b" },
    { slots: 0 },
    { slots: 10_001 },
    { leaseMs: 1 },
    { stream: 0 },
    { program: "\u001b[31m" },
    { held: ["nonsense"] },
  ])("a stream with %j is refused", async (offer) => {
    const error = await raw({ queue: "refused", ...offer }).ended;
    expect(error!.metadata.get("caxton-code")).toEqual(["INVALID_ARGUMENT"]);
  });
});
