/** The check of an upgrade finds what handlers have written and the new memory lacks, whichever code has carried it. */
import { hash } from "node:crypto";
import { beforeAll, describe, expect, test } from "vitest";
import { readQuickJs } from "../../../src/actors/wasm/quickjs/interpreter.ts";
import { HostTrap } from "../../../src/actors/wasm/host/turn-context.ts";
import type { LoadedModule } from "../../../src/actors/wasm/loaded-module.ts";
import { checked } from "./checked.ts";
import { damagedMemories, expectBoundedCheck } from "./damaged-memories.ts";
import { agent, build, changed, type Changes, type Files, Running, shown } from "./versions.ts";

const details = ({ report }: Running): unknown[] => report!.lost.map(({ detail }) => detail);
const names = ({ report }: Running): string[] => report!.lost.map(({ name }) => name);
/** The export of the runtime loses closures and merges by guesses, so it gives the check something to find. */
const exported = (actor: Running, code: LoadedModule, changes?: Changes): Running =>
  actor.upgrade(code, { kind: "variables", ...changes });
const upgrade = async (actor: Running, files: Files, changes?: Changes): Promise<Running> =>
  exported(actor, await build(files), changes);
const REPORT = { kept: [], added: [], gone: [], migrations: [], lost: [], notes: [] };

