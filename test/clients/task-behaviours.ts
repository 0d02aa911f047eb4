/** The behaviours of a program that serves a queue. The command `serve` in driver.ts describes the handler. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, vi } from "vitest";
import { connect as connectTo } from "../../sdk/client-ts/index.ts";
import { TaskReportKind } from "../../src/gen/caxton/v1/task.ts";
import { actorsOf, PATIENTLY } from "../cluster-cases/clients.ts";
import { MIB } from "../support/large-contents.ts";
import type { TaskAgent } from "../support/task-agent.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import type { Client, Serving } from "./driver.ts";
import { type Behaviours, range, type Scene } from "./scene.ts";
import { TaskNode, taskOf } from "./task-node.ts";

export const HELD = { result: '{"held":true}', type: "application/json" };
const OFTEN = { ...PATIENTLY, interval: 10 };
/** Short, but a busy machine still renews it in time. */
const LEASE_MS = 3000;
/** Has time for the 1 MiB that may be in flight before a renewal. */
const SLOW_LEASE_MS = 6000;
/** Outlasts any test. */
const LONG_LEASE_MS = 3_600_000;

/** Resolves when a node has admitted the program. */
export async function serving(client: Client, name: string, options: Partial<Serving> = {}) {
  const running = client("serve", { queue: `default/${name}`, ...options });
  const { id: target, events } = running;
  const until = (isSo: () => boolean) => Promise.race([running, vi.waitUntil(isSo, OFTEN)]);
  await until(() => events.some(({ isReady }) => isReady));
  const attempts = () => events.filter(({ key }) => key !== undefined);
  return {
    running,
    attempts,
    attempted: (count: number) => until(() => attempts().length >= count).then(attempts),
    /** Resolves with the reason of the first abort. */
    aborted: () => vi.waitUntil(() => events.find(({ abortedBy }) => abortedBy)?.abortedBy, OFTEN),
    warnings: () => events.flatMap(({ warning }) => warning ?? []),
    release: () => client("release", { target }),
    stop: () => client("stop", { target }),
  };
}

type Program = Awaited<ReturnType<typeof serving>>;

/** Starts two tasks. The first ends `during` an outage, and the second `after` it. Neither may be repeated. */
export async function beginOutage(agent: TaskAgent, client: Client, name: string) {
  const begin = async (queue: string) => {
    const program = await serving(client, queue);
    await agent.send({ queue, inputs: ["hold"] });
    await program.attempted(1);
    const check = async (): Promise<void> => {
      expect(await agent.outcomes(queue), queue).toMatchObject([HELD]);
      expect(program.attempts(), queue).toHaveLength(1);
    };
    return { ...program, check };
  };
  const [early, late] = await Promise.all([begin(`${name}-early`), begin(`${name}-late`)]);
  const after = async (): Promise<void> => {
    await early.check();
    await queueShows(agent, `${name}-late`, { programs: 1 });
    await late.release();
    await late.check();
  };
  return { during: early.release, after };
}

