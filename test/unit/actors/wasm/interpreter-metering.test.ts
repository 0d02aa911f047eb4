import { describe, expect, test } from "vitest";
import { readQuickJs, patchQuickJs } from "../../../../src/actors/wasm/index.ts";
import { UNCOUNTED_DEPTH_MAX } from "../../../../src/actors/wasm/rewrite/bounds.ts";
import { tryRewriteModule } from "../../../../src/actors/wasm/rewrite/rewriter.ts";
import { LIMITS as USUAL, resultOf, startRewritten } from "../../../support/rewritten.ts";
import {
  call,
  type Code,
  i32,
  local,
  ModuleBuilder,
  OPS,
  VOID,
} from "../../../support/wasm-builder.ts";

const LIMITS = { ...USUAL, callDepthMax: 48 };
const FUEL = 1_000_000n;
const TRAP = { kind: "trap", message: "unreachable" };

/** Starts an interpreter whose functions take a number. Function 0 is exported, and the last one is the main loop. */
function interpreterOf(bodies: Code[], mainLoop: Code = []) {
  const builder = new ModuleBuilder();
  builder.memory(1);
  builder.table(1);
  const nothing = bodies.length;
  const manyCalls = Array.from({ length: 5 }, () => [...i32(0), ...call(nothing)]).flat();
  for (const [i, body] of [...bodies, [], [...manyCalls, ...mainLoop]].entries())
    builder.function({ params: ["i32"], body, ...(i === 0 && { exported: "f" }) });
  builder.elements(0, [0]);
  const options = { exports: ["f"], marksWrites: false };
  const running = startRewritten(tryRewriteModule(builder.build(), LIMITS, options).module!);
  running.begin(FUEL);
  return running;
}

const on = (callee: number) => [...local.get(0), ...call(callee)];
const ON_THROUGH_TABLE = [...local.get(0), ...i32(0), 0x11, 0, 0];
/** Calls a function with one less, unless the argument is 0. */
const down = (callee: number) => [
  ...[...local.get(0), 0x04, VOID],
  ...[...local.get(0), ...i32(1), ...OPS.sub, ...call(callee), 0x0b],
];

describe("the recursion of an interpreter", () => {
  test.each([
    ["of one function", [on(0)], []],
    ["of three functions", [on(1), on(2), on(0)], []],
    ["through the table", [on(1), ON_THROUGH_TABLE], []],
    ["through the main loop", [on(2)], on(0)],
    ["of the main loop", [on(2)], on(2)],
    ["from the main loop through the table", [on(2)], ON_THROUGH_TABLE],
  ])("ends at the call depth: %s", (_, bodies, mainLoop) => {
    const running = interpreterOf(bodies, mainLoop);
    expect(resultOf(() => running.call("f", 0))).toEqual(TRAP);
    expect(running.depth()).toBe(LIMITS.callDepthMax + 1);
  });

  test("uses fuel without a loop", () => {
    const running = interpreterOf([[...down(0), ...down(0)]]);
    expect(resultOf(() => running.call("f", 30))).toEqual(TRAP);
    expect(running.fuel()).toBeLessThan(0);
  });

  test("counts a long cycle several times, and gives the depth back", () => {
    const length = 4 * UNCOUNTED_DEPTH_MAX;
    const chain = Array.from({ length }, (_, i) => (i < length - 1 ? on(i + 1) : down(0)));
    const running = interpreterOf(chain);
    running.call("f", LIMITS.callDepthMax / 8);
    expect(running.depth()).toBe(0);
    expect(resultOf(() => running.call("f", LIMITS.callDepthMax / 3))).toEqual(TRAP);
  });
});

test("the patches of QuickJS give a valid module, and refuse any other code", () => {
  const patched = patchQuickJs(readQuickJs());
  expect(WebAssembly.validate(patched)).toBe(true);
  expect(() => patchQuickJs(patched)).toThrow("220 times, not 0");
});
