/** Values of all kinds survive an upgrade, and what can't is named. */
import { beforeAll, describe, expect, test } from "vitest";
import type { LoadedModule } from "../../../src/actors/wasm/loaded-module.ts";
import { agent, build, changed, Running, shown, upgrade } from "./versions.ts";

/** For each case: the expression that makes `v`, and one that is true for it before and after the upgrade. */
const CARRIED: Record<string, readonly [string, string]> = {
  primitives: [
    `[undefined, null, NaN, -0, 1.5, -(2 ** 26), 2 ** 53, -(10n ** 30n), true, ""]`,
    `v.every((x, i) => Object.is(x, [undefined, null, NaN, -0, 1.5, -(2 ** 26), 2 ** 53, -(10n ** 30n), true, ""][i])) && 0 in v`,
  ],
  "halves of surrogate pairs": [
    `["\\ud83d", "\\ude00", "a\\udc00\\0\\ufeff", "😀".repeat(40001).slice(1)]`,
    `v[0] === "\\ud83d" && v[1] === "\\ude00" && v[2] === "a\\udc00\\0\\ufeff" && v[3] === "😀".repeat(40001).slice(1)`,
  ],
  "sparse arrays": [
    `[[1, , 3, ,], Object.assign([], { 4000000000: 1 }), /(?<a>b)/.exec("ab")]`,
    `!(1 in v[0]) && v[0].length === 4 && v[1].length === 4000000001 && v[2].index === 1 && v[2].groups.a === "b"`,
  ],
  "odd keys": [
    `[JSON.parse('{"__proto__":{"x":1},"#a":2}'), Object.assign(Object.create(null), { a: 1 }), { [Symbol.for("s")]: 1, [TAG]: 2 }, Object.defineProperty({}, "h", { value: 3 })]`,
    `Object.keys(v[0]).join() === "__proto__,#a" && v[0].x === undefined && !("toString" in v[1]) && v[2][Symbol.for("s")] + v[2][TAG] === 3 && v[3].h === 3 && Object.keys(v[3]).length === 0`,
  ],
  "shared objects and cycles": [
    `((a) => (a.self = a, a.map = new Map([[a, new Set([a])]]), [a, a]))({})`,
    `v[0] === v[1] && v[0].self === v[0] && v[0].map.get(v[0]).has(v[0])`,
  ],
  "a long linked list": [
    `Array.from({ length: 3000 }).reduce((next, _, i) => ({ i, next }), null)`,
    `(() => { let n = 0; for (let at = v; at; at = at.next) if (at.i === 2999 - n) n++; return n === 3000; })()`,
  ],
  "dates, patterns and URLs": [
    `[new Date(5), new Date(NaN), /a+/gi, new URL("http://a.test/b?c=d"), new URLSearchParams("a=1&a=2"), new Headers({ a: "b" })]`,
    `+v[0] === 5 && isNaN(v[1]) && String(v[2]) === "/a+/gi" && v[3].searchParams.get("c") === "d" && v[4].getAll("a").length === 2 && v[5].get("a") === "b"`,
  ],
  "files, blobs and forms": [
    `((file, form) => (form.append("a", "1"), form.append("a", file), [file, new Blob([Uint8Array.of(0, 255)], { type: "x/y" }), form]))(new File(["é"], "請.txt", { type: "text/plain", lastModified: 5 }), new FormData())`,
    `Promise.all([v[0].text(), v[1].bytes()]).then((all) => v[0] instanceof File && [all, v[0].name, v[0].type, v[0].lastModified, v[1].type].join() === "é,0,255,請.txt,text/plain,5,x/y" && v[2].get("a") === "1" && v[2].getAll("a")[1] === v[0])`,
  ],
  "views of one buffer": [
    `((b) => [new Float64Array(b, 8, 1).fill(0.5), new DataView(b), new BigInt64Array([-1n]), POOL.subarray(1).fill(7)])(new ArrayBuffer(16))`,
    `v[0].buffer === v[1].buffer && v[1].getFloat64(8, true) === 0.5 && v[2][0] === -1n && v[3].buffer === POOL.buffer && POOL.join() === "0,7,7"`,
  ],
  "a Buffer": [`Buffer.from("abc")`, `Buffer.isBuffer(v) && v.toString("hex") === "616263"`],
  errors: [
    `[new RangeError("r", { cause: 1 }), new Refusal("no"), new TerminalError("t")]`,
    `v[0] instanceof RangeError && v[0].cause === 1 && Object.keys(v[0]).length === 0 && v[0].stack.includes("agent.js") && v[1] instanceof Refusal && v[1].message === "no" && v[1].code === 7 && v[2] instanceof TerminalError`,
  ],
  "subclasses of Map and Array": [
    `[new Tally().count("a"), Stack.of(1, 2)]`,
    `v[0].count("a").get("a") === v[0].total && v[0].total > 1 && v[1].top === 2 && Array.isArray(v[1])`,
  ],
  "private members": [
    `new Savings({ owner: { name: "Ada" } }).add(5)`,
    `v.show() === "Ada 5 0.1" && (0, v.onTick)() === 5 && (0, v.bound)() === v.show() && made === 1`,
  ],
  "frozen objects": [
    `[Object.freeze({ a: [1] }), Object.seal([1])]`,
    `Object.isFrozen(v[0]) && !Object.isFrozen(v[0].a) && Object.isSealed(v[1])`,
  ],
  "functions and classes of the top level": [
    `[greet, Savings, TABLE.run, Savings.prototype.show, Number]`,
    `v[0] === greet && v[1] === Savings && v[2] === TABLE.run && v[3] === Savings.prototype.show && v[4] === Number`,
  ],
  "a message": [`message`, `v.text === "make a message" && v.sender === "default/other/two"`],
  "a settled promise": [`Promise.resolve([1])`, `v.then((x) => x[0] === 1)`],
};

