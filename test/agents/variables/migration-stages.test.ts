/** A migration gets the old values without the edit, the edit arrives afterwards, and the check covers both steps. */
import { describe, expect, test } from "vitest";
import { side } from "../../support/edit-marks.ts";
import { checked } from "./checked.ts";
import { migration, upgraded } from "./edited-programs.ts";
import { agent, build, changed, Running, shown, upgrade } from "./versions.ts";

const HI = { role: "user", text: "hi" };

describe.for(["s.push(ROW)", "s = [...s, ROW]"])("after %s", (append) => {
  const migrated = (first: string, row: object, code: string, more = "") =>
    upgraded([
      `let s = ${first}, open; «|${migration(code)}»`,
      append.replace("ROW", JSON.stringify(row)) + more,
      "[s, open === s[0]]",
    ]);

  test.for([
    "for (const row of x.s) row.price *= 100",
    "x.s = x.s.map((row) => ({ ...row, price: row.price * 100 }))",
  ])("an edited initial row is converted once: %s", async (code) => {
    const actor = await migrated(`[{ id: "a", price: «3|300» }]`, { price: 5 }, code);
    expect(actor.report).toMatchObject({ lost: [], notes: [] });
    expect(shown(actor)).toEqual([[{ id: "a", price: 300 }, { price: 500 }], false]);
  });

  test("a stored reference to a converted row stays that row", async () => {
    const code = "void x.open; for (const row of x.s) row.price *= 100";
    const first = `[{ id: "a", price: «3|300» }]`;
    const actor = await migrated(first, { price: 5 }, code, "; open = s[0]");
    expect(actor.report!.lost).toEqual([]);
    expect(shown(actor)).toEqual([[{ id: "a", price: 300 }, { price: 500 }], true]);
  });

  test.for([
    [`[{ role: "system", text: "«old|new»" }]`, { at: 0 }],
    [`[«|{ role: "system", text: "new" }»]`, {}],
  ] as const)("the prompt of %s arrives after a migration", async ([first, fields]) => {
    const actor = await migrated(first, HI, "for (const row of x.s) row.at = 0");
    expect(actor.report).toMatchObject({ lost: [], notes: [] });
    const prompt = { role: "system", text: "new", ...fields };
    expect(shown(actor)).toEqual([[prompt, { ...HI, at: 0 }], false]);
  });

  test.for([
    [`[{ role: "system", text: "«old|new»" }]`, "x.s = x.s.map((row) => ({ ...row, at: 0 }))"],
    [`[«|{ role: "system", text: "new" }»]`, "x.s = x.s.map((row) => ({ ...row, at: 0 }))"],
  ])("a migration's copy must not lack the prompt of %s", async ([first, code]) => {
    const actor = await migrated(first!, HI, code!);
    expect(actor.report!.lost).toMatchObject([{ name: "s" }]);
  });

  test("a removed variable gives a migration the row that it references", async () => {
    const code = "const { open } = x; x.at = [x.s.indexOf(open), open.price]; delete x.open";
    const actor = await upgraded([
      `let s = [{ id: "a", price: «3|300» }], «open|at»; «|${migration(code)}»`,
      `${append.replace("ROW", "5")}; «open = s[0]|»`,
      "[s[0].price, «0|at»]",
    ]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [300, [0, 3]]]);
  });

  test("a row in a closure is converted once", async () => {
    const store = `function make() { let s = [{ id: "a", price: «3|300» }];
      return { all: () => s, add(ROW) { ${append}; } }; }`;
    const code = "for (const row of x.store.all()) row.price *= 100";
    const actor = await upgraded([
      `${store} const store = make(); «|${migration(code)}»`,
      "store.add({ price: 5 })",
      "store.all().map((row) => row.price)",
    ]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [300, 500]]);
  });

  test.for([
    ["for (const row of x.s) row.price *= 100", ["open"]],
    ["x.s.pop()", []],
    ["for (const row of new Set([...x.s, x.open])) row.price *= 100", []],
  ] as const)(
    "a kept reference is refused if a migration converts its row, case %#",
    async ([code, lost]) => {
      const top = `let s = [{ id: "a", price: «3|300» }], open; «|${migration(code)}»`;
      const change = `${append.replace("ROW", "{ price: 5 }")}; open = s[0]`;
      const { report } = await upgraded([top, change, "open"], { keep: ["open"] });
      expect(report!.lost.map(({ name }) => name)).toEqual(lost);
    },
  );

  test("a prompt that both the migration and the edit add is refused", async () => {
    const prompt = `{ role: "system", text: "new" }`;
    const actor = await migrated(`[«|${prompt}»]`, HI, `x.s.unshift(${prompt})`);
    expect(actor.report!.lost).toMatchObject([
      { name: "s", detail: expect.stringContaining("a second time") },
    ]);
  });
});

