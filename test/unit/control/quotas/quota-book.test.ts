/** How quotas are divided among workers. */
import { describe, expect, test } from "vitest";
import { QuotaBook } from "../../../../src/control/quotas/quota-book.ts";
import { UseCollector } from "../../../../src/control/quotas/use-collector.ts";
import type { ReportedUse, WorkerReport } from "../../../../src/actors/partition/quota-reports.ts";
import { systemScheduler } from "../../../../src/base/scheduler.ts";
import { fixture } from "../../../agents/modules.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";

const QUOTA = { fuelPerSecond: 1000, memoryBytesMax: 900, actorsMax: 10 };

function report(worker: number, use: Partial<ReportedUse>, partitions = [worker]): WorkerReport {
  const none = partitions.map(() => 0);
  const totals = { fuel: 0, fuelPerSecond: 0, waitedForFuelMs: 0, waitedForMemoryMs: 0 };
  const held = {
    memoryBytes: 0,
    memoryShortages: 0,
    actors: none,
    storedBytes: none,
    dataBytes: none,
  };
  return { worker, partitions, uses: [{ name: "shop", quota: QUOTA, ...totals, ...held, ...use }] };
}

/** Returns a function that runs a round of a second with the uses of three workers, and returns their grants. */
function rounds() {
  const book = new QuotaBook();
  let nowMs = 0;
  const round = (...uses: Partial<ReportedUse>[]) => {
    for (const worker of [0, 1, 2]) book.take(report(worker, uses[worker] ?? {}));
    return [...book.divide((nowMs += 1000)).values()].flat();
  };
  round();
  return round;
}

describe("fuel", () => {
  test("goes as a whole to the one worker that needs it", () => {
    const [hot] = rounds()({ fuel: 2000, waitedForFuelMs: 5 });
    expect(hot).toMatchObject({ fuel: 0, fuelPerSecond: 1000, reportedFuel: 2000 });
  });

  test("is divided among the workers that wait for it", () => {
    const busy = { fuel: 1000, waitedForFuelMs: 5 };
    expect(rounds()(busy, busy).map((grant) => grant.fuelPerSecond)).toEqual([500, 500, 500]);
  });

  test("that one worker has used over the quota is paid back by all", () => {
    const round = rounds();
    const balances = Array.from({ length: 6 }, () => round({ fuel: 4000 })[2]!.fuel);
    expect(balances).toEqual([-2000, -1000, 0, 1000 / 3, 1000 / 3, 1000 / 3]);
  });

  test("that workers have used before their first grant is paid back", () => {
    const book = new QuotaBook();
    const use = { fuel: 50_000, ungrantedFuel: 1000 };
    const fuelOfFirst = (nowMs: number) => [...book.divide(nowMs).values()].flat()[0]!.fuel;
    for (const worker of [0, 1]) book.take(report(worker, use));
    expect(fuelOfFirst(0)).toBe(-1000);
    book.take(report(2, use));
    expect(fuelOfFirst(100)).toBe(-1900);
  });

  test("is reported as ungranted until the worker's first grant", () => {
    const spec = "quota: {fuelPerSecond: 1000000000}";
    const driver = new ShardDriver([{ name: "a", wasm: fixture("probe"), spec }]);
    const book = new QuotaBook();
    const use = () => {
      book.take(driver.query({ kind: "quota-use", partition: 0, isAll: false }) as WorkerReport);
      return book.reports[0]!.uses[0]!;
    };
    driver.ask("default/a/k", "self");
    const { fuel, ungrantedFuel } = use();
    expect(fuel).toBeGreaterThan(0);
    expect(ungrantedFuel).toBe(fuel);
    for (const [{ worker }, grants] of book.divide(0))
      driver.query({ kind: "quota-grants", partition: 0, worker, grants });
    driver.ask("default/a/k", "self");
    expect(use().ungrantedFuel).toBe(0);
  });
});

test("memory goes to the worker that is short of it, when the others have freed it", () => {
  const round = rounds();
  const memory = (...uses: Partial<ReportedUse>[]) =>
    round(...uses).map((grant) => grant.memoryBytes);
  expect(memory({ memoryBytes: 300, memoryShortages: 1 })).toEqual([900, 0, 0]);
  const full = { memoryBytes: 900, memoryShortages: 1 };
  expect(memory(full, { memoryShortages: 1 })).toEqual([450, 0, 0]);
  expect(memory({ ...full, memoryBytes: 450 }, { memoryShortages: 2 })).toEqual([450, 450, 0]);
});

test("the actors of a partition count once while it moves", () => {
  const book = new QuotaBook();
  book.take(report(7, { actors: [1, 2] }, [0, 1]));
  book.take(report(7, { actors: [1] }, [0]));
  expect(book.byPartition("shop", "actors")).toEqual([1, 2]);
  book.take(report(8, { actors: [3] }, [1]));
  expect(book.byPartition("shop", "actors")).toEqual([1, 3]);
});

test("each worker is asked once, and a silent partition is not waited for again", async () => {
  const asked: number[] = [];
  const query = <T>({ partition }: { partition: number }) => {
    asked.push(partition);
    return new Promise<T>((resolve) => {
      if (partition < 3) resolve(report(7, {}, [0, 1, 2]) as T);
    });
  };
  const collector = new UseCollector(
    { query, scheduler: systemScheduler },
    { isAll: true, waitMs: 1 },
  );
  await collector.collect([0, 1, 2, 3]);
  await collector.collect([0, 1, 2, 3]);
  expect(asked).toEqual([0, 1, 2, 3, 0]);
});
