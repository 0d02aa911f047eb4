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

test.for([
  ["class Row { prev = all.pop(); «|n = (this.prev?.n ?? 0) + 1» }", 3000, [3000]],
  ["class Row { «|n = Math.max(...all.map((row) => row.n ?? 0)) + 1» }", 3, [1, 2, 3]],
  ["class Base { «|n = 0» } class Row extends Base { «|k = 5; n = this.k» }", 1, [5]],
  ["class Base { «|k = 1; n = this.k * 0» } class Row extends Base { «|k = 5» }", 1, [0]],
  [
    "const seats = [1, 2]; class Part { «|k = 10» } class Row { part = new Part(); «|n = seats.shift() * this.part.k» }",
    2,
    [10, 20],
  ],
] as const)("new fields are initialized in a working order: %s", async ([top, count, values]) => {
  const change = `for (let i = 0; i < ${count}; i++) all.push(new Row())`;
  expect(
    shown(await upgraded([`const all = []; ${top}`, change, "all.map(({ n }) => n)"])),
  ).toEqual(values);
});

test("an object that a migration freezes gets its new private field, and is refused for a public one", async () => {
  const run = (name: string) =>
    upgraded([
      `class Row { «|${name} = 1; get k() { return this.${name}; }» } const all = []; «|${migration("x.all.forEach(Object.freeze)")}»`,
      "all.push(new Row())",
      "all[0].k",
    ]);
  expect(shown(await run("#n"))).toBe(1);
  await expect(run("n")).rejects.toThrow("before it has the new field n");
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

test("a new field that gets no value in time is refused", async () => {
  const top = `class Seat { «|id = Math.max(...all.map((row) => row.seat.id ?? 0)) + 1» }
    class Row { seat = new Seat(); «|label = "seat " + this.seat.id» } const all = [];`;
  await expect(upgraded([top, "all.push(new Row(), new Row())", "all"])).rejects.toThrow(
    "the new field label reads one",
  );
});