/** For each case: the first value of `v`, what a handler does, and what a faulty upgrade leaves instead. */
const FAULTS: Record<string, readonly [first: string, right: string, wrong: string]> = {
  number: ["0", "v = 0.1", "v = 0.2"],
  "negative zero": ["1", "v = -0", "v = 0"],
  "type of a number": ["0", "v = 1", "v = '1'"],
  "large integer": ["0", "v = 2n ** 70n", "v = -(2n ** 70n)"],
  null: ["0", "v = null", "v = undefined"],
  "long string": [
    "''",
    "for (const c of 'aéb€') v += c.repeat(9000)",
    "for (const c of 'aéc€') v += c.repeat(9000)",
  ],
  slice: [
    "''",
    "v = ('x'.repeat(9000) + 'ab').slice(9, -1)",
    "v = ('x'.repeat(9000) + 'ab').slice(10)",
  ],
  field: ["{ a: { b: 1 } }", "v.a.b = 2", ""],
  "deleted field": ["{ a: 1, b: 1 }", "delete v.a", ""],
  "deleted field of a copy": ["{ a: 1, b: 1 }", "v = { b: 1 }", "v = { a: 1, b: 1 }"],
  "further field": ["[]", "v.push({ a: 1 })", "v.push({ a: 1, b: 2 })"],
  "symbol as a key": ["{}", "v[Symbol.for('a')] = 1", "v[Symbol.for('b')] = 1"],
  "appended element": ["['a']", "v.push(1, 2)", "v.push(2)"],
  "removed element": ["['a', 'b']", "v.pop()", ""],
  "order of elements": ["['a', 'b']", "v.reverse()", ""],
  hole: ["0", "v = [1, , 2]", "v = [1, undefined, 2]"],
  "sparse array": ["0", "v = []; v[1e6] = 1", "v = []; v[1e6 + 1] = 1"],
  "row of a table": [
    "[{ id: 'a', n: 0 }, { id: 'b', n: 0 }]",
    "v[1].n++",
    "v[1].id = 'c'; v[1].n++",
  ],
  "row among similar ones": [
    "[1, 2].map((no) => ({ type: 'seat', no, by: 0 }))",
    "v[0].by = 7",
    "v.unshift({ ...v[0], no: 0, by: 7 })",
  ],
  "row among equal ones": ["[{ n: 0 }, { n: 0 }]", "v[0].n++", "v.unshift({ n: 1 })"],
  "function of a list": ["{ all: [() => 1, () => 2] }", "v.now = v.all[1]", "v.now = v.all[0]"],
  "row with a rank": [
    "['a', 'b'].map((text, rank) => ({ rank, text, n: 0 }))",
    "v[0].n++",
    "v[0].n++; v[0].text = 'b'; v[1].text = 'a'",
  ],
  "row that is a pair": [
    "[['a', { n: 0 }], ['b', { n: 0 }]]",
    "v[0][1].n++",
    "v.reverse()[0][1].n++",
  ],
  "row with its id in an object": [
    "['a', 'b'].map((id, rank) => ({ rank, user: { id }, n: 0 }))",
    "v[0].n++",
    "v[0].n++; v[0].user.id = 'b'; v[1].user.id = 'a'",
  ],
  "order of a map": ["new Map([[1, 0], [2, 0]])", "v.delete(1); v.set(1, 0)", ""],
  "object as a key": ["new Map()", "v.set({ a: 1 }, 1)", "v.set({ a: 2 }, 1)"],
  "member of a set": ["new Set()", "v.add(1)", "v.add('1')"],
  "entry of a WeakMap": ["[new WeakMap(), {}]", "v[0].set(v[1], 1)", ""],
  "shared object": ["0", "v = [{}]; v.push(v[0])", "v = [{}, {}]"],
  "reference to a first row": [
    "{ rows: [{ id: 'a' }] }",
    "v.open = v.rows[0]",
    "v.open = { id: 'a' }",
  ],
  "reference to a row of a replaced list": [
    "{ rows: [{ id: 'a' }] }",
    "v.rows = [...v.rows, 1]; v.open = v.rows[0]",
    "v.rows = [...v.rows, 1]; v.open = { id: 'a' }",
  ],
  "write in a row of a replaced list": [
    "[{ id: 'a', tags: [] }]",
    "v = [...v, 1]; v[0].tags.push(1)",
    "v = [...v, 1]",
  ],
  "separate objects": ["0", "v = [{}, {}]", "v = [{}]; v.push(v[0])"],
  class: ["0", "v = [new Box(1)]", "v = [new Other(1)]"],
  "private field": ["new Box(0)", "v.set(1)", ""],
  "static field": ["class { static #n = 0; static add() { this.#n++; } }", "v.add()", ""],
  closure: ["counter()", "v()", ""],
  "stored closure": ["0", "v = counter(); v()", "v = counter()"],
  "shared variable of closures": ["0", "v = pair()", "v = [pair()[0], pair()[1]]"],
  "closure in a field": ["new (class { next = counter(); })()", "v.next()", ""],
  "stored function": ["0", "v = counter", "v = pair"],
  "bound argument": ["0", "v = Math.max.bind(null, 1)", "v = Math.max.bind(null, 2)"],
  date: ["new Date(0)", "v.setTime(1)", ""],
  "flags of a pattern": ["0", "v = /a/g", "v = /a/i"],
  bytes: ["new Uint8Array(9)", "v[8] = 1", ""],
  view: ["0", "v = new Uint8Array(9).subarray(1)", "v = new Uint8Array(9).subarray(2)"],
  error: ["0", "v = new Error('a')", "v = new Error('b')"],
  proxy: ["new Proxy({ n: 0 }, {})", "v.n++", ""],
  promise: ["0", "v = Promise.resolve(1)", "v = Promise.reject(1); v.catch(() => {})"],
  generator: ["(function* () { for (let i = 0; ; ) yield i++; })()", "v.next()", ""],
  "running generator": [
    "((g) => (g.next(), g))((function* () { for (let i = 0; ; ) yield i++; })())",
    "v.next()",
    "",
  ],
  iterator: ["[1, 2].values()", "v.next()", ""],
  "iterator of an iterator": ["[1, 2].values().map(String)", "v.next()", ""],
  "counter with the name of a timer": [
    "(() => { let id = 0; return (job) => (job ? (job.id = setTimeout(job)) : ++id); })()",
    "v()",
    "",
  ],
  "cell of a grid": [
    "[0, 1, 2, 3].map((i) => ({ at: { x: i % 2, y: i >> 1 }, n: 0 }))",
    "v[0].n++",
    "v.reverse()[0].n++",
  ],
  headers: ["new Headers()", "v.append('a', '1')", "v.append('a', '2')"],
};

