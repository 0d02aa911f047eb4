/** What an actor has changed is kept, and the rest follows the edited code. */
import { describe, expect, test } from "vitest";
import { mapTrace } from "../../../src/actors/wasm/quickjs/stack-trace.ts";
import {
  agent,
  build,
  CARRIERS,
  changed,
  type Changes,
  type Files,
  rename,
  Running,
  shown,
  upgrade,
} from "./versions.ts";

describe("the merge", () => {
  test("keeps changes and takes over edits, field by field", async () => {
    const top = (v: number): string => `
      const PROMPT = "p${v}", PRICES = Object.freeze({ tea: ${v} }), PLANS = { free: { seats: ${v} }, pro: { seats: 20 } };
      const settings = { model: "m${v}", calls: 0, trial: true, ${v === 1 ? "old: 1" : "added: [2]"} };
      const history = [{ role: "system", content: PROMPT }${v === 1 ? "" : ', "example"'}], alias = history;
      let copied = { model: "m", calls: 0, ${v === 1 ? "" : "added: 1"} }, again = [{ content: PROMPT }], plan = PLANS.free, other = PLANS.${v === 1 ? "free" : "pro"};
      const stock = new Map([["tea", ${v}], ["jam", ${v}], ["gone", 1]]), tags = new Set(["v${v}", "x"]);
      const players = [${v === 1 ? "" : '{ name: "new", score: 0 }, '}{ name: "ada", score: 0 }];
      const size = ((list) => () => list.length)(history), pattern = /v${v}/g;
      class Ids { static next = 0; static step = ${v}; static #used = 0; static use() { return ++Ids.#used; } }`;
    const change = `settings.calls++; delete settings.trial; history.push("hi"); copied = { ...copied, calls: 1 };
      again = [{ content: PROMPT }, "later"]; plan = PLANS.pro; stock.set("jam", 9).delete("gone"); tags.add("mine").delete("x");
      players.at(-1).score = 3; pattern.test("v1"); Ids.next = 5; Ids.use(); globalThis.seen = 4;`;
    const all = `{ PROMPT, PRICES, settings, history, same: alias === history && plan === PLANS.pro, copied, again, plan, other, stock, tags,
      players, size: size(), pattern: pattern.source, ids: [Ids.next, Ids.step, m.text || Ids.use()], seen: globalThis.seen }`;
    const actor = await upgrade(
      await changed(agent(top(1), change, all)),
      agent(top(2), change, all),
    );
    expect(shown(actor)).toEqual({
      PROMPT: "p2",
      PRICES: { tea: 2 },
      settings: { model: "m2", calls: 1, added: [2] },
      history: [{ role: "system", content: "p2" }, "example", "hi"],
      same: true,
      copied: { model: "m", calls: 1, added: 1 },
      again: [{ content: "p1" }, "later"],
      plan: { seats: 20 },
      other: { seats: 20 },
      stock: [
        ["tea", 2],
        ["jam", 9],
      ],
      tags: ["v2", "mine"],
      players: [
        { name: "new", score: 0 },
        { name: "ada", score: 3 },
      ],
      size: 3,
      pattern: "v2",
      ids: [5, 2, 2],
      seen: 4,
    });
    expect(actor.report).toMatchObject({
      lost: [],
      notes: [{ name: "again" }],
      added: [],
      gone: [],
    });
    expect(actor.report!.kept).not.toContain("PROMPT");
  });

  test("keeps a choice that was the first value of a version in between", async () => {
    const version = (mode: string): string =>
      agent(`let mode = "${mode}"; const o = { mode };`, `mode = o.mode = "b";`, "[mode, o.mode]");
    const [a, b] = [await build(version("a")), await build(version("b"))];
    const actor = new Running(a);
    actor.ask("go");
    expect(shown(actor.upgrade(b).upgrade(a))).toEqual(["b", "b"]);
  });

  test("keeps random first values while the code that makes them stays", async () => {
    const version = (v: number): string =>
      agent(
        `const newId = () => crypto.randomUUID(); const id = newId(), me = { luck: Math.random(), model: ${v} },
           deck = [1, 2, 3, 4, 5, 6, 7, 8].sort(() => Math.random() - 0.5), prompt = "p${v} " + id;`,
        "",
        "[id, me.luck, deck, me.model, prompt.slice(0, 2)]",
      );
    const before = await changed(version(1));
    expect(shown(await upgrade(before, version(2)))).toEqual([
      ...(shown(before) as unknown[]).slice(0, 3),
      2,
      "p2",
    ]);
  });

  test("gives objects the new fields of their class, and names private data that it lacks", async () => {
    const version = (members: string, body: string): string =>
      agent(
        `const carts = new Map(); let ids = 0;
         class Cart { ${members} constructor(owner, limit = 3) { this.owner = owner; ${body} } }`,
        `carts.set("a", new Cart("ada").add()); delete carts.get("a").note;`,
        `[carts, carts.get("a").items?.(), ids]`,
      );
    const items = (name: string): string =>
      `${name} = []; add() { this.${name}.push(1); return this; } items() { return this.${name}; }`;
    const before = await changed(version(`note = "n"; ${items("#items")}`, ""));
    const grown = version(
      `note = "n"; id = ++ids; ${items("#items")}`,
      "this.limit = limit; this.text = `a\n${this.owner}`;",
    );
    expect(shown(await upgrade(before, grown))).toEqual([
      [["a", { owner: "ada", id: 1, limit: 3, text: "a\nada" }]],
      [1],
      1,
    ]);
    const renamed = await build(version(items("#lines"), ""));
    expect(before.upgrade(renamed).report!.lost).toEqual([
      { name: "Cart.#items", reason: "gone", detail: "" },
    ]);
    const after = before.upgrade(renamed, { renames: [rename("Cart.#items", "Cart.#lines")] });
    expect(shown(after)).toEqual([[["a", { owner: "ada" }]], [1], 0]);
  });

  test("names a field whose data a rename would leave behind", async () => {
    const version = (turns: string, count: string, more = ""): string =>
      agent(
        `class Chat { ${turns} = []; } const chat = new Chat(), chats = [], state = { ${count}: 0, list: [{ ${count}: [] }] }; ${more}`,
        `chats.push(new Chat()); for (const one of [chat, ...chats]) one.${turns}.push(1); state.${count}++; state.list[0].${count}.push(1);`,
        "[chat, chats, state]",
      );
    const old = await build(version("turns", "count"));
    const [before, code] = [new Running(old), await build(version("msgs", "total"))];
    expect(before.upgrade(code).report).toMatchObject({ lost: [], notes: [] });
    before.ask("go");
    const { lost, added } = before.upgrade(code).report!;
    const drop = lost.map(({ name }) => name);
    expect([drop, added]).toEqual([
      ["state.count", "Chat.turns", "state.list[0].count"],
      ["state.total", "Chat.msgs", "state.list[0].total"],
    ]);
    expect(new Set(before.upgrade(code, { kind: "variables" }).report!.lost)).toEqual(
      new Set(lost),
    );
    const renames = drop.map((name, i) => rename(name, added[i]!));
    const after = before.upgrade(code, { renames });
    expect(after.report).toMatchObject({ lost: [], notes: [] });
    expect(shown(after)).toEqual([
      { msgs: [1] },
      [{ msgs: [1] }],
      { total: 1, list: [{ total: [1] }] },
    ]);
    const undone = renames.map(({ from, to }) => rename(to, from));
    expect(shown(after.upgrade(old, { renames: undone, isRollback: true }))).toEqual(shown(before));
    const back = after.upgrade(old, { isRollback: true });
    expect([back.report!.lost, shown(back.upgrade(code))]).toMatchObject([[], shown(after)]);
    const dropped = before.upgrade(code, { drop });
    expect(dropped.report).toMatchObject({ lost: [], notes: [] });
    expect(shown(dropped)).toEqual([
      { msgs: [] },
      [{ msgs: [] }],
      { total: 0, list: [{ total: [] }] },
    ]);
    const later = `export const migrations = [{ name: "a", run: (v) => (v.state.total *= 9) }];`;
    expect(
      shown(await upgrade(before, version("msgs", "total", later), { renames })),
    ).toMatchObject([{}, [{}], { total: 9 }]);
  });

  test("leaves a large table out of the export, and takes the new one", async () => {
    const version = (v: number): string =>
      agent(
        `const TABLE = Array.from({ length: 2000 }, (_, i) => ({ i, text: i === 7 ? "row" : "row ${v}" })), TEXT = "${v}".repeat(99999); let row;`,
        "row = TABLE[7]; TABLE[9].seen = true;",
        "[row, row === TABLE[7], TABLE[9], TEXT[0]]",
      );
    const before = await changed(version(1));
    expect(before.exported().length).toBeLessThan(20_000);
    const after = await upgrade(before, version(2));
    expect(after.report!.lost).toEqual([]);
    expect(shown(after)).toEqual([
      { i: 7, text: "row" },
      true,
      { i: 9, text: "row 2", seen: true },
      "2",
    ]);
  });
});

