/** `keep` with a part of a variable shields that part, and the rest takes the edit. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
import { rename, shown } from "./versions.ts";

const TOP = `const PLANS = { pro: { price: «9|12» } };
const counter = () => { let step = «1|2»; return () => step; }, next = counter();
const state = { model: "«a|b»", mode: "«a|b»", max: «1|2», llm: { n: «1|2» }, items: [«3|4», 1], bought: [], limits: new Map([["x", «1|2»], ["y", «1|2»]]) };`;
const CHANGE = "state.items.sort(); state.bought.push(PLANS.pro)";
const VIEW = "{ ...state, step: next(), price: PLANS.pro.price }";
const KEEP = [
  "next.step",
  ..."model max llm items bought limits.x".split(" ").map((part) => `state.${part}`),
];

test.for(["", migration("void x.state")])(
  "only the kept parts miss the edit, case %#",
  async (more) => {
    const actor = await upgraded([`${TOP} «|${more}»`, CHANGE, VIEW], { keep: KEEP });
    for (const one of [actor, actor.upgrade(actor.code)]) {
      expect(one.report).toMatchObject({ lost: [], notes: [] });
      expect(shown(one)).toEqual({
        model: "a",
        mode: "b",
        max: 1,
        llm: { n: 1 },
        items: [1, 3],
        bought: [{ price: 9 }],
        limits: [
          ["x", 1],
          ["y", 2],
        ],
        step: 1,
        price: 12,
      });
    }
  },
);

test.for(["state.items", "state.bought"])(
  "keeping %s does not accept a conflict in another part",
  async (part) => {
    const { report } = await upgraded([TOP, CHANGE, VIEW], { keep: [part] });
    expect(report!.lost).toMatchObject([{ name: "state" }]);
    expect(report!.lost[0]!.detail).not.toContain(part);
  },
);

test("a part of a renamed variable is kept", async () => {
  const actor = await upgraded(["const «s|t» = { a: «1|2», b: «1|2» };", "", "«s|t»"], {
    keep: ["t.a"],
    renames: [rename("s", "t")],
  });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], { a: 1, b: 2 }]);
});

test.for([
  ["Object.freeze({ llm: { a: «1|2» } })", "s", { llm: { a: 1 } }],
  ["Object.freeze([{ id: 'x', a: «1|2» }])", "s", [{ id: "x", a: 1 }]],
  ["{ t: { old: «1|2», now: «1|2» } }", "s.t.now", { t: { old: 2, now: 1 } }],
  ["new (class K { «was = 1|is = 2» })()", "s.is", { is: 1 }],
  ["{ «old: 1|now: 2» }", "s.now", { now: 1 }],
] as const)("a part of %s is kept", async ([first, part, expected]) => {
  const actor = await upgraded([`const s = ${first};`, "", "s"], {
    keep: [part],
    renames: [rename("s.old", "s.now"), rename("K.was", "K.is")],
  });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], expected]);
});

test("a kept field may stay unused", async () => {
  const actor = await upgraded(["const s = { «hits: 0,|» k: 1 };", "«s.hits = 4|»", "s"], {
    keep: ["s.hits"],
  });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], { hits: 4, k: 1 }]);
});

test("keys that keep shields from their removal stay in their positions", async () => {
  const top = "const s = { row: { a: 1, «b: 2,|» c: 3 }, tags: new Set([1, «2,|» 3]) };";
  const actor = await upgraded([top, "", "[...Object.keys(s.row), ...s.tags]"], { keep: ["s"] });
  for (const one of [actor, actor.upgrade(actor.code)])
    expect([one.report!.lost, shown(one)]).toEqual([[], ["a", "b", "c", 1, 2, 3]]);
});

test.for([
  ["Object.freeze({ a: «1|2» })", "s.a"],
  ["[{ a: «1|2», b: «1|2» }]", "s[0].a"],
] as const)("a part of %s can't be kept alone", async ([first, part]) => {
  const { report } = await upgraded([`const s = ${first};`, "", "s"], { keep: [part] });
  expect(report!.lost).toMatchObject([{ name: "s", reason: "changed" }]);
});

test("a migration does not permit keeping a part of a frozen object", async () => {
  const top = `const s = Object.freeze({ a: «1|2» }); «|${migration("void x.s")}»`;
  const { report } = await upgraded([top, "", "s"], { keep: ["s.a"] });
  expect(report!.lost).toMatchObject([{ name: "s", reason: "changed" }]);
});

test.for(["t.bought", "s.bought", 't["bought"]'])(
  "the check accepts a copied row in the part %s",
  async (part) => {
    const top = "const P = { tea: { price: «1|2» } }, «s|t» = { bought: [] };";
    const actor = await upgraded([top, "«s|t».bought.push(P.tea)", "«s|t».bought[0].price"], {
      keep: [part],
      renames: [rename("s", "t")],
    });
    expect([actor.report!.lost, shown(actor)]).toEqual([[], 1]);
  },
);

test.for([
  ["P.gpt-4", [1, 2]],
  ["P.gpt-4.1", [2, 1]],
] as const)("keeping %s does not shield a key that only begins alike", async ([part, expected]) => {
  const top = `const P = { "gpt-4": «1|2», "gpt-4.1": «1|2» };`;
  const actor = await upgraded([top, "", "Object.values(P)"], { keep: [part] });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], expected]);
});