test("a replaced object gets its new fields after the migration", async () => {
  const top = `let s = { euros: 0«|, cents: 0, tip: 1» }; «|${migration("x.s.cents ??= x.s.euros * 100")}»`;
  const actor = await upgraded([top, "s = { ...s, euros: 5 }", "s"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], { euros: 5, cents: 500, tip: 1 }]);
});

test.for([
  ["let s = { in: { n: 0«|, tags: []» } };", "s = { in: { ...s.in, n: 5 } }", "s.in"],
  ["const FIRST = { n: 0«|, tags: []» }; let s = FIRST;", "s = { ...s, n: 5 }", "s"],
  ["const FIRST = { n: 0«|, tags: []» }; let s = FIRST;", "s.n = 5", "s"],
])("a migration's copy gets the new fields: %s %s", async ([top, change, path]) => {
  const code = `x.${path!} = { ...x.${path!}, n: x.${path!}.n * 10 }`;
  const actor = await upgraded([`${top!} «|${migration(code)}»`, change!, path!]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], { n: 50, tags: [] }]);
});

test.for([
  ["x.paid = x.open", 3],
  ["paid = x.open", 3],
  ["x.T.paid = x.open", 3],
  ["x.paid = x.open; x.ROWS.pop()", 3],
  ["const row = x.open; x.paid = () => row", 3],
  ["x.paid = x.ROWS.indexOf(x.open)", 4],
] as const)("a row stays unedited while a migration stores it: %s", async ([code, price]) => {
  const top = `const T = { tea: { price: «3|4» } }, ROWS = [T.tea]; let «open|paid»;`;
  const migrating = `«|${migration(`${code}; delete x.open`)}»`;
  const actor = await upgraded([
    top + migrating,
    "«open = T.tea|paid++»",
    "[T.tea.price, ROWS.length > 1]",
  ]);
  expect(actor.report).toMatchObject({ lost: [], notes: price === 3 ? [{ name: "T" }] : [] });
  expect(shown(actor)).toEqual([price, false]);
});

const DEPOTS = `«[{ id: "ber" }, { id: "ham" }]|{ ber: { id: "ber" }, ham: { id: "ham" } }»`;
const BY_ID = "Object.fromEntries($.map((row) => [row.id, row]))";
const RENAMED = "Object.fromEntries(Object.entries($).map(([key, n]) => [KEY, n]))";

