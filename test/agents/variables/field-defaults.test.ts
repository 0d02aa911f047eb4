/** The initializer of a new field reads other new fields. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
import { shown } from "./versions.ts";

test.for([
  ["«|rate = 2»", "«|r = this.part.rate»"],
  ["«|#rate = 2; get rate() { return this.#rate; }»", "«|r = this.part.rate»"],
  ["«|#one = 1; rate = this.#one + 1»", "«|r = this.part.rate»"],
  ["«|rate = all[0].base + 1»", "«|base = 1; r = this.part.rate»"],
  ["«|#one = 1; rate = this.#one + 1»", "«|#r = this.part.rate; get r() { return this.#r; }»"],
  [
    "«|#rate = 2; get rate() { return this.#rate; }»",
    "«|#r = this.part.rate; get r() { return this.#r; }»",
  ],
  ["«|rate = this.rate.bind(this);» rate() { return 2; }", "«|r = this.part.rate()»"],
  ["«|rate = 2»", "«|#r = this.part.rate; get r() { return this.#r; }»"],
] as const)("a new field reads a new field of another object: %s; %s", async ([part, row]) => {
  const actor = await upgraded([
    `class Part { ${part} } class Row { part = new Part(); ${row} } const all = [];`,
    "all.push(new Row())",
    "[all[0].r, Object.getOwnPropertyDescriptor(Part.prototype, 'rate')?.set === undefined]",
  ]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [2, true]]);
});

test.for(["n", "#n"])("a new field reads the dropped field %s", async (name) => {
  const actor = await upgraded(
    [
      `class Row { ${name} = 1; «|r = this.${name} + 1;» add() { this.${name}++; } } const all = [];`,
      "all.push(new Row()); all[0].add()",
      "all[0].r",
    ],
    { drop: [`Row.${name}`] },
  );
  expect([actor.report!.lost, shown(actor)]).toEqual([[], 2]);
});

test("a new field reads the same field along a long list, but not around a ring", async () => {
  const run = (end: string) =>
    upgraded([
      "class Link { prev = last; «|depth = (this.prev?.depth ?? 0) + 1» } let last;",
      `for (let i = 0; i < 3000; i++) last = new Link(); ${end}`,
      "last.depth",
    ]);
  expect(shown(await run(""))).toBe(3000);
  await expect(run("last.prev.prev = last")).rejects.toThrow(
    "depth of another object has no value",
  );
});

test.for(["sum", "#sum"])(
  "a migration may assign the new field %s, but not add to it",
  async (name) => {
    const row = `class Row { «|${name} = 0; get n() { return this.${name}; } set n(n) { this.${name} = n; }» }`;
    const run = (code: string) =>
      upgraded([
        `${row} const all = []; «|${migration(code)}»`,
        "all.push(new Row(), new Row())",
        "all.map(({ n }) => n)",
      ]);
    expect(shown(await run("x.all[0].n ??= 2"))).toEqual([2, 0]);
    for (const term of ["2", "'a'"])
      await expect(run(`x.all[0].n += ${term}`)).rejects.toThrow(`in the new field ${name}.`);
  },
);
