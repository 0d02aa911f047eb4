/** A migration that would silently miss data is refused. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
import { shown } from "./versions.ts";

test.for([
  ["x.fine *= 100", "fine"],
  ["x.owed = (x.fine ?? 0) * 100", "fine"],
  ["if ('fine' in x) x.owed *= 100", "fine"],
  ["for (const row of x.rows) if ('euros' in row) row.cents *= 100", "euros"],
  ["for (const row of x.rows) row.euros *= 100", "euros"],
  ["x.rows = x.rows.map(({ euros }, i) => ({ cents: euros * 100 }))", "euros"],
  [
    "x.owed *= 100; delete x.fine; const k = {}; k.euros ??= 100; ({ ...x }).rows[0].cents *= k.euros",
    "",
  ],
] as const)("a migration can't use the old name of a rename: %s", async ([code, name]) => {
  const renames = [
    { from: "fine", to: "owed", beforeMigration: 0 },
    { from: "*.euros", to: "*.cents", beforeMigration: 0 },
  ];
  const result = upgraded(
    [
      `let «fine|owed» = 0, rows = []; «|${migration(code)}»`,
      "«fine|owed» = 3; rows.push({ «euros|cents»: 2 })",
      "[«fine|owed», rows, Reflect.has({}, 'euros')]",
    ],
    { renames },
  );
  expect(await result.then(shown, String)).toEqual(
    name
      ? expect.stringContaining(`it uses ${name}, but spec.upgrade.rename applies first`)
      : [300, [{ cents: 200 }], false],
  );
});

test.for([
  "let rows = []; const bill = { rows };",
  "const bill = { rows: [] }; let { rows } = bill;",
  "let rows = []; const bill = new (class { rows = rows; })();",
])("a migration can't replace a list in only one of its places: %s", async (top) => {
  const run = (code: string, keep: string[] = []) =>
    upgraded(
      [
        `${top} «|${migration(`${code} = x.rows.map((n) => n * 100)`)}»`,
        "rows.push(2)",
        "[rows, bill.rows, rows === bill.rows]",
      ],
      { keep },
    );
  expect((await run("x.rows")).report!.lost).toMatchObject([{ name: "bill", reason: "changed" }]);
  expect((await run("x.bill.rows")).report!.lost).toMatchObject([{ name: "rows" }]);
  const [both, kept] = [await run("x.bill.rows = x.rows"), await run("x.rows", ["bill"])];
  expect([both.report!.lost, shown(both)]).toEqual([[], [[200], [200], true]]);
  expect([kept.report!.lost, shown(kept)]).toEqual([[], [[200], [2], false]]);
});

test("a migration may change a row that another variable references", async () => {
  const top = `const rows = []; let open; «|${migration("x.rows[0].n *= 100")}»`;
  const actor = await upgraded([top, "rows.push((open = { n: 2 }))", "[open.n, open === rows[0]]"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [200, true]]);
});

test.for([
  ["let a = []; const b = { a }", "a.push(2)", "x.b.a[0]++", [[3], { a: [3] }]],
  [
    "const a = { free: { n: 1 } }; let b = a.free",
    "",
    "x.b = { n: 3 }",
    [{ free: { n: 1 } }, { n: 3 }],
  ],
  [
    "const a = { p: [1], q: [] }, b = { at: a.p }",
    "",
    "x.b.at = x.a.q",
    [{ p: [1], q: [] }, { at: [] }],
  ],
  [
    "class Plan { constructor(n) { this.n = n; } } const a = new Plan(1); let b = a",
    "",
    "x.b = new Plan(5)",
    [{ n: 1 }, { n: 5 }],
  ],
  [
    "let b = 0, a = ['p'«|, 'q'»]",
    "a.push('q')",
    "x.a = x.a.map((one) => one + 1)",
    [["p1", "q1"], 0],
  ],
  [
    "const a = { p: { n: 0 } }, b = [a.p]",
    "a.p.n++; b.push({ n: 5 })",
    "x.b.shift()",
    [{ p: { n: 1 } }, [{ n: 5 }]],
  ],
  [
    "class Sum { n = 0; constructor(all) { all.forEach((k) => (this.n += k)); } } const a = new Sum([1]); let b = a",
    "",
    "x.b = new Sum([5])",
    [{ n: 1 }, { n: 5 }],
  ],
  [
    "const a = { p: { n: 0 }, q: { n: 0 } }, b = { at: a.p }",
    "a.p.n++",
    "x.b.at = x.a.q; x.b.bag = []",
    [
      { p: { n: 1 }, q: { n: 0 } },
      { at: { n: 0 }, bag: [] },
    ],
  ],
  ["let a = [{ id: 1 }]; const b = [...a]", "", "x.a = []", [[], [{ id: 1 }]]],
] as const)(
  "a migration of shared objects is accepted: %s; %s; %s",
  async ([top, change, code, data]) => {
    const actor = await upgraded([`${top}; «|${migration(code)}»`, change, "[a, b]"]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], data]);
  },
);

test("a migration of a table does not change a stored row of it", async () => {
  const top = `const PRICES = { tea: { n: 2 } }, bought = []; «|${migration("x.PRICES.tea.n = 5")}»`;
  const actor = await upgraded([top, "bought.push(PRICES.tea)", "bought"]);
  expect(actor.report!.lost).toMatchObject([{ name: "bought" }]);
});

test("a migration fills a new variable whose name a rename has freed", async () => {
  const top = `let a = 0«|, b = 0; ${migration("x.a = x.b * 100")}»`;
  const renames = [{ from: "a", to: "b", beforeMigration: 0 }];
  expect(shown(await upgraded([top, "a = 3", "[a«|, b»]"], { renames }))).toEqual([300, 3]);
});

test("an alias can't be left behind in an actor that has not used it yet", async () => {
  const top = `let stats = { n: 0 }; const APP = { stats }; «|${migration("x.stats = { ...x.stats }")}»`;
  expect((await upgraded([top, "if (m.never) stats.n++", "APP"])).report!.lost).toMatchObject([
    { name: "APP" },
  ]);
});

test.for([
  ["x.rows[0].cents = 1", 0],
  ["x.rows[0].cent = 1", 1],
] as const)(
  "a new field causes a warning unless a migration sets it: %s",
  async ([code, count]) => {
    const top = `class Row { constructor(«|public cents») {} } const rows = []; «|${migration(code)}»`;
    expect((await upgraded([top, "rows.push(new Row())", "rows"])).report!.notes).toHaveLength(
      count,
    );
  },
);

test.for(["const rows = [], tools = { rows };", "const tools = { rows: [] }, { rows } = tools;"])(
  "a migration can't split new variables: %s",
  async (top) => {
    const run = (code: string) =>
      upgraded([
        `«const old = [];|${top} ${migration(`${code}; delete x.old`)}»`,
        "«old.push(1)|»",
        "«old|[rows, rows === tools.rows]»",
      ]);
    expect((await run("x.rows = x.old")).report!.lost).toMatchObject([{ name: "tools" }]);
    const both = await run("tools.rows = x.rows = x.old");
    expect([both.report!.lost, shown(both)]).toEqual([[], [[1], true]]);
  },
);

test("a row that both a migration and the edit add is refused, unless the list is kept", async () => {
  const top = `const rows = [{ id: "a" }«|, { id: "b" }»]; «|${migration("x.rows.push({ id: 'b', n: 1 })")}»`;
  expect((await upgraded([top, "", "rows"])).report!.lost).toMatchObject([
    { name: "rows", reason: "changed" },
  ]);
  const kept = await upgraded([top, "", "rows"], { keep: ["rows"] });
  expect([kept.report!.lost, shown(kept)]).toEqual([[], [{ id: "a" }, { id: "b", n: 1 }]]);
});

test("a migration can't split a list that two objects share", async () => {
  const top = `const a = { rows: [] }, b = { rows: a.rows }; «|${migration("x.b.rows = [...x.b.rows]")}»`;
  expect((await upgraded([top, "a.rows.push(1)", "b"])).report!.lost).toMatchObject([
    { name: "a" },
  ]);
});

test.for([
  ["const a = { rows: [] }, b = [a.rows]", "x.b[0] = [...x.b[0]]"],
  [
    "let b = { n: 0 }; const a = { b }; export class T { constructor() { this.id = ++b.n; } }",
    "x.b = { ...x.b }",
  ],
  ["const a = { rows: [] }, b = [a.rows]", "x.b.unshift(0); x.b[1] = [...x.b[1]]"],
  ["const a = { rows: [] }, b = { view: { rows: a.rows } }", "x.b.view = { rows: [...x.a.rows] }"],
  [
    "const a = { at: { n: 0 } }, b = { at: a.at }; export const add = () => a.at.n++",
    "x.b.at = { N: x.b.at.n }",
  ],
  [
    "const a = { rows: [{}] }, b = { rows: a.rows }",
    "x.b.rows[0].tags = []; x.b.rows = [...x.b.rows]",
  ],
  ["const a = ['p'«|, 'q'»]; let b = a", "x.b.push('q'); x.b = null"],
] as const)(
  "a migration can't split or duplicate another variable's data: %s",
  async ([top, code]) => {
    const actor = await upgraded([`${top}; «|${migration(code)}»`, "", "[a, b]"]);
    expect(actor.report!.lost).toMatchObject([{ reason: "changed" }]);
  },
);

test.for([
  ["const convert = (row) => row.euros * 100", "convert(row)", true],
  ["const größe = (row) => row.euros * 100", "größe(row)", true],
  ["const util = { convert: (row) => row.euros * 100 }", "util.convert(row)", true],
  ["const util = { convert: (row) => row.euros * 100 }", "row.id in x || util.convert(row)", true],
  ["export const cents = (json) => json.euros", "row.id in x || row.cents * 100", false],
  ["const scale = (n, unit = 'euros') => n * 100", "scale(row.cents)", false],
] as const)(
  "a helper can't read an old field in a program that tests for keys: %s; %s",
  async ([helper, value, isRefused]) => {
    const top = `const rows = []; «|${helper}; ${migration(`for (const row of x.rows) row.cents = ${value}`)}»`;
    const renames = [{ from: "*.euros", to: "*.cents", beforeMigration: 0 }];
    const result = upgraded([top, "rows.push({ «euros|cents»: 2 })", "m.text in rows || rows"], {
      renames,
    });
    expect(await result.then(shown, String)).toEqual(
      isRefused ? expect.stringContaining("it uses euros") : [{ cents: 200 }],
    );
  },
);

test("a method that a migration calls may count a word that equals an old name", async () => {
  const top = `class Tally { n = {}; add(word) { this.n[word] = word in this.n ? this.n[word] + 1 : 1; } }
    const rows = [], tally = new Tally(); «|${migration("x.tally.add(x.rows[0].unit)")}»`;
  const renames = [{ from: "*.euros", to: "*.cents", beforeMigration: 0 }];
  const program = [top, "rows.push({ «euros|cents»: 2, unit: 'euros' })", "tally.n"] as const;
  expect(shown(await upgraded(program, { renames }))).toEqual({ euros: 1 });
});
