/** Edits after which data arrives whole, but where the new code would not find it. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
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

test("an object with data that the edit wraps in a subclass needs a migration", async () => {
  const run = (more: string) =>
    upgraded([
      `class Store { rows = []; } class Cached extends Store { constructor(public inner) { super(); } }
      const store = «new Store()|new Cached(new Store()); ${more}»;`,
      "store.rows.push(1)",
      "store.inner?.rows ?? 0",
    ]);
  expect((await run("")).report!.lost).toMatchObject([{ name: "store", reason: "value" }]);
  const moved = await run(
    migration("x.store = new Cached(Object.assign(new Store(), { rows: x.store.rows }))"),
  );
  expect([moved.report!.lost, shown(moved)]).toEqual([[], [1]]);
});

test.for([
  ["«globalThis.rows ??=|const rows =» [];", "«globalThis.|»rows"],
  ["«|const rows = [];»", "«(globalThis.rows ??= [])|rows»"],
  ["«globalThis.rows ??=|const all =» [];", "«globalThis.rows|all»"],
  ["export function add() {} «|const rows = [];»", "(«add.rows ??= []|rows»)"],
  ["globalThis.«rows|all» ??= [];", "globalThis.«rows|all»"],
  ["", "(globalThis.«rows|all» ??= [])"],
  ["const state = { n: 0«, rows: []|» }; «|const rows = [];»", "(state.n++, «state.|»rows)"],
  [
    "class State { n = 0; «rows = []|» } const state = new State(); «|const rows = [];»",
    "(state.n++, «state.|»rows)",
  ],
  [
    "let state = { n: 0«, rows: []|» }; «|const rows = [];»",
    "(state = { ...state }, «state.|»rows)",
  ],
  ["const state = { n: 0 }; «|const rows = [];»", "(state.n++, «state.rows ??= []|rows»)"],
] as const)(
  "a property with data that gets another home is refused: %s %s",
  async ([top, list]) => {
    const actor = await upgraded([top, `${list}.push(1)`, `{ rows: ${list} }`]);
    expect(actor.report!.lost).toHaveLength(1);
  },
);

test("a migration moves a field into a variable, and an unwritten field needs none", async () => {
  const top = "const state = { n: 0«, rows: []|» }; «|let rows = [];»";
  const code = migration("x.rows = x.state.rows; delete x.state.rows");
  const actor = await upgraded([`${top} «|${code}»`, "«state.|»rows.push(1)", "[state«|, rows»]"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [{ n: 0 }, [1]]]);
  expect((await upgraded([top, "state.n++", "«state.|»rows"])).report!.lost).toEqual([]);
});

test("a migration moves a property of the global object into a variable", async () => {
  const top = `«globalThis.rows = [];|let rows = []; export const migrations = [{ name: "m", select: "globalThis.rows", run(x, old) { x.rows = old; } }];»`;
  const actor = await upgraded([top, "rows.push(1)", "rows"], { drop: ["globalThis.rows"] });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [1]]);
});

test("a rename of all fields of a name is refused if another kind of object still has it", async () => {
  const change = "books.push({ «name|title»: 'a', author: { name: 'b' } })";
  const actor = await upgraded(["const books = [];", change, "books"], {
    renames: [rename("*.name", "*.title")],
  });
  expect(actor.report!.lost).toMatchObject([
    { detail: expect.stringContaining("books[0].author.name") as string },
  ]);
});

test.for([
  ["«calls(costs|costs(calls»(() => 0))", "top()"],
  ["«new A(new B|new B(new A»(null))", "top.n++"],
  ["«|{ id: 'z', n: 0, next: »{ id: 'a', n: 0, next: null }«| }»", "top.n++"],
] as const)(
  "a new outer wrapper does not get the data of the inner one: %s",
  async ([value, change]) => {
    const top = `const calls = (inner, n = 0) => () => inner(n++), costs = (inner, n = 0) => () => inner(n += 9);
    class A { n = 0; constructor(public inner) {} } class B { n = 0; constructor(public inner) {} } const top = ${value};`;
    expect((await upgraded([top, change, "0"])).report!.lost).toMatchObject([
      { name: "top", reason: "value" },
    ]);
  },
);

test("a kept object keeps its class", async () => {
  const top = "export class A { n = 0; } export class B { n = 0; } const top = new «A|B»();";
  expect(
    shown(await upgraded([top, "top.n++", "[top instanceof A, top.n]"], { keep: ["top"] })),
  ).toEqual([true, 1]);
});