test.for([
  [DEPOTS, "$ = $.filter((row) => row.id !== 'ham')", BY_ID, ["ber"]],
  [DEPOTS, "$[1] = { id: 'kiel' }", BY_ID, ["ber", "kiel"]],
  [DEPOTS, "$ = $.map((row) => ({ ...row }))", BY_ID, ["ber", "ham"]],
  [
    DEPOTS.replace(', { id: "ham" }]', "]"),
    "$.push({ id: 'kiel' })",
    BY_ID,
    ["ber", "ham", "kiel"],
  ],
  [
    "{ «ber: 1, ham|BER: 1, HAM»: 2 }",
    "delete $.ham",
    RENAMED.replace("KEY", "key.toUpperCase()"),
    ["BER"],
  ],
  [
    "{ «ber: 1, ham|'to:ber': 1, 'to:ham'»: 2 }",
    "delete $.ham",
    RENAMED.replace("KEY", "'to:' + key"),
    ["to:ber"],
  ],
  ["{ «ber: 1, ham|BER: 1, HAM»: 2 }", "delete $.ham", "$; $.BER = $.ber; delete $.ber", ["BER"]],
  [
    `«[{ name: "A", at: "ber" }, { name: "B", at: "ham" }]|{ ber: {}, ham: {} }»`,
    "$.pop()",
    BY_ID.replace("row.id", "row.at"),
    ["ber"],
  ],
  ["«[{ id: 1, n: 2 }, { id: 2, n: 5 }]|{ 1: {}, 2: {} }»", "$.pop()", BY_ID, ["1"]],
  ["«[{ id: 'a' }]|{ a: {}, total: 0 }»", "$.pop()", `{ ...${BY_ID}, total: 0 }`, ["total"]],
] as const)(
  "a converted collection lacks exactly what handlers have deleted, case %#",
  async ([first, change, code, keys]) => {
    for (const [path, value] of [
      ["s", first],
      ["s.in", `{ in: ${first} }`],
    ] as const) {
      const converting = migration(`$ = ${code}`.replaceAll("$", `x.${path}`));
      const top = `let s = ${value}; «|${converting}»`;
      const actor = await upgraded([
        top,
        `«${change.replaceAll("$", path)}|»`,
        `Object.keys(${path}).sort()`,
      ]);
      expect([actor.report!.lost, shown(actor)]).toEqual([[], keys]);
    }
  },
);

test.for([
  [`{ todo: ["name", "email"], user: { n: 0«|, email: ""» } }`, "s.todo.pop()", "{ ...x.s.user }"],
  [`{ todo: ["n", "email"], user: { n: 0«|, email: ""» } }`, "s.todo.pop()", "x.s.user"],
  [
    `{ todo: [{ id: 1, is: "email" }], user: { n: 0«|, email: ""» } }`,
    "s.todo[0].is = 'n'",
    "x.s.user",
  ],
  [`{ todo: ["email"], user: { n: 0«|, email: ""» } }`, "s.todo.pop()", "{ ...x.s.user }"],
  [`{ todo: [], user: { n: 0«|, email: ""» } }`, "s.todo.push({ n: 0 })", "x.s.todo.pop()"],
])(
  "a record that a migration assigns gets its new field, case %#",
  async ([first, change, value]) => {
    const top = `let s = ${first!}; «|${migration(`x.s.user = ${value!}`)}»`;
    const actor = await upgraded([top, change!, "s.user"]);
    expect(actor.report).toMatchObject({ lost: [], notes: [] });
    expect(shown(actor)).toEqual({ n: 0, email: "" });
  },
);

test.for([
  ["RATES", "", { day: 3, night: 2 }],
  ["RATES", "s.day = 4", { day: 4, night: 2 }],
  ["RATES", "delete s.night; s.mine = 5", { day: 3, mine: 5 }],
  ["RATES", "s = { ...s, day: 4 }", { day: 4, night: 2 }],
  ["new Map(Object.entries(RATES))", "s.set('day', 4).delete('night')", [["day", 4]]],
] as const)(
  "a migration may wrap a variable's object in a new one, case %#",
  async ([value, change, power]) => {
    const first = value.replace("RATES", "{ day: 3, night: 2 }");
    const isMap = first.includes("Map");
    const wrapped = (inner: string) =>
      isMap ? `new Map([["power", ${inner}]])` : `{ power: ${inner} }`;
    const top = `let s = «${first}|${wrapped(first)}»; «|${migration(`x.s = ${wrapped("x.s")}`)}»`;
    const actor = await upgraded([top, `«${change}|»`, "s"]);
    expect([actor.report!.lost, shown(actor)]).toEqual([
      [],
      isMap ? [["power", power]] : { power },
    ]);
  },
);

