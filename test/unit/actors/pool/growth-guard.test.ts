/** The decisions when to warn, and when to refuse growth. test/integration/shortages.test.ts has real disks and memory. */
import { pino } from "pino";
import { expect, test } from "vitest";
import type { GrowthRefusals } from "../../../../src/actors/partition/state/growth-refusals.ts";
import { GrowthGuard, LogGrowth } from "../../../../src/actors/pool/index.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { GIB, MIB } from "../../../../src/base/quantities/units.ts";

class Scene {
  readonly space = { bytes: 0, bytesFree: Infinity, boundBy: "disk" as const, lagMeasurements: 1 };
  readonly memory = { isFull: false, isNearlyFull: false, warning: undefined };
  historyBytes = 0;
  reusableBytes = 0;
  refusesChanges = false;
  /** Number of the newest frame. Unknown by default, so that each check measures. */
  frame: number | undefined;
  diskBytesFree = Infinity;
  refusals: GrowthRefusals = {};
  readonly guard = new GrowthGuard({
    config: loadConfig({}),
    log: pino({ enabled: false }),
    storage: {
      space: async () => ({ ...this.space, bytesFree: this.space.bytesFree - this.reusableBytes }),
      bytesFree: async () => this.diskBytesFree,
      freeReusable: async () => void (this.reusableBytes = 0),
    },
    memory: this.memory,
    logGrowth: new LogGrowth(() => (this.frame === undefined ? undefined : [this.frame])),
    historyBytes: () => this.historyBytes,
    refusesChanges: () => this.refusesChanges,
    announce: (refusals) => (this.refusals = refusals),
  });

  /** Returns the state after each of the measurements. */
  async statesAt(...mibFree: number[]): Promise<string[]> {
    const states: string[] = [];
    for (const mib of mibFree) {
      this.space.bytesFree = mib * MIB;
      await this.guard.checkStorage();
      if (this.refusals.durableSend) states.push("no sends");
      else if (this.refusals.newDurableActor) states.push("no actors");
      else states.push(this.guard.shortages.isStorageScarce ? "warns" : "fine");
    }
    return states;
  }
}

test("warns before it refuses, and allows new actors again only with some space to spare", async () => {
  const states = ["fine", "warns", "warns", "no sends", "no actors", "warns"];
  expect(await new Scene().statesAt(129, 127, 65, 63, 79, 81)).toEqual(states);
});

test("measures an idle storage seldom, but at once when a log grows or the disk fills", async () => {
  const scene = Object.assign(new Scene(), { frame: 1 });
  const fine = Array.from({ length: 4 }, () => "fine");
  expect(await scene.statesAt(999, 999)).toEqual(["fine", "fine"]);
  expect(await scene.statesAt(99, 99, 99, 99, 99, 999)).toEqual([...fine, "warns", "fine"]);
  scene.frame++;
  expect(await scene.statesAt(99, 999)).toEqual(["warns", "fine"]);
  scene.frame++;
  // The second measurement finds the size of the other stream.
  expect(await scene.statesAt(999, 99, 999)).toEqual(["fine", "warns", "fine"]);
  scene.diskBytesFree = 99 * MIB;
  expect(await scene.statesAt(99)).toEqual(["warns"]);
});

test("keeps a share of the space in reserve, and refuses sends only at the very end", async () => {
  const scene = new Scene();
  scene.space.bytes = 9500 * MIB;
  const states = ["warns", "no actors", "no actors", "no sends"];
  expect(await scene.statesAt(501, 499, 65, 63)).toEqual(states);
});

test("refuses nothing because more than storage.sizeBytesMax is stored", async () => {
  const scene = new Scene();
  scene.space.bytes = 100 * GIB;
  const states = ["fine", "fine", "warns", "no actors"];
  expect(await scene.statesAt(Infinity, 20 * 1024, 1025, 1023)).toEqual(states);
});

test("refuses nothing for the sake of the history", async () => {
  const scene = new Scene();
  scene.historyBytes = 40 * MIB;
  expect(await scene.statesAt(40, 20)).toEqual(["warns", "no sends"]);
});

test("frees the files that wait for reuse, but only when space is scarce", async () => {
  const scene = new Scene();
  scene.reusableBytes = 256 * MIB;
  const states = ["fine", "fine", "no sends", "fine"];
  expect(await scene.statesAt(1000, 1000, 300, 300)).toEqual(states);
});

test("keeps the files that wait for reuse while a large disk only warns", async () => {
  const scene = new Scene();
  scene.space.bytes = 1000 * GIB;
  scene.reusableBytes = 256 * MIB;
  expect(await scene.statesAt(3000, 3000)).toEqual(["warns", "warns"]);
  expect(scene.reusableBytes).toBe(256 * MIB);
  await scene.statesAt(2000, 2000);
  expect(scene.reusableBytes).toBe(0);
});

test("leaves the refusals to the failing writes when no space is free", async () => {
  expect(await new Scene().statesAt(1, 0, 1)).toEqual(["no sends", "warns", "no sends"]);
});

test("refuses only new actors while memory is nearly full", () => {
  const scene = new Scene();
  scene.memory.isNearlyFull = true;
  scene.guard.update();
  expect(scene.refusals).toEqual({ newActor: expect.objectContaining({ code: "MEMORY_FULL" }) });
  expect(scene.guard.shortages.refusesGrowth).toBe(true);
  scene.memory.isNearlyFull = false;
  scene.guard.update();
  expect(scene.refusals).toEqual({});
});

test("notifies the partitions while the node refuses all messages", () => {
  const scene = new Scene();
  const announced = [
    [true, false],
    [false, false],
    [false, true],
  ].map(([isMemoryFull, isStorageFull]) => {
    [scene.memory.isFull, scene.refusesChanges] = [isMemoryFull!, isStorageFull!];
    scene.guard.update();
    return scene.refusals;
  });
  expect(announced).toEqual([{ refusesAll: "memory" }, {}, { refusesAll: "storage" }]);
});
