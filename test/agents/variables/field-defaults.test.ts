/** The initializer of a new field reads other new fields. */
import { expect, test } from "vitest";
import { upgraded } from "./edited-programs.ts";
import { shown } from "./versions.ts";

test.for([
  ["«|rate = 2»", "«|r = this.part.rate»"],
  ["«|#rate = 2; get rate() { return this.#rate; }»", "«|r = this.part.rate»"],
  ["«|#one = 1; rate = this.#one + 1»", "«|r = this.part.rate»"],
  ["«|rate = all[0].base + 1»", "«|base = 1; r = this.part.rate»"],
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