test.for([
  ["«{ day: 3 }|{ power: { day: 4 } }»", "{ power: x.s }", ["s"]],
  ["«{ t: { day: 3 } }|{ power: { t: { day: 4 } } }»", "{ power: x.s }", ["s"]],
  ["«{ t: { day: 3 } }|{ power: { t: { day: 3 } } }»", "{ power: x.s }", []],
  ["{ prev: null«|, tags: []» }", "{ prev: x.s, tags: [] }", []],
] as const)(
  "a wrapped object is refused if it misses an edit: %s",
  async ([first, value, names]) => {
    const { report } = await upgraded([
      `let s = ${first}; «|${migration(`x.s = ${value}`)}»`,
      "",
      "s",
    ]);
    expect(report!.lost.map(({ name }) => name)).toEqual(names);
    expect(report!.notes.map(({ name }) => name)).toEqual(names);
  },
);

test.for([
  [
    "{ past: [], now: { n: 0«|, open: 0» } }",
    "s.now.n = 7",
    "x.s.past.push(x.s.now); x.s.now = { n: 0 }",
    "s.past[0]",
  ],
  [`{ is: "open"«|, n: { open: 0, done: 0 }» }`, "s.is = 'done'", "x.s.n = { [x.s.is]: 1 }", "s.n"],
  [
    `{ todo: ["a", "open"], n: { z: 0«|, open: 0» } }`,
    "s.todo.pop(); s.n.a = 1",
    "void x.s",
    "s.n",
  ],
])(
  "a new field arrives beside data that resembles a conversion, case %#",
  async ([first, change, code, path]) => {
    const actor = await upgraded([`let s = ${first!}; «|${migration(code!)}»`, change!, path!]);
    expect([actor.report!.lost, shown(actor)]).toMatchObject([[], { open: 0 }]);
  },
);

test.for([
  [
    "a variable",
    `let s = «{ day: 3, night: 2 }|{ kind: "flat" }, power = { day: 3, night: 2, peak: 9 }»;`,
    "s.day = 7",
    "x.power = x.s; x.s = { kind: 'flat' }",
    { day: 7, night: 2, peak: 9 },
  ],
  [
    "a field, after a handler has replaced it",
    "let s = «{ day: 3 }|{ in: { day: 3, peak: 9 } }»; «|const inner = () => s.in;»",
    "s = { ...s, day: 7 }",
    "x.s = { in: x.s }",
    { day: 7, peak: 9 },
  ],
  [
    "a field beside a new method",
    "let s = «{ day: 3 }|{ in: { day: 3 }, total: () => 1 }»;",
    "s.day = 7",
    "x.s = { in: x.s }",
    { day: 7 },
  ],
  [
    "a variable, as an instance",
    "class R { constructor(n) { this.n = n; «|this.on = true;» } } let s = new R(«3|19»)«|, power = new R(3)»;",
    "",
    "x.power = x.s; x.s = new R(19)",
    { n: 3, on: true },
  ],
] as const)(
  "an object gets only the keys of its new place if it moves to %s",
  async ([, top, change, code, moved]) => {
    const view = "«0|Object.entries(s.in ?? power)»";
    const actor = await upgraded([`${top} «|${migration(code)}»`, `«${change}|»`, view]);
    expect(actor.report).toMatchObject({ lost: [], notes: [] });
    expect(shown(actor)).toEqual(Object.entries(moved));
  },
);

test("a row that the edit moves to another key gets its edit beside a migration", async () => {
  const top = `const T = { «a|b»: { id: 1, n: «1|5» }, «b|a»: { id: 2, n: 2«|, on: true» } };`;
  const actor = await upgraded([`${top} «|${migration("void x.T")}»`, "", "T"]);
  expect(shown(actor)).toEqual({ b: { id: 1, n: 5 }, a: { id: 2, n: 2, on: true } });
});

test.for([
  ["", { a: 1, b: 1, c: 1 }, []],
  ["s.pop()", { a: 1, c: 1 }, [{ name: "s" }]],
] as const)(
  "if a migration fails on an untouched actor, deleted rows are told by their values: %s",
  async ([change, keys, notes]) => {
    const top = `let user, s = «[{ id: "a" }, { id: "b" }]|{ a: 1, b: 1, c: 1 }»;`;
    const code = "x.user.n++; x.s = Object.fromEntries(x.s.map(({ id }) => [id, 1]))";
    const actor = await upgraded([
      `${top} «|${migration(code)}»`,
      `user = { n: 0 }; «${change}|»`,
      "s",
    ]);
    expect(actor.report).toMatchObject({ lost: [], notes });
    expect(shown(actor)).toEqual(keys);
  },
);

