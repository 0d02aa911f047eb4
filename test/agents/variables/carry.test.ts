/** An upgrade keeps what a handler has written or stored, lets edits of the rest arrive, and otherwise names a way on. */
import { describe, expect, test } from "vitest";
import { side } from "../../support/edit-marks.ts";
import { type Program, upgraded } from "./edited-programs.ts";
import { agent, build, changed, type Files, rename, Running, shown, upgrade } from "./versions.ts";

const MEMORY = `function memory() { const facts = []; return { add: (one) => facts.push(one), all: () => facts.map((one) => «"old "|"new "» + one) }; }`;

const ARRIVING: Record<string, readonly [...Program, expected: unknown]> = {
  "the removal of a variable that was assigned its first value, beside a field of its name and a renamed index":
    [
      `«let text = 0;|» const rows = [];`,
      `«text = 0;|» const «i|at» = m.text.length - 2; rows[«i|at»] = 1`,
      "rows",
      [1],
    ],
  "a first item of a list that handlers only extend by copying": [
    `let history = [«|"system"»];`,
    "history = [...history, m.text]",
    "history",
    ["system", "go"],
  ],
  "another form of a field that only other objects have": [
    "const notes = [];",
    `notes.push({ id: 1, text: m.text }); m.sent = { to: "a", text: «m.text|[m.text]» }`,
    "notes",
    [{ id: 1, text: "go" }],
  ],
  "a function that is put before that of a handler": [
    `const hooks = [«|() => "audit"»];`,
    `hooks.push(() => "mine")`,
    "hooks.map((one) => one())",
    ["audit", "mine"],
  ],
  "data beside other forms in a local variable, in another kind of message, and from a function": [
    "let lines = []; const trim = (all) => all;",
    `lines.push({ role: "user", content: m.text }); lines = «lines.slice()|trim(lines)»; m.sent = { role: "system", content: «"s"|["s"]» };
    { const lines = []; lines.push(«m|"a"»); }`,
    "lines",
    [{ role: "user", content: "go" }],
  ],
  "a list that a handler has extended by copying and sorted": [
    "let top = [«|50»];",
    "top = [...top, 9, 3]; top.sort()",
    "top",
    [3, 9],
  ],
  "what was bought from a row that is removed": [
    "const P = { tea: 1«, cola: 2|» }, bought = []; const buy = (name) => bought.push({ name, cents: P[name] });",
    `buy("COLA".toLowerCase())`,
    "bought",
    [{ name: "cola", cents: 2 }],
  ],
  "a closure of the top level": [
    `${MEMORY} const one = memory();`,
    "one.add(1)",
    "one.all()",
    ["new 1"],
  ],
  "a closure that a handler has made": [
    `${MEMORY} const all = new Map();`,
    `all.set("a", memory()).get("a").add(1)`,
    `[m.text || all.get("a").add(2), all.get("a").all()]`,
    [2, ["new 1", "new 2"]],
  ],
  "listeners between which another one is inserted": [
    "const all = [];",
    `«|if (m.text === "x") all.push(() => "other");» all.push(() => "a" + m.text); all.push(() => "b")`,
    "all.map((one) => one())",
    ["ago", "b"],
  ],
  "an edited one of several callbacks, to which another one is added": [
    "const undo = [];",
    `«|if (m.text === "x") undo.push(() => 0);» if (m.text > "a") undo.push(() => 1); if (m.text > "b") undo.push(() => «2|3»)`,
    "undo.map((one) => one())",
    [1, 3],
  ],
  "a captured variable that is renamed": [
    "const jobs = [];",
    `const «n|name» = m.text + "!"; jobs.push(() => «n|name»)`,
    "jobs[0]()",
    "go!",
  ],
  "a closure in a list that gains another function": [
    "const count = (n) => () => ++n, trim = () => (text) => text.trim(), chain = [«|trim(), »count(0)];",
    "chain.at(-1)()",
    "m.text || chain.at(-1)()",
    2,
  ],
  "a class that a handler has made": [
    "let one;",
    `const step = 2; one = new (class { #n = 1; #twice() { return this.#n * step; } get() { return this.#twice() + «0|10»; } })()`,
    "one.get()",
    12,
  ],
  "accessors, proxies and compiled code": [
    "let all;",
    `let n = 1; all = [{ get n() { return n; }, set n(v) { n = v; } }, new Proxy({}, { get: () => n }), new Function("a", "return () => a")(7)]`,
    "[(all[0].n = 5), all[1].any, all[2]()]",
    [5, 5, 7],
  ],
  "entries of a WeakMap": [
    "const meta = new WeakMap(), users = [];",
    "users.push({}); meta.set(users[0], 1)",
    "meta.get(users[0])",
    1,
  ],
  "a store whose state gains a field and an action": [
    `import { create } from "store"; const store = create((set) => ({ n: 0, add: () => set({ n: «1|2» }), «|tag: "t", clear: () => set({ n: 0 })» }));`,
    "store.get().add()",
    "[store.get().n, store.get().tag, store.get().clear?.(), store.get().n]",
    [1, "t", null, 0],
  ],
  "a store whose state loses actions": [
    `import { create } from "store"; const store = create((set) => ({ n: 0, «clear: () => set({ n: 0 }),|» more: { add: () => set({ n: 1 }), «undo: () => set({ n: -1 })|» } }));`,
    "store.get().more.add()",
    "[store.get().n, Object.keys(store.get()), Object.keys(store.get().more)]",
    [1, ["n", "more"], ["add"]],
  ],
  "an entry of a handler that the first value loses": [
    "const notify = () => 1; let all = { «ann: notify|» };",
    "all = { ann: notify, bob: notify }",
    "Object.keys(all)",
    ["ann", "bob"],
  ],
  "a computed key that a handler has assigned its first value": [
    "const on = { «go: true, |»stop: true };",
    "on[m.text] = true",
    "on",
    { stop: true, go: true },
  ],
  "collections whose objects are now made on the spot": [
    "const make = () => ({ n: 1 }), all = new Map(), db = { count: 0 };",
    "db.count++; all.set(m.text, «make()|{ n: 1 }»); db[m.text] = «make()|{ n: 1 }»",
    "[all, db, make()]",
    [[["go", { n: 1 }]], { count: 1, go: { n: 1 } }, { n: 1 }],
  ],
  "a field that gets an underscore and accessors": [
    "class Account { «sum = 0;|_sum = 0; get sum() { return this._sum; }» } const top = new Account(), all = [];",
    "all.push(top, new Account()); «for (const one of all) one.sum++|»",
    "all.map((one) => one.sum)",
    [1, 1],
  ],
  "the values of a Map with classes as keys": [
    "class A {} «|class B {}» const all = new Map([«|[B, []], »[A, []]]);",
    "all.get(A).push(1)",
    "[...all.values()]",
    [[], [1]],
  ],
  "a system prompt in a state that handlers replace": [
    `let state = { turns: [{ text: «"old"|"new"» }], n: 0 };`,
    "state = { ...state, turns: [...state.turns, 1] }",
    "state",
    { turns: [{ text: "new" }, 1], n: 0 },
  ],
  "a stored row that the new table lacks": [
    `const PLANS = [{ id: "basic" }, «{ id: "pro", usd: 20 }|{ id: "team", usd: 20 }»]; let plan;`,
    "plan = PLANS[1]",
    "[plan, PLANS[1]]",
    [
      { id: "pro", usd: 20 },
      { id: "team", usd: 20 },
    ],
  ],
  "a stored row of a reordered table that gains a field": [
    `const PLANS = «[{ id: "a" }, { id: "b" }]|[{ id: "b", n: 2 }, { id: "a", n: 1 }]»; let plan;`,
    "plan = PLANS[1]",
    "[plan, plan === PLANS[0]]",
    [{ id: "b", n: 2 }, true],
  ],
  "a reference to the object that contains it": [
    `class Bot { prompt = «"old"|"new"»; chats = []; } const bot = new Bot();`,
    "bot.chats.push({ bot })",
    "[bot.chats[0].bot === bot, bot.prompt]",
    [true, "new"],
  ],
  "a record that has replaced the first one": [
    `let budget = { sum: 0, unit: «"USD"|"JPY"» };`,
    `budget = { sum: 5, unit: "US" + "D" }`,
    "budget",
    { sum: 5, unit: "USD" },
  ],
  "a filtered list": [
    `let tools = ["a", «"b", |»"c"];`,
    `tools = tools.filter((one) => one !== "c")`,
    "tools",
    ["a", "b"],
  ],
  "a board with holes": [
    "const board = new Array(64); board[9] = board[50] = 1;",
    "board[7] = 2; delete board[50]",
    "Object.entries(board)",
    [
      ["7", 2],
      ["9", 1],
    ],
  ],
  "a value that the top level has computed from a random id": [
    `const id = crypto.randomUUID(), prompt = «"old "|"new "» + id; let seen;`,
    "seen = id",
    `[seen === id, prompt === "new " + id]`,
    [true, true],
  ],
  "a further random id": [
    "«|const secret = crypto.randomUUID();» const id = crypto.randomUUID(); let seen;",
    "seen = id",
    "[seen === id, «0|secret» === id]",
    [true, false],
  ],
  "a variable that handlers have only set back": [
    "«let busy = false;|» let n = 0;",
    "«busy = true; busy = false;|» n++",
    "n",
    1,
  ],
  "a listener whose old text a new one has": [
    "const all = {}, on = (name, run) => (all[name] = run);",
    `on("order", () => «1|2»); «|on("refund", () => 1);»`,
    "all.order()",
    2,
  ],
  "a variable that the bundler numbers, because an outer one has got its name": [
    "«|const price = 9; globalThis.other = () => price;» const make = (price) => () => [price, `a price`][0]; let job;",
    "job = make(1)",
    "job()",
    1,
  ],
  "a first member that a handler has added again": [
    `const admins = new Set(["ann"«, "bob"|»]);`,
    `admins.add("bob")`,
    "admins",
    ["ann", "bob"],
  ],
  "a field whose name the code now reads in another way": [
    "const notes = [];",
    "«notes.push({ text: m.text })|const { text } = m; notes.push({ text, from: m.from })»",
    "notes",
    [{ text: "go" }],
  ],
  "long strings, also as keys": [
    `const make = () => ["aé", "a€", "a😀", "a\\ud800"].map((one) => one.repeat(5000)); let all, keyed;`,
    "all = make(); keyed = Object.fromEntries(all.map((one, i) => [one, i]))",
    "make().map((one, i) => one === all[i] && keyed[one] === i)",
    [true, true, true, true],
  ],
  "the order of fields, and a freezing": [
    `const recent = { a: 1, b: «2|3» }, rules = { n: «1|2» };`,
    "delete recent.a; recent.a = 1; Object.freeze(rules)",
    "[Object.entries(recent).join(), Object.isFrozen(rules), rules.n]",
    ["b,3,a,1", true, 2],
  ],
};

