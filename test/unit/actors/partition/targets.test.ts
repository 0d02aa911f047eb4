/** Which version an actor runs: canaries, pins, failed upgrades and restore points, on a real shard. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Control } from "../../../../src/actors/partition/control.ts";
import type { AgentShareInfo } from "../../../../src/actors/partition/query-protocol.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { agentBuilder } from "../../../support/wasm-builder.ts";

const module = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../../agents/fixtures", name, "agent.wasm"));

/** The first version counts by ones and imports nothing. The second counts by tens, and refuses to import 13. */
const [v1, v2] = [module("counter-v1"), module("counter-v2")];
const AGENT = "default/counter";
const ONE = `${AGENT}/one`;

function twoVersions(spec = "", replayOnly = false, version = CLUSTER_VERSION) {
  const driver = new ShardDriver([{ name: "counter", wasm: v1, replayOnly }]);
  driver.announce([{ name: "counter", wasm: v2, spec }]);
  let generation = 0;
  const control = (change: Control) => {
    driver.control(change);
    driver.settle();
  };
  control({ kind: "cluster-version", version });
  const deploy = (revision: number, more: Partial<Extract<Control, { kind: "deploy" }>> = {}) => {
    const fields = { revision, generation: ++generation, resetMemory: false, atMs: driver.nowMs };
    control({ kind: "deploy", agent: AGENT, ...fields, ...more });
  };
  const add = (address = ONE) => driver.ask(address, "add")?.text;
  const share = () => (driver.query({ kind: "agents", partition: 0 }) as AgentShareInfo[])[0]!;
  /** Announces a third version, which counts like the second. */
  const fix = (more = "") => {
    const wasm = Buffer.concat([v2, Buffer.from([0, 2, 1, 120])]);
    return driver.announce([{ name: "counter", wasm, spec: more }])[0]!;
  };
  /** Counts to 1 with the first version, and to 11 with the second. */
  const runBoth = () => {
    add();
    deploy(2);
    add();
  };
  return { driver, control, deploy, add, share, fix, runBoth };
}

/** Ways in which a partition gets its state again. */
const RESTARTS = {
  "without a restart": () => undefined,
  "after a crash": (driver: ShardDriver) => driver.restart(),
  "after a checkpoint": (driver: ShardDriver) => {
    driver.checkpoint();
    driver.restart();
  },
};

test("a restart upgrades a sleeping actor that keeps the log from being trimmed", () => {
  const { driver, deploy, add, share } = twoVersions("", true);
  add();
  deploy(2);
  expect(share().outdated).toHaveLength(1);
  driver.restart();
  expect(share().outdated).toEqual([]);
  expect(add()).toBe("v2: 11");
});

