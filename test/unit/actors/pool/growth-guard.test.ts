/** The decisions when to warn, and when to refuse growth. test/integration/shortages.test.ts has real disks and memory. */
import { pino } from "pino";
import { expect, test } from "vitest";
import type { AgentFootprint, Footprint } from "../../../../src/actors/partition/footprint.ts";
import type { QuotaRefusal } from "../../../../src/actors/partition/state/quota-use.ts";
import { GrowthGuard, type WorkerPool } from "../../../../src/actors/pool/index.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { GIB, MIB } from "../../../../src/base/quantities/units.ts";
import type { Tasks } from "../../../../src/base/tasks.ts";

const IDLE: Footprint = { checkpointBytes: 0, indexBytes: 0, agents: [], sleeplessBytes: 0 };
const AGENT: AgentFootprint = {
  name: "default/a",
  stateBytes: 0,
  dirtyBytes: 0,
  stored: { actors: 0, bytes: 0 },
  unstored: { actors: 0, memoryBytes: 0 },
};

/** A node with 1 GiB of memory, which runs two of four partitions. */
class Scene {
  bytes = 0;
  footprints = [IDLE, IDLE];
  queries = 0;
  refusal: QuotaRefusal | undefined;
  readonly memory = { isFull: false, staysScarce: false, warning: undefined };
  readonly guard: GrowthGuard;
  #bytesFree = Infinity;
  readonly #checks: (() => Promise<void>)[] = [];

  constructor() {
    const sets = ["partitions.count=4", "workers.count=1", "limits.memoryBytesMax=1Gi"];
    const pool = {
      open: [0, 1],
      retention: { usage: { bytes: 0 } },
      threads: { set: ({ refusal }: { refusal: QuotaRefusal }) => (this.refusal = refusal) },
      query: async ({ partition }: { partition: number }) => {
        this.queries++;
        return this.footprints[partition];
      },
    };
    this.guard = new GrowthGuard({
      config: loadConfig({ sets }),
      log: pino({ enabled: false }),
      storage: {
        space: async () => ({
          bytes: this.bytes,
          logBytes: 0,
          bytesFree: this.#bytesFree,
          boundBy: "disk",
        }),
      },
      memory: this.memory,
      pool: pool as unknown as WorkerPool,
    });
    const every = (_: string, __: number, check: () => Promise<void>) => this.#checks.push(check);
    this.guard.start({ run: () => undefined, every } as unknown as Tasks);
  }

  async stateAt(mibFree: number): Promise<string> {
    this.#bytesFree = mibFree * MIB;
    for (const check of this.#checks) await check();
    if (this.refusal !== undefined) return "refuses";
    return this.guard.shortages.isStorageScarce ? "warns" : "fine";
  }
}

test("warns before it refuses, and allows growth again only with some space to spare", async () => {
  const scene = new Scene();
  const states: string[] = [];
  for (const mib of [129, 127, 65, 63, 79, 81]) states.push(await scene.stateAt(mib));
  expect(states).toEqual(["fine", "warns", "warns", "refuses", "refuses", "warns"]);
});

test("refuses nothing because much is stored, and leaves the partitions alone", async () => {
  const scene = new Scene();
  scene.bytes = 100 * GIB;
  expect(await scene.stateAt(Infinity)).toBe("fine");
  expect(await scene.stateAt(20 * 1024)).toBe("fine");
  expect(await scene.stateAt(10 * 1024)).toBe("warns");
  expect(scene.queries).toBe(0);
});

test("a shortage of storage limits snapshots, and lets the sends from NATS wait", async () => {
  const scene = new Scene();
  await scene.stateAt(1);
  expect(scene.refusal).toMatchObject({ retryCode: "STORAGE_FULL", limitsSnapshots: true });
});

test.for<[string, Partial<Footprint>[], number]>([
  ["the largest checkpoint", [{ checkpointBytes: 100 * MIB }, { checkpointBytes: 50 * MIB }], 100],
  ["changed snapshots", [{ agents: [{ ...AGENT, dirtyBytes: 30 * MIB }] }, {}], 30],
  ["the indexes of all nodes", [{ indexBytes: 10 * MIB }, { indexBytes: 20 * MIB }], 60],
  ["new key-value state", [{ agents: [{ ...AGENT, stateBytes: 10 * MIB }] }, {}], 40],
  [
    "new actors, by the snapshots in another partition",
    [
      { agents: [{ ...AGENT, stored: { actors: 2, bytes: 2 * MIB } }] },
      { agents: [{ ...AGENT, unstored: { actors: 50, memoryBytes: GIB } }] },
    ],
    200,
  ],
])("keeps space for %s", async ([, footprints, mib]) => {
  const scene = new Scene();
  scene.footprints = footprints.map((each) => ({ ...IDLE, ...each }));
  expect(await scene.stateAt(64 + mib + 1)).toBe("warns");
  expect(await scene.stateAt(64 + mib - 1)).toBe("refuses");
});

test("keeps the history out of the reserve", async () => {
  const scene = new Scene();
  await scene.stateAt(200);
  expect(scene.guard.spareBytes).toBe(72 * MIB);
});

test("refuses for memory only if it stays scarce and actors that can't sleep hold much of it", async () => {
  const scene = new Scene();
  const stateWith = (staysScarce: boolean, mib: number): Promise<string> => {
    scene.memory.staysScarce = staysScarce;
    scene.footprints = [0, 1].map(() => ({ ...IDLE, sleeplessBytes: (mib * MIB) / 2 }));
    return scene.stateAt(Infinity);
  };
  expect(await stateWith(true, 100)).toBe("fine");
  expect(await stateWith(false, 500)).toBe("fine");
  expect(await stateWith(true, 200)).toBe("refuses");
  expect(scene.refusal).toMatchObject({ retryCode: "MEMORY_FULL" });
  expect(await stateWith(false, 200)).toBe("fine");
});
