/** This version continues with the data of real servers of earlier versions, and serves their command lines. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startNatsServer } from "../support/nats-servers.ts";
import { LAUNCHER } from "../support/server.ts";
import { allAsleep, SLEEPY } from "../support/sleepy-servers.ts";
import { bytes, manifest, refusal, type Wire } from "../support/wire.ts";
import { askKeeper, deployKeeper, type KeeperMemory } from "./keeper.ts";
import { command, deadLettersOf, moduleOf, startNode, temporaryDirectory } from "./nodes.ts";
import { beginLongContent, expectVersion10, fillVersion10, VERSION_10_SETS } from "./version-10.ts";
import { fillVersion11, VERSION_11_SETS } from "./version-11.ts";
import { fillVersion12 } from "./version-12.ts";
import { fillVersion8 } from "./version-8.ts";
import {
  CHECKPOINT_11,
  CHECKPOINT_12,
  CHECKPOINT_13,
  CHECKPOINT_14,
  CHECKPOINT_15,
  CLUSTER_VERSION_1,
  launcherOf,
  OLDEST,
  OTHER_FORMATS,
  PREVIOUS,
  RELEASES,
} from "./versions.ts";

const KEYS = Array.from({ length: 8 }, (_, actor) => `k${actor}`);
/** With this many messages for each actor, the data has images in checkpoints, and turns after them. */
const ROUNDS = 35;
/** With few partitions, each gets enough turns for two checkpoints. */
const SETS = ["snapshots.turnsMax=100", "partitions.count=2"];

/** Messages with ids. The first one gets into a checkpoint, and the others stay in the frames after it. */
const EARLY_SEND = { receiver: "default/adder/once", id: "early", content: bytes("5") };
const LATE_ASK = { receiver: "default/adder/once", id: "late", content: bytes("7") };
const OPEN_ASK = { receiver: "default/keeper/waiter", id: "open", content: bytes("wait") };

/**
 * A kill leaves a checkpoint and frames to replay, whose formats are the same on both engines. Each release also gets a stop,
 * and runs on JetStream. The stops come first, because a killed server leaves no compiled code for the next one.
 */
const CASES = [
  ...[OLDEST, PREVIOUS].map((commit) => ({
    commit,
    engine: "embedded",
    signal: "SIGTERM" as const,
  })),
  ...[CLUSTER_VERSION_1, PREVIOUS].map((commit) => ({
    commit,
    engine: "jetstream",
    signal: "SIGTERM" as const,
  })),
  ...[OLDEST, PREVIOUS].map((commit) => ({
    commit,
    engine: "jetstream",
    signal: "SIGKILL" as const,
  })),
  ...[...RELEASES, ...OTHER_FORMATS].map((commit) => ({
    commit,
    engine: "embedded",
    signal: "SIGKILL" as const,
  })),
];

const keepers = (wire: Wire, text: "add" | "show"): Promise<KeeperMemory[]> =>
  Promise.all(KEYS.map((key) => askKeeper(wire, `default/keeper/${key}`, text)));
const adders = (wire: Wire): Promise<string[]> =>
  Promise.all(KEYS.map((key) => wire.askText(`default/adder/${key}`, "2")));
const ticksOf = async (wire: Wire): Promise<number> =>
  Number(await wire.askText("default/keeper/clock", "ticks"));

/** Stores variables, state, sleeping and waiting handlers, a timer, a dead letter and message ids. */
async function fill(wire: Wire, launcher: string) {
  await deployKeeper(wire, "keeper");
  await wire.deploy(manifest("adder"), moduleOf(launcher, "adder"));
  await wire.send(EARLY_SEND);
  await askKeeper(wire, "default/keeper/clock", "tick");
  await wire.send({ receiver: "default/keeper/failing", content: bytes("fail") });
  await expect.poll(() => deadLettersOf(wire)).toHaveLength(1);
  for (let round = 1; round <= ROUNDS; round++) {
    await Promise.all([keepers(wire, "add"), adders(wire)]);
    // The first waiting handler gets into a checkpoint, and the second one stays in the frames after it.
    if (round !== 1 && round !== ROUNDS) continue;
    for (const key of KEYS) {
      await wire.send({ receiver: `default/keeper/${key}`, content: bytes("wait") });
    }
  }
  await refusal(wire.ask(OPEN_ASK, 300));
  await askKeeper(wire, "default/keeper/relay", "relay");
  const { reply } = await wire.ask(LATE_ASK);
  const memories = await keepers(wire, "show");
  expect(memories).toMatchObject(KEYS.map(() => ({ count: ROUNDS, waiting: 2 })));
  return { memories, reply, ticks: await ticksOf(wire), deadLetters: await deadLettersOf(wire) };
}