describe.each(Object.entries(RESTARTS))("%s", (_, restart) => {
  test("an actor whose upgrade has failed continues on its version, until it is released", () => {
    const { driver, control, deploy, add, share } = twoVersions();
    for (let i = 0; i < 13; i++) add();
    deploy(2);
    expect(add()).toBe("v1: 14");
    restart(driver);
    expect(add()).toBe("v1: 15");
    expect(share().outdated).toMatchObject([{ reason: "upgrade-failed", examples: [ONE] }]);
    restart(driver);
    control({ kind: "release", actor: ONE });
    expect(share().outdated).toEqual([]);
    expect(add()).toBe("v2: 25");
  });

  test("a canary gets its share of the keys, and keeps them when the share rises", () => {
    const { driver, deploy, add } = twoVersions();
    const keys = Array.from({ length: 200 }, (_, i) => `${AGENT}/k${i}`);
    const inCanary = (percent: number) => {
      deploy(1, { canary: { revision: 2, percent } });
      restart(driver);
      return keys.filter((key) => add(key)!.startsWith("v2"));
    };
    const [few, more] = [inCanary(10), inCanary(50)];
    expect(Math.abs(few.length - 20)).toBeLessThan(10);
    expect(Math.abs(more.length - 100)).toBeLessThan(20);
    expect(more).toEqual(expect.arrayContaining(few));
  });

  test("a pinned actor keeps its version until it is unpinned", () => {
    const { driver, control, deploy, add } = twoVersions();
    add();
    control({ kind: "pin", actor: ONE });
    deploy(2);
    restart(driver);
    expect([add(), add(`${AGENT}/new`)]).toEqual(["v1: 2", "v2: 10"]);
    control({ kind: "unpin", actor: ONE });
    expect(add()).toBe("v2: 12");
  });

  test("a restore gives an actor its memory from before the upgrade, once", () => {
    const { driver, deploy, add } = twoVersions();
    expect([add(), add()]).toEqual(["v1: 1", "v1: 2"]);
    deploy(2);
    expect(add()).toBe("v2: 12");
    restart(driver);
    // The next checkpoint deletes the images that only the first one needs.
    add();
    restart(driver);
    deploy(1, { restore: true });
    restart(driver);
    expect(add()).toBe("v1: 3");
    deploy(1, { restore: true });
    expect(add()).toBe("v1: 4");
  });

  test.each([
    ["a new version", { revision: 4 }],
    ["the same version again", { revision: 3 }],
    ["a rollout", { revision: 2, canary: { revision: 4, percent: 100 } }],
  ])("a restore of %s spares an actor that has slept through it", (_, { revision, ...more }) => {
    const { driver, deploy, add } = twoVersions();
    for (const name of ["third", "fourth"]) {
      const wasm = Buffer.concat([
        v2,
        Buffer.from([0, name.length + 1, name.length]),
        Buffer.from(name),
      ]);
      driver.announce([{ name: "counter", wasm }]);
    }
    for (const each of [2, 3, 2]) {
      deploy(each);
      add();
    }
    deploy(revision, more);
    restart(driver);
    deploy(2, { restore: true });
    expect(add()).toBe("v2: 40");
  });

  test("a restore after a rollback spares an actor that has slept through the version", () => {
    const { driver, control, deploy, add, fix } = twoVersions();
    const third = fix();
    deploy(2);
    add();
    deploy(third);
    restart(driver);
    driver.checkpoint();
    control({ kind: "suspend", agent: AGENT, reason: "" });
    control({ kind: "resume", agent: AGENT });
    deploy(2);
    add();
    deploy(2, { restore: true });
    expect(add()).toBe("v2: 30");
  });

  test("a restore does not undo what an actor does under a later pin", () => {
    const { driver, control, deploy, add } = twoVersions();
    add();
    deploy(2);
    deploy(1, { restore: true });
    control({ kind: "pin", actor: ONE, revision: 2 });
    expect(add()).toBe("v2: 11");
    restart(driver);
    control({ kind: "unpin", actor: ONE });
    expect(add()).toBe("v2: 21");
  });

  test.each([
    ["a fix", "", "v2: 11"],
    ["a fix that pins existing actors", "upgrade: { existingActors: pin }", "v1: 2"],
  ])("a pending restore outlasts %s", (_, spec, answer) => {
    const { driver, control, deploy, add, fix, runBoth } = twoVersions();
    runBoth();
    control({ kind: "suspend", agent: AGENT, reason: "" });
    deploy(1, { restore: true });
    deploy(fix(spec));
    restart(driver);
    control({ kind: "resume", agent: AGENT });
    expect(add()).toBe(answer);
    restart(driver);
    expect(add()).toBe(answer === "v1: 2" ? "v1: 3" : "v2: 21");
  });

  test.each(["unpin", "pin"] as const)(
    "an actor that is pinned to the bad version is restored at a later %s",
    (kind) => {
      const { driver, control, deploy, add, share, fix, runBoth } = twoVersions(
        "upgrade: { keepPreviousMs: 1000 }",
      );
      runBoth();
      control({ kind: "pin", actor: ONE });
      deploy(1, { restore: true });
      expect(share().restore).toMatchObject({ unrestoredExamples: [ONE], restoredAtUnpin: 1 });
      const revision = fix();
      deploy(revision);
      control({ kind: "pin", actor: ONE });
      driver.nowMs += 1001;
      restart(driver);
      expect(add()).toBe("v2: 21");
      control({ kind, actor: ONE, revision });
      expect(add()).toBe("v2: 11");
    },
  );

  test("a restore spares and names an actor that is pinned to a good version", () => {
    const { driver, control, deploy, add, share, runBoth } = twoVersions();
    runBoth();
    // The first version imports nothing, so the actor stays where it is.
    control({ kind: "pin", actor: ONE, revision: 1 });
    deploy(1, { restore: true });
    expect(share().restore).toMatchObject({ unrestoredExamples: [ONE], restoredAtUnpin: 0 });
    expect(add()).toBe("v2: 21");
    restart(driver);
    control({ kind: "unpin", actor: ONE });
    expect(add()).toBe("v2: 31");
  });
});

test("a restore that an unpin has made due outlasts a fix that pins existing actors", () => {
  const { control, deploy, add, fix, runBoth } = twoVersions();
  runBoth();
  control({ kind: "pin", actor: ONE });
  deploy(1, { restore: true });
  control({ kind: "suspend", agent: AGENT, reason: "" });
  control({ kind: "unpin", actor: ONE });
  deploy(fix("upgrade: { existingActors: pin }"));
  control({ kind: "resume", agent: AGENT });
  expect(add()).toBe("v1: 2");
});

test("a reset that ends a pin does not bring the restore that the pin has delayed", () => {
  const { driver, control, deploy, fix, runBoth } = twoVersions();
  runBoth();
  control({ kind: "pin", actor: ONE });
  deploy(1, { restore: true });
  deploy(fix(), { resetMemory: true });
  expect(Buffer.concat(driver.log.get(0)!).includes('"kind":"restore"')).toBe(false);
});

