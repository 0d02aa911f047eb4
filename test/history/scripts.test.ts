/** Expressions and variables of agents in TypeScript, and expressions beside compiled agents, in real instances. */
import { beforeAll, describe, expect, test } from "vitest";
import { deployCommitted } from "../agents/probes.ts";
import { Solo } from "../agents/solo.ts";
import { build, Running } from "../agents/variables/versions.ts";
import { SoloScripts } from "../support/solo-scripts.ts";

const FILES = {
  "index.ts": `import { add as addA, limit } from "./a.ts";
import { add as addB } from "./b.ts";
class Cart {
  static made = 0;
  #code = "x1";
  items: number[] = [];
  constructor() { Cart.made++; }
  get total() { return this.items.reduce((sum, one) => sum + one, 0); }
  toJSON() { throw new Error("toJSON ran " + this.#code); }
}
const cart = new Cart();
const traps = { get loops() { for (;;); } };
let plan = "free", shared = "entry", kept: any, waiting: unknown, filler: unknown[] = [];
function broken() {
  throw new TypeError("broken on purpose");
}
export async function onMessage(message, ctx) {
  if (message.text === "fill") try { for (;;) filler = [filler, new Uint8Array(1000)]; } catch { for (let i = 0; i < 20; i++) filler = filler[0] as unknown[]; return; }
  if (message.text === "wait") return await (waiting = ctx.ask("default/other/a", "hello"));
  if (message.text === "never") return [broken, traps, shared, limit, kept, fetch, console];
  kept = ctx;
  plan = message.text;
  cart.items.push(5);
  ctx.state.put("profile", { name: "é" });
  return String(addA() + addB() + cart.total);
}`,
  "a.ts": `export const limit = { most: 3 }; let count = 0, shared = 1; export const add = () => (count += shared++);`,
  "b.ts": `let count = 100; export const add = () => ++count;`,
};

let code: Awaited<ReturnType<typeof build>>;
beforeAll(async () => void (code = await build(FILES)));

function shop(sets: string[] = [], facts = {}) {
  const actor = new Running(code);
  actor.ask("pro");
  return { actor, scripts: new SoloScripts(() => actor.solo, facts, sets) };
}

