/** After a migration, an object has the keys that the migration left, and those that the edit adds. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
import { agent, changed, shown, upgrade } from "./versions.ts";

test.for([
  ["{ n: 0«|, m: 5» }", "o.n++", "x.o = Object.freeze({ ...x.o })", '{"n":1,"m":5}'],
  ["{ n: 0«|, m: 5» }", "o.n++", "x.o = Object.assign(Object.create(null), x.o)", '{"n":1,"m":5}'],
  ["{}", "o.Ann = 1", "x.o = { ann: x.o.Ann }", '{"ann":1}'],
  ["{ in: {} }", "o.in.a = 1; o.in.b = 2", "x.o.in = { b: x.o.in.b }", '{"in":{"b":2}}'],
  [
    "{}",
    "o.b = 1; o.a = 2",
    "x.o = Object.fromEntries(Object.entries(x.o).sort())",
    '{"a":2,"b":1}',
  ],
  [
    "{ n: 0, «draft: ''|lang: 'en'» }",
    "o = { n: 5 }",
    "x.o = { n: x.o.n * 2 }",
    '{"n":10,"lang":"en"}',
  ],
] as const)("a migration replaces an object: %s; %s; %s", async ([first, change, code, json]) => {
  const actor = await upgraded([`let o = ${first}; «|${migration(code)}»`, change, "o"]);
  expect([actor.report!.lost, actor.ask()]).toEqual([[], json]);
});

test("a set of functions gets a new member although a migration reads it", async () => {
  const top = `function f() {} function g() {} const s = new Set([f«|, g»]); «|${migration("x.s")}»`;
  const actor = await upgraded([top, "", "[...s].map(({ name }) => name)"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], ["f", "g"]]);
});

test.for([
  ["{ KEYS }", "o.d = 1; o.own = 1", "Object.entries(o)"],
  ["new Map(Object.entries({ KEYS }))", "o.set('d', 1).set('own', 1)", "[...o]"],
] as const)(
  "new keys take their positions after a migration: %s",
  async ([first, change, view]) => {
    const version = (keys: string, more = migration("x.o")) =>
      agent(`const o = ${first.replace("KEYS", keys)}; ${more}`, change, `${view}.join(" ")`);
    const actor = await changed(version("b: 1, d: 1", ""));
    const migrated = await upgrade(actor, version("a: 1, b: 1, c: 1, d: 1, e: 1"));
    const last = await upgrade(migrated, version("a: 2, b: 2, c: 2, d: 2, e: 2"));
    expect([last.report!.lost, shown(last)]).toEqual([[], "a,2 b,2 c,2 d,1 e,2 own,1"]);
  },
);

test.for([
  ["", migration("x.v.n++"), [], "new"],
  [", 'b'", migration("x.v.n++"), [], "new"],
  [", 'b'", "", ["v"], "old"],
] as const)(
  "a subclass of a package's class gains its new fields: %s %s",
  async ([field, more, keep, text]) => {
    const top = `import { Index } from "index"; class Notes extends Index { n = 0; text = "«old|new»"; «|tags = [];» }
    const v = new Notes({ fields: ['a'«|${field}»] }); «|${more}»`;
    const actor = await upgraded([top, "v.add({ a: 1 })", "[v.tags, v.text, v.find('a')]"], {
      keep,
    });
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [[], text, [1]]]);
  },
);

test.for([
  ["new Map([[hero, 10]])", "v.set(hero, 9)"],
  ["new Map()", "v.set(hero, 9)"],
  ["new Set()", "v.add(hero)"],
] as const)(
  "a kept %s still finds its key after an edit of that object",
  async ([first, change]) => {
    const top = `const hero = { name: "«Al|Ali»" }; const v = ${first};`;
    const actor = await upgraded([top, change, "[v.has(hero), v.size]"], { keep: ["v"] });
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [true, 1]]);
  },
);

test("a new field reads that of an earlier object, also beside private fields of one name", async () => {
  const top = `class Cfg { a = 0; «|rate = 2;» } class Row { «|r = all[0].rate;» }
    class A { #n = 0; } class B extends A { «|#n = 1;» } const all = [];`;
  const actor = await upgraded([top, "all.push(new Cfg(), new Row(), new B())", "all[1]"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], { r: 2 }]);
});
