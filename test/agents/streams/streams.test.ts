/** The streams of an agent behave like those of Node.js, work for the right handlers, and survive upgrades. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { LoadedModule } from "../../../src/actors/wasm/loaded-module.ts";
import {
  indexOf,
  HOST_FUNCTION_NAMES,
} from "../../../src/actors/wasm/quickjs/host-function-names.ts";
import { quickJsAdapter } from "../../../src/actors/wasm/quickjs/quickjs-adapter.ts";
import { Solo } from "../solo.ts";
import { build, Running } from "../variables/versions.ts";
import { NAMES, run } from "./cases.ts";

/** The steps that the handlers a, b and c run, and the handlers for which the callbacks of the streams then work. */
const OWNERS: Record<string, readonly [steps: readonly string[], seen: string]> = {
  "a pull works for the reader, and the first one for the creator": [
    [`v = new ReadableStream({ pull(c) { note("pull"); c.enqueue(1); } }).getReader()`, `v.read()`],
    "pull a, pull b",
  ],
  "a transformer works for the supplier of a chunk, and a pipe's reads and end for its starter": [
    [
      `new ReadableStream({ start: (c) => (v = c), pull: () => note("pull") }, { highWaterMark: 0 })
        .pipeThrough(new TransformStream({ transform: (x, c) => (note("transform"), c.enqueue(x)), flush: () => note("flush") }))
        .pipeTo(new WritableStream({ write: () => note("write") }))`,
      `v.enqueue(1)`,
      `v.close()`,
    ],
    "pull a, transform b, write b, pull a, flush a",
  ],
  "a chunk that waits for a reader is transformed for its writer": [
    [
      `v = new TransformStream({ transform: () => note("transform") })`,
      `v.writable.getWriter().write(1)`,
      `v.readable.getReader().read()`,
    ],
    "transform b",
  ],
  "a pull that another handler ends is repeated for its own": [
    [
      `new ReadableStream({ pull: (c) => (note("pull"), new Promise((end) => (v = () => end(c.enqueue(1))))) }, { highWaterMark: 2 })`,
      `v()`,
    ],
    "pull a, pull a",
  ],
  "a body is read for the handler that waits for its text": [
    [
      `new Response(new ReadableStream({ start: (c) => (v = c), pull: () => note("pull") }, { highWaterMark: 0 })).text()`,
      `v.enqueue(new Uint8Array(1))`,
    ],
    "pull a, pull a",
  ],
};

/** The step before an upgrade, the step after it, and the result of the latter. */
const CARRIED: Record<string, readonly [string, string, unknown]> = {
  "a reader with a source": [
    `v = ((n) => new ReadableStream({ pull: (c) => c.enqueue(n++) }))(5).getReader()`,
    `v.read().then(() => v.read())`,
    { value: 6, done: false },
  ],
  "a writer": [
    `v = new WritableStream({ write: (x) => seen.push(x) }).getWriter()`,
    `v.write(1).then(() => seen)`,
    [1],
  ],
  "an idle pipe": [
    `v = {}, v.out = new ReadableStream({ start: (c) => (v.in = c) }).pipeThrough(new TransformStream())`,
    `v.in.enqueue(1), v.in.close(), Array.fromAsync(v.out)`,
    [1],
  ],
  "the body of a response": [`v = new Response("ab"), v.body`, `v.text()`, "ab"],
  "a stream of the top level": [
    `top.in.enqueue(1)`,
    `top.in.close(), Array.fromAsync(top.out)`,
    [1],
  ],
};

const STEPS = [
  ...Object.values(OWNERS).flatMap(([steps]) => steps),
  ...Object.values(CARRIED).flatMap(([before, after]) => [before, after]),
];

const INDEX = `
  import { idle, run } from "./cases.ts";
  let v;
  const seen = [], top = {};
  top.out = new ReadableStream({ start: (c) => (top.in = c) });
  const note = (place) => void seen.push(place + " " + __caxton.chain.owner.message.json().handler);
  const steps = [${STEPS.map((step) => `() => (${step})`).join()}];
  export async function onMessage(message) {
    const { name, step, waits } = message.json();
    if (name !== undefined) return run(name);
    const result = steps[step]();
    await idle();
    return JSON.stringify(waits ? await result : seen.join(", "));
  }`;

let code: LoadedModule;
beforeAll(async () => {
  const cases = readFileSync(join(import.meta.dirname, "cases.ts"), "utf8");
  code = await build({ "index.ts": INDEX, "cases.ts": cases });
});

const take = (actor: Running, step: string, more: object = {}): unknown =>
  JSON.parse(actor.ask(JSON.stringify({ step: STEPS.indexOf(step), ...more })));

test.each(NAMES)("%s", async (name) => {
  const observed = new Running(code).ask(JSON.stringify({ name }));
  expect(JSON.parse(observed)).toEqual(JSON.parse(await run(name)));
});

test.each(Object.entries(OWNERS))("%s", (_, [steps, seen]) => {
  const actor = new Running(code);
  const results = steps.map((step, i) => take(actor, step, { handler: "abc"[i] }));
  expect(results.at(-1)).toBe(seen);
});

test.each(Object.entries(CARRIED))("an upgrade carries %s", (_, [before, after, result]) => {
  const actor = new Running(code);
  take(actor, before);
  const upgraded = actor.upgrade(code);
  expect(upgraded.report!.lost).toEqual([]);
  expect(take(upgraded, after, { waits: true })).toEqual(result);
});

test("a program that carries its variables itself takes an unused writer and reader of the top level", async () => {
  const opened = await build(`
    const writer = new WritableStream().getWriter(), reader = new ReadableStream().getReader();
    export const onMessage = (m) => void (m.text === "use" && (writer.close(), reader.cancel()));`);
  const lostAfter = (text: string): string[] => {
    const actor = new Running(opened);
    actor.ask(text);
    return actor.upgrade(opened, { kind: "variables" }).report!.lost.map(({ name }) => name);
  };
  expect(lostAfter("")).toEqual([]);
  expect(lostAfter("use")).toEqual(["writer", "reader"]);
});

test.each([
  ["", true],
  ["limits: { sentBytesMax: 0 }", false],
])(
  "asks for the state of a promise only if no node of cluster version 2 can run the revision: {%s}",
  (spec, isAsked) => {
    const called = new Set<unknown>();
    const { imports } = quickJsAdapter;
    const spy = vi.spyOn(quickJsAdapter, "imports").mockImplementation((turn) => {
      const all = imports(turn);
      const call = all.env.host_call;
      all.env.host_call = (...args) => {
        called.add(HOST_FUNCTION_NAMES[indexOf(turn.memory.bytes[args[0]]!)]);
        return call(...args);
      };
      return all;
    });
    onTestFinished(() => spy.mockRestore());
    const name = "runs a transformer again only when its promise has resolved";
    new Solo(code, { spec }).deliver({ content: JSON.stringify({ name }) });
    expect(called.has("promiseState")).toBe(isAsked);
  },
);