describe("variables", () => {
  test("have the author's names in all kinds of files, also when they move", async () => {
    const counter = "let history = 0; export const count = (n) => (history += n);";
    const files = (moved: string): Files => ({
      "index.ts": agent(
        `import { count } from "./a.ts"; import { use } from "./${moved}"; import old from "./old.cjs"; let history = 0;`,
        `history++; count(2); use(3); old.count(4); (await import("./lazy.ts")).count(5);`,
        `[history, count(0), use(0), old.count(0), (await import("./lazy.ts")).count(0)]`,
      ),
      "a.ts": counter,
      "lazy.ts": counter,
      [moved]: "let used2 = 0; export const use = (n) => (used2 += n);",
      "old.cjs": "const history = []; exports.count = (n) => (n && history.push(n), history[0]);",
    });
    const actor = await upgrade(await changed(files("b.ts")), files("lib/c.ts"));
    expect(shown(actor)).toEqual([1, 2, 3, 4, 5]);
    expect(actor.report!.kept.toSorted()).toEqual([
      "a.ts:history",
      "index.ts:history",
      "lazy.ts:history",
      "old.cjs:history",
      "used2",
    ]);
  });

  test("of the same name follow their files to another folder", async () => {
    const counter = "let total = 0; export const count = (n) => (total += n);";
    const files = (folder: string): Files => ({
      "index.ts": agent(
        `import { count as a } from "./${folder}a.ts"; import { count as b } from "./${folder}b.ts";`,
        "a(1); b(2)",
        "[a(0), b(0)]",
      ),
      [`${folder}a.ts`]: counter,
      [`${folder}b.ts`]: counter,
    });
    const actor = await upgrade(await changed(files("")), files("lib/"));
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [1, 2]]);
    expect((await upgrade(actor, files("other/"))).report!.lost).toHaveLength(2);
  });

  test("get no suggestion of a rename to an object that they have moved into", async () => {
    const old = await changed(agent("const votes = {};", "votes.tea = 1", "0"));
    const actor = await upgrade(old, agent("const state = { votes: {} };", "state", "0"));
    expect(actor.report!.lost).toMatchObject([{ name: "votes", newName: "" }]);
  });

  test("keep the count of a tool that is removed", async () => {
    const version = (tools: string): string =>
      agent(
        `const TOOLS = { stay: 1${tools} }, uses = {};`,
        "const key = m.text.concat(`ld`); uses[key] = TOOLS[key]",
        "uses",
      );
    const old = await changed(version(", gold: 2"));
    expect((await upgrade(old, version(", walk: 2"))).report!.lost).toHaveLength(1);
    const actor = await upgrade(old, version(""));
    expect([actor.report!.lost, shown(actor)]).toEqual([[], { gold: 2 }]);
  });

  test("don't lose a field that is also read by a computed key", async () => {
    const version = (field: string): string =>
      agent(`const user = {}, bot = { name: "b" };`, `user.${field} = m.text`, "user[m.text] ?? 0");
    const { report } = await upgrade(await changed(version("nick")), version("name"));
    expect(report!.lost).toMatchObject([{ name: "*.nick" }]);
  });

  test("are named without the keys that handlers have computed", async () => {
    const code = agent("const jobs = {};", "jobs[m.text + m.text] = [].values()", "0");
    const { report } = await upgrade(await changed(code), `${code}\n// Edited`);
    expect(report!.lost).toMatchObject([{ name: "jobs" }]);
  });

  test("don't hide a new listener behind a list that a handler has added", async () => {
    const version = (top: string): string =>
      agent(`const subs = {}; ${top}`, "subs.late ??= []", "0");
    const { report } = await upgrade(await changed(version("")), version("subs.late = [() => 1];"));
    expect(report!.lost).toMatchObject([{ name: "subs", reason: "changed" }]);
  });

  test("get a warning if migrations have another form than { name, run }", async () => {
    const code = agent("let n = 0;", "n = 5", "n");
    const next = `${code}\nexport const migrations = [{ name: "cents", up(v) { v.n *= 100 } }];`;
    const actor = await upgrade(await changed(code), next);
    expect(actor.report!.notes).toMatchObject([{ name: "migrations" }]);
    expect((await upgrade(actor, `${next}\n// Edited`)).report!.notes).toEqual([]);
  });

  test("are named when their data would be lost, and can be renamed or dropped", async () => {
    const version = (list: string, Class: string, more: string): string =>
      agent(
        `class ${Class} { #n = 0; add() { return ++this.#n; } } const ${list} = []; ${more}`,
        `${list}.push(new ${Class}()); ${list}[0].add(); note = "x";`,
        `[${list}.length, ${list}[0]?.add?.(), note, unused]`,
      );
    const before = await changed(version("history", "Turn", "let note = '', unused = 1;"));
    const next = await build(version("turns", "Step", "let note = 'new', unused = 2;"));
    const lost = (changes: Changes): unknown => before.upgrade(next, changes).report!.lost;
    for (const kind of CARRIERS)
      expect(lost({ kind })).toMatchObject([{ name: "history", reason: "gone", detail: "" }]);
    const renames = [rename("history", "turns")];
    expect(lost({ renames })).toEqual([{ name: "Turn", reason: "class", detail: "history[0]" }]);
    expect(lost({ renames, drop: ["Turn"] })).toEqual([]);
    expect(shown(before.upgrade(next, { renames: [...renames, rename("Turn", "Step")] }))).toEqual([
      1,
      3,
      "x",
      2,
    ]);
    const dropped = before.upgrade(next, { drop: ["history", "note"] });
    expect(dropped.report).toMatchObject({ lost: [], added: ["turns"], gone: ["history", "note"] });
    expect(shown(dropped)).toEqual([0, null, "new", 2]);
  });

  test.for([
    ["", "let FIELDS;", "", "a = 5;"],
    ["", "let FIELDS;", "", "b = 5;"],
    ["o.", "const o = { FIELDS };", "", "o.b = 5;"],
    ["o.", "const o = { FIELDS }; delete o.a;", "", "o.a = 5;"],
    ["o.", "const o = { FIELDS };", "[]", "o.b.push(5);"],
    ["C.", "class C { FIELDS } let o;", "", "o = new C(); o.b = 5;"],
  ])(
    "refuse the rollback of a rename whose name is reused: %s %s %s %s",
    async ([owner, top, first, change]) => {
      const version = (...keys: string[]): string => {
        const read = owner === "" ? `[${keys.join()}]` : "o";
        const fields = keys.map((key) => `${key} ${owner === "o." ? ":" : "="} ${first || 0}`);
        return agent(
          top!.replace("FIELDS", fields.join(owner === "C." ? ";" : ",")),
          change!,
          read,
        );
      };
      const [newer, older] = [await build(version("a", "b")), await build(version("a"))];
      const [undone, taken] = [rename(`${owner}b`, `${owner}a`), rename(`${owner}a`, `${owner}b`)];
      const back = { renames: [undone], isRollback: true };
      const actor = await changed(version("a", "b"));
      expect(() => actor.upgrade(older, back)).toThrow("can't be undone");
      expect(new Running(newer).upgrade(older, back).report!.lost).toEqual([]);
      // A fix has the same line, and this actor has slept through the rollback.
      for (const isRollback of owner === "" ? [false] : [false, true])
        expect(actor.upgrade(newer, { renames: [undone, taken], isRollback }).report!.lost).toEqual(
          [],
        );
    },
  );

  test("roll back a rename whose two names have one value, but no odd number of renames", async () => {
    const top = "let a = 0, b = 0; const o = { a: 0, b: 0 }; class C { a = 0; b = 0; } let c;";
    const older = await build(agent(top.replaceAll(/[,;] b( =|:) 0/g, ""), "", "[a, o.a, c.a]"));
    const after = (change: string) => changed(agent(top, `c = new C(); ${change}`, "[a, b, o, c]"));
    const renames = ["", "o.", "C."].map((owner) => rename(`${owner}b`, `${owner}a`));
    const equal = await after("a = b = o.a = o.b = c.a = c.b = 5;");
    expect(shown(equal.upgrade(older, { renames, isRollback: true }))).toEqual([5, 5, 5]);
    const thrice = {
      renames: [rename("b", "a"), rename("a", "b"), rename("b", "a")],
      isRollback: true,
    };
    const different = await after("b = 5; a = 7;");
    for (const kind of CARRIERS)
      expect(() => different.upgrade(older, { ...thrice, kind })).toThrow("can't be undone");
  });

  test("are parked at a rollback, with their classes, and return later", async () => {
    const b = (v: number): string =>
      agent(
        `class Note { #text = ""; set(t) { this.#text = t; return this; } get text() { return this.#text; } }
        const all = [], notes = ["first ${v}"];`,
        `notes.push(new Note().set("n")); all.push(notes[1]);`,
        "[notes[0], notes[1].text, notes.length, all[0] === notes[1]]",
      );
    const a = await build(agent("const all = [];", "", "all.length"));
    const back = (await changed(b(1))).upgrade(a, { isRollback: true });
    const later = back.upgrade(a);
    expect([back.report!.lost, later.report!.lost, shown(later)]).toEqual([[], [], 1]);
    const again = await upgrade(await upgrade(later, b(1)), b(2));
    expect([again.report!.lost, shown(again)]).toEqual([[], ["first 2", "n", 2, true]]);
  });

  test("keep timer ids that hit no new timer, and timers go to importTimers", async () => {
    const version = (top: string): string =>
      agent(
        `let id, taken; function tick() {} ${top} export function importTimers(timers) { taken = timers.map((t) => t.name); }`,
        "id = setInterval(tick, 50);",
        "[id, taken, m.text || setTimeout(tick, 1), typeof early === 'number' && early]",
      );
    const actor = await upgrade(
      await changed(version("")),
      version("const early = setTimeout(tick, 9);"),
    );
    const [id, taken, ...others] = shown(actor) as unknown[];
    expect([taken, new Set([id, ...others]).size]).toEqual([["tick"], 3]);
  });
});

