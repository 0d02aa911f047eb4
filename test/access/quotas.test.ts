/** Quotas of agents and namespaces on real servers. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { bytes, refusal, Wire, type WireError } from "../support/wire.ts";

const PROGRAM = `
const kept = [];
let handled = 0;
export async function onMessage(message, ctx) {
  const [deed, what] = message.text.split(" ");
  let result = ++handled;
  if (deed === "work") for (let i = 0; i < Number(what); i++);
  if (deed === "loop") for (;;);
  if (deed === "put") ctx.state.put(what, "x".repeat(10000));
  if (deed === "undo") await ctx.sleep(1e9).finally(() => ctx.state.put(what, "x".repeat(10000)));
  if (deed === "delete") ctx.state.delete(what);
  if (deed === "keys") result = ctx.state.list().join();
  if (deed === "keep") kept.push(new Uint8Array(4e6));
  if (deed === "send") ctx.send(what, "count");
  if (deed === "ask") result = await ctx.ask(what, "count").then((reply) => reply.text, (error) => error.code);
  if (message.wantsReply) ctx.reply(String(result));
}`;

const keys = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`);

/** The calls to one node. */
class Node {
  readonly server: ServerProcess;
  readonly wire: Wire;
  readonly client: CaxtonClient;

  constructor(server: ServerProcess) {
    this.server = server;
    this.wire = new Wire(server.endpoint);
    this.client = connect({ endpoint: server.endpoint });
  }

  async deploy(agent: string, spec: object = {}) {
    const [namespace, name] = agent.split("/");
    const manifest = {
      apiVersion: "caxton/v1",
      kind: "Agent",
      metadata: { namespace, name },
      spec,
    };
    await this.wire.deployTypeScript(JSON.stringify(manifest), { "index.ts": PROGRAM });
  }

  async declare(name: string, quota: object) {
    const manifest = {
      apiVersion: "caxton/v1",
      kind: "Namespace",
      metadata: { name },
      spec: { quota },
    };
    await this.client.namespaces.setNamespace({ manifest: JSON.stringify(manifest) });
  }

  ask(receiver: string, text = "count") {
    return this.wire.askText(receiver, text);
  }

  /** Resolves with the code of the error, or with OK. */
  codeOf(receiver: string, text = "count") {
    return this.ask(receiver, text).then(
      () => "OK",
      (error: unknown) => (error as WireError).detail?.code,
    );
  }

  async use(name: string, key: string) {
    const { namespace } = await this.client.namespaces.getNamespace({ name });
    return namespace!.use.find((each) => each.key === key)!;
  }

  async letters(namespace: string) {
    return (await this.client.deadLetters.listDeadLetters({ namespace })).deadLetters;
  }

  async metric(series: string) {
    const text = await (await fetch(`http://127.0.0.1:${this.server.httpPort}/metrics`)).text();
    const line = text.split("\n").find((each) => each.startsWith(`${series} `));
    return Number(line?.split(" ")[1] ?? 0);
  }

  close() {
    this.wire.close();
    this.client.close();
  }
}

/** Checks that many actors together get no more fuel than the quota gives in the time that they took. */
async function expectHeldToQuota(nodes: readonly Node[], agent: string, fuelPerSecond: number) {
  const fuelUsed = async () => {
    const sums = nodes.map((node) => node.metric(`caxton_agent_turn_fuel_sum{agent="${agent}"}`));
    return (await Promise.all(sums)).reduce((a, b) => a + b);
  };
  const [before, startMs] = [await fuelUsed(), performance.now()];
  let isEnough = false;
  const lanes = keys(12).map(async (key, i) => {
    while (!isEnough) await nodes[i % nodes.length]!.ask(`${agent}/${key}`, "work 300");
  });
  await until(async () => (await fuelUsed()) - before > 6 * fuelPerSecond);
  isEnough = true;
  await Promise.all(lanes);
  const used = (await fuelUsed()) - before;
  // One second is saved up, a turn in each lane takes almost another, and the workers may run ahead of the next grant.
  expect(used).toBeLessThan(fuelPerSecond * (3 + (performance.now() - startMs) / 1000));
}

