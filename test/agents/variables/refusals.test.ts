/** An upgrade that would change what a handler has written or stored is refused, and names a way on. */
import { expect, test } from "vitest";
import { filesOf, migration, type Program, upgraded } from "./edited-programs.ts";
import { build, changed, type Changes, rename, shown } from "./versions.ts";

/** The name and a part of the text of the loss, the way on, and what is shown then. */
type Refusal = readonly [...Program, name: string, text: string, way: Changes, expected: unknown];

const PAID = [
  `const T = { tea: { cents: «300|450» } }, paid = [];`,
  "paid.push(T.tea)",
  "[paid[0].cents, T.tea.cents]",
] as const;
const LINES = [
  "const lines = [];",
  "lines.push({ «cents|amount»: 7 })",
  "[lines, lines[0].«cents|amount»]",
] as const;

const REFUSED: Record<string, Refusal> = {
  "a paid price, which is kept": [
    ...PAID,
    "paid",
    "the edit changes T.tea.cents",
    { keep: ["paid"] },
    [300, 450],
  ],
  "a paid price, whose table is kept": [
    ...PAID,
    "paid",
    "paid[0] refers to T.tea",
    { keep: ["T"] },
    [300, 300],
  ],
  "a Map with objects as keys, one of which is deleted": [
    `const A = { id: "a" }, B = { id: "b" }, prices = new Map([[A, 1], [B, «2|3»]]);`,
    "prices.delete(A)",
    "[prices.has(A), prices.get(B)]",
    "prices",
    "another value",
    { keep: ["prices"] },
    [false, 2],
  ],
  "the only text that names a stored row": [
    `const QUIZ = [{ q: «"Captial?"|"Capital?"», a: "Lima" }, { q: "Size?", a: "2" }], asked = new Set();`,
    "asked.add(QUIZ[0])",
    "[asked.has(QUIZ[0]), QUIZ[0].q]",
    "asked",
    "the edit changes QUIZ[0].q",
    { drop: ["QUIZ"] },
    [true, "Capital?"],
  ],
  "the name of a row with data": [
    `const stock = [{ name: «"tea"|"jam"», price: 3, sold: 0 }, { name: "egg", price: 1, sold: 0 }];`,
    "stock[0].sold++",
    "stock[0]",
    "stock",
    "tells it from the other rows",
    { keep: ["stock"] },
    { name: "tea", price: 3, sold: 1 },
  ],
  "a stored row that leads to data, and back": [
    `const hall = { text: «"a"|"b"», items: [1] }, yard = { south: hall }; hall.north = yard; let room;`,
    "hall.items.pop(); room = yard",
    "[room.south.north === room, room.south.items, hall.text]",
    "room",
    "the edit changes",
    { keep: ["room"] },
    [true, [], "a"],
  ],
  "a row of a list that a handler has sorted": [
    `const menu = [{ name: "tea", price: «3|4» }, { name: "egg", price: 1 }];`,
    "menu.reverse()",
    "menu[1].price",
    "menu",
    "the edit changes its items",
    { keep: ["menu"] },
    3,
  ],
  "the name of a field that the code also uses otherwise": [
    "const notes = [];",
    "notes.push({ «text|body»: m.text })",
    "notes.map((n) => n.«text|body»)",
    "*.text",
    "notes[0].text",
    { renames: [rename("*.text", "*.body")] },
    ["go"],
  ],
  "the name of a field that the code now takes from the message": [
    "const notes = [];",
    "«notes.push({ text: m.text })|const { text } = m; notes.push({ body: text })»",
    "notes.map((«n|row») => «n.text|row.body»)",
    "*.text",
    "notes[0].text",
    { renames: [rename("*.text", "*.body")] },
    ["go"],
  ],
  "the name of a field that is only assigned": [
    "const notes = [];",
    "const note = {}; note.«text|body» = m.text; notes.push(note)",
    "notes.map((note) => note.«text|body»)",
    "*.text",
    "notes[0].text",
    { renames: [rename("*.text", "*.body")] },
    ["go"],
  ],
  "what a package has stored in its own variable": [
    `import { add, hi, use } from "texts"; add("de", { hi: «"Hallo"|"Guten Tag"» });`,
    `use("de")`,
    "hi()",
    "texts",
    "the edit changes",
    { keep: ["texts"] },
    "Hallo",
  ],
  "a paid price, which follows": [...PAID, "paid", "T.tea", { drop: ["T"] }, [450, 450]],
  "a stored row that handlers change": [
    `const T = { tea: { cents: «300|450», sold: 0 } }, paid = [];`,
    "paid.push(T.tea); T.tea.sold++",
    "[paid[0], paid[0] === T.tea]",
    "paid",
    "T.tea.cents",
    { keep: ["paid"] },
    [{ cents: 300, sold: 1 }, true],
  ],
  "the options of a package's object": [
    `import { Index } from "index"; const index = new Index({ fields: [«|"title", »"text"] }), find = ((one) => () => one.find("text"))(index);`,
    `index.add({ text: "a" })`,
    "[find(), index.numbers]",
    "index",
    "belongs to the package index",
    { keep: ["index"] },
    [["a"], { text: 0 }],
  ],
  "a list that handlers have shortened": [
    `const tools = ["a", «"b", |»"c"];`,
    "tools.pop()",
    "tools",
    "tools",
    "than by appending",
    { keep: ["tools"] },
    ["a", "b"],
  ],
  "a row with data that the new table lacks": [
    `const rows = [{ id: «"a"|"b"», n: 0 }];`,
    "rows[0].n++",
    "rows",
    "rows",
    "no such row",
    { keep: ["rows"] },
    [{ id: "a", n: 1 }],
  ],
  "the size of a buffer": [
    "const bytes = new Uint8Array(«2|3»);",
    "bytes[1] = 7",
    "[...bytes]",
    "bytes",
    "another size",
    { keep: ["bytes"] },
    [0, 7],
  ],
  "the name of a variable in a closure": [
    "const next = ((«n|count») => () => ++«n|count»)(0);",
    "next()",
    "m.text || next()",
    "next.n",
    "",
    { renames: [rename("next.n", "next.count")] },
    2,
  ],
  "the name of a field of records": [
    ...LINES,
    "*.cents",
    "lines[0].cents",
    { renames: [rename("*.cents", "*.amount")] },
    [[{ amount: 7 }], 7],
  ],
  "the name of a field that is dropped": [
    ...LINES,
    "*.cents",
    "",
    { drop: ["*.cents"] },
    [[{}], null],
  ],
  "the name of a field that stays": [
    ...LINES,
    "*.cents",
    "",
    { keep: ["*.cents"] },
    [[{ cents: 7 }], null],
  ],
  "the form of the items of a list": [
    "const chats = new Map();",
    `chats.set(1, { turns: [] }); chats.get(1).turns.push(«m.text|{ text: m.text }»)`,
    "chats.get(1).turns",
    "chats",
    "turns[0] is a string, but the new code stores a plain object",
    { keep: ["chats"] },
    ["go"],
  ],
  "the form of the values of a record": [
    "const scores = {};",
    "scores[m.text] = «true|{ points: 1 }»",
    "scores",
    "scores",
    "scores.go is a boolean, but the new code stores a plain object",
    { keep: ["scores"] },
    { go: true },
  ],
  "the type of a variable, by a comparison": [
    `let dark = «"light"|false»;`,
    `dark = «m.text|m.text === "dark"»`,
    "dark",
    "dark",
    "dark is a string, but the new code stores a boolean",
    { keep: ["dark"] },
    "go",
  ],
  "the type of a variable, by its first value": [
    `let sound = «"on"|true»;`,
    'sound = JSON.parse(`«"off"|false»`)',
    "sound",
    "sound",
    "sound is a string, but a boolean in the new code",
    { keep: ["sound"] },
    "off",
  ],
  "the name of a variable that was assigned its first value": [
    "let «dark = false|darkMode = true»;",
    "«dark|darkMode» = false",
    "«dark|darkMode»",
    "dark",
    "",
    { renames: [rename("dark", "darkMode")] },
    false,
  ],
  "the form of a variable that starts empty": [
    "let token = null;",
    `if (m.text === "out") token = null; token ??= «"a"|{ value: "a" }»`,
    "token",
    "token",
    "token is a string, but the new code stores a plain object",
    { keep: ["token"] },
    "a",
  ],
  "a system prompt that moves from a handler to the first value": [
    `const history = [«|{ role: "system", content: "b" }»];`,
    `«if (!history.length) history.push({ role: "system", content: "a" });|» history.push({ role: "user", content: "hi" })`,
    "history.map(({ content }) => content)",
    "history",
    "would add it a second time",
    { keep: ["history"] },
    ["a", "hi"],
  ],
  "a list that gains a row with the id of a handler's row": [
    `const rows = [{ id: 0, text: "a" }«|, { id: 1, text: "b" }»];`,
    `rows.push({ id: rows.length, text: "mine" })`,
    "rows.map(({ text }) => text)",
    "rows",
    "the same id as a row that the edit adds",
    { keep: ["rows"] },
    ["a", "mine"],
  ],
  "such a list that a handler has copied": [
    `let rows = [{ id: 0, text: "a" }«|, { id: 1, text: "b" }»];`,
    `rows = [...rows, { id: rows.length, text: "mine" }]`,
    "rows.map(({ text }) => text)",
    "rows",
    "the same id as a row that the edit adds",
    { keep: ["rows"] },
    ["a", "mine"],
  ],
  "a static field that moves to the base class": [
    "class Tool { «|static calls = 0» } class Mail extends Tool { «static calls = 0|» }",
    "Mail.calls++",
    "Mail.calls",
    "Mail",
    "only inherits this field",
    { keep: ["Mail"] },
    1,
  ],
  "the form of the members of a Set": [
    "const tags = new Set();",
    `tags.add(«"a"|{ name: "a" }»)`,
    "tags",
    "tags",
    "is a string, but the new code stores a plain object",
    { keep: ["tags"] },
    ["a"],
  ],
  "the form of values under numeric keys": [
    "const seats = {};",
    `seats[m.text.length] = «m.text|{ name: m.text }»; m.first = m.text[2]`,
    "seats",
    "seats",
    "is a string, but the new code stores a plain object",
    { keep: ["seats"] },
    { 2: "go" },
  ],
  "the form of a field": [
    `const history = [{ role: "system", content: "s" }];`,
    `history.push({ role: "user", content: «m.text|[m.text]» })`,
    "history[1].content",
    "history",
    "history[1].content is a string, but the new code stores an array there",
    { keep: ["history"] },
    "go",
  ],
  "the form of a field of a class, by way of a constant": [
    "class Visit { constructor() { const at = new Date(0)«|.getTime()»; this.at = at; } } const all = [];",
    "all.push(new Visit())",
    "typeof all[0].at",
    "all",
    "is a Date, but the new code stores a number there",
    { keep: ["all"] },
    "object",
  ],
  "records that become objects of a class": [
    "«|class Line { n = 1; }» const lines = new Map();",
    "lines.set(1, «{ n: 1 }|new Line()»)",
    "lines",
    "lines",
    "is a plain object, but the new code stores an object of a class there",
    { keep: ["lines"] },
    [[1, { n: 1 }]],
  ],
  "a stored row that gains a field of the other rows": [
    "const T = { tea: { cents: 3«|, off: 1» }, pie: { cents: 4, off: 1 } }, paid = [];",
    "paid.push(T.tea)",
    "paid",
    "paid",
    "the edit changes T.tea.off",
    { keep: ["paid"] },
    [{ cents: 3 }],
  ],
  "a second name of a list with data, which gets its own list": [
    "const inbox = [], all = «inbox|[]»;",
    "all.push(1)",
    "[inbox, all]",
    "all",
    "all has the data of inbox",
    { keep: ["all"] },
    [[1], [1]],
  ],
  "the type of a sum": [
    "let sum = «0|0n»;",
    "sum += «5|BigInt(5)»",
    "String(sum)",
    "sum",
    "is a number, but a bigint",
    { keep: ["sum"] },
    "5",
  ],
  "a field that moves into an object": [
    "const users = [];",
    "users.push({ id: 1, «city: 2|address: { city: 2 }» })",
    "users",
    "users",
    "puts into the object address",
    { keep: ["users"] },
    [{ id: 1, city: 2 }],
  ],
  "the key of a table that a variable has": [
    `const NEXT = { start: «"addr", addr|"address", address»: "pay" }; let step = "start";`,
    "step = NEXT[step]",
    "step",
    "step",
    "step has a value",
    { keep: ["step"] },
    "addr",
  ],
  "a key with a space that a variable has": [
    `const NEXT = { start: «"my addr", "my addr"|"an address", "an address"»: "pay" }; let step = "start";`,
    "step = NEXT[step]",
    "step",
    "step",
    "step has a value",
    { keep: ["step"] },
    "my addr",
  ],
  "a key with a space after a comment": [
    `const NEXT = { start: «"my addr"|"an address"», // last step
    «"my addr"|"an address"»: "pay" }; let step = "start";`,
    "step = NEXT[step]",
    "step",
    "step",
    "step has a value",
    { keep: ["step"] },
    "my addr",
  ],
  "a status": [
    "const orders = [];",
    `orders.push({ status: «"open"|"new"» })`,
    `orders.map(({ status }) => status === «"open"|"new"»)`,
    "orders",
    "orders[0].status has a value",
    { keep: ["orders"] },
    [false],
  ],
};