test.each(Object.entries(ARRIVING))(
  "an edit arrives, and keeps %s",
  async (_, [top, change, view, expected]) => {
    const actor = await upgraded([top, change, view]);
    expect(actor.report!.lost).toEqual([]);
    const again = actor.upgrade(actor.code);
    expect([again.report!.lost, shown(again), shown(actor)]).toEqual([[], expected, expected]);
  },
);

describe("an assignment of the first value is kept", () => {
  const WAYS = {
    variable: ["let v = D;", "v = V", "v"],
    "compound assignment": ["let v = D;", "v += 1; v -= 1", "v"],
    increment: ["let v = D;", "v++; v--", "v"],
    destructuring: ["let v = D;", "[v] = [V]", "v"],
    closure: [
      "const v = ((n) => ({ set(x) { n = x; }, get: () => n }))(D);",
      "v.set(V)",
      "v.get()",
    ],
    field: ["const v = { a: D };", "v.a = V", "v.a"],
    "computed field": ["const v = { a: D };", `v[m.text && "a"] = V`, "v.a"],
    "private field": [
      "const v = new (class { #a = D; set(x) { this.#a = x; } get() { return this.#a; } })();",
      "v.set(V)",
      "v.get()",
    ],
    "static field": ["class v { static a = D; }", "v.a = V", "v.a"],
    "Object.assign": ["const v = { a: D };", "Object.assign(v, { a: V })", "v.a"],
    defineProperty: ["const v = { a: D };", `Object.defineProperty(v, "a", { value: V })`, "v.a"],
    entry: [`const v = new Map([["a", D]]);`, `v.set("a", V)`, `v.get("a")`],
    "field before the object grows": [
      "const v = { a: D };",
      "v.a = V; for (let i = 0; i < 99; i++) v['k' + i] = 0",
      "v.a",
    ],
    "field after the object grows": [
      "const v = { a: D };",
      "for (let i = 0; i < 99; i++) v['k' + i] = 0; v.a = V",
      "v.a",
    ],
  } as const;
  const rows = Object.values(WAYS);
  const version = (first: number): string => {
    const [tops, changes, views] = [0, 1, 2].map((part) =>
      rows.map((row, i) =>
        row[part]!.replaceAll(/\bv\b/g, `v${i}`)
          .replace("D", String(first))
          .replaceAll(/\bV\b/g, "5"),
      ),
    );
    const grow = rows.map(
      (_, i) => `if (typeof v${i} === "object") for (let i = 0; i < 99; i++) v${i}["k" + i] = 0;`,
    );
    return agent(
      tops!.join("\n"),
      changes!.join(";\n"),
      `(m.text === "grow" && (() => { ${grow.join("")} })(), [${views!.join()}])`,
    );
  };
  const all = (value: number): object =>
    Object.fromEntries(Object.keys(WAYS).map((name) => [name, value]));
  const byWay = (actor: Running): object =>
    Object.fromEntries(
      (shown(actor) as number[]).map((value, i) => [Object.keys(WAYS)[i]!, value]),
    );

  test("in each way to assign it, also over an upgrade that does not edit it", async () => {
    const [old, edited] = [await build(version(5)), await build(version(9))];
    const [assigning, growing] = [new Running(old), new Running(old)];
    assigning.ask("go");
    growing.ask("grow");
    for (const [actor, expected] of [
      [assigning, 5],
      [growing, 9],
    ] as const)
      for (const next of [actor.upgrade(edited), actor.upgrade(old).upgrade(edited)])
        expect([next.report!.lost, byWay(next)]).toEqual([[], all(expected)]);
  });

  test("for strings, booleans and references", async () => {
    const top = `const P = { a: [1], b: [2] }; let plan = P.«a|b», mode = «"a"|"b"», on = «true|false», other = «true|false», none = «null|1»;`;
    const actor = await upgraded([
      top,
      `plan = P.a; mode = "a"; on = true; none = null`,
      "[plan === P.a, mode, on, other, none]",
    ]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [true, "a", true, false, null]]);
  });
});