async function expectToContinue(wire: Wire, before: Awaited<ReturnType<typeof fill>>) {
  expect(await keepers(wire, "show")).toEqual(before.memories);
  expect(await adders(wire)).toEqual(KEYS.map(() => `${2 * (ROUNDS + 1)} ${ROUNDS + 1}`));
  expect(await askKeeper(wire, "default/keeper/relay", "relay")).toMatchObject({ count: 2 });
  const stored = { address: "default/keeper/k0", key: "count" };
  const { entry } = await wire.call(wire.state.getState.bind(wire.state), stored);
  expect(Buffer.from(entry!.value).toString()).toBe(String(ROUNDS));

  expect(await wire.send(EARLY_SEND)).toMatchObject({ duplicate: true });
  expect(await wire.ask(LATE_ASK)).toMatchObject({ duplicate: true, reply: before.reply });
  expect(await wire.askText(EARLY_SEND.receiver, "0")).toBe("12 3");
  const reused = await refusal(wire.send({ ...EARLY_SEND, content: bytes("6") }));
  expect(reused.detail?.code).toBe("MESSAGE_ID_REUSED");

  const ticks = await ticksOf(wire);
  expect(ticks).toBeGreaterThanOrEqual(before.ticks);
  await expect.poll(() => ticksOf(wire)).toBeGreaterThan(ticks + 1);

  expect(await deadLettersOf(wire)).toEqual(before.deadLetters);
  await askKeeper(wire, "default/keeper/failing", "open");
  const { id } = before.deadLetters[0]!;
  await wire.call(wire.deadLetters.retryDeadLetter.bind(wire.deadLetters), { id });
  expect(await askKeeper(wire, "default/keeper/failing", "show")).toMatchObject({ count: 1 });

  const repeated = wire.ask(OPEN_ASK);
  await askKeeper(wire, "default/keeper/gate", "open");
  const answer = Buffer.from((await repeated).reply!.content).toString();
  expect(JSON.parse(answer)).toMatchObject({ waiting: 0, woken: 1 });
  const woken = before.memories.map((memory) => ({ ...memory, waiting: 0, woken: 2 }));
  await expect.poll(() => keepers(wire, "show")).toEqual(woken);
  return woken;
}

test.for(CASES)(
  "continues with the $engine data of $commit after $signal",
  async ({ commit, engine, signal }) => {
    const sets = [...SETS, ...(engine === "jetstream" ? await jetStreamSets() : [])];
    const isVersion10 = commit === CHECKPOINT_13;
    // Version 12 stores more of the open HTTP calls that these data have.
    const isVersion11 = commit === CHECKPOINT_14 || commit === CHECKPOINT_15;
    const options = {
      directory: temporaryDirectory(),
      sets: sets.concat(isVersion10 ? VERSION_10_SETS : [], isVersion11 ? VERSION_11_SETS : []),
    };
    const launcher = launcherOf(commit);
    const hasSleepers = commit === CHECKPOINT_12;
    const earlierSets = options.sets.concat(hasSleepers ? SLEEPY : []);
    const earlier = await startNode({ ...options, launcher, sets: earlierSets });
    const expectVersion8 = commit === CHECKPOINT_11 ? await fillVersion8(earlier) : undefined;
    const expectVersion11 = isVersion11 ? await fillVersion11(earlier) : undefined;
    const expectVersion12 = commit === CHECKPOINT_15 ? await fillVersion12(earlier) : undefined;
    if (isVersion10) await fillVersion10(earlier);
    const before = await fill(earlier.wire, launcher);
    if (isVersion10) await beginLongContent(earlier);
    // Waits until the keepers and the adders sleep.
    if (hasSleepers) await allAsleep([earlier.server], 2 * KEYS.length + 1);
    await earlier.server.kill(signal);

    const upgraded = await startNode(options);
    const memories = await expectToContinue(upgraded.wire, before);
    await expectVersion8?.(upgraded);
    if (isVersion10) await expectVersion10(upgraded);
    await expectVersion11?.(upgraded);
    await expectVersion12?.(upgraded);
    // The next replays have turns of both versions.
    await upgraded.server.kill("SIGKILL");
    expect(await keepers((await startNode(options)).wire, "show")).toEqual(memories);
  },
);