test("timers get no id of the old version's timers after importState", async () => {
  const hooks = "export const exportState = () => 0; export function importState() {}";
  const source = agent(hooks, "", "setTimeout(() => {}, 9)");
  const actor = await changed(source);
  const before = shown(actor) as number;
  expect(shown(await upgrade(actor, source, { kind: "hooks" }))).toBeGreaterThan(before);
});

test("a key that importState neither reads nor exports again is lost", async () => {
  const version = (name: string): string =>
    agent(
      `let ${name} = []; export const exportState = () => ({ ${name} }); export const importState = (s) => void (${name} = s.${name} ?? []);`,
      `${name}.push(1);`,
      name,
    );
  const [before, next] = [await changed(version("history")), await build(version("turns"))];
  expect(before.upgrade(next, { kind: "hooks" }).report).toMatchObject({
    lost: [{ name: "history", reason: "gone" }],
    added: ["turns"],
  });
  expect(
    shown(before.upgrade(next, { kind: "hooks", renames: [rename("history", "turns")] })),
  ).toEqual([1]);
});

test("stack traces keep their lines", async () => {
  const code = await build(
    `class A {\n  #a = [\n    1];\n  f = () => {\n    throw new Error("x");\n  };\n}\nconst a = new A();\nexport const onMessage = () => a.f();`,
  );
  let trace = "";
  try {
    new Running(code).ask();
  } catch (error) {
    trace = mapTrace(String(error), code.sourceMap!);
  }
  expect(trace).toMatch(/index\.ts:5:.*\n.*index\.ts:9:/);
});

