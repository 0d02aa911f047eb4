/** Deployments over actors that a release of cluster version 2 has stored, and in a cluster that still has one of its nodes. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { CLUSTER_VERSION } from "../../src/base/cluster-version.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { manifest } from "../support/wire.ts";
import { command, type Node, startNode, temporaryDirectory } from "./nodes.ts";
import { CLUSTER_VERSION_2, launcherOf, CLUSTER_VERSION_3, PREVIOUS } from "./versions.ts";

/** Writes an agent without hooks into a folder. Returns the folder. */
function greeter(word: string, spec = "{}", { name = "greeter", statement = "" } = {}): string {
  const folder = join(temporaryDirectory(), name);
  mkdirSync(folder);
  writeFileSync(join(folder, "agent.yaml"), manifest(name, spec));
  writeFileSync(join(folder, "count.ts"), "let count = 0;\nexport const next = () => ++count;\n");
  const source = `import { next } from "./count.ts";
export async function onMessage(message, ctx) {
  ${statement}
  await ctx.sleep(1);
  return \`${word}\${ctx.config("mark") ?? ""} \${next()}\`;
}`;
  writeFileSync(join(folder, "index.ts"), source);
  return folder;
}

const caxton = ({ server }: Node, ...args: string[]) =>
  runCommand(args, { CAXTON_ENDPOINT: server.endpoint });

async function succeed(node: Node, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await caxton(node, ...args);
  expect(code, `${args.join(" ")}: ${stderr}`).toBe(0);
  return stdout;
}

test.for([
  { signal: "SIGTERM", statement: "" },
  // A node rewrites each `await` in programs that use signals or fetch.
  { signal: "SIGKILL", statement: "new AbortController();" },
] as const)(
  "actors without hooks keep their memory with the same source, and their version with another, after $signal",
  async ({ signal, statement }) => {
    const agent = (word: string, spec?: string): string => greeter(word, spec, { statement });
    const launcher = launcherOf(CLUSTER_VERSION_2);
    const options = { directory: temporaryDirectory() };
    let node = await startNode({ ...options, launcher });
    const ask = (key: string): Promise<string> => node.wire.askText(`default/greeter/${key}`, "");
    await command(launcher, ["agent", "deploy", agent("Hello")], node);
    for (const key of ["busy", "idle"]) expect(await ask(key)).toBe("Hello 1");
    await node.server.kill(signal);
    node = await startNode(options);

    expect(await succeed(node, "apply", "-f", agent("Hello"))).toContain("1 unchanged");
    expect(await ask("busy")).toBe("Hello 2");
    const larger = '{limits: {memoryPagesMax: 512}, config: {mark: "!"}}';
    await succeed(node, "agent", "deploy", agent("Hello", larger));
    expect(await ask("busy")).toBe("Hello! 3");

    const refused = await caxton(node, "agent", "deploy", agent("Hi"));
    expect(refused.stderr).toMatch(/existingActors: pin[^]*MEMORY_STATE_WOULD_BE_LOST/);
    expect(await ask("busy")).toBe("Hello! 4");
    await succeed(node, "agent", "deploy", agent("Hi", "{upgrade: {existingActors: pin}}"));
    expect([await ask("busy"), await ask("new")]).toEqual(["Hello! 5", "Hi 1"]);

    await node.server.kill("SIGKILL");
    node = await startNode(options);
    // The pinned actors don't stand in the way of the next edit.
    await succeed(node, "agent", "deploy", agent("Hey"));
    expect([await ask("busy"), await ask("new")]).toEqual(["Hello! 6", "Hey 2"]);
    expect(await ask("idle")).toMatch(/^Hello!? 2$/);
  },
);

test("an agent that parses with zod keeps its variables, also if an earlier release has built it", async () => {
  const agent = (word: string): string => {
    const folder = temporaryDirectory();
    symlinkSync(join(import.meta.dirname, "../../node_modules"), join(folder, "node_modules"));
    const source = `import { z } from "zod";
      const Order = z.object({ item: z.string() });
      /* @__NO_SIDE_EFFECTS__ */ function pure(text) { return text; }
      let count = 0;
      export const onMessage = (message) => \`${word} \${pure(Order.parse(message.json()).item)} \${++count}\`;`;
    writeFileSync(join(folder, "orders.ts"), source);
    return join(folder, "orders.ts");
  };
  const launcher = launcherOf(CLUSTER_VERSION_3);
  const options = { directory: temporaryDirectory() };
  let node = await startNode({ ...options, launcher });
  const ask = (): Promise<string> => node.wire.askText("default/orders/a", '{"item":"tea"}');
  await command(launcher, ["agent", "deploy", agent("Hello")], node);
  expect(await ask()).toBe("Hello tea 1");
  await node.server.kill("SIGTERM");
  node = await startNode(options);
  for (const [i, word] of ["Hi", "Hey"].entries()) {
    await succeed(node, "agent", "deploy", agent(word));
    expect(await ask()).toBe(`${word} tea ${i + 2}`);
  }
});

