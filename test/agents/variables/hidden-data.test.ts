/** Edits after which data arrives whole, but where the new code would not find it. */
import { expect, test } from "vitest";
import { upgraded } from "./edited-programs.ts";
import { agent, changed, rename, shown, upgrade } from "./versions.ts";

test("code that turns to a new variable with the name of one with data is refused, until a rename", async () => {
  const cart = "export const items = [], count = () => items.length;";
  const program = (file: string) => ({
    "index.ts": agent(
      `import { items } from "./${file}.ts"; import { count } from "./cart.ts"; import { size } from "./orders.ts";`,
      "items.push(1)",
      "[items, count(), size()]",
    ),
    "cart.ts": cart,
  });
  const actor = await changed({ ...program("cart"), "orders.ts": "export const size = () => 0;" });
  const orders = "export const items = [], size = () => items.length;";
  const next = { ...program("orders"), "orders.ts": orders };
  expect((await upgrade(actor, next)).report!.lost).toMatchObject([
    { detail: expect.stringContaining(`"cart.ts:items": "orders.ts:items"`) as string },
  ]);
  const results = [
    await upgrade(actor, next, { renames: [rename("cart.ts:items", "orders.ts:items")] }),
    await upgrade(actor, next, { keep: ["items"] }),
    await upgrade(actor, { ...program("cart"), "orders.ts": orders }),
  ];
  expect(results.map((one) => [one.report!.lost, shown(one)])).toEqual([
    [[], [[1], 0, 1]],
    [[], [[], 1, 0]],
    [[], [[1], 1, 0]],
  ]);
  const there = [rename("cart.ts:items", "orders.ts:items")];
  const renames = [rename("orders.ts:items", "cart.ts:items")];
  const back = results[0]!.upgrade(actor.code, { renames, isRollback: true });
  const again = await upgrade(back, next, { renames: there });
  expect([back, again].map((one) => [one.report!.lost, shown(one)])).toEqual([
    [[], [[1], 1, 0]],
    [[], [[1], 0, 1]],
  ]);
});

test("a Map with data does not get a class that may change its keys, until a migration", async () => {
  const top = `«|class Lower extends Map { get(key) { return super.get(key.toLowerCase()); } }»
    const names = new «Map|Lower»(), empty = new «Map|Lower»();`;
  const rest = [`names.set("Ada", 1)`, `[names.get("ADA"), empty]`] as const;
  expect((await upgraded([top, ...rest])).report!.lost).toMatchObject([
    { name: "names", reason: "value" },
  ]);
  const migration = `«|export const migrations = [{ name: "a", run(v) {
    v.names = new Lower([...v.names].map(([key, one]) => [key.toLowerCase(), one])); } }];»`;
  const actor = await upgraded([top + migration, ...rest]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [1, []]]);
});

test("a rollback returns a variable to its file only if that loses nothing", async () => {
  const list = "export const items = [];";
  const items = (file: string) => `(await import("./${file}.ts")).items`;
  const program = (files: string[], filled: string[]) => ({
    "index.ts": agent(
      "",
      filled.map((one) => `${items(one)}.push("${one}");`).join(""),
      `[${files.map(items).join()}]`,
    ),
    "cart.ts": list,
    "orders.ts": list,
  });
  const [both, one] = [["cart", "orders"], ["cart"]];
  const back = async (filled: string[], files: string[], to = "cart.ts:items") => {
    const actor = await changed(program(both, filled));
    shown(actor);
    const renames = [rename("orders.ts:items", to)];
    return shown(await upgrade(actor, program(files, []), { renames, isRollback: true }));
  };
  await expect(back(both, one)).rejects.toThrow("can't be undone");
  const chain = [rename("orders.ts:items", "a.ts:items"), rename("a.ts:items", "cart.ts:items")];
  const moved = await changed(program(both, ["orders"]));
  shown(moved);
  expect(
    shown(await upgrade(moved, program(one, []), { renames: chain, isRollback: true })),
  ).toEqual([["orders"]]);
  expect([await back(both, both), await back(["orders"], one, "items")]).toEqual([
    [["cart"], ["orders"]],
    [["orders"]],
  ]);
});

test("a rollback over a move and a rename finds the variable, or is refused", async () => {
  const program = (cart: string, orders: string, change = "") => ({
    "index.ts": agent(
      `import * as cart from "./cart.ts"; import * as orders from "./orders.ts";`,
      change,
      "[cart, orders]",
    ),
    "cart.ts": `export const ${cart};`,
    "orders.ts": `export const ${orders};`,
  });
  const renames = [rename("lines", "orders.ts:items"), rename("orders.ts:items", "cart.ts:items")];
  const back = async (cart: string, change: string) => {
    const actor = await changed(
      program(cart, "tax = 1, lines = []", `orders.lines.push(1); ${change}`),
    );
    return shown(
      await upgrade(actor, program("items = []", "tax = 1"), { renames, isRollback: true }),
    );
  };
  expect(await back("items = []", "")).toEqual([{ items: [1] }, { tax: 1 }]);
  await expect(back("items = []", "cart.items.push(2)")).rejects.toThrow(":items has data");
  await expect(back("lines = []", "")).rejects.toThrow(":lines has data");
});

