import { expect, test, vi } from "vitest";
import { ResultSpace } from "../../../src/api/grpc/result-space.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import { MIB } from "../../../src/base/quantities/units.ts";

function setUp() {
  const space = new ResultSpace(new LiveConfig({ sets: ["limits.receivingBytesMax=100Mi"] }));
  const holder = () => ({ spaceFreed: vi.fn() });
  return { space, first: holder(), second: holder(), third: holder() };
}

test("all results but the oldest wait while the space is full", () => {
  const { space, first, second, third } = setUp();
  space.add(first, 10 * MIB);
  space.add(second, 89 * MIB);
  expect(space.mustWait(second)).toBe(false);
  space.add(second, MIB);
  expect([first, second, third].map((each) => space.mustWait(each))).toEqual([false, true, false]);
  space.free(first);
  expect(second.spaceFreed).toHaveBeenCalledOnce();
  expect(space.mustWait(second)).toBe(false);
});

test("refuses a further result at twice the limit, unless no other result waits", () => {
  const { space, first, second, third } = setUp();
  space.add(first, 200 * MIB);
  space.add(second, MIB);
  expect(space.isAwaited(first)).toBe(true);
  expect(() => space.add(third, MIB)).toThrow("Too many results");
  space.add(first, MIB);
});
