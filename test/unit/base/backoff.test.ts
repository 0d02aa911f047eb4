import { expect, test } from "vitest";
import { backoff } from "../../../src/base/backoff.ts";

test("doubles the delay up to its maximum, however many retries there were", () => {
  expect([0, 1, 2, 3, 5000].map((retry) => backoff(retry, 20, 100))).toEqual([
    20, 40, 80, 100, 100,
  ]);
  expect(backoff(10, 1)).toBe(1024);
});
