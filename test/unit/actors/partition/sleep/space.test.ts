/** The blobs of sleeping actors: merges, the removal of garbage, and erasure. */
import { expect, test } from "vitest";
import { SeededRandom } from "../../../../../src/base/random.ts";
import { imagesHave, indexHas } from "../../../../support/erasure.ts";
import type { ShardDriver } from "../../../../support/shard-driver.ts";
import {
  AGENT,
  at,
  checkpointNow,
  expectSameAsLog,
  infoOf,
  numbers,
  renew,
  sendAll,
  shareOf,
  sleep,
  sleepyShard,
  valueOf,
  wasm,
} from "./support.ts";

const bytesOf = ({ blobs }: ShardDriver) =>
  blobs.values().reduce((sum, { length }) => sum + length, 0);

const isStored = ({ blobs }: ShardDriver, text: string, searches = [imagesHave, indexHas]) =>
  blobs.values().some((blob) => blob.includes(text) || searches.some((has) => has(blob, text)));

test("random wakes and deletions agree with a map, while the runs stay few", () => {
  const driver = sleepyShard();
  const [random, counts] = [new SeededRandom(1), new Map<string, number>()];
  for (const round of numbers(60)) {
    for (let left = 1 + random.below(60); left > 0; left--) {
      const address = at(random.below(500));
      if (random.chance(0.2)) {
        driver.control({ kind: "delete", actor: address });
        driver.settle();
        counts.delete(address);
        continue;
      }
      counts.set(address, (counts.get(address) ?? 0) + 1);
      expect(driver.ask(address, "count 1")?.text).toBe(String(counts.get(address)));
    }
    sleep(driver);
    if (round % 20 === 7) renew(driver, String(round), true);
    if (round % 20 === 13) driver.restart();
    expect(driver.state.sleepers.index.runs.length).toBeLessThan(12);
    expect(shareOf(driver).actors).toBe(counts.size);
  }
  expectSameAsLog(driver);
});

test("the disk use levels off when most actors wake again and again, and a few never do", () => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  const sizes = numbers(40).map((round) => {
    sendAll(
      driver,
      [at(`once-${round}`), ...numbers(30).map((i) => at(i))],
      `put key ${String(round).padEnd(10_000, "x")}`,
    );
    driver.checkpoint();
    return bytesOf(driver);
  });
  expect(Math.max(...sizes)).toBeLessThan(4_000_000);
  for (const round of numbers(40))
    expect(valueOf(driver, at(`once-${round}`), "key")).toBe(String(round).padEnd(10_000, "x"));
  expectSameAsLog(driver);
});

test("small packs are merged, so that a checkpoint lists few", () => {
  const driver = sleepyShard();
  for (const i of numbers(150)) {
    driver.ask(at(i), "count 1");
    sleep(driver);
  }
  expect(driver.trims.at(-1)!.checkpoint.blobs.length).toBeLessThan(90);
  expectSameAsLog(driver);
});

test("a steady stream of new actors wakes no sleepers", () => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  let awakeMax = 0;
  driver.onStep = () => (awakeMax = Math.max(awakeMax, driver.state.actors.size));
  for (const round of numbers(100)) {
    const addresses = numbers(10).map((i) => at(`${round}-${i}`));
    sendAll(driver, addresses, `put key ${"x".repeat(10_000)}`);
    driver.checkpoint();
  }
  expect(driver.state.sleepers.count).toBe(1000);
  expect(awakeMax).toBe(10);
});

test("the cache keeps nothing of index parts that a merge has replaced", () => {
  const driver = sleepyShard();
  const { index } = driver.state.sleepers;
  const parts = numbers(8).flatMap((i) => {
    driver.ask(at(i), "count 1");
    sleep(driver);
    return index.parts;
  });
  const replaced = parts.filter((part) => !index.parts.includes(part));
  expect(replaced).not.toEqual([]);
  // A cached footer would end the reading at once.
  for (const part of replaced) expect(index.cache.footer(part).next().done).toBe(false);
});

test("deleting an agent frees the blobs of its sleepers", () => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  sendAll(
    driver,
    numbers(2000).map((i) => at(i)),
    "count 1",
  );
  driver.unload();
  driver.checkpoint();
  driver.control({ kind: "remove", agent: AGENT });
  driver.settle();
  driver.checkpoint();
  expect(driver.blobs.size).toBe(1);
});

