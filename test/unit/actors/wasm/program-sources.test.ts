/** Programs share the index of their runtime, and each has its own for the author's bundle. */
import { expect, test } from "vitest";
import { sourcesOf } from "../../../../src/actors/wasm/upgrade/carry/source/sources.ts";
import { BUNDLE_MARK } from "../../../../src/base/bundling/bundling.ts";

const wrapped = (file: string, code: string) =>
  `(() => {\n  var helper;\n  // ${file}\n  ${code}\n})();\n`;
const runtime = (word: string) =>
  `var __caxton = ${wrapped("caxton:index.ts", `function greet() { return "${word}"; }`)}`;
const bundle = (word: string) => wrapped("index.ts", `function onMessage() { return "${word}"; }`);

function functionsIn(program: string) {
  const sources = sourcesOf(Buffer.from(program));
  return sources.top.map((one) => [one.file, sources.textOf(one)]);
}

test("finds the functions of each program, whichever runtimes it has seen before", () => {
  for (const [ofRuntime, own] of [
    ["größer 😀", "a"],
    ["größer 😀", "bb"],
    ["other", "a"],
  ] as const) {
    expect(functionsIn(runtime(ofRuntime) + BUNDLE_MARK + bundle(own))).toEqual([
      ["caxton:index.ts", `function greet() { return "${ofRuntime}"; }`],
      ["index.ts", `function onMessage() { return "${own}"; }`],
    ]);
  }
});

test("indexes a runtime once for two versions", () => {
  const [old, next] = ["a", "b"].map((own) =>
    sourcesOf(Buffer.from(runtime("same") + BUNDLE_MARK + bundle(own))),
  );
  expect(next!.top[0]).toBe(old!.top[0]);
});

test("reads a program of the first release, which has no mark before its bundle", () => {
  expect(functionsIn(bundle("a"))).toEqual([["index.ts", 'function onMessage() { return "a"; }']]);
});
