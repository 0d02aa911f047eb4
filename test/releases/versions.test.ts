/** Versions, rollbacks, rollouts and pins, as an operator uses them. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { EARLIER_VERSIONS_MAX } from "../../src/control/agents/record-changes.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { deployTally, tallyFolder, TallyLoad, type TallyVersion } from "../support/tally.ts";
import { fixtureModule, manifest } from "../support/wire.ts";

const HOUR_MS = 3_600_000;
let server: ServerProcess;
let client: CaxtonClient;

beforeAll(async () => {
  server = await startServerProcess();
  client = connect({ endpoint: server.endpoint, attemptsMax: 1 });
});

afterAll(async () => {
  client.close();
  await server.dispose();
});

const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
const metrics = async () => (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
const ask = async (address: string) => (await client.ask(`default/${address}`, "")).text;

async function deploy(name: string, version: TallyVersion): Promise<string> {
  return (await deployTally(client, name, version)).agent!.version.slice(0, 12);
}

function deployAdder(name: string, spec: string, more = {}, to = client) {
  const source = { $case: "module", value: fixtureModule("adder") } as const;
  return to.deploy({ manifest: manifest(name, spec), source, ...more });
}

/** Returns the first columns of `agent versions`. */
async function versionsOf(name: string): Promise<string[]> {
  const lines = (await caxton("agent", "versions", name)).stdout.trimEnd().split("\n");
  return lines.slice(1).map((line) => line.split(/ +/, 4).join(" "));
}

test("rolls back and forward with the variables, pins actors, and restores their earlier state", async () => {
  const a = await deploy("back", { label: "A" });
  expect(await caxton("agent", "rollback", "back")).toMatchObject({ code: 3 });
  await Promise.all(["back/x", "back/y", "back/idle"].map(ask));
  const b = await deploy("back", { label: "B" });
  expect([await ask("back/x"), await ask("back/y")]).toEqual(["B 2", "B 2"]);
  expect((await caxton("actor", "pin", "default/back/y")).stdout).toContain(`to version ${b}`);
  expect(await versionsOf("back")).toEqual([`${b} current 2 1`, `${a} earlier 1 0`]);

  expect((await caxton("agent", "rollback", "back")).stdout.split("\n")).toEqual([
    `back runs version ${a} instead of ${b}`,
    "  actors that go to it: 1",
    `  staying on ${b}: 1 actor (default/back/y), pinned until 'caxton actor unpin'`,
    "",
  ]);
  expect([await ask("back/x"), await ask("back/y")]).toEqual(["A 3", "B 3"]);
  expect((await caxton("agent", "rollback", "back")).stdout).toContain(`${a} already`);
  expect(await versionsOf("back")).toEqual([`${a} current 2 0`, `${b} rolled-back 1 1`]);
  await expect(deploy("back", { label: "B" })).rejects.toMatchObject({
    code: "VERSION_ROLLED_BACK",
  });

  await caxton("actor", "pin", "default/back/y", "--version", a.slice(0, 6));
  await caxton("agent", "rollback", "back", "--to", b.slice(0, 6));
  expect([await ask("back/x"), await ask("back/y")]).toEqual(["B 4", "A 4"]);
  await caxton("actor", "unpin", "default/back/y");
  expect([await ask("back/x"), await ask("back/y")]).toEqual(["B 5", "B 5"]);

  const restored = await caxton("agent", "rollback", "back", "--restore", "--yes");
  expect(restored.stdout).toContain("actors that go to it: 2");
  expect([await ask("back/x"), await ask("back/idle")]).toEqual(["A 4", "A 2"]);
  const unknown = await caxton("agent", "rollback", "back", "--to", "0".repeat(12));
  expect(unknown).toMatchObject({ code: 3, stderr: expect.stringContaining(`It has ${a}, ${b}`) });
  expect(unknown.stderr).toContain("VERSION_NOT_FOUND");
  expect(await caxton("agent", "rollback", "back", "--to", "")).toMatchObject({ code: 2 });
});