test("a restore that is pending when the cluster version rises outlasts a fix", () => {
  const { driver, control, deploy, add, fix, runBoth } = twoVersions("", false, 7);
  runBoth();
  control({ kind: "suspend", agent: AGENT, reason: "" });
  deploy(1, { restore: true });
  driver.checkpoint();
  driver.restart();
  control({ kind: "cluster-version", version: CLUSTER_VERSION });
  deploy(fix());
  control({ kind: "resume", agent: AGENT });
  expect(add()).toBe("v2: 11");
});

test("a deployment that ends a pin does not bring the restore that the pin has delayed", () => {
  const { driver, deploy, add, fix, runBoth } = twoVersions();
  runBoth();
  deploy(fix("upgrade: { existingActors: pin }"));
  deploy(1, { restore: true });
  expect(add()).toBe("v2: 21");
  deploy(driver.announce([{ name: "counter", wasm: v2 }])[0]!);
  expect(add()).toBe("v2: 31");
});

test("the restore of an actor that was pinned when the cluster version rose outlasts a fix after the unpin", () => {
  const { control, deploy, add, fix, runBoth } = twoVersions("", false, 7);
  runBoth();
  control({ kind: "pin", actor: ONE });
  deploy(1, { restore: true });
  control({ kind: "cluster-version", version: CLUSTER_VERSION });
  control({ kind: "suspend", agent: AGENT, reason: "" });
  control({ kind: "unpin", actor: ONE });
  deploy(fix());
  control({ kind: "resume", agent: AGENT });
  expect(add()).toBe("v2: 11");
});

test.each([
  ["has expired", "upgrade: { keepPreviousMs: 1000 }", v1],
  ["can't be replayed", "", agentBuilder().build()],
])("a recovery does not restore an actor whose earlier state %s", (_, spec, firstCode) => {
  const { driver, deploy, add, runBoth } = twoVersions(spec);
  const agents = (wasm: Uint8Array) => [
    { name: "counter", wasm },
    { name: "counter", wasm: v2, spec },
  ];
  runBoth();
  const atMs = driver.nowMs;
  driver.restart(agents(firstCode));
  driver.holdBlobs = true;
  driver.checkpoint();
  // The rollback has begun while the state was still kept.
  deploy(1, { restore: true, atMs });
  expect(add()).toBe("v2: 21");
  driver.restart(agents(v1));
  expect(add()).toBe("v2: 31");
});

describe("memory that can't be replayed", () => {
  const versionsFrom = (first: Uint8Array) =>
    [first, v2].map((wasm) => ({ name: "counter", wasm }));
  const repaired = versionsFrom(v1);

  /** Leaves a restore due, because the agent is suspended. */
  function withDueRestore() {
    const versions = twoVersions();
    versions.runBoth();
    versions.control({ kind: "suspend", agent: AGENT, reason: "" });
    versions.deploy(1, { restore: true });
    versions.driver.restart(versionsFrom(agentBuilder().build()));
    return versions;
  }

  function expectDryRunChangesNothing(driver: ShardDriver, revision: number, code: string): void {
    const { length } = driver.log.get(0)!;
    expect(driver.query({ kind: "rehearse", partition: 0, revision, actorsMax: 1 })).toMatchObject([
      { address: ONE, outcome: { kind: "failed", code, isInExport: true } },
    ]);
    expect(driver.log.get(0)).toHaveLength(length);
  }

  test("is reported by a dry run, which keeps the restore point", () => {
    const { driver, control, add, fix } = withDueRestore();
    expectDryRunChangesNothing(driver, fix(), "REPLAY_DIVERGED");
    driver.restart(repaired);
    control({ kind: "resume", agent: AGENT });
    expect(add()).toBe("v1: 2");
  });

  test("is reported by a dry run, which does not quarantine the actor", () => {
    const { driver, add } = twoVersions();
    add();
    driver.checkpoint();
    driver.restart();
    for (const [sha256, { length }] of driver.blobs) driver.blobs.set(sha256, Buffer.alloc(length));
    expectDryRunChangesNothing(driver, 2, "SNAPSHOT_DAMAGED");
    add();
    expect(driver.query({ kind: "actor", partition: 0, address: ONE })).toMatchObject({
      status: "quarantined",
    });
  });

  test("is not used as far as it was replayed", () => {
    const { driver, add, fix } = twoVersions();
    for (let i = 0; i < 5; i++) add();
    driver.restart(versionsFrom(v2));
    driver.control({ kind: "release", actor: ONE });
    driver.settle();
    expectDryRunChangesNothing(driver, fix(), "REPLAY_DIVERGED");
    expect(driver.ask(ONE, "add")?.code).toBe("ACTOR_QUARANTINED");
  });

  test("does not let a checkpoint cancel a restore that is due", () => {
    const { driver, control, add } = withDueRestore();
    driver.checkpoint();
    driver.checkpoint();
    driver.restart(repaired);
    control({ kind: "resume", agent: AGENT });
    expect(add()).toBe("v1: 2");
  });
});