describe("an expression in JavaScript", () => {
  test("sees variables, functions and classes of all files by the author's names", async () => {
    const { scripts } = shop();
    expect(await scripts.value("[cart.total, limit.most, cart instanceof Cart, shared];")).toEqual([
      5,
      3,
      true,
      "entry",
    ]);
    expect(await scripts.result('plan === "pro"')).toEqual({
      kind: "value",
      json: "true",
      isTruthy: true,
      isCut: false,
    });
    expect(await scripts.result("cart.total - 5 // nothing")).toMatchObject({
      json: "0",
      isTruthy: false,
    });
    expect(
      await scripts.value('[this.variables["a.ts:count"], this.variables["b.ts:count"]]'),
    ).toEqual([1, 101]);
    expect(await scripts.failure("count")).toContain(
      'write this.variables["a.ts:count"] or this.variables["b.ts:count"]',
    );
  });

  test("sees the key-value state, the address and the time", async () => {
    const { scripts } = shop();
    const expression =
      '[this.key, this.address, this.state.list(), this.state.getJson("profile").name, Date.now()]';
    expect(await scripts.value(expression)).toEqual([
      "one",
      "default/solo/one",
      ["profile"],
      "é",
      1_700_000_000_000,
    ]);
  });

  test("shows values that JSON lacks", async () => {
    const { scripts } = shop();
    const forms: Record<string, unknown> = {
      "new Map([[1, new Set(['a'])]])": { $map: [[1, { $set: ["a"] }]] },
      "[2n ** 64n, undefined, NaN, -1 / 0]": [
        { $bigint: "18446744073709551616" },
        { $undefined: true },
        { $number: "NaN" },
        { $number: "-Infinity" },
      ],
      "[Uint8Array.of(1, 255), Float64Array.of(0.5)]": [
        { $bytes: "01ff" },
        { $class: "Float64Array", $items: [0.5] },
      ],
      "[new Date(0), new Date(NaN), /a/g]": [
        { $date: "1970-01-01T00:00:00.000Z" },
        { $date: null },
        { $regexp: "/a/g" },
      ],
      "new URL('https://example.org/a')": { $class: "URL", value: "https://example.org/a" },
      "((o) => ((o.list = [o]), o))({})": { list: [{ $cycle: 2 }] },
      'this.variables["b.ts:add"]': { $function: "add" },
      "[limit, limit]": [{ most: 3 }, { most: 3 }],
      "(async () => await 1)()": { $promise: "fulfilled", value: 1 },
      "[broken, Symbol('s'), new RangeError('no')]": [
        { $function: "broken" },
        { $symbol: "s" },
        { $error: "RangeError", message: "no" },
      ],
      "'\\ud800\\n😀'": "\ud800\n😀",
      "Object.create(Map.prototype)": { $unreadable: expect.any(String) },
    };
    for (const [expression, form] of Object.entries(forms))
      expect(await scripts.value(expression), expression).toEqual(form);
  });

  test("cuts long and deep values, and says so", async () => {
    const { scripts } = shop(["limits.scriptResultLengthMax=200"]);
    for (const expression of [
      "'\\n'.repeat(1e6)",
      "new Array(1e9)",
      "new Uint8Array(1e6)",
      "new Set(Array(1e4).keys())",
      "({ ['k'.repeat(1e5)]: 1 })",
      "Array(60).fill().reduce((inner) => [inner, inner], 0)",
    ]) {
      const json = expect.stringMatching(/^(?=.*"\$cut":\d+).{1,1000}$/);
      expect(await scripts.result(expression), expression).toMatchObject({ isCut: true, json });
    }
    expect(await scripts.value("'ab'.repeat(500)")).toEqual({ $text: "ab".repeat(100), $cut: 800 });
  });

  test("that fails gets a clear error, and the next one works", async () => {
    const { scripts } = shop([
      "limits.scriptFuelMax=300000000",
      "limits.scriptMemoryBytesMax=1048576",
    ]);
    const failures: Record<string, RegExp> = {
      "cart.": /^SCRIPT_INVALID: this is no expression in JavaScript: SyntaxError/,
      "": /^SCRIPT_INVALID/,
      ["1".repeat(10_001)]: /^SCRIPT_INVALID: an expression has at most 10000 characters/,
      missing: /^SCRIPT_FAILED: ReferenceError: missing is not defined$/,
      "broken()": /^SCRIPT_FAILED: TypeError: broken on purpose\n +at broken \(index.ts:15:/,
      "Promise.reject(new Error('no'))": /^SCRIPT_FAILED: Unhandled rejection: Error: no/,
      "plan = 'pro'": /^SCRIPT_FAILED: TypeError: an expression can't assign to plan/,
      "traps.loops": /^SCRIPT_LIMIT_EXCEEDED: .* 300000000 fuel \(limits.scriptFuelMax\)/,
      "(async () => { for (;;) await 0; })()": /^SCRIPT_LIMIT_EXCEEDED: .*scriptFuelMax/,
      "new ArrayBuffer(30e6)": /^SCRIPT_LIMIT_EXCEEDED: .*scriptMemoryBytesMax/,
      "((all) => { for (;;) all.push(new ArrayBuffer(1e5)); })([])":
        /^SCRIPT_LIMIT_EXCEEDED: .*scriptMemoryBytesMax/,
      "(function f() { return f() + 1; })()":
        /^SCRIPT_LIMIT_EXCEEDED: the script nests too many calls/,
      "(JSON.stringify = () => '{', [1])": /^SCRIPT_FAILED: the value can't be shown/,
    };
    for (const [expression, failure] of Object.entries(failures)) {
      expect(await scripts.failure(expression), expression).toMatch(failure);
      expect(await scripts.value("cart.total")).toBe(5);
    }
  });

  test("has no effects, and leaves the actor as it is", async () => {
    const { actor, scripts } = shop();
    const before = actor.solo.save();
    for (const effect of [
      "kept.send('default/other/a', 'x')",
      "kept.emit('topic', 'x')",
      "kept.state.put('profile', 'x')",
      "this.state.delete('profile')",
      "fetch('https://example.org')",
      "setTimeout(broken, 1)",
      "(async () => { await 0; try { kept.state.put('a', 'b'); } catch {} })()",
    ]) {
      expect(await scripts.failure(effect), effect).toMatch(
        /^SCRIPT_FAILED: an expression can't .*: it only reads$/,
      );
    }
    for (let i = 0; i < 2; i++)
      expect(await scripts.value("(console.log(1), cart.items.push(1))")).toBe(2);
    const after = actor.solo.save();
    expect(after.image.pages.equals(before.image.pages)).toBe(true);
    expect([after.image.globals, after.state]).toEqual([before.image.globals, before.state]);
  });

  test("works while a handler is open, and for a full memory between smaller ones", async () => {
    const [waiting, full] = [shop().actor, shop().actor];
    waiting.ask("wait");
    full.ask("fill");
    expect(full.solo.image().pages.length).toBeGreaterThan(250 * 65_536);
    let actor = waiting;
    const scripts = new SoloScripts(() => actor.solo);
    for (actor of [waiting, full, waiting]) {
      expect(await scripts.variables()).toMatchObject({ plan: "pro" });
      for (const bytes of [1e6, 1e6, 1e6, 60e6])
        expect(await scripts.value(`new Uint8Array(${bytes}).fill(1).length`)).toBe(bytes);
    }
    expect(await scripts.value("waiting")).toEqual({ $promise: "pending" });
  });

  test("asks for a new deployment if the runtime knows no variables", async () => {
    const { scripts } = shop([], { migrations: undefined });
    expect(await scripts.failure("1")).toMatch(/^SCRIPT_UNSUPPORTED/);
    await expect(scripts.list()).rejects.toMatchObject({ code: "SCRIPT_UNSUPPORTED" });
  });

  test("reads the key-value state of a compiled agent", async () => {
    const solo = new Solo(deployCommitted("test/agents/fixtures/echo/agent.wasm"));
    solo["actor"].state.set("plan", Buffer.from("pro"));
    const scripts = new SoloScripts(() => solo);
    expect(
      await scripts.value('[this.state.getText("plan"), this.state.get("none"), new Map()]'),
    ).toEqual(["pro", { $undefined: true }, { $map: [] }]);
    expect(await scripts.failure("plan")).toBe(
      "SCRIPT_FAILED: ReferenceError: plan is not defined",
    );
    expect(await scripts.list()).toEqual([]);
  });
});

describe("the variables of an agent in TypeScript", () => {
  test("are listed without running code of the author", async () => {
    const { kept, ...variables } = await shop().scripts.variables();
    expect(kept).toHaveProperty("$class");
    expect(variables).toEqual({
      limit: { most: 3 },
      "a.ts:count": 1,
      "a.ts:shared": 2,
      "b.ts:count": 101,
      "Cart.made": 1,
      cart: { $class: "Cart", "#code": "x1", items: [5] },
      traps: { loops: { $getter: true } },
      plan: "pro",
      "index.ts:shared": "entry",
      waiting: { $undefined: true },
      filler: [],
    });
  });

  test("show only the start of a package's object that the top level has made", async () => {
    const actor = new Running(
      await build({
        "index.ts": `import { Client } from "api"; const client = new Client(); export const onMessage = () => client.url;`,
        "node_modules/api/index.js": `export class Client { url = "u"; table = Array(1000).fill(0); }`,
      }),
    );
    const scripts = new SoloScripts(() => actor.solo);
    expect(await scripts.list()).toMatchObject([{ name: "client", isCut: true }]);
    expect(await scripts.result("client")).toMatchObject({ isCut: false });
  });

  test("share the length, so that a large one hides no other", async () => {
    const { actor, scripts } = shop(["limits.scriptResultLengthMax=20000"]);
    actor.ask("p".repeat(100_000));
    const variables = await scripts.list();
    expect(variables.filter(({ isCut }) => isCut).map(({ name }) => name)).toEqual([
      "plan",
      "kept",
    ]);
    const { length } = variables.map(({ json }) => json).join("");
    expect(length).toBeGreaterThan(10_000);
    expect(length).toBeLessThan(20_100);
  });
});