describe("an upgrade that has failed to carry", () => {
  const rows = Object.values(FAULTS);
  const source = `
    class Box { #n; constructor(n) { this.#n = n; } set(n) { this.#n = n; } }
    class Other extends Box {}
    function counter() { let n = 0; return () => ++n; }
    function pair() { let n = 0; return [() => n++, () => n]; }
    ${rows.map(([first], i) => `let v${i} = ${first};`).join("\n")}
    export function onMessage({ text }) { switch (text) {
      ${rows
        .flatMap(([, ...steps], i) =>
          steps.map(
            (step, side) => `case "${i} ${side}": ${step.replaceAll(/\bv\b/g, `v${i}`)}; break;`,
          ),
        )
        .join("\n")}
    } }`;
  let code: LoadedModule;
  beforeAll(async () => {
    code = await build(source);
  });

  test.each(Object.keys(FAULTS).map((name, i) => [name, i] as const))("a %s is refused", (_, i) => {
    const [old, right, wrong] = [0, 0, 1].map((side) => {
      const actor = new Running(code);
      actor.ask(`${i} ${side}`);
      return actor.solo;
    });
    const lost = checked(old!, wrong!, REPORT).lost.map((loss) => loss.name.split(".")[0]);
    expect(lost).toEqual([`v${i}`]);
    expect(checked(old!, right!, REPORT).lost).toEqual([]);
    expect(checked(old!, wrong!, REPORT, { drop: [`v${i}`] }).lost).toEqual([]);
  });

  test("ends for a damaged memory", () => {
    const actor = new Running(code);
    for (const i of rows.keys()) actor.ask(`${i} 0`);
    expectBoundedCheck(actor.solo, Number(process.env["FUZZ"] ?? 150));
  });

  test("ends with a report or a failure of the actor when the host carries a damaged memory", () => {
    const [actor, next] = [new Running(code), new Running(code)];
    for (const i of rows.keys()) actor.ask(`${i} 0`);
    let failures = 0;
    for (const bytes of damagedMemories(actor.solo, Number(process.env["FUZZ"] ?? 150))) {
      try {
        next.carry(actor, {}, bytes);
      } catch (error) {
        if (!(error instanceof HostTrap || error instanceof WebAssembly.RuntimeError)) throw error;
        failures++;
      }
    }
    expect(failures).toBeGreaterThan(0);
  });
});

describe("an edit is refused if it would change", () => {
  test.each([
    [
      "a record that has replaced the first one",
      `let v = { sum: 0, unit: "OLD" };`,
      `v = JSON.parse('{"sum":5,"unit":"OL' + 'D"}')`,
      "v.unit",
    ],
    ["a string that a handler has assigned", `let v = "OLD";`, `v = ["OL", "D"].join("")`, "v"],
    [
      "a stored row",
      `const T = { a: { price: "OLD" } }, v = [];`,
      "v.push({ item: T.a })",
      "v[0].item.price",
    ],
    ["a chosen row", `const T = [{ id: "a" }, { id: "OLD" }]; let v;`, "v = T[1]", "v.id"],
    ["a filtered list", `let v = ["a", "OLD", "b"];`, "v = v.slice(0, 2)", "v[1]"],
  ])("%s", async (_, top, change, path) => {
    const actor = await changed(agent(top, change, "0"));
    const after = await upgrade(actor, agent(top.replace("OLD", "NEW"), change, "0"));
    expect(details(after)).toEqual([expect.stringContaining(`${path} would`)]);
    expect(names(await upgrade(actor, agent(`${top} const more = 1;`, change, "more")))).toEqual(
      [],
    );
  });
});