test("lists the actors that a migration keeps from going back, and restores them", async () => {
  const a = await deploy("migrated", { label: "A" });
  await ask("migrated/x");
  const moreCode = `export const migrations = [{ name: "tens", run(v) { v.count *= 10; } }];`;
  await deploy("migrated", { label: "B", moreCode });
  expect(await ask("migrated/x")).toBe("B 11");
  const pinned = await caxton("actor", "pin", "default/migrated/x", "--version", a);
  expect(pinned).toMatchObject({
    code: 5,
    stderr: expect.stringContaining("VERSION_INCOMPATIBLE"),
  });

  const { stdout } = await caxton("agent", "rollback", "migrated");
  expect(stdout).toContain("actors that go to it: 0");
  expect(stdout).toContain('1 actor (default/migrated/x), the migration "tens" has run');
  expect(await ask("migrated/x")).toBe("B 12");
  await caxton("agent", "rollback", "migrated", "--restore", "--yes");
  expect(await ask("migrated/x")).toBe("A 2");
});

test("keeps a bounded number of earlier versions", async () => {
  const versions: string[] = [];
  for (let n = 0; n < EARLIER_VERSIONS_MAX + 2; n++) {
    const { agent } = await deployAdder("many", `{config: {number: "${n}"}}`);
    versions.unshift(agent!.version.slice(0, 12));
  }
  expect((await versionsOf("many")).map((line) => line.slice(0, 12))).toEqual(
    versions.slice(0, -1),
  );
});

test("`deploy --wait` ends with 0 after the last step, and with 5 when a bad version is taken back", async () => {
  const a = await deploy("canary", { label: "A" });
  const load = new TallyLoad(client, "canary", 100);
  await load.round();
  const rollbackIf = { messagesMin: 60 };
  const steps = [30, 70].map((percent) => ({ percent, holdMs: 0 }));
  const bad = { label: "bad", isFaulty: true, spec: { upgrade: { steps, rollbackIf } } };
  const badFolder = tallyFolder("canary", bad);

  const failed = await load.during(caxton("agent", "deploy", badFolder, "--wait"));
  expect(failed).toMatchObject({ code: 5, stdout: "" });
  expect(failed.stderr).toMatch(/is rolled back: \d+ of \d+ messages .* failed in the new version/);
  expect(load.reached.get("bad")!.size).toBeLessThan(50);
  expect(new Set(await load.round())).toEqual(new Set(["A"]));
  expect(await versionsOf("canary")).toEqual([
    `${a} current 100 0`,
    expect.stringMatching(/ rolled-back 0 0$/),
  ]);
  const repeated = await caxton("agent", "deploy", badFolder);
  expect(repeated).toMatchObject({ code: 5, stderr: expect.stringContaining("--again") });

  const goodFolder = tallyFolder("canary", { ...bad, label: "B", isFaulty: false });
  const passed = await load.during(caxton("agent", "deploy", goodFolder, "--wait"));
  expect(passed).toMatchObject({ code: 0, stdout: expect.stringContaining("is promoted") });
  expect(new Set(await load.round())).toEqual(new Set(["B"]));

  const logged = server.log().filter(({ agent }) => agent === "default/canary");
  expect(logged.map(({ msg }) => msg).filter((msg) => String(msg).endsWith("a rollout"))).toEqual(
    ["started", "rolled back", "started", "advanced", "promoted"].map((did) => `${did} a rollout`),
  );
  expect(await metrics()).toContain('caxton_rollout_events_total{event="rolled-back"} 1');
});

