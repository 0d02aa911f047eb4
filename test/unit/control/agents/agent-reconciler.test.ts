import { setImmediate as untilIdle } from "node:timers/promises";
import { pino } from "pino";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import {
  AgentReconciler,
  type AgentReconcilerPorts,
} from "../../../../src/control/agents/agent-reconciler.ts";
import { AgentRegistry } from "../../../../src/control/agents/agent-registry.ts";
import type { Control } from "../../../../src/actors/partition/control.ts";
import type { Storage } from "../../../../src/storage/index.ts";
import { Tasks } from "../../../../src/base/tasks.ts";
import { recordsInMemory } from "../../../support/records-in-memory.ts";

const RUNNING = {
  namespace: "default",
  name: "counter",
  revision: 1,
  resetMemory: false,
  status: "running",
  reason: undefined,
  deployedAtMs: 1,
  language: "wasm",
  moduleBytes: 1,
} as const;

let registry: AgentRegistry;
let reconciler: AgentReconciler;
/** The agent in the only partition. */
let share: { name: string; revision: number; suspended?: string };
let isReachable: boolean;
let queries: number;
let written: string[];
let setOpen: (open: number[]) => Promise<void>;

beforeEach(async () => {
  registry = new AgentRegistry({ records: recordsInMemory() } as Storage);
  await registry.put(RUNNING);
  share = { name: "default/counter", revision: 1 };
  [isReachable, queries, written] = [true, 0, []];
  const pool = {
    open: [] as number[],
    isReady: () => true,
    watch: (listener: (open: Set<number>) => void) => {
      setOpen = (open) => {
        pool.open = open;
        listener(new Set(open));
        return untilIdle();
      };
      return () => undefined;
    },
  };
  const own = {
    query: async () => {
      queries++;
      if (!isReachable) throw new Error("unreachable");
      return [share];
    },
    control: async (_: number, { kind }: Control) => void written.push(kind),
  };
  const announcer = { refresh: async () => undefined };
  const tasks = new Tasks(pino({ level: "silent" }));
  onTestFinished(() => tasks.stop());
  const ports = { registry, announcer, pool, own, tasks, checkpointMs: 3_600_000 };
  reconciler = new AgentReconciler(ports as unknown as AgentReconcilerPorts);
  reconciler.start();
});

test("compares an opened partition with the agents until that succeeds", async () => {
  share.suspended = "interrupted";
  isReachable = false;
  await setOpen([0]);
  expect(queries).toBe(1);
  isReachable = true;
  await reconciler.check().then(untilIdle);
  await reconciler.check().then(untilIdle);
  expect(written).toEqual(["resume"]);
  expect(queries).toBe(2);
});

test("compares a partition again when it returns to this node", async () => {
  await setOpen([0]);
  await setOpen([]);
  share.suspended = "on another node";
  await setOpen([0]);
  expect(written).toEqual(["resume"]);
});

test("notices a change of an agent that was reverted between two checks", async () => {
  await setOpen([0]);
  await registry.put({ ...RUNNING, status: "suspended", reason: "maintenance" });
  share.suspended = "maintenance";
  // The node that resumes the agent fails before it has notified the partition.
  await registry.put(RUNNING);
  await reconciler.check().then(untilIdle);
  expect(written).toEqual(["resume"]);
});