test("a variable that a rollback has put aside comes back with what was assigned and removed", async () => {
  const version = (fields: string): Files =>
    agent(`const s = { ${fields} };`, "s.a = 1; delete s.b", "s");
  const back = await upgrade(await changed(version("a: 1, b: 1, c: 1")), agent("", "", "0"), {
    isRollback: true,
  });
  const same = await upgrade(back, version("a: 1, b: 1, c: 1"));
  const again = await upgrade(same, version("a: 2, b: 2, c: 2, d: 2"));
  expect([again.report!.lost, shown(again)]).toEqual([[], { a: 1, c: 2, d: 2 }]);
});

test("a rename does not hide a variable that a rollback has put aside", async () => {
  const version = (name: string): Files => agent(`const ${name} = [];`, `${name}.push(5)`, name);
  const back = await upgrade(await changed(version("paid")), version("due"), { isRollback: true });
  const changes = { renames: [rename("due", "paid")] };
  const again = await upgrade(back, version("paid"), changes);
  expect([again.report!.lost, shown(again)]).toEqual([[], [5]]);
  back.ask("go");
  expect((await upgrade(back, version("paid"), changes)).report!.lost).toMatchObject([
    { name: "due" },
  ]);
});

test("variables that a rollback has put aside keep assignments of their first values", async () => {
  const version = (first: number): Files =>
    agent(`let a = ${first}; const s = { b: ${first}, c: ${first} };`, "a = 1; s.b = 1", "[a, s]");
  const back = await upgrade(await changed(version(1)), agent("", "", "0"), { isRollback: true });
  const again = await upgrade(await upgrade(back, version(1)), version(2));
  expect([again.report!.lost, shown(again)]).toEqual([[], [1, { b: 1, c: 2 }]]);
});

