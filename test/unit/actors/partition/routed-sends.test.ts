/** A router of a cluster numbers the sends without an id, and the partition recognises their repeats. */
import { expect, test } from "vitest";
import { RoutedSends } from "../../../../src/actors/partition/state/routed-sends.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

const ADDER = "default/adder/one";

test.each<[string, (driver: ShardDriver) => void]>([
  ["in the same process", () => undefined],
  ["after a recovery from the log", (driver) => driver.restart()],
  [
    "after a recovery from a checkpoint",
    (driver) => {
      driver.checkpoint();
      driver.restart();
    },
  ],
])("a repeated send takes effect once %s", (_, between) => {
  const driver = new ShardDriver([{ name: "adder", wasm: fixtureModule("adder") }]);
  const send = (router: number, n: number): boolean | undefined => {
    const requestId = driver.submit(ADDER, "1", { ticket: { router, n, floor: 1 } });
    driver.settle();
    return driver.told.find((one) => one.requestId === requestId)?.duplicate;
  };
  expect([send(7, 1), send(7, 3)]).toEqual([false, false]);

  between(driver);

  expect([send(7, 1), send(7, 2), send(7, 3), send(8, 1)]).toEqual([true, false, true, false]);
  expect(driver.ask(ADDER, "0")?.text).toBe("4 5");
});

test("remembers only the sends in flight, and takes an older one for a late copy", () => {
  const sends = new RoutedSends();
  for (let n = 1; n <= 1000; n++) sends.add({ router: 7, n, floor: Math.max(1, n - 2) }, 0);
  expect([...sends.routers.values()].map(({ accepted }) => [...accepted])).toEqual([
    [998, 999, 1000],
  ]);
  expect(sends.has({ router: 7, n: 5, floor: 1 })).toBe(true);
});

test("forgets a router that has been idle for ten minutes", () => {
  const sends = new RoutedSends();
  sends.add({ router: 7, n: 1, floor: 1 }, 0);
  sends.add({ router: 8, n: 1, floor: 1 }, 600_001);
  expect(sends.routers.size).toBe(1);
});
