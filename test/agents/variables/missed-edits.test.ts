/** Edits that stored data does not follow. Each must cause a refusal or a warning. */
import { expect, test } from "vitest";
import { side } from "../../support/edit-marks.ts";
import { migration, upgraded } from "./edited-programs.ts";
import { agent, changed, shown, upgrade } from "./versions.ts";

const PROMPT = "{ role: 'system', content: 'Be «brief|kind».' }";

test.for([
  ["const one = [];", `if (!one.length) one.push(${PROMPT});`],
  [`const one = [], text = "«a|b»";`, "if (one.length === 0) { one.push({ text }); }"],
  ["let one = 'Be «brief|kind».';", "one += m.text"],
] as const)("a missed edit causes a warning: %s %s", async ([top, change]) => {
  expect((await upgraded([top, change, "0"])).report).toMatchObject({
    lost: [],
    notes: [{ name: "one" }],
  });
});

test("a string is refused where an empty variable becomes a list", async () => {
  const { report } = await upgraded([
    "let one = «null|[]»;",
    "«one = m.text|one.push(m.text)»",
    "0",
  ]);
  expect(report!.lost).toMatchObject([{ name: "one" }]);
});

test.for([
  ["new Map", "[...byName]"],
  ["Object.fromEntries", "Object.entries(byName)"],
])("%s of a kept table has its rows under their old names", async ([make, entries]) => {
  const code = agent(
    `const rows = ["a", "«b|c»"].map((name) => ({ name, calls: 0 }));
     const byName = ${make}(rows.map((row) => [row.name, row]));`,
    "rows[1].calls++",
    `${entries}.map(([key, row], i) => [key, row.name, row.calls, row === rows[i]].join())`,
  );
  let actor = await changed(side(code, 0));
  for (const keep of [["rows"], []]) {
    actor = await upgrade(actor, side(code, 1), { keep });
    expect([actor.report!.lost, shown(actor)]).toEqual([[], ["a,a,0,true", "b,b,1,true"]]);
  }
});

test.for([
  ["class «Cart|Basket» {} const one = new Map();", "one.set(«Cart|Basket».name + '/1', 1)"],
  ["class «Cart|Basket» {} const one = [];", "one.push({ type: «Cart|Basket».name })"],
  [
    "const TOOLS = { «gogo|run»: 1 }, one = [];",
    "one.push(m.text + m.text); console.log(one.map((name) => TOOLS[name]).join())",
  ],
] as const)(
  "a stored name that the new code lacks is refused, unless it is kept: %s",
  async ([top, change]) => {
    const code = agent(top, change, "0");
    const actor = await changed(side(code, 0));
    expect((await upgrade(actor, side(code, 1))).report!.lost).toMatchObject([{ name: "one" }]);
    expect((await upgrade(actor, side(code, 1), { keep: ["one"] })).report!.lost).toEqual([]);
  },
);

test.for([
  ["{ «house|company»: 100 }", "one = { ann: 60 }", "", { ann: 60 }],
  ["{ «house|company»: 100 }", "one = {}", "", {}],
  ["{ «|sample: 1» }", "one = { tea: 2 }", "", { tea: 2 }],
  ["{ «|sample: 1» }", "one = { tea: 2 }", "one.sample", { tea: 2, sample: 1 }],
  ["{ «|sample: 1» }", "one = { tea: 2 }", "const { sample } = one", { tea: 2, sample: 1 }],
  ["{ «|sample: 1» }", "one = { ...one, tea: 2 }", "", { tea: 2, sample: 1 }],
  ["{ tea: 0«|, sample: 1» }", "one = { tea: 2 }", "", { tea: 2, sample: 1 }],
] as const)(
  "a handler's own dictionary gains only keys that the code names, case %#",
  async ([first, change, use, expected]) => {
    const actor = await upgraded([`let one = ${first};`, `${change}; «|${use}»`, "one"]);
    const notes = "sample" in expected ? [] : [{ name: "one" }];
    expect(actor.report).toMatchObject({ lost: [], notes });
    expect(shown(actor)).toEqual(expected);
  },
);

test.for([
  [`{ name: "Ann"«|, nick: "none"» }`, "x.one.nick = x.one.name"],
  ["{ «max: 20|count: 0» }", "x.one.count = 2; delete x.one.max"],
  ["{ price: «50|5000» }", "x.one.price *= 100"],
])("a backfill causes no warning: %s", async ([first, code]) => {
  const { report } = await upgraded([`let one = ${first!}; «|${migration(code!)}»`, "", "one"]);
  expect(report).toMatchObject({ lost: [], notes: [] });
});

