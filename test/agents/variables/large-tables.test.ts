/** The work of an upgrade is linear in a table's size, even if each row references one large object. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
import { shown } from "./versions.ts";

test.for([
  ["big", "seen = [...rows]", ""],
  ["rows", "seen = [...rows]", ""],
  ["big", "seen = rows = [...rows, {}]", ""],
  ["big", "seen = rows.filter((row) => ++row.n)", ""],
  ["rows", "seen = rows.filter((row) => ++row.n)", migration("x.rows[0].n = x.seen.length")],
  ["big", "seen = [...rows]", "rows.push({ id: 'new', n: 0, shared: big })"],
  [
    "big",
    "rows.push(...rows.map((row) => ({ ...row, id: row.id + '!' }))); seen = [...rows]",
    "rows.push({ id: 'new' })",
  ],
] as const)(
  "3,000 rows that reference %s are carried after %s %s",
  async ([shared, change, edit]) => {
    const top = `const big = { name: "x" }; let rows = [], seen = [];
    for (let i = 0; i < 3000; i++) rows.push({ id: (big["k" + i] = "r" + i), n: 0, shared: ${shared} }); «|${edit}»`;
    const actor = await upgraded([top, change, "seen[7] === rows[7]"]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], true]);
  },
);
