import { expect, test } from "vitest";
import { MemoryWatch } from "../../../../src/actors/pool/health/memory-watch.ts";
import { createLogger } from "../../../../src/base/log/log.ts";

const BYTES_MAX = 1000;

interface Watched {
  drop(bytes: number): void;
  use(bytes: number): { isFull: boolean; relieved: number };
  readonly collections: number;
  readonly trims: number;
  readonly changes: readonly boolean[];
  readonly warning: string | undefined;
}

function watched(): Watched {
  let usedBytes = 0;
  let collections = 0;
  let relieved = 0;
  let trims = 0;
  const changes: boolean[] = [];
  const log = createLogger({ level: "silent", format: "json" });
  const watch: MemoryWatch = new MemoryWatch({
    bytesMax: BYTES_MAX,
    log,
    usedBytes: () => usedBytes,
    relieve: () => {
      relieved++;
    },
    collectGarbage: () => {
      collections++;
    },
    trim: () => {
      trims++;
    },
    changed: () => {
      changes.push(watch.isNearlyFull);
    },
  });
  return {
    changes,
    drop: (bytes) => {
      watch.dropped(bytes);
    },
    get collections() {
      return collections;
    },
    get trims() {
      return trims;
    },
    get warning() {
      return watch.warning;
    },
    use: (bytes) => {
      usedBytes = bytes;
      relieved = 0;
      watch.check();
      return { isFull: watch.isFull, relieved };
    },
  };
}

test("asks for relief before memory is full, and refuses messages only when it is", () => {
  expect(watched().use(800)).toEqual({ isFull: false, relieved: 0 });
  expect(watched().use(920)).toEqual({ isFull: false, relieved: 1 });
  expect(watched().use(1000)).toEqual({ isFull: true, relieved: 1 });
});

test("takes messages again only when there is some space", () => {
  const watch = watched();
  watch.use(1010);
  expect(watch.use(980).isFull).toBe(true);
  expect(watch.use(940).isFull).toBe(false);
});

test("takes messages again when memory stays just below the limit", () => {
  const watch = watched();
  for (let i = 0; i < 30; i++) expect(watch.use(1010).isFull).toBe(true);
  const states = Array.from({ length: 30 }, () => watch.use(980).isFull);
  expect([states[0], states.at(-1)]).toEqual([true, false]);
});

test("memory is nearly full only if unloading does not help, and until it is no longer scarce", () => {
  const watch = watched();
  for (let i = 0; i < 100; i++) watch.use(i % 10 === 0 ? 800 : 990);
  watch.use(800);
  for (let i = 0; i < 100; i++) watch.use(i === 50 ? 990 : 920);
  expect(watch.changes).toEqual([]);
  for (let i = 0; i < 300; i++) watch.use(i % 5 === 0 ? 950 : 870);
  expect(watch.changes).toEqual([true]);
  watch.use(840);
  expect(watch.changes).toEqual([true, false]);
});

test("memory that stays just below 95 % ceases to be nearly full", () => {
  const watch = watched();
  for (let i = 0; i < 300; i++) watch.use(i < 30 ? 950 : 940);
  expect(watch.changes).toEqual([true, false]);
});

test("warns while memory is full or stays scarce, but not of a short peak", () => {
  const watch = watched();
  for (let i = 0; i < 100; i++) {
    watch.use(i % 10 === 0 ? 800 : 920);
    expect(watch.warning).toBeUndefined();
  }
  for (let i = 0; i < 30; i++) watch.use(920);
  expect(watch.warning).toMatch(/^memory is scarce/);
  watch.use(1000);
  expect(watch.warning).toMatch(/^memory is full/);
  watch.use(800);
  expect(watch.warning).toBeUndefined();
});

test("returns freed memory to the system after each relief", () => {
  const watch = watched();
  for (const bytes of [800, 800, 920]) watch.use(bytes);
  expect(watch.trims).toBe(0);
  for (const bytes of [920, 920]) watch.use(bytes);
  expect(watch.trims).toBe(1);
});

test("collects dropped buffers when half of the memory is used", () => {
  const watch = watched();
  watch.drop(10);
  watch.use(600);
  expect(watch.collections).toBe(0);
  watch.drop(90);
  watch.use(400);
  expect(watch.collections).toBe(0);
  watch.use(600);
  watch.use(600);
  expect(watch.collections).toBe(1);
});

test("leaves time for the collector between two calls for relief", () => {
  const watch = watched();
  const calls = Array.from({ length: 10 }, () => watch.use(1010).relieved);
  expect(calls[0]).toBe(1);
  expect(calls.reduce((sum, each) => sum + each)).toBe(2);
});
