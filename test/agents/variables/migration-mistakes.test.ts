/** A migration that would silently miss data is refused. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
import { shown } from "./versions.ts";

test.for([
  ["x.fine *= 100", "fine"],
  ["x.owed = (x.fine ?? 0) * 100", "fine"],
  ["if ('fine' in x) x.owed *= 100", "fine"],
  ["for (const row of x.rows) if ('euros' in row) row.cents *= 100", "euros"],
  ["for (const row of x.rows) row.euros *= 100", "euros"],
  ["x.rows = x.rows.map(({ euros }) => ({ cents: euros * 100 }))", "euros"],
  [
    "x.owed *= 100; delete x.fine; const k = {}; k.euros ??= 100; ({ ...x }).rows[0].cents *= k.euros",
    "",
  ],
] as const)("a migration can't use the old name of a rename: %s", async ([code, name]) => {
  const renames = [
    { from: "fine", to: "owed", beforeMigration: 0 },
    { from: "*.euros", to: "*.cents", beforeMigration: 0 },
  ];
  const result = upgraded(
    [
      `let «fine|owed» = 0, rows = []; «|${migration(code)}»`,
      "«fine|owed» = 3; rows.push({ «euros|cents»: 2 })",
      "[«fine|owed», rows, Reflect.has({}, 'euros')]",
    ],
    { renames },
  );
  expect(await result.then(shown, String)).toEqual(
    name
      ? expect.stringContaining(`it uses ${name}, but spec.upgrade.rename applies first`)
      : [300, [{ cents: 200 }], false],
  );
});

test.for([
  "let rows = []; const bill = { rows };",
  "const bill = { rows: [] }; let { rows } = bill;",
  "let rows = []; const bill = new (class { rows = rows; })();",
])("a migration can't replace a list in only one of its places: %s", async (top) => {
  const run = (code: string, keep: string[] = []) =>
    upgraded(
      [
        `${top} «|${migration(`${code} = x.rows.map((n) => n * 100)`)}»`,
        "rows.push(2)",
        "[rows, bill.rows, rows === bill.rows]",
      ],
      { keep },
    );
  expect((await run("x.rows")).report!.lost).toMatchObject([{ name: "bill", reason: "changed" }]);
  const [both, kept] = [await run("x.bill.rows = x.rows"), await run("x.rows", ["bill"])];
  expect([both.report!.lost, shown(both)]).toEqual([[], [[200], [200], true]]);
  expect([kept.report!.lost, shown(kept)]).toEqual([[], [[200], [2], false]]);
});

test("a migration may change a row that another variable references", async () => {
  const top = `const rows = []; let open; «|${migration("x.rows[0].n *= 100")}»`;
  const actor = await upgraded([top, "rows.push((open = { n: 2 }))", "[open.n, open === rows[0]]"]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [200, true]]);
});
