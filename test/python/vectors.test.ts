import { expect, test } from "vitest";
import { collectPython } from "../../src/compile/languages/python.ts";
import { VECTORS_FEATURE } from "../../src/actors/wasm/host/vector-form.ts";
import { PythonActor } from "./guest.ts";

const PROGRAM = "from array import array\nfrom caxton import vectors as v\nrows = []\n";
const actor = new PythonActor(PROGRAM);

test.each([
  [
    "v.dot([1, 2], (3, 4)), v.cosine([1, 0], [-2, 0]), v.distance([1, 1], [4, 5])",
    "(11.0, -1.0, 5.0)",
  ],
  ["v.nearest([1], [[-1], array('f', [2]), array('d', [3])], 2)", "[(1, 1.0), (2, 1.0)]"],
  ["v.nearest([1, 0], array('f', [5, 0, 2, 0]), metric='euclidean')", "[(1, 1.0), (0, 4.0)]"],
  ["v.nearest([1], []), v.nearest([1], array('f')), ctx.config('x' * 40)", "([], [], None)"],
])("%s", (expression, expected) => {
  expect(actor.run(expression)).toBe(expected);
});

test.each([
  ["v.dot([1, 2], [1])", "ValueError: the second vector has 1 numbers, and the first vector 2"],
  ["v.dot([], [])", "ValueError: the first vector has no numbers"],
  ["v.nearest([1], [1, 2])", "TypeError: vector 0 must be an array('f') or a list of numbers"],
  ["v.nearest([0], [[1], [float('nan')]])", "ValueError: vector 1 has a NaN"],
  ["v.nearest([1, 2], array('f', [1]))", "ValueError: the matrix has 1 numbers"],
  ["v.nearest([1], [[1]], -1)", "ValueError: k is -1"],
  ["v.nearest([1], [[1]], metric='l1')", "ValueError: there is no metric 'l1'"],
])("%s raises", (expression, text) => {
  expect(() => actor.run(expression)).toThrow(text);
});

test("searches vectors that an upgrade has carried", () => {
  actor.run("rows.append(array('f', [2]))");
  expect(actor.upgrade(PROGRAM)).toMatchObject({ lost: [] });
  expect(actor.run("v.nearest([3], rows, metric='dot')")).toBe("[(0, 6.0)]");
});

test.each([
  ["from caxton import Context, vectors", true],
  ["from caxton import (\n  Context,\n  vectors,\n)", true],
  ["if True:\n  import os, caxton.vectors", true],
  ["from caxton.vectors import nearest", true],
  ["from caxton import Context  # no vectors\nvectors = []", false],
])("needs the host call after %j: %s", (imports, isNeeded) => {
  const files = new Map([["agent.py", `${imports}\ndef handle(message, ctx): pass\n`]]);
  const result = collectPython(files, Infinity);
  if (result.kind === "failed") throw new Error(result.findings[0]!.message);
  expect(result.exports.includes(VECTORS_FEATURE)).toBe(isNeeded);
  expect(Buffer.from(result.program).includes("caxton/vectors.py ")).toBe(isNeeded);
});