test("a rollout says what it waits for, refuses other deployments, and obeys the operator", async () => {
  const steps = `steps: [{percent: 50, holdMs: ${HOUR_MS}}]`;
  const canary = `{publish: [sums], upgrade: {${steps}, rollbackIf: {}}}`;
  const stable = (await deployAdder("steered", "{}")).agent!.version;
  const unfit = "{durability: ephemeral, upgrade: {steps: [{percent: 100}], rollbackIf: {}}}";
  await expect(deployAdder("steered", unfit)).rejects.toMatchObject({
    findings: [{ at: "spec.durability" }, { at: "spec.upgrade.steps.0.percent" }],
  });
  expect((await deployAdder("steered", canary, { dryRun: true })).rollout!.steps).toBe(1);
  expect(await caxton("rollout", "status", "steered")).toMatchObject({ code: 3 });

  const [first, second] = await Promise.allSettled([
    deployAdder("steered", canary),
    deployAdder("steered", `{upgrade: {${steps}}}`),
  ]);
  expect(first).toMatchObject({ value: { changed: true, rollout: { step: 1, percent: 50 } } });
  expect(second).toMatchObject({ reason: { code: "ROLLOUT_IN_PROGRESS" } });
  const { changed, rollout, warnings } = await deployAdder("steered", canary);
  expect(changed).toBe(false);
  expect(warnings).toMatchObject([{ at: "spec.publish" }]);
  expect(await metrics()).toContain('caxton_agent_canary_percent{agent="default/steered"} 50');
  const { agent } = await client.agents.getAgent({ namespace: "default", name: "steered" });
  expect(agent).toMatchObject({ version: stable, canaryVersion: rollout!.version });

  const steer = async (command: string) => (await caxton("rollout", command, "steered")).stdout;
  expect(await steer("status")).toContain("the new version has handled 0 of 100 (messagesMin)");
  expect(await steer("pause")).toContain("is paused: step 1 of 1, 50 % of keys");
  expect(await steer("resume")).toContain("is rolling out");
  expect([await steer("abort"), await steer("abort")]).toEqual(
    Array(2).fill(expect.stringContaining("is aborted")),
  );
  const late = await caxton("rollout", "promote", "steered");
  expect(late).toMatchObject({ code: 3, stderr: expect.stringContaining("ROLLOUT_NOT_FOUND") });
  expect(await caxton("rollout", "status", "steered", "--wait")).toMatchObject({ code: 5 });

  await deployAdder("steered", canary, { again: true });
  expect(await steer("promote")).toContain("is promoted");
  expect(await versionsOf("steered")).toEqual([
    `${rollout!.version.slice(0, 12)} current 0 0`,
    `${stable.slice(0, 12)} earlier 0 0`,
  ]);
  const reset = await deployAdder("steered", `{upgrade: {${steps}}}`, { resetMemory: true });
  expect(reset).toMatchObject({ changed: true, rollout: undefined });
});

test("a paused rollout stays at its step, but still takes back a bad version", async () => {
  await deploy("paused", { label: "A" });
  const upgrade = { steps: [{ percent: 50, holdMs: 0 }], rollbackIf: { messagesMin: 1 } };
  await deploy("paused", { label: "bad", isFaulty: true, spec: { upgrade } });
  await caxton("rollout", "pause", "paused");
  await Promise.all(Array.from({ length: 20 }, (_, key) => ask(`paused/calm-${key}`)));
  expect((await caxton("rollout", "status", "paused")).stdout).toContain("operator has paused");

  const waited = caxton("rollout", "status", "paused", "--wait");
  const { stderr } = await new TallyLoad(client, "paused", 50).during(waited);
  expect(stderr).toContain("is rolled back");
});

test("refuses rollouts, rollbacks, pins and flags below cluster version 3", async () => {
  const older = await startServerProcess({ sets: ["cluster.versionMax=2"] });
  onTestFinished(() => older.dispose());
  const limited = connect({ endpoint: older.endpoint, attemptsMax: 1 });
  onTestFinished(() => limited.close());
  await deployAdder("adder", "{}", {}, limited);
  await limited.ask("default/adder/a", "1");
  await deployAdder("adder", "{attemptsMax: 2}", {}, limited);
  expect((await limited.ask("default/adder/a", "1")).text).toBe("2 2");
  for (const call of [
    () => deployAdder("adder", "{upgrade: {steps: [{percent: 5}]}}", {}, limited),
    () => limited.releases.rollBackAgent({ namespace: "default", name: "adder" }),
    () => limited.releases.pinActor({ address: "default/adder/a" }),
    () => limited.flags.setFlag({ namespace: "default", agent: "adder", name: "f", variant: "a" }),
    () => deployAdder("adder", "{flags: {f: {split: {a: 100}}}}", {}, limited),
  ]) {
    await expect(call()).rejects.toMatchObject({ code: "CLUSTER_VERSION_TOO_OLD" });
  }
});

test("refuses to make ephemeral actors durable, unless they may start empty", async () => {
  const add = async () => (await client.ask("default/fleeting/a", "5")).text;
  await deployAdder("fleeting", "{durability: ephemeral}");
  await add();
  await expect(deployAdder("fleeting", "{}")).rejects.toMatchObject({
    code: "MEMORY_STATE_WOULD_BE_LOST",
    findings: [{ at: "spec.durability" }],
  });
  expect(await add()).toBe("10 2");
  await deployAdder("fleeting", "{}", { resetMemory: true });
  expect(await add()).toBe("5 1");
});