test.for([
  [
    "skips its loop",
    "let rows = []; const s = { tea: 3«|, cake: 4» };",
    "rows.push({ id: Object.keys(s)[0] })",
    "for (const row of x.rows) row.price = x.s[row.id]; delete x.rows",
    { tea: 3, cake: 4 },
  ],
  [
    "does not assign the variable",
    `let user«|, s = { name: "", tags: [] }»;`,
    "user = 'Ann'",
    "if (x.user) x.s = { name: x.user }; delete x.user",
    { name: "Ann", tags: [] },
  ],
  [
    "does not wrap the object",
    "let s = «{ log: [] }|{ in: { log: [], peak: 9 }, vat: 19 }»;",
    "s.log.push(1)",
    "if (x.s.log.length) x.s = { in: x.s }",
    { in: { log: [1], peak: 9 }, vat: 19 },
  ],
  [
    "assigns the field",
    `const s = { plan: "free"«|, quota: 10» };`,
    "s.plan = 'pro'",
    "if (x.s.plan === 'free') x.s.quota = 5",
    { plan: "pro", quota: 10 },
  ],
  [
    "fails",
    "const s = { user: null, board: [0, 0]«|, tags: []» };",
    "s.user = { n: 1 }; s.board[0] = 1",
    "x.s.user.n++",
    { user: { n: 2 }, board: [1, 0], tags: [] },
  ],
] as const)(
  "new keys arrive if the migration %s only on an untouched actor",
  async ([, top, change, code, value]) => {
    const actor = await upgraded([`${top} «|${migration(code)}»`, `«${change}|»`, "«0|s»"]);
    expect(actor.report).toMatchObject({ lost: [], notes: [] });
    expect(shown(actor)).toEqual(value);
  },
);

test.for(["new C()", "{ n: 0«|, tags: []» }"])(
  "an archived object gets its new fields: %s",
  async (value) => {
    const top = `class C { n = 0; «|tags = [];» } let now = ${value}, past = [];`;
    const code = `x.past.push(x.now); x.now = ${side(value, 1)}`;
    const actor = await upgraded([`${top} «|${migration(code)}»`, "now.n = 7", "past"]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [{ n: 7, tags: [] }]]);
  },
);

test.for(["if (!s.user) return", "s.user.trim()"])(
  "a deleted key stays deleted under a prefix after %s",
  async (guard) => {
    const top = `let s = { user: null, rooms: { «hall: 1, garage|"room:hall": 1, "room:garage"»: 2 } };`;
    const code = `const { s } = x; ${guard}; s.rooms = ${RENAMED.replace("KEY", "'room:' + key").replace("$", "s.rooms")}`;
    const actor = await upgraded([
      `${top} «|${migration(code)}»`,
      "s.user = 'ann'; «delete s.rooms.garage|»",
      "s.rooms",
    ]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], { "room:hall": 1 }]);
  },
);

test("a renamed row does not return under its old name if the edit adds a field to it", async () => {
  const top = `let s = «[{ id: "inbox" }]|{ inbox: { id: "inbox", color: null } }»;`;
  const code = `x.s = ${BY_ID.replace("$", "x.s")}`;
  const actor = await upgraded([
    `${top} «|${migration(code)}»`,
    "«s[0].id = 'work'|»",
    "Object.keys(s)",
  ]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], ["work"]]);
});

test("a key that handlers have deleted does not come back in a new variable", async () => {
  const code = "x.cents = { std: x.euros.std * 100 }; delete x.euros";
  const top = `let «euros = { std: 5, exp: 9 }|cents = { std: 500, exp: 900 }»; «|${migration(code)}»`;
  const actor = await upgraded([top, "«delete euros.exp|»", "«euros|cents»"]);
  expect(actor.report).toMatchObject({ lost: [], notes: [{ name: "cents" }] });
  expect(shown(actor)).toEqual({ std: 500 });
});

