/** Upgrades of JavaScript's objects whose state is not in their properties. */
import { expect, test } from "vitest";
import { filesOf, migration, upgraded } from "./edited-programs.ts";
import { shown, upgrade } from "./versions.ts";

const IDS = "(function* () { for (let id = 1; ; id++) yield id; })()";

test.for([
  IDS,
  `${IDS}.map(String)`,
  "[1, 2].values()",
  "((one) => (one.next(), one))((function* () { yield* [1, 2, 3]; })())",
  "'aa'.matchAll(/a/g)",
])("a migration does not restart an initial iterator: %s", async (iterator) => {
  const top = `const state = { ids: ${iterator} }; «|${migration("x.state.n = 1")}»`;
  const { report } = await upgraded([top, "state.ids.next()", "0"]);
  expect(report!.lost).toMatchObject([{ name: "state.ids", reason: "value" }]);
});

test("a migration reads an advanced generator only with select", async () => {
  const after = (fields: string) =>
    upgraded([
      `«const ids = ${IDS}|let next = 1; export const migrations = [{ name: "m", ${fields} }]»;`,
      "«ids.next()|next++»",
      "«0|next»",
    ]);
  await expect(after("run(x) { x.next = x.ids.next().value; delete x.ids; }")).rejects.toThrow(
    "ids is a generator",
  );
  const actor = await after(
    "select: 'ids.next().value', run(x, id) { x.next = id; delete x.ids; }",
  );
  expect([actor.report!.lost, shown(actor)]).toEqual([[], 2]);
});

test.for([
  ["/a/g", "one.exec('aa')", "one.lastIndex", 1],
  ["/«a|b»/g", "one.exec('aa')", "[one.source, one.lastIndex]", ["b", 0]],
  ["{ a: 1 }", "Object.defineProperty(one, 'a', { enumerable: false })", "one", {}],
  [
    "new ArrayBuffer(2, { maxByteLength: 8 })",
    "one.resize(4)",
    "[one.byteLength, one.maxByteLength]",
    [4, 8],
  ],
  [
    "[]",
    "one.push(new Uint8Array(new ArrayBuffer(2, { maxByteLength: 8 }))); one[0].buffer.resize(3)",
    "(one[0].buffer.resize(«3|4»), one[0].length)",
    4,
  ],
  ["new ArrayBuffer(2)", "one.transfer()", "one.byteLength", 0],
  [
    "Proxy.revocable({}, {})",
    "one.revoke()",
    "await Promise.try(() => one.proxy.a).catch(() => 'revoked')",
    "revoked",
  ],
] as const)("hidden state is kept: %s, %s", async ([value, change, view, kept]) => {
  const actor = await upgraded([`const one = ${value};`, change, view]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], kept]);
});

test.for([
  [
    "seed rows",
    "const rows = [], ready = later(() => rows.push({ a: 1 }));",
    "await ready; rows.push(2)",
    "rows",
    [{ a: 1 }, 2],
  ],
  [
    "a migration",
    `let n = 0; const ready = later(() => (n = 5)); «|${migration("x.n *= 2")}»`,
    "await ready; n++",
    "n",
    12,
  ],
  [
    "a store",
    "const store = later(() => new Map());",
    "(await store).set(1, 2)",
    "await store",
    [[1, 2]],
  ],
  [
    "a random id",
    "const id = later(() => crypto.randomUUID()); let seen;",
    "seen = await id",
    "seen === (await id)",
    true,
  ],
] as const)(
  "an async set-up does not run on top of data: %s",
  async ([, top, change, view, kept]) => {
    const program = [`const later = async (make) => make(await 0); ${top}`, change, view] as const;
    const once = await upgraded(program);
    for (const actor of [once, await upgrade(once, filesOf(program, 1))])
      expect([actor.report!.lost, shown(actor)]).toEqual([[], kept]);
  },
);

test("an initial promise that a handler has settled needs a migration", async () => {
  const after = (more: string) =>
    upgraded([
      `const gate = Promise.withResolvers(); «|${more}»`,
      "gate.resolve(1)",
      "await gate.promise",
    ]);
  expect((await after("")).report!.lost).toMatchObject([{ name: "gate" }]);
  const actor = await after(migration("x.gate = Promise.withResolvers(); x.gate.resolve(1)"));
  expect([actor.report!.lost, shown(actor)]).toEqual([[], 1]);
});