describe("state that no variable shows", () => {
  const STORE =
    "exports.make = () => { let n = 0; return { add: () => ++n }; }; let ids = 0; exports.id = () => ++ids;";
  const files = (top: string, change: string, more: Files = {}): Files => ({
    "index.ts": agent(`import { id, make } from "store"; ${top}`, change, "0"),
    "node_modules/store/index.js": STORE,
    ...(more as object),
  });

  test("is named by the shortest path that drops it", async () => {
    const source = files("const all = { n: 0, store: make() };", "all.n++; all.store.add(); id();");
    const [actor, code] = [await changed(source), await build(source)];
    expect(exported(actor, code).report!.lost).toEqual([
      {
        name: "all.store",
        reason: "value",
        detail: "all.store.add.n is in a closure or a private field of the package store",
      },
      { name: "store", reason: "package", detail: "store/index.js:ids would get another value" },
    ]);
    expect(names(exported(actor, code, { drop: ["all.store"] }))).toEqual(["store"]);
    expect(names(exported(actor, code, { caches: ["store"] }))).toEqual([]);
    const without = await upgrade(actor, agent("const all = { n: 0, store: null };", "", "all.n"), {
      drop: ["all.store"],
      caches: ["store"],
    });
    expect(without.report!.lost).toEqual([]);
  });

  test("counts in a renamed variable, a later file, a rollback and beside a migration", async () => {
    const lazy = {
      "lazy.ts": `import { make } from "store"; export const late = make(), TEXT = "a";`,
    };
    const change = `store.add(); n++; (await import("./lazy.ts")).late.add();`;
    const actor = await changed(files("let n = 0; const store = make();", change, lazy));
    const edited = { "lazy.ts": lazy["lazy.ts"].replace('"a"', '"b"') };
    const next = (top: string): Files => files(`let n = 0; ${top}`, change, edited);
    const migration = `export const migrations = [{ name: "a", run(v) { v.n *= 2; v.store; } }];`;
    const lost = async (top: string, isRollback = false): Promise<unknown> =>
      (await upgrade(actor, next(top), { isRollback }))
        .report!.lost.map(({ name, reason }) => `${name} ${reason}`)
        .toSorted();
    expect(await lost(`const store = make(); ${migration}`)).toEqual(["late value", "store value"]);
    expect(await lost("const other = make();")).toEqual(["late value", "store gone"]);
    expect(await lost("", true)).toEqual(["late value", "store gone"]);
  });
});

test("a migration answers only for the variables that it uses", async () => {
  const version = (price: number, run: string): string =>
    agent(
      `const T = { price: ${price} }; let paid, n = 0; export const migrations = [${run}];`,
      "paid = T; n++;",
      "0",
    );
  const actor = await changed(version(1, ""));
  expect(names(await upgrade(actor, version(2, `{ name: "a", run: (v) => v.n++ }`)))).toEqual([
    "paid",
  ]);
  const keeping = `{ name: "a", run: (v) => (v.paid = { price: 1 }) }`;
  expect(names(await upgrade(actor, version(2, keeping)))).toEqual([]);
});

test("what exportState leaves out is lost, and what importState converts is not", async () => {
  const version = (other: string): string =>
    agent(
      `let sum = 0, ${other} = 0, timer; const all = { kept: 0, list: [] };
      export const exportState = () => sum;
      export const importState = (s) => { sum = [s]; all.kept = globalThis.a = "new"; };`,
      `sum++; ${other}++; all.kept++; all.list.push(1); all.added = 1; globalThis.a = globalThis.b = 1; ({}).${other} = setTimeout(() => {}, 9); timer = setTimeout(() => {}, 9);`,
      "0",
    );
  const [actor, code] = [await changed(version("owed")), await build(version("due"))];
  const drop = ["all", "globalThis.b", "owed"];
  expect(names(exported(actor, code, { kind: "hooks" })).toSorted()).toEqual(drop);
  expect(names(exported(actor, code, { kind: "hooks", drop }))).toEqual([]);
});