test("a migration uses a dropped field that it reaches through another variable", async () => {
  const top = `const T = { tea: { «euros|cents»: 5 } }, s = { t: T }; «|${migration("void x.s")}»`;
  const actor = new Running(await build(side(agent(top, "", "[T, s]"), 0)));
  const next = new Running(await build(side(agent(top, "", "[T, s]"), 1)));
  actor.ask();
  next.carry(actor, { drop: ["T.tea.euros"] });
  expect(next.report!.migrated).toEqual(["s", "T"]);
});

test("a handler's dictionary that a migration moves gains no key", async () => {
  const code = "x.s.cart = x.cart; delete x.cart";
  const top = `const s = { cart: { «house|company»: 100 } }«, cart = {}|»; «|${migration(code)}»`;
  const actor = await upgraded([top, "«cart.ann = 2|»", "s"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], { cart: { ann: 2 } }]);
});

test.for([
  [
    "a default of a replaced row equals deleted data",
    `const s = [{ id: "a", n: 0 }, { id: "«b|c»", n: 0 }]«, old = {}|»;`,
    "s[0].n++; «old.a = old.b = true|»",
    "for (const row of x.s) row.on = true; delete x.old",
  ],
  [
    "it removes more uncarried values than a report lists",
    "function* make() {} let s = [], more = [];",
    "for (let i = 0; i < 1100; i++) s.push(make()); more.push(make())",
    "x.s = []; x.more = []",
  ],
])("the check accepts a migration if %s", async ([, top, change, code]) => {
  const actor = await upgraded([`${top!} «|${migration(code!)}»`, change!, "s"]);
  expect(actor.report!.lost).toEqual([]);
});

describe.for([
  ["a variable that stays", "s", "x.s.n = x.s.rows.length"],
  ["a variable that is moved", "«s|t»", "x.t = x.s; delete x.s"],
])("the check of %s", ([, name, code]) => {
  const source = agent(
    `const ${name!} = { rows: [] }; «|${migration(code!)}»`,
    "",
    `${name!}.rows.push(m.text)`,
  );

  /** Upgrades two actors with different data, and lets one stage of the first come from the second. */
  async function lossesWith(stage?: "input" | "edited") {
    const [from, to] = await Promise.all([0, 1].map((i) => build(side(source, i))));
    const [right, wrong] = ["paid", "other"].map((text) => {
      const [old, next] = [new Running(from!), new Running(to!)];
      old.ask(text);
      return { old, next, stages: next.carry(old)! };
    });
    const { old, next } = right!;
    const stages = { ...right!.stages, ...(stage && { [stage]: wrong!.stages[stage] }) };
    return checked(old.solo, next.solo, next.report!, { kind: "host", stages }).lost;
  }

  test("accepts the right stages", async () => {
    expect(await lossesWith()).toEqual([]);
  });

  test("finds data that a migration does not get", async () => {
    expect((await lossesWith("input")).map(({ detail }) => detail)).toEqual([
      "s.rows[0] would get another value before a migration gets it",
    ]);
  });

  test("finds data that the edit replaces after the migrations", async () => {
    expect((await lossesWith("edited")).map(({ detail }) => detail)).toEqual([
      expect.stringContaining("has data after the migrations that its edit would replace"),
    ]);
  });
});

test("a key that a migration has put behind a handler's key follows every later edit", async () => {
  const code = "x.s.R21 = x.s.rash; delete x.s.rash";
  const version = (n: number) => agent(`let s = { R21: ${n} }; ${migration(code)}`, "", "s");
  let actor = await changed(agent("let s = { rash: 4 };", "s.ear = 3", "s"));
  for (const n of [4, 8, 5]) {
    actor = await upgrade(actor, version(n));
    expect(shown(actor)).toEqual({ ear: 3, R21: n });
  }
});