function withGroups(): ShardDriver {
  const driver = sleepyShard(
    [
      { name: "probe", wasm },
      { name: "other", wasm },
    ],
    { awakeActorBytesMax: 2 ** 30 },
  );
  for (const group of ["a", "b", "c"]) {
    sendAll(
      driver,
      numbers(50).map((i) => at(group + i)),
      `put key ${"x".repeat(5000)}`,
    );
    if (group === "b")
      for (const text of [`put key ${"secret".repeat(999)}`, "timer 1 999999999"])
        driver.ask(at("erased"), text);
    driver.checkpoint();
  }
  return driver;
}

test("an erasure replaces only the blobs that have held the actor", () => {
  const driver = withGroups();
  // Leaves older records of the actor, with other keys in the index.
  driver.ask(at("erased"), "timer 1 888888888");
  driver.checkpoint();
  const others = [...driver.blobs].filter(
    ([, blob]) => blob.includes("x".repeat(5000)) && !blob.includes("secret"),
  );
  expect([isStored(driver, "erased"), isStored(driver, "secret")]).toEqual([true, true]);
  driver.control({ kind: "delete", actor: at("erased") });
  driver.settle();
  // The list of deletions must survive a new owner.
  checkpointNow(driver);
  driver.restart();
  renew(driver, "flush", false);
  expect(isStored(driver, "erased", [indexHas])).toBe(false);
  renew(driver, "renew", true);
  expect(isStored(driver, "secret")).toBe(false);
  expect(others.filter(([sha256]) => driver.blobs.has(sha256)).length).toBeGreaterThanOrEqual(4);
  expect(shareOf(driver).actors).toBe(150);
  expectSameAsLog(driver);
});

test("packs are emptied slowly while memory is scarce", () => {
  const driver = withGroups();
  driver.control({ kind: "delete", actor: at("erased") });
  driver.settle();
  renew(driver, "flush", false);
  driver.handle({ kind: "relieve" });
  const query = { kind: "renew", partition: 0, name: "renew", replacesPacks: true } as const;
  for (let asks = 0; asks < 10; asks++) expect(driver.query(query)).toBeUndefined();
  driver.checkpoint();
  renew(driver, "renew", true);
  expect(isStored(driver, "secret")).toBe(false);
});

test("the pause in emptying packs does not delay a sleeper that has mail", () => {
  const driver = withGroups();
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  sendAll(driver, [at("c0")], "put mail read");
  driver.control({ kind: "delete", actor: at("erased") });
  driver.checkpoint();
  renew(driver, "flush", false);
  expect(driver.state.actors.size).toBe(0);
  driver.handle({ kind: "relieve" });
  const query = { kind: "renew", partition: 0, name: "renew", replacesPacks: true } as const;
  for (let asks = 0; asks < 10; asks++) expect(driver.query(query)).toBeUndefined();
  driver.control({ kind: "resume", agent: AGENT });
  driver.settle();
  expect(valueOf(driver, at("c0"), "mail")).toBe("read");
  driver.checkpoint();
  renew(driver, "renew", true);
  expect(isStored(driver, "secret")).toBe(false);
});

test("an erasure spares an actor that was created again, and ends", () => {
  const driver = withGroups();
  driver.control({ kind: "delete", actor: at("erased") });
  driver.settle();
  driver.ask(at("erased"), `put key ${"again".repeat(999)}`);
  driver.checkpoint();
  renew(driver, "flush", false);
  renew(driver, "renew", true);
  expect(isStored(driver, "secret")).toBe(false);
  expect(infoOf(driver, at("erased"))).toMatchObject({ turns: 1, timers: 0 });
  expectSameAsLog(driver);
});

test("an erasure of an agent removes its keys and values, and keeps those of other agents", () => {
  const driver = withGroups();
  const other = at("one", "default/other");
  for (const address of [other, at("erased")]) driver.ask(address, `put more ${"y".repeat(5000)}`);
  driver.checkpoint();
  driver.control({ kind: "remove", agent: AGENT });
  driver.settle();
  renew(driver, "flush", false);
  renew(driver, "renew", true);
  expect([isStored(driver, "erased"), isStored(driver, "secret")]).toEqual([false, false]);
  expect(valueOf(driver, other, "more")).toBe("y".repeat(5000));
});
