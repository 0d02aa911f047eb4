/** Private fields in stored functions and in migrations. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
import { rename, shown } from "./versions.ts";

test.for([
  ["#«n|sent» = 0; go = () => ++this.#«n|sent»;", [rename("Row.#n", "Row.#sent")], 2],
  ["#n = 0; «|#step = 5;» go = () => (this.#n += «1|this.#step»);", [], 6],
  [
    "n = 0; «|#step() { return 5; }» constructor() { this.go = () => (this.n += «1|this.#step()»); }",
    [],
    6,
  ],
  [
    "n = 0; «|static #step = 5;» go = this.make(); make() { return () => (this.n += «1|Row.#step»); }",
    [],
    6,
  ],
] as const)(
  "a stored function uses a private name that it has not captured: %s",
  async ([body, renames, n]) => {
    const actor = await upgraded(
      [
        `class Other { #step = 9; #sent = 9; } class Row { ${body} } const all = [new Other()];`,
        "all.push(new Row()); all[1].go()",
        "m.text || all[1].go()",
      ],
      { renames },
    );
    expect([actor.report!.lost, shown(actor)]).toEqual([[], n]);
  },
);

test("a migration assigns a private field by a method, and not by a string", async () => {
  const run = (target: string) =>
    upgraded([
      `class Row { #«phone|mobile» = ""; set n(n) { this.#«phone|mobile» = n; } get n() { return this.#«phone|mobile»; } } const all = [];
      «|${migration(`for (const row of x.all) { ${target} = row["#phone"]; delete row["#phone"]; }`)}»`,
      "all.push(new Row()); all[0].n = '555'",
      "[all[0].n, all[0]]",
    ]);
  await expect(run('row["#mobile"]')).rejects.toThrow("does not reach the private field");
  const moved = await run("row.n");
  expect([moved.report!.lost, shown(moved)]).toEqual([[], ["555", {}]]);
});