test("a start with a full log trims it, and spends no space on expired restore points", () => {
  const { driver, runBoth } = twoVersions("upgrade: { keepPreviousMs: 1000 }");
  runBoth();
  driver.nowMs += 1001;
  driver.isLogFull = true;
  driver.restart();
  expect(driver.trims).not.toEqual([]);
  expect(Buffer.concat(driver.log.get(0)!).includes("restore-points-drop")).toBe(false);
});

test("a start with a full log goes on trimming it after a quarantine", () => {
  const { driver, control, add } = twoVersions();
  add();
  // An actor without a snapshot would be replayed, which starts another round by chance.
  driver.handle({ kind: "request-checkpoint", partition: 0 });
  driver.settle();
  driver.isLogFull = true;
  driver.restart();
  const { length } = driver.trims;
  control({ kind: "hold", actor: ONE, code: "REPLAY_DIVERGED", reason: "a test" });
  driver.handle({ kind: "request-checkpoint", partition: 0 });
  driver.settle();
  expect(driver.trims.length).toBeGreaterThan(length);
});

test("a checkpoint that drops an expired restore point ends without a further message", () => {
  const { driver, runBoth } = twoVersions("upgrade: { keepPreviousMs: 1000 }");
  runBoth();
  const checkpoint = () => {
    driver.handle({ kind: "request-checkpoint", partition: 0 });
    driver.settle();
    return driver.trims.length;
  };
  const before = checkpoint();
  driver.nowMs += 1001;
  expect(checkpoint()).toBeGreaterThan(before);
});

test("a late deployment of an earlier generation changes nothing", () => {
  const { deploy, add } = twoVersions();
  deploy(2, { generation: 5 });
  deploy(1, { generation: 4 });
  expect(add()).toBe("v2: 10");
});

test("the next step of a rollout does not reset the memory again", () => {
  const { deploy, add } = twoVersions();
  deploy(2, { resetMemory: true });
  add();
  deploy(2, { resetMemory: true });
  expect(add()).toBe("v2: 20");
});

test("a manifest pins the existing actors, until their version is the agent's again", () => {
  const { driver, deploy, add, share } = twoVersions("upgrade: { existingActors: pin }");
  add();
  deploy(2);
  expect([add(), add(`${AGENT}/new`)]).toEqual(["v1: 2", "v2: 10"]);
  expect(share().outdated).toMatchObject([{ reason: "pinned", examples: [ONE] }]);
  deploy(1);
  deploy(driver.announce([{ name: "counter", wasm: v2 }])[0]!);
  expect(add()).toBe("v2: 12");
});

test("a restore helps a quarantined actor, and one that a plain rollback could not take back", () => {
  const { control, deploy, add } = twoVersions();
  const other = `${AGENT}/other`;
  for (const revision of [2, 1]) {
    for (const address of [ONE, other]) add(address);
    deploy(revision);
  }
  expect(add()).toBe("v2: 21");
  control({ kind: "hold", actor: other, code: "REPLAY_DIVERGED", reason: "a test" });
  deploy(1, { restore: true });
  expect([add(), add(other)]).toEqual(["v1: 2", "v1: 2"]);
});

test("the state from before an upgrade is deleted when its time has ended", () => {
  const { driver, deploy, add } = twoVersions("upgrade: { keepPreviousMs: 1000 }");
  const facts = () => driver.query({ kind: "actor", partition: 0, address: ONE });
  add();
  deploy(2);
  add();
  expect(facts()).toMatchObject({ restorableUntilMs: driver.nowMs + 1000 });
  driver.nowMs += 1001;
  deploy(1, { restore: true });
  expect(add()).toBe("v2: 21");
  driver.checkpoint();
  expect(facts()).toMatchObject({ restorableUntilMs: undefined });
});

test("a rollout counts the messages of both versions, and a failed upgrade as a failure", () => {
  const { driver, control, deploy, add, share } = twoVersions();
  const pinned = `${AGENT}/pinned`;
  for (let i = 0; i < 13; i++) add();
  add(pinned);
  control({ kind: "pin", actor: pinned });
  deploy(1, { canary: { revision: 2, percent: 100 } });
  for (const address of [ONE, pinned, `${AGENT}/new`]) driver.ask(address, "add");
  expect(share().usage).toMatchObject({
    stable: { messages: 2, failures: 0 },
    canary: { messages: 2, failures: 1 },
  });
});