test.each(Object.entries(REFUSED))(
  "an edit of %s is refused, with a way on",
  async (_, [top, change, view, name, text, way, expected]) => {
    const [actor, code] = [
      await changed(filesOf([top, change, view], 0)),
      await build(filesOf([top, change, view], 1)),
    ];
    expect(actor.upgrade(code).report!.lost).toMatchObject([
      { name, detail: expect.stringContaining(text) as string },
    ]);
    const next = actor.upgrade(code, way);
    const again = next.upgrade(code);
    expect([next.report!.lost, again.report!.lost, shown(next), shown(again)]).toEqual([
      [],
      [],
      expected,
      expected,
    ]);
  },
);

test("the refusal of a stored reference names the constant that it could follow", async () => {
  expect((await upgraded(PAID)).report!.lost).toMatchObject([{ name: "paid", constant: "T" }]);
});

test.each<readonly [string, ...Program]>([
  [
    "has taken the place of a hoisted one",
    "«|const price1 = 1;» let job;",
    "const «price1 = 1, |»price2 = 2; job = () => price«1|2»; m.seen = price1 + price2",
    "job()",
  ],
  [
    "has another value",
    "let job;",
    "const «id = 1|user = { id: 1 }»; job = () => «id|user»",
    "job()",
  ],
])("a stored function is refused if its new variable %s", async (_, ...program) => {
  expect((await upgraded(program)).report!.lost).toMatchObject([
    { name: "job", detail: expect.stringContaining("has not captured") as string },
  ]);
});