test("a rename leads into a file that is imported late", async () => {
  const late = {
    "index.ts": agent("", "", `(await import("./cart.ts")).items`),
    "cart.ts": "export const items = [];",
  };
  const actor = await changed(agent("const lines = [];", "lines.push(1)", "lines"));
  for (const isRollback of [false, true]) {
    const next = await upgrade(actor, late, {
      renames: [rename("lines", "cart.ts:items")],
      isRollback,
    });
    expect([next.report!.lost, shown(next)]).toEqual([[], [1]]);
  }
});

test("a stored wrapper under a function's old name becomes that function in a rollback", async () => {
  const actor = await changed(
    agent(
      "const s = []; function g() { return 1; } function f() { return g(); }",
      "s.push(f)",
      "0",
    ),
  );
  const older = agent("const s = []; function f() { return 1; }", "", "[s[0] === f, s[0]()]");
  expect(
    shown(await upgrade(actor, older, { renames: [rename("g", "f")], isRollback: true })),
  ).toEqual([true, 1]);
});

test("a rollback does not take the name of a variable that an earlier one has put aside", async () => {
  const actor = await changed(agent("const b = [], x = [];", "b.push(1); x.push(2)", "[b, x]"));
  const back = await upgrade(actor, agent("const b = [];", "", "b"), { isRollback: true });
  await expect(
    upgrade(back, agent("const x = [];", "", "x"), {
      renames: [rename("b", "x")],
      isRollback: true,
    }),
  ).rejects.toThrow("can't be undone");
});

test("an unwritten variable with an equal value does not stand in for a renamed one", async () => {
  const actor = await changed(
    agent("let active = true, on = false;", "active = false", "[active, on]"),
  );
  await expect(
    upgrade(actor, agent("let on = true;", "", "on"), {
      renames: [rename("active", "on")],
      isRollback: true,
    }),
  ).rejects.toThrow("can't be undone");
});

test("a variable that comes back takes the edits of its unwritten parts, and keeps assigned ones", async () => {
  const version = (n: number) =>
    agent(
      `const policy = { limit: ${n}, chosen: ${n}, fixed: { max: ${n} }, inner: { used: 0, max: ${n} }, picks: { deep: { one: ${n} }, other: ${n} } };`,
      "policy.chosen = policy.picks.deep.one = 500; policy.inner.used++",
      "policy",
    );
  let actor = await upgrade(await changed(version(500)), agent("", "", "0"), { isRollback: true });
  actor = await upgrade(actor, agent("", "", "1"));
  for (const n of [500, 600, 700]) {
    actor = await upgrade(actor, version(n));
    expect([actor.report!.lost, shown(actor)]).toEqual([
      [],
      {
        limit: n,
        chosen: 500,
        fixed: { max: n },
        inner: { used: 1, max: n },
        picks: { deep: { one: 500 }, other: n },
      },
    ]);
  }
});

test("an object that comes back stays the one that its closures have", async () => {
  const makers = `export function make() { const own = { n: 0, add: () => own.n++ }; return own; }
    export function wrap() { const inner = { n: 0 }; return { inner, add: () => inner.n++ }; }
    export class Counter { n = 0; add = () => this.n++; }`;
  const version = agent(
    `${makers} const a = make(), b = wrap(), c = new Counter();`,
    "a.add(); b.add(); c.add()",
    "[a.n, b.inner.n, c.n]",
  );
  const back = await upgrade(await changed(version), agent(makers, "", "[make, wrap, Counter]"), {
    isRollback: true,
  });
  const again = await upgrade(back, version);
  expect([back.report!.lost, again.report!.lost]).toEqual([[], []]);
  expect(shown(again, "go")).toEqual([2, 2, 2]);
});