describe("a node", () => {
  let node: Node;
  // A checkpoint or an unloading would add snapshots to the stored bytes, which the agent can't delete.
  const SETS = ["workers.count=2", "snapshots.intervalMs=3600000", "snapshots.idleMs=3600000"];
  const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: node.server.endpoint });
  let first: ServerProcess;

  beforeAll(async () => {
    first = await startServerProcess({ sets: SETS });
    node = new Node(first);
  });

  afterAll(async () => {
    node.close();
    await node.server.dispose();
    await first.dispose();
  });

  test("lets work over fuelPerSecond wait", async () => {
    await node.declare("fuel", { fuelPerSecond: 20_000_000 });
    await node.deploy("fuel/a", { limits: { fuelPerMessage: 400_000_000 } });
    await expectHeldToQuota([node], "fuel/a", 20_000_000);
    expect((await node.use("fuel", "fuelPerSecond")).waitedMs).toBeGreaterThan(0);
    const labels = '{scope="fuel",quota="fuelPerSecond"}';
    expect(await node.metric(`caxton_quota_limit${labels}`)).toBe(20_000_000);
    expect(await node.metric(`caxton_quota_waited_seconds_total${labels}`)).toBeGreaterThan(0);
  });

  test("charges a long turn that fails, and goes on when the quota is raised", async () => {
    await node.declare("fuel", { fuelPerSecond: 50_000_000 });
    await node.deploy("fuel/b", { limits: { fuelPerMessage: 2_000_000_000 } });
    expect(await node.codeOf("fuel/b/k", "loop")).toBe("FUEL_EXHAUSTED");
    const waited = async () => (await node.use("fuel", "fuelPerSecond")).waitedMs;
    // The other worker learns of the debt with its next grant.
    const before = await waited();
    await until(async () => {
      for (const key of keys(4))
        await node.wire.send({ receiver: `fuel/a/${key}`, content: bytes("count") });
      return (await waited()) > before + 1000;
    });
    const late = node.wire.ask({ receiver: "fuel/a/k0", content: bytes("count") }, 200);
    expect((await refusal(late)).detail?.code).toBe("ASK_TIMEOUT");
    await node.declare("fuel", {});
    expect(await node.codeOf("fuel/a/k0")).toBe("OK");
  });

  test("unloads actors to stay within memoryBytesMax, and loses none of their memory", async () => {
    await node.deploy("memory/a");
    await Promise.all(keys(20).map((key) => node.ask(`memory/a/${key}`)));
    const actorBytes = (await node.use("memory", "memoryBytesMax")).used / 20;
    await node.declare("memory", { memoryBytesMax: 4 * actorBytes });
    const fits = async () => (await node.use("memory", "memoryBytesMax")).used <= 4 * actorBytes;
    await until(fits);
    for (const handled of ["2", "3"]) {
      const replies = await Promise.all(keys(20).map((key) => node.ask(`memory/a/${key}`)));
      expect(new Set(replies)).toEqual(new Set([handled]));
    }
    await until(fits);
    await node.declare("memory", { memoryBytesMax: 65_536 });
    expect(
      await Promise.all(
        keys(3).map((key, i) => node.ask(`memory/a/${key}`, `ask memory/a/k1${i}`)),
      ),
    ).toEqual(["4", "4", "4"]);
  });

  test("refuses growth over storedBytesMax, keeps everything, and lets the agent delete", async () => {
    await node.deploy("stored/a", { quota: { storedBytesMax: 25_000 } });
    const undoing = "stored/a/undoing";
    const undone = node.client
      .ask(undoing, "undo z", { id: "undo" })
      .catch((error: unknown) => error);
    // Only an open handler compensates.
    await expect
      .poll(async () => (await node.client.actors.getActor({ address: undoing })).waits)
      .toContainEqual(expect.objectContaining({ kind: "WAIT_KIND_HANDLER" }));
    for (const key of ["a", "b", "c"]) await node.ask("stored/a/k", `put ${key}`);
    await until(
      async () => (await node.codeOf(`stored/a/new-${performance.now()}`, "keys")) !== "OK",
    );
    const send = { receiver: "stored/a/k", content: bytes("put d") };
    const isRefused = (receiver = send.receiver) =>
      node.wire.send({ receiver, content: bytes("keys") }).then(
        () => false,
        () => true,
      );
    await until(isRefused);
    expect((await refusal(node.wire.send(send))).message).toMatch(
      /The agent stored\/a stores \d+ bytes, and its quota storedBytesMax is 25000/,
    );
    expect(await node.codeOf("stored/a/k", "put d")).toBe("STORAGE_QUOTA_EXCEEDED");
    expect(await node.codeOf("stored/a/k", "keep")).toBe("STORAGE_QUOTA_EXCEEDED");
    expect(await node.ask("stored/a/k", "keys")).toBe("a,b,c");
    expect(await node.letters("stored")).toEqual([]);
    await until(() => isRefused(undoing));
    await node.client.cancel(undoing, "undo");
    expect(await undone).toMatchObject({ code: "MESSAGE_CANCELLED" });
    expect(await node.ask(undoing, "keys"), "the compensation's data").toBe("z");
    await node.ask(undoing, "delete z");
    for (const key of ["a", "b", "c"]) await node.ask("stored/a/k", `delete ${key}`);
    await until(async () => (await node.codeOf("stored/a/k", "put d")) === "OK");
  });

  test("allows exactly actorsMax actors, also after a crash", async () => {
    await node.declare("few", { actorsMax: 10 });
    await Promise.all([node.deploy("few/a"), node.deploy("few/b", { quota: { actorsMax: 3 } })]);
    const codes = [];
    for (const agent of ["b", "a"])
      for (const key of keys(8)) codes.push(await node.codeOf(`few/${agent}/${key}`));
    const [ok, full] = [
      (n: number) => keys(n).fill("OK"),
      (n: number) => keys(n).fill("ACTOR_QUOTA_EXCEEDED"),
    ];
    expect(codes).toEqual([...ok(3), ...full(5), ...ok(7), ...full(1)]);
    // Some of these receivers are in the sender's partition.
    const strangers = keys(40).map((key) => `few/a/other-${key}`);
    for (const to of strangers) {
      expect(await node.ask("few/a/k0", `ask ${to}`)).toBe("ACTOR_QUOTA_EXCEEDED");
      await node.ask("few/a/k0", `send ${to}`);
    }
    await until(async () => (await node.letters("few")).length === strangers.length);
    const { id, code } = (await node.letters("few"))[0]!;
    expect(code).toBe("ACTOR_QUOTA_EXCEEDED");
    expect((await caxton("dead-letter", "retry", id)).stderr).toContain(
      "The namespace few has 10 actors",
    );

    node.close();
    await node.server.kill("SIGKILL");
    node = new Node(await startServerProcess({ sets: SETS, directory: first.directory }));
    expect(await node.use("few", "actorsMax")).toMatchObject({ used: 10, quota: 10 });
    expect(await node.codeOf("few/a/one-more")).toBe("ACTOR_QUOTA_EXCEEDED");
    expect(await node.ask("few/a/k1")).toBe("2");
    await node.declare("few", { actorsMax: 11 });
    await node.client.deadLetters.retryDeadLetter({ id });
    expect((await node.use("few", "actorsMax")).used).toBe(11);
  });

  test("shows the use beside the quota", async () => {
    expect((await caxton("namespace", "list")).stdout).toMatch(/^few .* 11\/11 /m);
    expect((await caxton("namespace", "inspect", "few")).stdout).toMatch(
      /used actors: +11 of 11 \(actorsMax\)/,
    );
    expect((await caxton("agent", "inspect", "few/b")).stdout).toMatch(
      /used actors: +3 of 3 \(actorsMax\)/,
    );
  });
});