test("a new variable of importState answers only for those that exportState reads", async () => {
  const version = (sum: string, owed: string): string =>
    agent(
      `let ${sum} = 0, ${owed} = 0; const read = () => ${sum};
      export const exportState = () => read(), importState = (s) => void (${sum} = s);`,
      `${sum}++; ${owed}++`,
      "0",
    );
  const [actor, code] = [
    await changed(version("sum", "owed")),
    await build(version("total", "due")),
  ];
  expect(names(exported(actor, code, { kind: "hooks" }))).toEqual(["owed"]);
});

test.each([
  ["new Cart()", "v.list[0]"],
  ["/a/", "v.list[0]"],
  ["{ best: Infinity }", "v.list[0].best"],
])(
  "exportState does not change the type of %s, unless the manifest keeps it so",
  async (value, path) => {
    const source = agent(
      `class Cart { n = 1; } let v = {}; export const exportState = () => v; export const importState = (s) => void (v = s);`,
      `v.list = [${value}]; v.make = Cart.name;`,
      "0",
    );
    const [actor, code] = [await changed(source), await build(source)];
    expect(details(exported(actor, code, { kind: "hooks" }))).toEqual([
      `${path} would lose its type`,
    ]);
    expect(names(exported(actor, code, { kind: "hooks", keep: ["v"] }))).toEqual([]);
  },
);

test("an object of a package that starts anew is lost, also in a variable that a migration uses", async () => {
  const version = (list: string): Files => ({
    "index.ts": agent(
      `import { money } from "money"; const account = { sum: money(0), n: 0 }; export const migrations = [${list}];`,
      "account.sum = money(5);",
      "0",
    ),
    "node_modules/money/index.js":
      "export function money(n) { return new (class M { n = n; })(); }",
  });
  const migrated = await upgrade(
    await changed(version("")),
    version(`{ name: "a", run: (v) => v.account.n++ }`),
  );
  expect(names(migrated)).toEqual(["account.sum"]);
});

test.each([
  [
    "a formatter that is made on demand",
    "let f;",
    `(f ??= new Intl.NumberFormat("en")).format(1);`,
  ],
  ["a frozen first value", "let v = { a: 1 };", "Object.freeze(v);"],
  ["a large map", "const all = new Map();", "for (let i = 0; i < 50_000; i++) all.set(i, 0);"],
  [
    "many references to one string",
    `const s = "x".repeat(999), l = [];`,
    "for (let i = 0; i < 70_000; i++) l.push(s);",
  ],
])("%s is no loss", async (_, top, change) => {
  const source = agent(top, change, "0");
  const code = await build(source, 2048);
  const [actor, other] = [new Running(code), new Running(code)];
  actor.ask("go");
  if (!top.startsWith("let")) other.ask("go");
  expect(checked(actor.solo, other.solo, REPORT).lost).toEqual([]);
});

test("a top level that draws random numbers is compared with its own first state, also after an upgrade", async () => {
  const version = (unit: string): Files => ({
    "index.ts": agent(
      `import { salt } from "salt"; const id = Math.random().toString(36).repeat(Math.random() * 9); let v = { sum: 0, unit: "${unit}" };`,
      `v = { sum: 5, unit: "a" };`,
      "[id, v, salt.length]",
    ),
    "node_modules/salt/index.js": "export const salt = [Math.random()];",
  });
  const [a, b] = [await build(version("a")), await build(version("b"))];
  const actor = new Running(a);
  shown(actor);
  const again = exported(actor, a);
  expect([names(again), names(exported(again, b))]).toEqual([[], []]);
  again.ask("go");
  expect(details(exported(again, b))).toEqual(["v.unit would get another value"]);
});

// Deployed actors keep their interpreter. Before this hash changes, quickjs-layout.ts needs the layouts of both.
test("the interpreter is the one whose layout the host knows", () => {
  expect(hash("sha256", readQuickJs())).toBe(
    "d4c9375f2b1ca4dc95f72c8aa2982a7a9951ac8011490d79c6582df732b4bbd9",
  );
});