test.for([
  ["one.draft", `{ draft: "«a|b»", n: 0 }`, `one = { ...one, n: 1 }`, { draft: "b", n: 1 }],
  ["one.draft", `{ draft: "", n: 0 }`, `one = { draft: "x", n: 1 }`, { draft: "", n: 1 }],
  [
    "one.in.rows",
    "{ in: { rows: [] } }",
    "one = { in: { rows: [1], n: 1 } }",
    { in: { rows: [], n: 1 } },
  ],
] as const)(
  "a dropped field of a replaced object gets its initial value, case %#",
  async ([name, first, change, expected]) => {
    const actor = await upgraded([`let one = ${first};`, change, "one"], { drop: [name] });
    expect(actor.report).toMatchObject({ lost: [], notes: [] });
    expect(shown(actor)).toEqual(expected);
  },
);

test.for([
  ["const one = { row: T[0] };", "one.row = T[0]", "one.row"],
  ["let one = T[0];", "one = T[0]", "one"],
])(
  "the edit of a default row that a handler has chosen is refused: %s",
  async ([top, change, row]) => {
    const table = `const T = [{ id: "a", price: «30|32» }, { id: "b", price: 5 }]; ${top!}`;
    const view = `[${row!}.price, T.length]`;
    expect((await upgraded([table, change!, view])).report!.lost).toMatchObject([{ name: "one" }]);
    const kept = await upgraded([table, change!, view], { keep: ["one"] });
    expect([kept.report!.lost, shown(kept)]).toEqual([[], [30, 2]]);
    expect(shown(await upgraded([table, "", view]))).toEqual([32, 2]);
  },
);

test("a reset to defaults still takes their edits", async () => {
  const top = `const DEFAULTS = { llm: { model: "«a|b»" }, n: 0 }, one = { ...DEFAULTS };`;
  const actor = await upgraded([top, "Object.assign(one, DEFAULTS)", "one.llm.model"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], "b"]);
});

test("a reset to defaults with alike parts still takes their edits", async () => {
  const top = `const D = { llm: { model: "«a|b»" }, spare: { model: "c" }, stop: [«|1»], tags: [] }, one = { ...D };`;
  const actor = await upgraded([top, "Object.assign(one, D)", "[one.llm.model, one.stop]"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], ["b", [1]]]);
});

test("a chosen default row counts in a table whose rows have different keys", async () => {
  const top =
    "const P = { free: { price: «3|4» }, pro: { price: 9, seats: 5 } }; let one = P.free;";
  const { report } = await upgraded([top, "one = P.pro; one = P.free", "one"]);
  expect(report!.lost).toMatchObject([{ name: "one" }]);
});

test.for(["new Set(['a'«|, 'b'»])", "new Map([['a', 1]«|, ['b', 2]»])"])(
  "a replaced %s causes a warning if it misses a new entry",
  async (first) => {
    const change = "s = new s.constructor(s); s.delete('a')";
    const actor = await upgraded([`let s = ${first};`, change, "s.size"]);
    expect(actor.report).toMatchObject({ lost: [], notes: [{ name: "s" }] });
    expect(shown(actor)).toBe(0);
  },
);

test("a migration that empties one holder of a stored row does not permit its edit in another", async () => {
  const top = `const P = { tea: { price: «51|72» } }; let cart = []; const orders = []; «|${migration("x.cart = []")}»`;
  const program = [
    top,
    "const line = { item: P.tea }; cart.push(line); orders.push(line)",
    "[orders[0].item.price, P.tea.price]",
  ] as const;
  const { lost } = (await upgraded(program)).report!;
  expect(lost).toHaveLength(1);
  const kept = await upgraded(program, { keep: [lost[0]!.name] });
  expect([kept.report!.lost, shown(kept)]).toEqual([[], [51, 72]]);
});

test("a migration may copy stored rows and rebuild their edited table", async () => {
  const code = migration("x.orders = x.orders.map((row) => ({ ...row })); x.P = { ...x.P }");
  const top = `let P = { tea: { price: «51|72» } }, orders = []; «|${code}»`;
  const actor = await upgraded([top, "orders.push(P.tea)", "[orders[0].price, P.tea.price]"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [51, 72]]);
});

test("a migration may rebuild an edited table inside another object", async () => {
  const code = migration("x.orders = x.orders.map((row) => ({ ...row })); x.C.P = { ...x.C.P }");
  const top = `let C = { P: { tea: { price: «51|72» } } }, orders = []; «|${code}»`;
  const actor = await upgraded([top, "orders.push(C.P.tea)", "[orders[0].price, C.P.tea.price]"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [51, 72]]);
});