test("a report names no key of the global object that a message has brought", async () => {
  const actor = await upgraded(["", `globalThis["user_" + m.text] = 1`, "0"]);
  expect(actor.report!.kept).toEqual(["globalThis"]);
});

const BOT = `class Bot { model = «"a"|"b"»; say() { return 1; } }`;

test.each<readonly [string, ...Program, note: string | undefined]>([
  [
    "a handler's copy",
    `let s = { model: «"a"|"b"», n: 0 };`,
    "s = { ...s, n: 1 }",
    "s.model",
    "the edit of s.model does not reach the actors that have assigned it",
  ],
  [
    "an object that is made on demand",
    `${BOT} let s;`,
    "s ??= new Bot()",
    "s.model",
    "has set s on its first use",
  ],
  [
    "a table that is filled once",
    `const all = []; let s = false; function init() { all.push(«"a"|"b"»); s = true; }`,
    "if (!s) init()",
    "all[0]",
    "has set s on its first use",
  ],
  [
    "a record without a new field",
    "const s = [];",
    `s.push({ model: "a"«|, tags: []» })`,
    "s[0].model",
    "has objects without tags",
  ],
  [
    "a new field from an argument",
    `class Bot { model = "a"; constructor(«|public zone») {} } let s;`,
    `s = new Bot("UTC")`,
    "s.model",
    "Bot.zone stays undefined",
  ],
  [
    "nothing, if only a method and a log line are edited",
    `class Bot { model = "a"; say() { return «1|2»; } } let s;`,
    `if (!s) { console.log(«1|2»); s = new Bot(); }`,
    "s.model",
    undefined,
  ],
])("a warning of an edit that does not arrive names %s", async (_, top, change, view, note) => {
  const actor = await upgraded([top, change, view]);
  const notes =
    note === undefined ? [] : [{ name: "s", text: expect.stringContaining(note) as string }];
  expect([actor.report!.lost, actor.report!.notes, shown(actor)]).toEqual([[], notes, "a"]);
});