test("a refusal names each lost field, and only new variables that could take the data", async () => {
  const fields = await upgraded([
    "const all = [];",
    "all.push({ «first_name: 1, last_name: 2|firstName: 1, lastName: 2» })",
    "0",
  ]);
  expect(fields.report!.lost).toMatchObject([{ name: "*.first_name" }, { name: "*.last_name" }]);
  const top = "const «facts = new Map(), log = []|memory = { facts: new Map() }, lines = []»;";
  const variables = await upgraded([
    top,
    "«facts.set(1, 1); log|memory.facts.set(1, 1); lines».push(1)",
    "0",
  ]);
  expect(variables.report!.lost).toMatchObject([{ newName: "" }, { newName: "lines" }]);
});

test("a variable that was assigned its first value does not vanish into an object", async () => {
  const program = [
    "«let dark = false;|» const settings = { «|darkMode: true» };",
    "«dark|settings.darkMode» = false",
    "settings",
  ] as const;
  expect((await upgraded(program)).report!.lost).toMatchObject([{ name: "dark" }]);
});

test("such a variable does not vanish into a field of its name either", async () => {
  const top = "«let dark = false;|» const settings = { «|dark: true» };";
  const change = "«dark = false|Object.assign(settings, { dark: false })»";
  const actor = await upgraded([top, change, "[settings, «0|settings.dark»]"]);
  expect(actor.report!.lost).toMatchObject([{ name: "dark" }]);
});