/** The languages run each of these at the same time, so `onTestFinished` and `expect.poll` are not available. */
export const TASKS: Behaviours = {
  async "runs tasks, and returns their results"({ connect, agent, name: queue }) {
    const program = await serving(await connect(), queue);
    await program.release();
    const outcomes = await agent.runAll({ queue, inputs: ["hold", "nothing"] });
    expect(outcomes).toMatchObject([HELD, { result: "", type: "text/plain" }]);
    const facts = { attempt: 1, sender: agent.address(queue) };
    expect(program.attempts()).toMatchObject([facts, facts]);
    // Ends with a whole piece.
    const bytes = MIB;
    expect(await agent.runAll({ queue, bytes, inputs: [1, 2, 3] }, `${queue}-large`)).toMatchObject(
      range(3).map(() => ({ result: bytes, isEcho: true })),
    );
  },

  "keeps its leases, also in a stop, while an input and a result each take longer than one": (
    scene,
  ) =>
    behindProxies(scene, ["a"], async (client, [proxy]) => {
      const { agent, name: queue } = scene;
      const program = await serving(client, queue, { leaseMs: SLOW_LEASE_MS });
      const held = agent.run({ queue, inputs: ["hold"], attemptsMax: 1 });
      await program.attempted(1);
      const bytes = 7 * MIB + 1;
      proxy!.disturb({ bytesPerSecond: bytes / (SLOW_LEASE_MS / 1000 + 3) });
      const large = agent.run({ queue, bytes, inputs: [1], attemptsMax: 1 }, `${queue}-large`);
      await program.attempted(2);
      await Promise.all([program.release(), program.stop()]);
      expect(await Promise.all([held, large])).toMatchObject([
        HELD,
        { result: bytes, isEcho: true },
      ]);
      await program.running;
      // Renewals wait behind these bytes. The proxy buffers all that the windows of HTTP/2 allow.
      expect(proxy!.inFlightBytesMax).toBeLessThan(1.5 * MIB);
    }),

  "drops the pieces of a task that its node has taken back": (scene) =>
    withStandIn(scene, LONG_LEASE_MS, async (node, program) => {
      const piece = (lease: string, text: string) => ({ ...taskOf(lease, text), isPiece: true });
      node.write({ tasks: [piece("withdrawn", "re"), piece("whole", "no")] });
      node.write({ tasks: [piece("whole", "th"), taskOf("whole", "ing")] });
      expect(await program.attempted(1)).toMatchObject([{ key: "whole", text: "nothing" }]);
    }),

  "writes a result from its start on each new stream, until its lease has ended": (scene) =>
    withStandIn(scene, LONG_LEASE_MS, async (node) => {
      const content = randomBytes(1000);
      const bytes = { contentType: "application/octet-stream", content };
      const reported = async () => {
        await vi.waitUntil(() => node.ended().length > 0, OFTEN);
        return node.requests.flatMap(({ reports }) => reports);
      };
      node.write({ tasks: [{ ...taskOf("echo", ""), ...bytes }] });
      for (const stop of [[], ["echo"]]) {
        expect(await reported()).toMatchObject([
          { kind: TaskReportKind.PIECE, content: content.subarray(0, 512) },
          { kind: TaskReportKind.SUCCEEDED, ...bytes, content: content.subarray(512) },
        ]);
        node.write({ stop });
        node.stream!.removeAllListeners("data").end();
        node.requests.length = 0;
      }
      expect(await reported()).toMatchObject([{ kind: TaskReportKind.INTERRUPTED }]);
    }),

  async "retries a failed attempt with the same key and the last progress"(scene) {
    const { agent, name: queue } = scene;
    const program = await serving(await scene.connect(), queue);
    const order = { queue, inputs: ["retry"], retryDelayMs: 1, idempotencyKey: "order-7" };
    expect(await agent.run(order)).toMatchObject({ result: "half" });
    expect(program.attempts()).toMatchObject(
      [1, 2].map((attempt) => ({ attempt, key: "order-7" })),
    );
  },

  async "reports a crash, an interruption and a rejection, and rejects a result that can't be sent"(
    scene,
  ) {
    const { agent, name: queue } = scene;
    const program = await serving(await scene.connect(), queue);
    const ends = [
      ["crash", 2, "TASK_FAILED", /broken/],
      ["interrupt", 2, "OUTCOME_UNKNOWN", /cut off/],
      ["reject", 1, "TASK_REJECTED", /: no funds/],
      ["deep-crash", 2, "TASK_FAILED", /outer.*broken/],
      ["deep-cut", 2, "OUTCOME_UNKNOWN", /no funds.*cut off/],
      ["deep-reject", 1, "TASK_REJECTED", /no funds/],
      ["unencodable", 1, "TASK_REJECTED", /it has run, but its result is refused/],
      ["huge", 1, "TASK_REJECTED", /33554433 bytes; limits.messageBytesMax/],
    ] as const;
    const inputs = ends.map(([input]) => input);
    expect(await agent.runAll({ queue, inputs, attemptsMax: 2, retryDelayMs: 0 })).toMatchObject(
      ends.map(([, , code, error]) => ({ code, error: expect.stringMatching(error) })),
    );
    for (const [input, count] of ends)
      expect(program.attempts().filter(({ text }) => text === input)).toHaveLength(count);
  },

  async "passes progress to the agent, and its cancellation to the handler"(scene) {
    const { agent, name: queue } = scene;
    const program = await serving(await scene.connect(), queue, { leaseMs: LONG_LEASE_MS });
    const order = { queue, inputs: ["hang"], watches: true, abortsAtProgress: true };
    expect(await agent.run(order)).toMatchObject({ progress: ["waiting"], error: "aborted" });
    expect(await program.aborted()).toContain("node has ended the attempt");
    await program.stop();
    await program.running;
  },

  async "runs as many tasks at once as it has slots"({ connect, agent, name: queue }) {
    const program = await serving(await connect(), queue, { slots: 2, queueSlots: 3 });
    const inputs = range(5).map(() => "hold");
    const outcomes = agent.runAll({ queue, inputs });
    await program.attempted(2);
    const counts = { slots: 2, queueSlots: 3, running: 2, waiting: 3 };
    await queueShows(agent, queue, counts);
    await program.release();
    expect(await outcomes).toMatchObject(inputs.map(() => HELD));
  },

  "repeats no task and loses no result if the connection is cut": (scene) =>
    behindProxies(scene, ["a"], async (client, [proxy]) => {
      const { during, after } = await beginOutage(scene.agent, client, scene.name);
      proxy!.disturb({ held: ["requests"] });
      await during();
      await vi.waitUntil(() => proxy!.affected > 0, OFTEN);
      proxy!.cut();
      proxy!.heal();
      await after();
    }),

  async "finishes its running tasks at a stop, and takes no others"(scene) {
    const { agent, name: queue } = scene;
    const client = await scene.connect();
    const program = await serving(client, queue, { slots: 1, leaseMs: 10_000 });
    const outcomes = agent.runAll({ queue, inputs: ["hold", "hold"], attemptsMax: 1 });
    await program.attempted(1);
    await program.stop();
    await queueShows(agent, queue, { slots: 0, running: 1 });
    await program.release();
    await program.running;
    expect(program.attempts()).toHaveLength(1);
    await (await serving(client, queue)).release();
    expect(await outcomes).toMatchObject([HELD, HELD]);
  },

  async "cancels its running tasks at a stop that aborts, and when its client is closed"(scene) {
    const { agent, name } = scene;
    const client = await scene.connect();
    const begin = async (queue: string) => {
      const program = await serving(client, queue, { abort: true });
      await agent.send({ queue, inputs: ["hang"], attemptsMax: 1 });
      await program.attempted(1);
      return program;
    };
    const [stopped, closed] = await Promise.all([begin(name), begin(`${name}-closed`)]);
    await stopped.stop();
    await stopped.running;
    expect(await agent.outcomes(name)).toMatchObject([{ code: "OUTCOME_UNKNOWN" }]);
    await client("close", {});
    await Promise.all([closed.running, closed.aborted()]);
    expect(await agent.outcomes(`${name}-closed`)).toMatchObject([{ code: "OUTCOME_UNKNOWN" }]);
  },

  async "reports a result or a rejection after a stop that aborts as an interruption"(scene) {
    const { agent, name: queue } = scene;
    const program = await serving(await scene.connect(), queue, { abort: true });
    const outcomes = agent.runAll({ queue, inputs: ["quit", "quit-reject"], attemptsMax: 1 });
    await program.attempted(2);
    await program.stop();
    expect(await outcomes).toMatchObject(
      [/returned after its abort: the program is stopping/i, /gave up/].map((text) => ({
        code: "OUTCOME_UNKNOWN",
        error: expect.stringMatching(text),
      })),
    );
  },

  "reports a result after a lapsed lease as an interruption, and keeps an earlier one": (scene) =>
    withStandIn(scene, LEASE_MS, async (node) => {
      node.write({ tasks: [taskOf("early", "nothing"), taskOf("late", "quit")] });
      await vi.waitUntil(() => node.ended().includes("late"), OFTEN);
      // The next stream gets the unanswered reports again, after the abort of both attempts.
      node.stream!.end();
      node.requests.length = 0;
      await vi.waitUntil(() => new Set(node.ended()).size === 2, OFTEN);
      const reports = node.requests.flatMap((request) => request.reports);
      expect(Object.fromEntries(reports.map((report) => [report.lease, report]))).toMatchObject({
        early: { kind: TaskReportKind.SUCCEEDED },
        late: {
          kind: TaskReportKind.INTERRUPTED,
          error: expect.stringMatching(/returned after its abort: the task's lease has lapsed/i),
        },
      });
    }),

  "releases a task that arrives after a stop that aborts": (scene) =>
    behindProxies(scene, ["a"], async (client, [proxy]) => {
      const { agent, name: queue } = scene;
      const program = await serving(client, queue, { abort: true });
      await agent.send({ queue, inputs: ["hang"], attemptsMax: 1 });
      await program.attempted(1);
      proxy!.disturb({ held: ["answers"] });
      const outcome = agent.run({ queue, inputs: ["nothing"], attemptsMax: 1 }, `${queue}-later`);
      await queueShows(agent, queue, { running: 2 });
      await program.stop();
      expect(await program.aborted()).toContain("program is stopping");
      proxy!.heal();
      await program.running;
      expect(program.attempts()).toHaveLength(1);
      await serving(await scene.connect(), queue);
      expect(await outcome).toMatchObject({ result: "" });
    }),

  "ends a stop with a warning if no node is reachable": (scene) =>
    behindProxies(scene, ["a"], async (client, [proxy]) => {
      const begin = async (input: string, options: Partial<Serving>) => {
        const queue = `${scene.name}-${input}`;
        const program = await serving(client, queue, options);
        await scene.agent.send({ queue, inputs: [input], attemptsMax: 1 });
        await program.attempted(1);
        return program;
      };
      const programs = await Promise.all([
        begin("hang", { abort: true, leaseMs: LONG_LEASE_MS }),
        begin("hold", { leaseMs: LEASE_MS }),
      ]);
      proxy!.disturb({ isCut: true });
      await Promise.all(programs.flatMap(({ release, stop }) => [release(), stop()]));
      for (const { running, warnings } of programs) {
        await running;
        expect(warnings()).toContainEqual(expect.stringContaining("without a node's answer"));
      }
    }),

  async "stops serving without the permission, with a wrong token, or with a wrong queue"(scene) {
    const { connect, name } = scene;
    const serve = async (token: string, queue = `default/${name}`) =>
      (await connect({ token }))("serve", { queue });
    await expect(serve(await tokenOf(scene, "viewer"))).rejects.toMatchObject({
      code: "PERMISSION_DENIED",
      message: expect.stringContaining("tasks.serve"),
    });
    await expect(serve("wrong")).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
    await expect(serve(scene.token, name)).rejects.toThrow("namespace/name");
    await expect(serve(scene.token, "default/a b")).rejects.toMatchObject({ findings: ["queue"] });
  },

  async "serves with the role task-runner, and continues with the next token"(scene) {
    const { admin, agent, name: queue } = scene;
    const tokenFile = join(scene.folder, `${queue}.token`);
    const first = await tokenOf(scene, "task-runner");
    writeFileSync(tokenFile, first);
    const program = await serving(await scene.connect({ token: undefined, tokenFile }), queue);
    const outcome = agent.run({ queue, inputs: ["hold"], attemptsMax: 1 });
    await program.attempted(1);
    writeFileSync(tokenFile, scene.token);
    await admin.tokens.revokeToken({ name: queue });
    await vi.waitUntil(async () => !(await isAccepted(scene, first)), OFTEN);
    await program.release();
    expect(await outcome).toMatchObject(HELD);
    await program.stop();
    await program.running;
  },

  async "keeps the lease of a handler that blocks for longer"({ connect, agent, name: queue }) {
    const program = await serving(await connect(), queue, { leaseMs: LEASE_MS });
    const outcome = agent.run({ queue, inputs: ["hold"], attemptsMax: 1 });
    await program.attempted(1);
    // A task that no program serves lets the server's clock pass the lease.
    await agent.run({ queue: `${queue}-unserved`, timeoutMs: 1.5 * LEASE_MS });
    await program.release();
    expect(await outcome).toMatchObject(HELD);
  },

  "keeps only the newest progress while its node does not read": (scene) =>
    withStandIn(scene, LONG_LEASE_MS, async (node, { running }) => {
      node.stream!.pause();
      node.write({ tasks: [taskOf("flood", "flood")] });
      await vi.waitUntil(() => running.events.some(({ isFlooded }) => isFlooded), OFTEN);
      node.stream!.resume();
      await vi.waitUntil(() => node.ended().length > 0, OFTEN);
      // The buffers of gRPC hold some of the 400.
      expect(node.requests.flatMap(({ reports }) => reports).length).toBeLessThan(150);
    }),

  "writes the newest progress once on each new stream, unless the attempt has succeeded": (scene) =>
    withStandIn(scene, LONG_LEASE_MS, async (node) => {
      const written = (lease: string) =>
        node.requests
          .flatMap(({ reports }) => reports)
          .filter((report) => report.lease === lease)
          .map(({ kind, content }) => (kind === TaskReportKind.PROGRESS ? String(content) : kind));
      const reported = () => vi.waitUntil(() => node.ended().length === 2, OFTEN);
      node.write({
        tasks: [taskOf("running", "hang"), taskOf("failed", "retry"), taskOf("succeeded", "flood")],
      });
      await vi.waitUntil(() => written("running").length > 0, OFTEN);
      await reported();
      for (const _ of range(2)) {
        node.stream!.removeAllListeners("data").end();
        node.requests.length = 0;
        await reported();
        expect(written("failed")).toEqual(["half", TaskReportKind.FAILED]);
        expect(written("succeeded")).toEqual([TaskReportKind.SUCCEEDED]);
        expect(written("running")).toEqual(["waiting"]);
      }
      node.write({ stop: ["running"] });
      await vi.waitUntil(() => node.ended().includes("running"), OFTEN);
      expect(written("running")).toEqual(["waiting", TaskReportKind.INTERRUPTED]);
    }),

  "names a timeout as the reason, and does not warn of a cancelled task's result": (scene) =>
    withStandIn(scene, LONG_LEASE_MS, async (node, program) => {
      node.write({ tasks: [taskOf("slow", "hang", 1), taskOf("cancelled", "nothing")] });
      await program.attempted(2);
      node.write({ stop: ["slow"] });
      expect(await program.aborted()).toContain("has timed out");
      expect(await refuseBoth(node, program)).toEqual([]);
    }),

  "names a lapsed lease as the reason, and warns of a result that it has cost": (scene) =>
    withStandIn(scene, LEASE_MS, async (node, program) => {
      node.write({ tasks: [taskOf("late", "nothing"), taskOf("lapsed", "hang")] });
      expect(await program.aborted()).toContain("lease has lapsed");
      expect(await refuseBoth(node, program)).toEqual([
        expect.stringMatching(/(a result|1 results) may have come too late/),
      ]);
    }),

  "leaves a silent node, and cancels a handler whose lease it can't renew": (scene) =>
    behindProxies(scene, ["b", "c"], async (client, proxies) => {
      const { agent, name: queue } = scene;
      const program = await serving(client, queue, { leaseMs: LEASE_MS });
      await agent.send({ queue, inputs: ["hang"], attemptsMax: 1 });
      await program.attempted(1);
      proxies[0]!.disturb({ held: ["answers"] });
      await agent.send({ queue, inputs: ["nothing"], retryDelayMs: 0 }, `${queue}-later`);
      await program.attempted(2);
      proxies[1]!.disturb({ held: ["answers"] });
      await program.aborted();
    }),
};

export const TASKS_ACROSS_A_KILL = {
  async "repeats no running task and loses no result, in every partition"(scene: Scene) {
    const { agent, name: queue } = scene;
    // The other cases saturate the program, which on a busy machine can outlast the default lease.
    const program = await serving(await scene.connect(), queue, { leaseMs: 120_000 });
    const keys = actorsOf(agent.name, queue).map((address) => address.split("/")[2]!);
    for (const key of keys) await agent.send({ queue, inputs: ["hold"], attemptsMax: 1 }, key);
    await program.attempted(keys.length);
    return async () => {
      await program.release();
      for (const key of keys)
        expect(await agent.outcomes(key)).toEqual([{ ...HELD, progress: [] }]);
      expect(program.attempts()).toHaveLength(keys.length);
    };
  },
};

function queueShows(agent: TaskAgent, queue: string, counts: object): Promise<void> {
  return vi.waitFor(async () => expect(await agent.queue(queue)).toMatchObject(counts), OFTEN);
}

/** Returns a token for the namespace of the tests, once node a knows it. */
async function tokenOf(scene: Scene, role: string): Promise<string> {
  const { secret } = await scene.admin.tokens.createToken({
    name: scene.name,
    role,
    scope: "default",
  });
  await vi.waitUntil(() => isAccepted(scene, secret), OFTEN);
  return secret;
}

function isAccepted({ endpoints, certificate }: Scene, token: string): Promise<boolean> {
  const client = connectTo({ endpoint: endpoints[0]!, ca: certificate.cert, token });
  const answer = client.access.getCaller({}).finally(() => client.close());
  return answer.then(Boolean, () => false);
}

/** Refuses the final reports of two attempts. Returns the program's warnings up to its stop. */
async function refuseBoth(node: TaskNode, program: Program): Promise<string[]> {
  await vi.waitUntil(() => new Set(node.ended()).size === 2, OFTEN);
  node.write({ refused: node.ended() });
  await program.stop();
  await program.running;
  return program.warnings();
}

/** Runs steps with a program that a stand-in for a node has admitted. */
async function withStandIn(
  { connect, name }: Scene,
  leaseMs: number,
  steps: (node: TaskNode, program: Program) => Promise<void>,
): Promise<void> {
  using node = await TaskNode.start();
  const client = await connect({ endpoints: [node.endpoint], ca: undefined, token: undefined });
  try {
    await steps(node, await serving(client, name, { leaseMs }));
  } finally {
    await client("close", {});
  }
}

/** Runs steps with a client that reaches each of these nodes through a proxy. */
async function behindProxies(
  { nodes, connect }: Scene,
  ids: readonly string[],
  steps: (client: Client, proxies: TcpProxy[]) => Promise<void>,
): Promise<void> {
  const proxies = await Promise.all(
    ids.map((id) => TcpProxy.start(nodes.node(id).server.grpcPort)),
  );
  const client = await connect({ endpoints: proxies.map(({ url }) => `https://${url}`) });
  try {
    await steps(client, proxies);
  } finally {
    await client("close", {});
    await Promise.all(proxies.map((proxy) => proxy.close()));
  }
}