/** The expression, the loss in the export of the runtime, and the loss if the host carries it. */
const LOST: Record<string, readonly [string, string, string?]> = {
  closure: [
    `{ on: [() => message] }`,
    "v.on[0] is a function that was made while a message was handled",
  ],
  promise: [
    `new Map([["a", new Promise(() => {})]])`,
    `v.get("a") is a promise that is not settled`,
    `v.get("a") is a promise that is not settled`,
  ],
  stream: [`{ socket: new ReadableStream() }`, "v.socket is an object of the class ReadableStream"],
  generator: [`(function* () {})()`, "v is an object of the class Generator", "v is a generator"],
  getter: [`[{ get a() { return 1; } }]`, "v[0] is an object with a getter or setter"],
  proxy: [`[new Proxy({}, { get: () => 1 })]`, "v[0] is a proxy"],
  "inner class": [
    `new (class Inner {})()`,
    "v is an object of the class Inner, which is not declared at the top level",
  ],
  "file in a form": [
    `((form) => (form.append("a", new (class Upload extends File {})([], "a")), form))(new FormData())`,
    "v is an object of the class Upload",
  ],
  "closure in a promise": [`Promise.resolve({ f() {} })`, "v[0].f is a function"],
};

const cases = (table: typeof LOST, column: number): string =>
  Object.entries(table)
    .map(([name, row]) => `case ${JSON.stringify(name)}: return ${row[column]!};`)
    .join("\n");

const SOURCE = `
import { TerminalError } from "caxton";
const TAG = Symbol("tag"), POOL = new Uint8Array(3), TABLE = { run() {} };
let v, made = 0;
function greet() {}
class Refusal extends Error { #code = 7; get code() { return this.#code; } }
class Tally extends Map { #total = 0; count(k) { this.#total++; return this.set(k, (this.get(k) ?? 0) + 1); } get total() { return this.#total; } }
class Stack extends Array { get top() { return this.at(-1); } }
class Account {
  #value = 0; #owner; id = ++made;
  onTick = () => this.#value;
  constructor({ owner: { name } }, extra = fail()) { this.#owner = name; }
  #text() { return this.#owner + " " + this.#value; }
  add(n) { this.#value += n; return this; }
  show() { return this.#text(); }
}
class Savings extends Account {
  #value;
  constructor(options) { super(options, 1); this.#value = 0.1; this.bound = this.show.bind(this); }
  show() { return super.show() + " " + this.#value; }
}
function make(name, message) { switch (name) { ${cases(CARRIED, 0)} ${cases(LOST, 0)} } }
function check(name) { switch (name) { ${cases(CARRIED, 1)} } }
export async function onMessage(message) {
  if (message.text.startsWith("make ")) v = make(message.text.slice(5), message);
  else return String(await check(message.text));
}`;