test("a cluster refuses the new features until its last node is upgraded", async () => {
  const previous = launcherOf(CLUSTER_VERSION_2);
  const cluster = await TestCluster.start([], ["partitions.count=8"]);
  onTestFinished(() => cluster.dispose());
  await Promise.all(["a", "b", "c"].map((id) => cluster.add(id, undefined, previous)));
  const upgrade = async (id: string) => cluster.add(id, await cluster.stop(id, "SIGTERM"));
  await upgrade("a");
  const node = cluster.node("a");
  const keys = Array.from({ length: 12 }, (_, i) => `default/greeter/k${i}`);
  const askAll = async () =>
    new Set(await Promise.all(keys.map((key) => node.wire.askText(key, ""))));
  await succeed(node, "agent", "deploy", greeter("Hello"));
  expect(await askAll()).toEqual(new Set(["Hello 1"]));

  const deploy = (word: string, spec?: string) => ["agent", "deploy", greeter(word, spec)];
  const features = [
    deploy("Hi"),
    ["agent", "rollback", "greeter"],
    ["flag", "set", "greeter", "loud", "true"],
    ["actor", "pin", keys[0]!],
    deploy("Hello", "{flags: {tone: {split: {warm: 50, cool: 50}}}}"),
    deploy("Ho", "{upgrade: {existingActors: pin}}"),
    deploy("Hello", "{upgrade: {rename: {old: new}}}"),
    ["apply", "-f", greeter("Hello", "{}", { name: "applied" })],
    deploy("Hey", "{upgrade: {steps: [{percent: 10}]}}"),
  ];
  for (const args of features) {
    const { code, stderr } = await caxton(node, ...args);
    expect
      .soft({ args, code, stderr })
      .toMatchObject({ code: 5, stderr: expect.stringContaining("cluster version 3") });
  }
  // An old node would ignore the option and deploy.
  const dryRun = await caxton(
    cluster.node("c"),
    ...deploy("Hello", '{config: {mark: "!"}}'),
    "--dry-run",
  );
  expect.soft(dryRun.stderr).toContain("cluster version 3");
  expect(await askAll()).toEqual(new Set(["Hello 2"]));

  for (const id of ["b", "c"]) await upgrade(id);
  const status = async () =>
    JSON.parse(await succeed(node, "cluster", "status", "-o", "json")) as object;
  await expect.poll(status).toMatchObject({ clusterVersion: CLUSTER_VERSION });
  await succeed(node, ...features[0]!);
  expect(await askAll()).toEqual(new Set(["Hi 3"]));
  await succeed(node, ...features[1]!);
  expect(await askAll()).toEqual(new Set(["Hello 4"]));
  for (const args of features.slice(2)) await succeed(node, ...args);
  await expect(cluster.add("old", undefined, previous)).rejects.toThrow(/STORAGE_FORMAT_NEWER/);
});

test.for(["'fixed'", "Math.random()"])(
  "the check reads the actors of the last release, whose top level has the id %s",
  async (id) => {
    const agent = (unit: string): string => {
      const file = join(temporaryDirectory(), "prices.ts");
      const source = `const id = ${id}, TEA = { unit: "${unit}" }, paid = [];
        export const onMessage = ({ text }) => (text && paid.push(TEA), JSON.stringify([TEA, paid, id]));`;
      writeFileSync(file, source);
      return file;
    };
    const launcher = launcherOf(PREVIOUS);
    const options = { directory: temporaryDirectory() };
    let node = await startNode({ ...options, launcher });
    await command(launcher, ["agent", "deploy", agent("EUR")], node);
    const idle = await node.wire.askText("default/prices/idle", "");
    await node.wire.askText("default/prices/buyer", "buy");
    await node.server.kill("SIGTERM");
    node = await startNode(options);
    const refused = await caxton(node, "agent", "deploy", agent("USD"));
    expect(refused.stderr).toMatch(
      /1 of 2 actors[^]*buyer: .*paid\[0\] refers to TEA, and the edit changes TEA\.unit/,
    );
    await succeed(node, "actor", "pin", "default/prices/buyer");
    await succeed(node, "agent", "deploy", agent("USD"));
    expect(await node.wire.askText("default/prices/idle", "")).toBe(idle.replace("EUR", "USD"));
  },
);