test("restores a backup of the last release", async () => {
  const launcher = launcherOf(PREVIOUS);
  const folder = temporaryDirectory();
  const [backup, directory] = [join(folder, "backup"), join(folder, "data")];
  const earlier = await startNode({ launcher, directory: join(folder, "earlier"), sets: SETS });
  const before = await fill(earlier.wire, launcher);
  await command(launcher, ["backup", "create", backup], earlier);
  await command(LAUNCHER, ["backup", "restore", backup, "--to-directory", directory]);
  await expectToContinue((await startNode({ directory, sets: SETS })).wire, before);
});

test.for([OLDEST, PREVIOUS])("serves the command line of %s", async (commit) => {
  const node = await startNode({ directory: temporaryDirectory() });
  const launcher = launcherOf(commit);
  const run = (...args: string[]): Promise<string> => command(launcher, args, node);
  const agent = temporaryDirectory();
  writeFileSync(join(agent, "agent.yaml"), manifest("counter"));
  const source = `export function onMessage(message, ctx) {
    if (message.text === "fail") throw new Error("as requested");
    ctx.state.put("last", message.text);
    return "got " + message.text;
  }`;
  writeFileSync(join(agent, "index.ts"), source);
  await run("agent", "deploy", agent);
  const actor = "default/counter/one";
  const reply = await run("message", "ask", "--to", actor, "--content", "hello", "--id", "first");
  expect(reply).toContain("got hello");
  await run("message", "send", "--to", actor, "--content", "fail");
  await expect.poll(() => run("dead-letter", "list")).toContain("AGENT_FAILED");
  const [letter] = await deadLettersOf(node.wire);
  const outputs: [string[], string][] = [
    [["agent", "list"], "counter"],
    [["agent", "inspect", "counter"], "running"],
    [["agent", "logs", "counter"], "as requested"],
    [["actor", "list", "--status", "idle"], actor],
    [["actor", "inspect", actor], "idle"],
    [["state", "get", actor, "last"], "hello"],
    [["state", "history", actor], "hello"],
    [["message", "trace", "--message", "first"], actor],
    [["supervisor", "tree"], "counter"],
    [["node", "status"], "embedded"],
    [["config", "show"], "partitions"],
    [["health"], "ready"],
  ];
  for (const [args, expected] of outputs) {
    expect((await run(...args)).toLowerCase(), args.join(" ")).toContain(expected);
  }
  await run("dead-letter", "drop", letter!.id);
  await run("actor", "reset", actor, "--yes");
  await run("agent", "suspend", "counter");
  await run("agent", "resume", "counter");
  await run("agent", "delete", "counter", "--yes");
  expect(await run("agent", "list")).not.toContain("counter");
});

test("accepts the first release's name for the status quarantined", async () => {
  const node = await startNode({ directory: temporaryDirectory() });
  await deployKeeper(node.wire, "keeper");
  await askKeeper(node.wire, "default/keeper/a", "add");
  for (const launcher of [launcherOf(OLDEST), LAUNCHER]) {
    const args = ["actor", "list", "--status", "held", "--output", "json"];
    expect(JSON.parse(await command(launcher, args, node))).toEqual([]);
  }
  const response = await fetch(
    `http://127.0.0.1:${node.server.restPort}/api/v1/actors?status=held`,
  );
  expect(await response.json()).toMatchObject({ actors: [] });
});

async function jetStreamSets(): Promise<string[]> {
  const nats = await startNatsServer();
  onTestFinished(() => nats.dispose());
  return ["storage.engine=jetstream", `storage.nats.servers=${nats.url}`];
}