test("the static fields of a class don't pass to a function", async () => {
  const program = [
    "«class Users { static all = []; }|const all = []; function add() {}»",
    "«Users.all.push(1)|add()»",
    "«0|all»",
  ] as const;
  expect((await upgraded(program)).report!.lost).toMatchObject([{ name: "Users", newName: "" }]);
  const renamed = await upgraded(program, { renames: [rename("Users", "add")] });
  expect(renamed.report!.lost).toMatchObject([{ name: "add.all" }]);
});

test("a value from random numbers that an edit computes again gets a warning, and can be kept", async () => {
  const top = `const WORDS = [«"a"|"b"»], word = WORDS[Math.floor(Math.random())];`;
  const [edited, kept] = [
    await upgraded([top, "", "word"]),
    await upgraded([top, "", "word"], { keep: ["word"] }),
  ];
  expect([edited.report!.notes, shown(edited)]).toMatchObject([[{ name: "word" }], "b"]);
  expect([kept.report!.notes, shown(kept)]).toEqual([[], "a"]);
});

test.each([
  "if (m.n === «1|2») jobs.push(() => «1|10»); if (m.n !== «2|3») jobs.push(() => «2|20»); «|if (m.n !== 2) jobs.push(() => 0)»",
  "«jobs.push(() => 1)|if (m.text) jobs.push(() => 10); jobs.push(() => 2)»",
])("edited callbacks are refused if their conditions are edited too: %s", async (change) => {
  expect((await upgraded(["const jobs = [];", change, "0"])).report!.lost).toMatchObject([
    { name: "jobs" },
  ]);
});