test.for([
  ["const q = { m: N, u: 0 }, p = { q };", "q.u++", "[p.q === q, q]", [true, { m: 700, u: 1 }]],
  [
    "const p = { plans: { free: { m: 5 } }, m: N, cur: null };",
    "p.cur = p.plans.free",
    "[p.cur === p.plans.free, p.m]",
    [true, 700],
  ],
  [
    "class B { u = 0; m = N; } const p = { b: new B() };",
    "p.b.u++",
    "[p.b instanceof B, p.b]",
    [true, { u: 1, m: 700 }],
  ],
  [
    "class B { #u = 0; m = N; add() { return ++this.#u; } } const b = new B();",
    "b.add()",
    "[b.m, b.add() > 1]",
    [700, true],
  ],
  [
    "const p = { m: N, i: { m: 700, u: 0 } };",
    "p.i.u++; held.push(hold(p.i))",
    "[held[0]() === p.i, p.i]",
    [true, { m: 700, u: 1 }],
  ],
  [
    "const p = { i: { m: 5, u: 0 } };",
    "p.i.u++; Object.freeze(p.i)",
    "[Object.isFrozen(p.i), p.i.u]",
    [true, 1],
  ],
  [
    "const s = new Set([N, 1, 2]), k = {}, o = new Map([[k, 1]]);",
    "s.add(3); s.delete(1); o.set(0, 2)",
    "[s, o.size]",
    [[700, 2, 3], 2],
  ],
  [
    "const k = { x: 1 }, y = Symbol(), T = { a: { m: 5 }, b: N }, q = new Map(), p = { [y]: 0 };",
    "q.set(k, 7); p[y] = T.a",
    "[q.get(k), p[y] === T.a, T.b]",
    [7, true, 700],
  ],
  [
    "const s = new Set([1, 2]), p = { a: 1, b: N };",
    "s.delete(1); s.add(1); delete p.a; p.a = 5",
    "[s, Object.entries(p)]",
    [
      [2, 1],
      [
        ["b", 700],
        ["a", 5],
      ],
    ],
  ],
  [
    "const p = { id: Math.random(), i: { u: 0 } }, get = hold(p.i);",
    "p.i.u = p.id",
    "[get() === p.i, p.i.u === p.id]",
    [true, true],
  ],
  [
    "const p = { i: { u: 0 }, j: { x: 1 } }, get = hold(p.i);",
    "p.i.u = 1; Object.seal(p); Object.freeze(p.j)",
    "[get() === p.i, p.i.u, Object.isSealed(p), Object.isFrozen(p.j)]",
    [true, 1, true, true],
  ],
  [
    'const p = Object.defineProperty({ u: 0, m: N }, "id", { value: 1 }), get = hold(p);',
    "p.u = 1",
    "get()",
    { u: 1, m: 700 },
  ],
  [
    "const a = [N], b = [N], c = N > 500 ? [N] : [];",
    "a.push(1); b[0] = 600; c.push(1)",
    "[a, b, c]",
    [[700, 1], [600], [700, 1]],
  ],
] as const)(
  "a variable that comes back keeps its aliases and takes edits: %s",
  async ([top, change, view, expected]) => {
    const both = "export const held = []; export function hold(one) { return () => one; }";
    const version = (n: number) => agent(both + top.replaceAll(/\bN\b/g, String(n)), change, view);
    let actor = await upgrade(await changed(version(500)), agent(both, "", "[held, hold]"), {
      isRollback: true,
    });
    for (const n of [600, 700]) {
      actor = await upgrade(
        actor,
        version(n),
        n === 700 && top.includes("b = [N]") ? { keep: ["b"] } : {},
      );
      expect(actor.report!.lost).toEqual([]);
    }
    expect(shown(actor)).toEqual(expected);
  },
);

test("the manifest renames and drops the parts of a variable that comes back", async () => {
  const version = (b: string) =>
    agent(`const p = { a: { u: 0 }, ${b} list: [] };`, "p.a.u = 5; p.list.push(1); p.x = 1", "p");
  const back = await upgrade(await changed(version("")), agent("", "", "0"), { isRollback: true });
  const fixed = await upgrade(back, version("b: { u: 0 }, x: 0,"), {
    renames: [rename("p.a", "p.b")],
    drop: ["p.list", "p.x"],
  });
  expect(shown(fixed)).toEqual({ a: { u: 0 }, b: { u: 5 }, x: 0, list: [] });
});

test("a parked constant blocks no later version", async () => {
  const both = "export const held = []; export function count() { let c = 0; return () => ++c; }";
  const bad = agent(
    `${both} export function f() {} const T = { a: { x: 1 }, f }, U = { next: count() };`,
    "held.push(T.a, U)",
    "held[1].next()",
  );
  const back = await upgrade(
    await changed(bad),
    agent(`${both} export function f() {}`, "", "[f, count, held[1].next()]"),
    { isRollback: true },
  );
  shown(back);
  const later = [
    await upgrade(back, agent(both, "", "[count, held[1].next()][1]")),
    await upgrade(back, bad),
  ];
  expect(later.map((one) => [one.report!.lost, shown(one)])).toEqual([
    [[], 3],
    [[], 3],
  ]);
});

test("a field that a handler has given its first value keeps it over a rollback to code without it", async () => {
  const version = (first?: boolean) => {
    const [field, member] = first === undefined ? ["", ""] : [`on: ${first}`, `on = ${first};`];
    return agent(
      `const a = { n: 0, ${field} }, b = { inner: { n: 0, ${field} } }; class C { n = 0; ${member} } const c = new C();`,
      first === undefined ? "" : "a.on = b.inner.on = c.on = false",
      first === undefined ? "[a, b, c]" : "[a.on, b.inner.on, c.on]",
    );
  };
  let actor = await upgrade(await changed(version(false)), version(), { isRollback: true });
  for (const first of [undefined, false, true]) {
    expect(actor.report!.lost).toEqual([]);
    actor = await upgrade(actor, version(first));
  }
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [false, false, false]]);
});