test("a deleted first key stays deleted over versions that lack it", async () => {
  const version = (...keys: string[]): Files =>
    agent(
      `const KEYS = ${JSON.stringify(keys)}, set = new Set(KEYS), o = { inner: Object.fromEntries(KEYS.map((key) => [key, 1])) };`,
      `set.delete("a"); delete o.inner.a`,
      "[set, Reflect.ownKeys(o.inner)]",
    );
  let actor = await changed(version("a", "b"));
  const [without, again] = [await build(version("b")), await build(version("a", "b", "c"))];
  for (const code of [without, without, again, without, again]) {
    actor = actor.upgrade(code);
    const keys = code === again ? ["b", "c"] : ["b"];
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [keys, keys]]);
  }
});

test("a rollback over the rename of a field leaves a variable with that name alone", async () => {
  const program = [
    "class Cart { «lines|items» = []; } const cart = new Cart(), lines = [];",
    "cart.«lines|items».push(1); lines.push(2)",
    "[cart, lines]",
  ] as const;
  const renames = [rename("lines", "Cart.items"), rename("Cart.lines", "Cart.items")];
  const actor = await upgraded(program, { renames, isRollback: true });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [{ items: [1] }, [2]]]);
});

test("a file that a handler has loaded keeps its data, and takes its edits", async () => {
  const files = (index: number): Files => ({
    "index.ts": agent(
      "",
      `(await import("./late.ts")).add()`,
      `(await import("./late.ts")).show()`,
    ),
    "late.ts": side(
      `const s = { text: «"old"|"new"», seen: new Set() }, limits = new Map([[{ id: "free" }, «1|2»]]); «|const more = 1;»
      export const add = () => s.seen.add(1), show = () => [s, «0|more», ...limits.values()];`,
      index,
    ),
  });
  const actor = await upgrade(await changed(files(0)), files(1));
  const expected = [{ text: "new", seen: [1] }, 1, 2];
  expect([actor.report!.lost, shown(actor), shown(actor.upgrade(actor.code))]).toEqual([
    [],
    expected,
    expected,
  ]);
});