test("a migration that keeps a closure does not hide the loss of its variable", async () => {
  const top = `const ids = { next: ((«n|count») => () => ++«n|count»)(0) };
    «|export const migrations = [{ name: "a", run(v) { v.ids = { ...v.ids, prefix: "x" }; } }];»`;
  expect((await upgraded([top, "ids.next()", "0"])).report!.lost).toMatchObject([
    { name: "ids.n" },
  ]);
});

test("a migration builds a closure again that the new code wraps", async () => {
  const top = `const count = (n) => () => ++n, logged = (run) => () => run(); const next = «count(0)|logged(count(0))»;`;
  expect((await upgraded([top, "next()", "0"])).report!.lost).toMatchObject([
    { name: "next.n" },
    { name: "next" },
  ]);
  const run = `«|export const migrations = [{ name: "a", select: "next() - 1", run(v, n) { v.next = logged(count(n)); } }];»`;
  const actor = await upgraded([top + run, "next()", "next()"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], 3]);
});

test("a migration settles a reference to an edited constant only by removing it", async () => {
  const program = (run: string): Program => [
    `const T = [{ id: "a", cents: «5|6» }], paid = []; «|export const migrations = [{ name: "a", run(v) { for (const row of v.paid) ${run}; } }];»`,
    "paid.push({ n: 1, item: T[0] })",
    "[paid[0].item.cents, T[0].cents]",
  ];
  expect((await upgraded(program("row.n++"))).report!.lost).toMatchObject([
    { name: "paid", constant: "T" },
  ]);
  for (const actor of [
    await upgraded(program("row.n++"), { keep: ["paid"] }),
    await upgraded(program("row.item = { ...row.item }")),
  ])
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [5, 6]]);
});

test("`keep` holds back the edit of a referenced row only if that row has data, and then says so", async () => {
  const top = `import { Big } from "big"; const rates = { usd: new Big(«1|2»), eur: { n: 0, rate: «1|2» } }, paid = [];`;
  const kept = (change: string) =>
    upgraded([top, change, "[paid, rates.usd.digits]"], { keep: ["paid"] });
  const actor = await kept("paid.push(rates.usd)");
  expect([actor.report!.notes, shown(actor)]).toMatchObject([[], [[{ digits: [1] }], [2]]]);
  expect((await kept("paid.push(rates.eur); rates.eur.n++")).report!.notes).toMatchObject([
    { name: "rates" },
  ]);
});