describe("the export of the runtime names as lost the variables", () => {
  const BY_RUNTIME = { kind: "variables" } as const;

  test("with state that is out of reach", async () => {
    const source = agent(
      `import { EventEmitter } from "node:events"; const bus = new EventEmitter(), huge = new Array(300000).fill(0);
       const meta = new WeakMap(), users = [];`,
      "bus.on('a', () => m); huge[1]++; users.push({}); meta.set(users[0], 1);",
      "0",
    );
    const { report } = await upgrade(await changed(source), source, BY_RUNTIME);
    expect(report!.lost.map(({ name }) => name)).toEqual(["bus", "meta"]);
    expect(report!.notes.map(({ name }) => name)).toEqual(["huge"]);
  });

  test("in closures that the actor has changed", async () => {
    const code = await build({
      "index.ts": `function makeCounter() { let n = 0; return () => ++n; } const from = (n) => () => n++;
        const next = makeCounter(), first = next(), other = from(5), log = (() => { let lines; return { add: () => lines?.push(1).x }; })();
        export const onMessage = async ({ text }) => ({ next, other, add: log.add, own: makeCounter(), lazy: async () => (await import("./lazy.ts")).use() })[text]();`,
      "lazy.ts":
        "export const use = (() => { const seen = new Set(); return () => seen.add(1).size; })(); use();",
    });
    const lost = (text: string, changes?: Changes): string[] => {
      const actor = new Running(code);
      actor.ask(text);
      return actor
        .upgrade(code, { ...changes, ...BY_RUNTIME })
        .report!.lost.map(({ name }) => name);
    };
    expect(["own", "next", "other", "add", "lazy"].map((text) => lost(text))).toEqual([
      [],
      ["next.n"],
      ["other.n"],
      ["log.lines"],
      ["use.seen"],
    ]);
    for (const changes of [{ drop: ["next.n"] }, { drop: ["next"] }])
      expect(lost("next", changes)).toEqual([]);
    expect(lost("next", { isRollback: true })).toEqual(["next"]);
  });
});
