/** The work of an upgrade is linear in a table's size, even if each row references one large object. */
import { expect, test } from "vitest";
import { actorAfter } from "./guest.ts";

const NEW_ROW = "rows.append({'id': 'new', 'n': 0, 'shared': big})";

test.for([
  ["big", "seen = [*rows]", ""],
  ["rows", "seen = [*rows]", ""],
  ["big", "seen = rows = [*rows, {}]", ""],
  ["big", "seen = [*rows]; rows.reverse(); seen.reverse()", ""],
  ["big", "seen = [*rows]; [row.update(n=1) for row in rows]", NEW_ROW],
  ["big", "seen = [*rows]", NEW_ROW],
  ["big", "seen = [*rows]", "big['new'] = 0"],
] as const)("1,000 rows that reference %s are carried after %s %s", ([shared, change, edit]) => {
  const top = `big = {f'k{i}': i for i in range(1000)}\nrows = []\nseen = []
rows += [{'id': key, 'n': 0, 'shared': ${shared}} for key in big]`;
  const actor = actorAfter(top, `global rows, seen; ${change}`);
  expect([actor.upgrade(`${top}\n${edit}`).lost, actor.run("seen[7] is rows[7]")]).toEqual([
    [],
    "True",
  ]);
  expect(actor.importFuel).toBeLessThan(5e9);
});
