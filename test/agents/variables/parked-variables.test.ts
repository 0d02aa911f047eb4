/** A rollback parks the variables that its code lacks. Back in their own version they are as before, so later edits arrive as usual. */
import { expect, test } from "vitest";
import { filesOf, type Program } from "./edited-programs.ts";
import { agent, build, changed, rename, type Running, shown, upgrade } from "./versions.ts";

/** Rolls an actor back to other code, gives it a hotfix and a message, and returns it to its own code. */
async function roundTrip(actor: Running, good = agent("", "", "0")): Promise<Running> {
  const code = await build(good);
  const back = actor.upgrade(code, { isRollback: true });
  const hotfix = back.upgrade(code);
  hotfix.ask("go");
  const again = hotfix.upgrade(actor.code, { isRollback: true });
  expect([back, hotfix, again].flatMap(({ report }) => report!.lost)).toEqual([]);
  return again;
}

test("a variable that comes back takes the edits of its unwritten parts, and keeps assigned ones", async () => {
  const version = (n: number) =>
    agent(
      `const policy = { limit: ${n}, chosen: ${n}, fixed: { max: ${n} }, inner: { used: 0, max: ${n} }, picks: { deep: { one: ${n} }, other: ${n} } };`,
      "policy.chosen = policy.picks.deep.one = 500; policy.inner.used++",
      "policy",
    );
  let actor = await roundTrip(await changed(version(500)));
  for (const n of [600, 700]) {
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
    let actor = await roundTrip(await changed(version(500)), agent(both, "", "[held, hold]"));
    for (const n of [600, 700]) {
      actor = await upgrade(actor, version(n), top.includes("b = [N]") ? { keep: ["b"] } : {});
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

const RETURNING: Record<string, readonly [...Program, unknown]> = {
  "the fields of a class": [
    "class Order { static next = 1; static step = «1|2»; static all = { open: [], limit: «1|2» }; }",
    "Order.next++; Order.all.open.push(1)",
    "{ ...Order }",
    { next: 2, step: 2, all: { open: [1], limit: 2 } },
  ],
  "the private, the assigned and the referenced fields of a class": [
    `class Ids { static #n = 0; static next() { return ++Ids.#n; } static twice = () => 2 * Ids.next(); }
     class Flags { static on = «false|true»; } class State { static OPEN = new State(); static SHUT = new State(); } const all = [];`,
    "Ids.next(); Flags.on = false; all.push(State.OPEN)",
    "[m.text || Ids.twice(), Flags.on, all[0] === State.OPEN]",
    [4, false, true],
  ],
  "a function that a handler has chosen": [
    "let plan = cheap; function cheap() { return 1; } function dear() { return «2|3»; }",
    "plan = dear",
    "[plan(), cheap()]",
    [3, 1],
  ],
  "random values": [
    `const id = crypto.randomUUID(), prompt = «"old "|"new "» + id, ids = new Set([Math.random()]); let seen;`,
    "seen = id; ids.add(1)",
    `[seen === id, prompt === "new " + id, ids.size]`,
    [true, true, 2],
  ],
  "a freezing": [
    "const o = { n: «1|2» };",
    "Object.freeze(o)",
    "[Object.isFrozen(o), o.n]",
    [true, 2],
  ],
  "an assigned first object": [
    "const P = { a: [1], b: [2] }; let plan = P.«a|b»;",
    "plan = P.a",
    "plan === P.a",
    true,
  ],
  "the prompt of a list that handlers copy": [
    "let turns = [{ text: «1|2» }], state = { turns: [{ text: «1|2» }] };",
    "turns = [...turns, 0]; state = { ...state, turns: [...state.turns, 0] }",
    "[turns, state.turns]",
    [
      [{ text: 2 }, 0],
      [{ text: 2 }, 0],
    ],
  ],
  "rows with data": [
    `const rows = [{ id: "a", n: 0, price: «1|2» }, { id: "b", price: «1|2» }];`,
    "rows[0].n++",
    "rows",
    [
      { id: "a", n: 1, price: 2 },
      { id: "b", price: 2 },
    ],
  ],
  "a key with a cycle and a date": [
    "const key = { since: new Date(0) }, map = new Map(); key.self = key;",
    "map.set(key, 1)",
    "map.get(key)",
    1,
  ],
  "a deleted field of an object": [
    "class A { note = 1; «|id = 2;» } const all = [];",
    "all.push(new A()); delete all[0].note",
    "all",
    [{ id: 2 }],
  ],
};

test.each(Object.entries(RETURNING))("a round trip keeps %s", async (_, [a, b, c, expected]) => {
  const actor = await roundTrip(await changed(filesOf([a, b, c], 0)));
  const fixed = await upgrade(actor, filesOf([a, b, c], 1));
  expect([fixed.report!.lost, shown(fixed)]).toEqual([[], expected]);
});

test("a key stays deleted over a version without it, and a rollback", async () => {
  const version = (keys: string) => agent(`const s = new Set([${keys}]);`, "s.delete(1)", "s");
  const without = await upgrade(await changed(version("1, 2")), version("2"));
  expect(shown(await upgrade(await roundTrip(without), version("1, 2")))).toEqual([2]);
});

test("the older code's writes through a stored reference are kept", async () => {
  const both = "export const held = [];";
  const version = (n: number) =>
    agent(
      `${both} const p = { i: { u: 0, m: ${n}, k: 1 }, j: { m: ${n} } }, T = [{ m: 1 }];`,
      "p.i.u++; held.push(p.i, p.j, T[0])",
      "[p, T, held[0] === p.i, held[1] === p.j, held[2] === T[0]]",
    );
  const good = agent(both, "for (const one of held) one.m = 9; delete held[0].k", "0");
  const fixed = await upgrade(await roundTrip(await changed(version(1)), good), version(2));
  expect(shown(fixed)).toEqual([{ i: { u: 1, m: 9 }, j: { m: 9 } }, [{ m: 9 }], true, true, true]);
});

test("a rollback keeps the assigned and the random parts that its code lacks", async () => {
  const version = (on: boolean) =>
    agent(
      `const s = { n: 0, id: crypto.randomUUID(), prefs: { on: ${on} } };`,
      "s.prefs.on = false",
      "[s.id, s.prefs.on]",
    );
  const actor = await changed(version(false));
  const again = await roundTrip(actor, agent("const s = { n: 0 };", "", "s"));
  expect(shown(await upgrade(again, version(true)))).toEqual(shown(actor));
});

test("a new random value does not repeat a parked one", async () => {
  const random = (...names: string[]) =>
    agent(names.map((name) => `const ${name} = Math.random();`).join(""), "", `[${names.join()}]`);
  const actor = await changed(random("a"));
  const hotfix = await upgrade(await upgrade(actor, random(), { isRollback: true }), random("b"));
  expect(shown(hotfix)).not.toEqual(shown(actor));
  const both = [shown(actor), shown(hotfix)].flat();
  expect(shown(await upgrade(hotfix, random("a", "b")))).toEqual(both);
  const back = await upgrade(actor, random(), { isRollback: true });
  expect(new Set(shown(await upgrade(back, random("c", "a"))) as number[]).size).toBe(2);
  const field = (id: string, more = "") =>
    agent(`const s = { ${id} }; ${more}`, "", more ? "[a]" : "[s.id]");
  const bad = await changed(field("", "const a = Math.random();"));
  const parked = await upgrade(bad, field(""), { isRollback: true });
  expect(shown(await upgrade(parked, field("id: Math.random()")))).not.toEqual(shown(bad));
});

test("a rollback is refused if it would lose the data in a prototype", async () => {
  const actor = await changed(agent("class A {}", "A.prototype.n = 1", "new A().n"));
  const back = await upgrade(actor, agent("", "", "0"), { isRollback: true });
  expect(back.report!.lost).toMatchObject([{ name: "A" }]);
});

test("a function that the older code stores in a parked object is kept", async () => {
  const both = "export const held = [], a = () => () => 1, b = () => () => 2;";
  const bad = agent(`${both} const p = { i: { run: a() } };`, "held.push(p.i)", "p.i.run()");
  const good = agent(both, "held[0].run = b()", "0");
  expect(shown(await roundTrip(await changed(bad), good))).toBe(2);
});

test("a rollback over the removal of an assigned variable or field brings the assignment back", async () => {
  const version = (on: boolean) =>
    agent(
      `let share = ${on}; const prefs = { sms: ${on}, mail: ${on} }, s = { n: 0, push: ${on} };`,
      "share = prefs.sms = s.push = false",
      "[share, prefs, s.push]",
    );
  const [actor, without] = [
    await changed(version(false)),
    await build(agent("const s = { n: 0 };", "", "s")),
  ];
  const bad = actor.upgrade(without).upgrade(without);
  const fixed = await upgrade(bad.upgrade(actor.code, { isRollback: true }), version(true));
  expect([bad.report!.lost, shown(bad), fixed.report!.lost]).toEqual([[], { n: 0 }, []]);
  expect(shown(fixed)).toEqual([false, { sms: false, mail: true }, false]);
  // The actor has slept through this version.
  expect(shown(await upgrade(bad, version(true), { isRollback: true }))).toEqual(shown(fixed));
  // A later variable or field of that name is a new one.
  expect(shown(await upgrade(bad, version(true)))).toEqual([true, { sms: true, mail: true }, true]);
});

test("an assigned field stays if only its first value is removed", async () => {
  const version = (field: string) =>
    agent(`const prefs = { ${field} };`, "prefs.sms = true", "prefs");
  expect(shown(await upgrade(await changed(version("sms: true")), version("")))).toEqual({
    sms: true,
  });
});

test("an assignment to another object's field does not keep a removed one", async () => {
  const version = (field: string, change = "") =>
    agent(`const s = { ${field} }, job = {};`, `job.error = 1; ${change}`, "s");
  const actor = await upgrade(
    await changed(version("error: null", "s.error = null")),
    version("max: 1"),
  );
  expect([actor.report!.lost, shown(actor)]).toEqual([[], { max: 1 }]);
});

test("the removed assignments of a large table do not block later upgrades", async () => {
  const seats = (field: string) =>
    `const seats = Object.fromEntries(Array.from({ length: 5000 }, (_, i) => ["s" + i, { n: 1, ${field} }]));`;
  const actor = await changed(
    agent(seats("held: false"), "for (const one of Object.values(seats)) one.held = false", "0"),
  );
  const without = await upgrade(actor, agent(seats(""), "", "seats.s1"));
  expect(shown(without.upgrade(without.code))).toEqual({ n: 1 });
});

test.for([
  ["rows.shift()", [{ id: "a", n: 2 }, -1]],
  ["rows = []", [{ id: "a", n: 2 }, -1]],
  ["rows.reverse()", [{ id: "a", n: 2 }, 1]],
  ["rows = [...rows, {}]", [{ id: "a", n: 2 }, 0]],
  ["rows.push({})", [{ id: "a", n: 2 }, 0]],
] as const)("a variable comes back with its changed row after %s", async ([change, expected]) => {
  const rows = "let rows = [{ id: 'a', n: 1 }, { id: 'b', n: 1 }];";
  const actor = await changed(
    agent(`${rows} const main = rows[0];`, `main.n++; ${change}`, "[main, rows.indexOf(main)]"),
  );
  expect(shown(await roundTrip(actor, agent(rows, "", "rows")))).toEqual(expected);
});

test.for([
  ["rows.reverse()", 1],
  ["rows = rows.filter(({ id }) => id === 'a')", 0],
  ["rows = [...rows, {}]", 0],
  ["rows = [{}, ...rows]", 1],
] as const)("an alias of an unchanged row comes back after %s", async ([change, at]) => {
  const rows = "let rows = [{ id: 'a', tags: [] }, { id: 'b', tags: [] }];";
  const top = `${rows} const byId = new Map(rows.map((row) => [row.id, row])), { tags } = rows[0];`;
  const view = "[rows.indexOf(byId.get('a')), rows.findIndex((row) => row.tags === tags)]";
  const actor = await changed(agent(top, change, view));
  expect(shown(await roundTrip(actor, agent(rows, "", "rows")))).toEqual([at, at]);
});

test.for([0, 1])(
  "class %i of two gains a private field with the other's name, and keeps it through a rollback",
  async (at) => {
    const version = (more: string) => {
      const bodies = ["#n = 0; old() { return ++this.#n; }"].toSpliced(at, 0, more);
      const top = `class B { ${bodies[0]} } class A extends B { ${bodies[1]} } let one;`;
      return agent(top, "one ??= new A()", "[one.old(), one.more?.()]");
    };
    const actor = await upgrade(
      await changed(version("")),
      version("a = 50; #n = this.a * 2; more() { return ++this.#n; }"),
    );
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [2, 101]]);
    expect(shown(await roundTrip(actor, version("")))).toEqual([4, 102]);
  },
);