test.for([
  [`[{ prompt: "«old|new»", rows: [] }]`, "s[0].rows"],
  ["{ n: 0«, rows: []|» }", "s.rows"],
  ["{ rows: «[]|new Map()» }", "s.rows"],
  ["{ a: «{ rows: [] }|null» }", "s.a.rows"],
])(
  "a migration that only reads a variable preserves its nested data, case %#",
  async ([value, rows]) => {
    const top = `const s = ${value!}; «|${migration("void x.s")}»`;
    expect(shown(await upgraded([top, `${rows!}.push(7)`, rows!]))).toEqual([7]);
  },
);

test.for([
  [`[{ prompt: "«old|new»", rows: [] }]`, "", "x.s[0].rows.push(...x.log)", "s[0].rows"],
  [`[{ id: "«a|b»", rows: [] }]`, "", `x.s[0].id = "b"; x.s[0].rows.push(...x.log)`, "s[0].rows"],
  ["{ «old: 1|total: 0» }", "", "s.total = x.log[0]; delete x.s.old", "[s.total]"],
  ["{ rows: «[]|new Set()» }", "", "s.rows = new Set(x.log); void x.s", "s.rows"],
  [`new Map(«|[["n", 0]]»)`, "", `s.set("n", x.log[0]); void x.s`, "[...s.values()]"],
  [`[{ id: "«a|b»", n: 0 }]`, "", "if (x.log.length) x.s[0].n = 7;", "[s[0].n]", "s[0].id"],
  [`[{ id: "«a|b»" }]`, "", "if (x.log.length) x.s[0].n = 7;", "[s[0].n]", "s[0].id"],
  ["{ total: «1|0» }", "", "s.total = x.log[0]; void x.s", "[s.total]"],
  ["«1|0»", "", "s = x.log[0]; void x.s", "[s]"],
  [
    "new (class { #n = «1|0»; n(n) { return (this.#n = n ?? this.#n); } })()",
    "",
    "s.n(x.log[0]); void x.s",
    "[s.n()]",
  ],
  [`[{ id: "«a|b»", rows: [] }]`, "s[0].rows.push(7)", "x.log = x.s; x.s = []", "log[0]?.rows"],
])(
  "the edit does not undo what a migration has stored, case %#",
  async ([value, change, code, view, ...missed]) => {
    const top = `let s = ${value!}, log = []; «|${migration(code!)}»`;
    const actor = await upgraded([top, `log.push(7); ${change!}`, view!]);
    const paths = actor.report!.lost.map(({ detail }) => detail?.split(" would miss its edit")[0]);
    expect([paths, shown(actor)]).toEqual([missed, [7]]);
  },
);

test("`keep` shields a referenced row beside a migration too", async () => {
  const top = `const rates = { eur: { n: 0, rate: «1|2» } }, paid = []; «|${migration("")}»`;
  const actor = await upgraded([top, "paid.push(rates.eur); rates.eur.n++", "paid[0]?.rate"], {
    keep: ["paid"],
  });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], 1]);
});

test("a default that a migration gives to all rows does not hold back a replaced row", async () => {
  const top = `const s = [{ id: "a", n: 0 }, { id: "«b|c»", n: 0 }]; «|${migration(`for (const p of x.s) { p.on ??= true; p.tag = "x"; p.k = 0; }`)}»`;
  expect(shown(await upgraded([top, "s[0].n++", "s.map((one) => one.id)"]))).toEqual(["a", "c"]);
});

test("a migration fails if it replaces data directly, before it has the old variable", async () => {
  const top = `const s = { rows: «[]|new Set()» }; «|${migration("s.rows = new Set(); void x.s")}»`;
  await expect(upgraded([top, "s.rows.push(7)", "s"])).rejects.toThrow(
    "replaces the data in s.rows",
  );
});

test.for(["s.push('c')", "s = [...s, 5]"])(
  "a migration fails if it changes edited initial items directly: %s",
  async (change) => {
    const top = `let s = [«{ id: "a" }|{ id: "b" }»]; «|${migration("s.unshift(7); void x.s")}»`;
    await expect(upgraded([top, change, "s"])).rejects.toThrow("changes the initial items of s");
  },
);