let code: LoadedModule;
beforeAll(async () => {
  code = await build(SOURCE);
});

function upgraded(name: string, kind: "host" | "variables"): Running {
  const actor = new Running(code);
  actor.ask(`make ${name}`);
  return actor.upgrade(code, { kind });
}

describe.each(["host", "variables"] as const)("an upgrade by %s", (kind) => {
  test.each(Object.keys(CARRIED))("carries %s, also a second time", (name) => {
    const actor = upgraded(name, kind);
    expect(actor.report).toMatchObject({ lost: [], notes: [], added: [], gone: [] });
    expect(actor.upgrade(code).ask(name)).toBe("true");
    expect(actor.ask(name)).toBe("true");
  });

  test.each(Object.keys(LOST))("carries a %s, or names it by its path", (name) => {
    const text = LOST[name]![kind === "host" ? 2 : 1];
    const detail = expect.stringContaining(text ?? "") as string;
    const lost = text === undefined ? [] : [{ name: "v", reason: "value", detail }];
    expect(upgraded(name, kind).report!.lost).toEqual(lost);
  });
});

test("an upgrade keeps a changed form of the top level, and takes the new code's blob", async () => {
  const version = (text: string): string =>
    agent(
      `const form = new FormData(), blob = new Blob(["${text}"]);`,
      `form.append("f", new File(["abc"], "a"));`,
      `[await form.get("f").text(), await blob.text()]`,
    );
  const actor = await upgrade(await changed(version("old")), version("new"));
  expect(actor.report).toMatchObject({ kept: ["form"], lost: [], notes: [] });
  expect(shown(actor)).toEqual(["abc", "new"]);
});

describe("a migration", () => {
  let actor: Running;
  beforeAll(async () => {
    const change = `file = new File(["abc"], "a.txt"); held = { ids: [1].values() };`;
    actor = await changed(agent("let file, held;", change, "0"));
  });

  function migrated(body: string): Promise<Running> {
    const run = `run(v) { ${body}; delete v.file; delete v.held; }`;
    const topLevel = `let stored; export const migrations = [{ name: "m", ${run} }];`;
    return upgrade(actor, agent(topLevel, "", "stored"));
  }

  test("reads a file, and deletes what was not carried", async () => {
    const next = await migrated(
      "if (v.file instanceof File) v.stored = [v.file.name, v.file.size]",
    );
    expect([shown(next), next.report!.lost]).toEqual([["a.txt", 3], []]);
  });

  test.each([
    [
      "v.stored = v.file.size",
      /reads .*: file is an object of the class File, which the new code lacks/,
    ],
    ["v.stored = { ...v.held.ids }", /reads .*: held.ids is an iterator/],
    ["try { v.stored = JSON.stringify(v.held) } catch {}", /held.ids/],
  ])("fails if it reads what was not carried: %s", async (body, reason) => {
    await expect(migrated(body)).rejects.toThrow(reason);
  });

  test("that only moves what was not carried still has it named", async () => {
    expect((await migrated("v.stored = [v.held.ids]")).report!.lost).toMatchObject([
      { detail: "held.ids is an iterator" },
    ]);
  });
});

test("registered symbols are keys and values of first objects that handlers change", async () => {
  const version = (more: string) =>
    agent(
      `const [a, b] = [Symbol.for("a"), Symbol.for("b")], o = { [a]: 0, [b]: 0 }, map = new Map([[a, b], [b, a]]); let copy = { n: 0${more} };`,
      "o[a]++; delete o[b]; map.delete(a); map.set(a, a); copy = { n: 1 }",
      "[o[a], b in o, [...map].flat().map(Symbol.keyFor), copy[a] === b]",
    );
  const next = await upgrade(await changed(version("")), version(", [a]: b"));
  expect([next.report!.lost, shown(next)]).toEqual([[], [1, false, ["b", "a", "a", "a"], true]]);
});