describe("a cluster", () => {
  let cluster: TestCluster;
  let nodes: Node[];

  beforeAll(async () => {
    cluster = await TestCluster.start(["a", "b", "c"], ["workers.count=1"]);
    nodes = [...cluster.nodes.values()].map(({ server }) => new Node(server));
    await nodes[0]!.declare("shop", { fuelPerSecond: 20_000_000, actorsMax: 12 });
    await nodes[0]!.deploy("shop/a");
  }, 120_000);

  afterAll(async () => {
    for (const node of nodes) node.close();
    await cluster.dispose();
  });

  test("lets senders on other nodes wait for a full mailbox", async () => {
    const { client } = nodes[0]!;
    const [out, agent] = ["post/out/a", { namespace: "post", name: "out" }];
    await nodes[0]!.deploy("post/out", { limits: { mailboxBytesMax: 1_000_000 } });
    await nodes[0]!.deploy("post/in");
    await client.agents.suspendAgent(agent);
    let sent = 8;
    for (let i = 0; i < sent; i++) await client.send(out, "x".repeat(100_000));
    const waits = ({ server }: Node) =>
      server.log().some(({ msg }) => String(msg).includes("waits until post/out"));
    await until(async () => {
      await Promise.all(keys(12).map((key) => client.send(`post/in/${key}`, `send ${out}`)));
      sent += 12;
      return nodes.filter(waits).length > 1;
    });
    await client.agents.resumeAgent(agent);
    const turns = async () => (await client.actors.getActor({ address: out })).actor!.turns;
    await expect.poll(turns).toBe(sent);
    expect(await nodes[0]!.letters("post")).toEqual([]);
  });

  test("has one quota for all its nodes, also after it has lost the one with partition 0", async () => {
    await expectHeldToQuota(nodes, "shop/a", 20_000_000);
    const { cluster: status } = await nodes[0]!.client.cluster.getCluster({});
    const lost = cluster.node(status!.partitions[0]!.owner);
    const left = nodes.filter(({ server }) => server !== lost.server);
    await cluster.kill(lost.id);
    for (const key of keys(12))
      await until(async () => (await left[0]!.codeOf(`shop/a/${key}`)) === "OK");
    await expectHeldToQuota(left, "shop/a", 20_000_000);
    for (const [i, key] of keys(8).entries()) {
      expect(await left[i % 2]!.codeOf(`shop/a/other-${key}`)).toBe("ACTOR_QUOTA_EXCEEDED");
    }
    expect((await left[1]!.use("shop", "actorsMax")).used).toBe(12);
  });
});
