import { expect, test, vi } from "vitest";
import { ResultSpace } from "../../../src/api/grpc/result-space.ts";
import type { LiveConfig } from "../../../src/base/config/live-config.ts";

function setUp() {
  const space = new ResultSpace({ current: { limits: { receivingBytesMax: 100 } } } as LiveConfig);
  const holder = () => ({ spaceFreed: vi.fn() });
  return { space, first: holder(), second: holder(), third: holder() };
}

test("all results but the oldest wait while the space is full", () => {
  const { space, first, second, third } = setUp();
  space.add(first, 10);
  space.add(second, 89);
  expect(space.mustWait(second)).toBe(false);
  space.add(second, 1);
  expect([first, second, third].map((each) => space.mustWait(each))).toEqual([false, true, false]);
  space.free(first);
  expect(second.spaceFreed).toHaveBeenCalledOnce();
  expect(space.mustWait(second)).toBe(false);
});

test("refuses a further result at twice the limit, unless no other result waits", () => {
  const { space, first, second, third } = setUp();
  space.add(first, 200);
  space.add(second, 1);
  expect(space.isAwaited(first)).toBe(true);
  expect(() => space.add(third, 1)).toThrow("Too many results");
  space.add(first, 1);
});
