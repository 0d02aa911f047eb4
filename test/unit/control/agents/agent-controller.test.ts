/** The controller and the driver of rollouts, on records in memory and two partitions that the test plays. */
import { pino } from "pino";
import { beforeEach, expect, test } from "vitest";
import { RolloutDriver } from "../../../../src/control/agents/rollouts/rollout-driver.ts";
import { AgentController } from "../../../../src/control/agents/agent-controller.ts";
import { AgentRegistry } from "../../../../src/control/agents/agent-registry.ts";
import { startRollout, rollBackRollout } from "../../../../src/control/agents/record-changes.ts";
import { keptOf, type RollingRecord } from "../../../../src/actors/agent/agent-records.ts";
import { Rollouts } from "../../../../src/control/agents/rollouts/rollouts.ts";
import type { Control } from "../../../../src/actors/partition/control.ts";
import { Usage } from "../../../../src/actors/partition/state/usage.ts";
import type { Storage } from "../../../../src/storage/index.ts";
import { Tasks } from "../../../../src/base/tasks.ts";
import { recordsInMemory } from "../../../support/records-in-memory.ts";

const STABLE = {
  namespace: "default",
  name: "shop",
  revision: 1,
  resetMemory: false,
  status: "running",
  reason: undefined,
  deployedAtMs: 1,
  language: "wasm",
  moduleBytes: 1,
} as const;
const steps = [10, 100].map((percent) => ({ percent, holdMs: 0 }));
const upgrade = { steps, rollbackIf: { failedPercentAbove: 1, messagesMin: 100 } };

let storage: Storage;
let nowMs: number;
let shares: {
  generation?: number;
  canary?: { percent: number };
  failures: number;
  isDown: boolean;
}[];

function startNode() {
  const registry = new AgentRegistry(storage, true);
  registry.revision = (id) => ({ id, version: `v${id}`, manifest: { upgrade } }) as never;
  const partitions = {
    ids: [0, 1],
    count: 2,
    query: async ({ partition }: { partition: number }) => {
      const { generation, canary, failures, isDown } = shares[partition]!;
      if (isDown) throw new Error("unreachable");
      const usage = {
        stable: Object.assign(new Usage(), { messages: canary?.percent === 100 ? 0 : 1000 }),
        canary: Object.assign(new Usage(), { messages: 100, failures }),
      };
      return [{ name: "default/shop", revision: 1, generation, usage }];
    },
    control: async (partition: number, control: Control) => {
      if (control.kind !== "deploy") return;
      const { generation, canary } = control;
      Object.assign(shares[partition]!, { generation, canary });
    },
  };
  const ports = {
    registry,
    partitions,
    announcer: { refresh: () => registry.refresh(), announceRecords: () => undefined },
    health: { changeRefusal: () => undefined },
    log: pino({ level: "silent" }),
    clusterVersion: () => 3,
    tasks: new Tasks(pino({ level: "silent" })),
    isPaused: () => isPaused,
    nowMs: () => nowMs,
    faultPoint: () => undefined,
  };
  const controller = new AgentController(ports as never);
  const rollouts = new Rollouts({ ...ports, controller } as never);
  const driver = new RolloutDriver({ ...ports, controller, rollouts });
  const record = () => registry.get("default", "shop") as RollingRecord;
  const abort = () =>
    controller.exclusively(() =>
      controller.retarget(record(), rollBackRollout(record(), "aborted", "", 0), ""),
    );
  return { controller, driver, record, abort };
}

let isPaused: boolean;
let node: ReturnType<typeof startNode>;

beforeEach(async () => {
  storage = { records: recordsInMemory() } as Storage;
  nowMs = 1000;
  isPaused = false;
  shares = [0, 1].map(() => ({ failures: 0, isDown: false }));
  node = startNode();
  const before = await node.controller.retarget(undefined, STABLE, "");
  const to = { ...keptOf(STABLE), revision: 2 };
  const next = startRollout(before, { to, version: "v2", previousVersion: "v1", steps });
  await node.controller.retarget(before, next, "");
});

test("tells the partitions of a change that keeps the stable revision, also after the clock was set back", async () => {
  expect(shares).toMatchObject([{ canary: { percent: 10 } }, { canary: { percent: 10 } }]);
  nowMs = 5;
  await node.abort();
  expect(shares.map(({ canary }) => canary)).toEqual([undefined, undefined]);
});

test("does not advance a rollout that another node has aborted meanwhile", async () => {
  const judged = node.record();
  await startNode().abort();
  // The partitions still answer for the step that the driver knows.
  for (const share of shares) share.generation = judged.generation!;
  await node.driver.check();
  expect(node.record()).toMatchObject({ rollout: { state: "aborted", step: 0 } });
});

test("passes a step only when all partitions have reported it", async () => {
  shares[1]!.isDown = true;
  await node.driver.check();
  Object.assign(shares[1]!, { isDown: false, generation: 1 });
  await node.driver.check();
  expect(node.record().rollout.step).toBe(0);
  await node.controller.reconcile("default/shop");
  await node.driver.check();
  expect(shares).toMatchObject([{ canary: { percent: 100 } }, { canary: { percent: 100 } }]);
});

test("takes a bad version back although a partition does not answer", async () => {
  shares[0]!.failures = 20;
  shares[1]!.isDown = true;
  await node.driver.check();
  expect(node.record().rollout.state).toBe("rolled-back");
  expect(shares[0]!.canary).toBeUndefined();
});

test("a paused rollout does not pass its step", async () => {
  const before = node.record();
  const rollout = { ...before.rollout, state: "paused" } as const;
  await node.controller.save(before, { ...before, rollout }, "");
  await node.driver.check();
  expect(node.record().rollout).toMatchObject({ state: "paused", step: 0 });
});

test("a paused server passes no step, but takes a bad version back", async () => {
  isPaused = true;
  await node.driver.check();
  expect(node.record().rollout.step).toBe(0);
  shares[0]!.failures = 20;
  await node.driver.check();
  expect(node.record().rollout.state).toBe("rolled-back");
});

test("compares a step of 100 % with the old version in the step before", async () => {
  await node.driver.check();
  shares[0]!.failures = 20;
  await node.driver.check();
  expect(node.record().rollout).toMatchObject({ state: "rolled-back", step: 1 });
});
