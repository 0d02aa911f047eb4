import { expect, test } from "vitest";
import { EffectRing } from "../../../../src/actors/message/effects.ts";
import { BY_ADDRESS, nearestImport } from "../../../../src/actors/wasm/host/host-vectors.ts";
import { TurnContext } from "../../../../src/actors/wasm/host/turn-context.ts";
import { SeededRandom } from "../../../../src/base/random.ts";

const [COSINE, DOT, EUCLIDEAN] = [0, 1, 2];
const [RESULTS, QUERY, VECTORS] = [0, 8192, 16_384];
const MEMORY_BYTES = 65_536;

function hostWith(query: readonly number[], matrix: readonly number[], spend?: () => void) {
  const bytes = Buffer.from(new ArrayBuffer(MEMORY_BYTES)).fill(0xff, RESULTS, QUERY);
  new Float32Array(bytes.buffer, QUERY).set(query);
  new Float32Array(bytes.buffer, VECTORS).set(matrix);
  const turn = new TurnContext(new EffectRing(0), [], 0);
  turn.beginInitialisation({ bytes, spend, refresh: () => undefined });
  const nearest = nearestImport(turn);
  const search = (metric: number, k: number): number =>
    nearest(QUERY, query.length, VECTORS, matrix.length / query.length, metric, RESULTS, k);
  return { bytes, nearest, search };
}

// Logs of released versions are replayed with these results. They must never change.
test("writes the same bytes on every machine", () => {
  const { bytes, search } = hostWith(
    [1e8, 0.1, -1e8, 1e-40],
    [1e8, 0.7, 1e8, 1e38, 0.3, 0.2, 0.1, 0],
  );
  const written = [COSINE, DOT, EUCLIDEAN].map((metric) =>
    bytes.toString("hex", RESULTS, RESULTS + 16 * search(metric, 2)),
  );
  expect(written).toEqual([
    "967eb3ef9130d83f01000000000000005e4ffd25f088f0350000000000000000",
    "85610211d012734101000000000000000040be00da7a843f0000000000000000",
    "40183158d6dba041010000000000000000000020d3ced2470000000000000000",
  ]);
});

test("returns the best k, and the lower index first of equal scores", () => {
  const random = new SeededRandom(1);
  for (const k of [0, 1, 2, 7, 100, 299, 300, 400]) {
    const matrix = Array.from({ length: 300 }, () => Math.floor(random.nextFloat() * 20));
    const { bytes, search } = hostWith([1], matrix);
    const indexes = (metric: number): number[] =>
      Array.from({ length: search(metric, k) }, (_, rank) => bytes.readUInt32LE(16 * rank + 8));
    const bestBy = (cost: (x: number) => number): number[] =>
      [...matrix.keys()].sort((a, b) => cost(matrix[a]!) - cost(matrix[b]!)).slice(0, k);
    expect(indexes(DOT)).toEqual(bestBy((x) => -x));
    expect(indexes(EUCLIDEAN)).toEqual(bestBy((x) => Math.abs(x - 1)));
  }
});

test("names a vector that is not finite, and writes no NaN", () => {
  for (const metric of [COSINE, DOT, EUCLIDEAN]) {
    for (const bad of [NaN, Infinity, -Infinity]) {
      expect(hostWith([bad, 0], [0, 0]).search(metric, 1)).toBe(-1);
      const { bytes, search } = hostWith([0, 0], [3e38, 3e38, 1, bad]);
      expect(search(metric, 2)).toBe(-3);
      expect(bytes.subarray(RESULTS, QUERY).every((byte) => byte === 0xff)).toBe(true);
    }
  }
});

test("charges the fuel before it reads a vector", () => {
  const { search } = hostWith([NaN], Array<number>(100).fill(1), () => {
    throw new Error("no fuel");
  });
  expect(() => search(DOT, 1)).toThrow("no fuel");
});

test.each<[string, Parameters<ReturnType<typeof nearestImport>>]>([
  ["not a multiple of 4", [QUERY + 1, 1, VECTORS, 1, DOT, RESULTS, 1]],
  ["outside memory", [MEMORY_BYTES - 4, 2, VECTORS, 1, DOT, RESULTS, 1]],
  ["outside memory", [QUERY, 1024, VECTORS, 2 ** 20, DOT, RESULTS, 1]],
  ["outside memory", [QUERY, 1, VECTORS, 1, DOT + BY_ADDRESS, RESULTS, 1]],
  ["outside memory", [QUERY, 1, VECTORS, 1, DOT, MEMORY_BYTES - 8, 1]],
  ["at least one number", [QUERY, 0, VECTORS, 1, DOT, RESULTS, 1]],
  ["no metric 3", [QUERY, 1, VECTORS, 1, 3, RESULTS, 1]],
  ["at most 10000", [QUERY, 1, VECTORS, 1, DOT, RESULTS, -1]],
])("traps with '%s' for %j", (text, args) => {
  expect(() => hostWith([1], [1]).nearest(...args)).toThrow(text);
});
