/** A migration that would silently miss data is refused. */
import { expect, test } from "vitest";
import { actorAfter } from "./guest.ts";

const migrating = (top: string, code: string) => `${top}\ndef one(x): ${code}\nmigrations = [one]`;

test.for([
  ["x['owed'] = x.get('fine', 0) * 100", "fine"],
  ["x['owed'] *= 100 if 'fine' in x else 1", "fine"],
  ["x['owed'] = 'euros' in x['rows'][0]", "euros"],
  ["key = 'euros'; x['owed'] = getattr(x['rows'][0], key, 0)", "euros"],
  ["x['owed'] = [x['rows'][0].get(key, 0) for key in ('tip', 'euros')]", "euros"],
  ["x['owed'] = getattr(x['rows'][0], 'euros', 0)", "euros"],
  ["x['rows'] = [{'cents': row.get('euros', 0) * 100} for row in x['rows']]", "euros"],
] as const)("a migration can't use the old name of a rename: %s", ([code, name]) => {
  const renames = [
    { from: "fine", to: "owed", beforeMigration: 0 },
    { from: "*.euros", to: "*.cents", beforeMigration: 0 },
  ];
  const actor = actorAfter(
    "fine, rows = 0, []",
    "global fine; fine = 3; rows.append({'euros': 2})",
  );
  const upgrade = (text: string) =>
    actor.upgrade(migrating("owed, rows = 0, []", text), { renames });
  expect(() => upgrade(code)).toThrow(`it uses ${name}, but spec.upgrade.rename applies first`);
  expect(
    upgrade("was = x.get('a') or 'euros'; x['owed'] *= 100; x['rows'][0]['cents'] *= 100").lost,
  ).toEqual([]);
  expect(actor.run("owed, rows")).toBe("(300, [{'cents': 200}])");
});

test.for(["rows = []; bill = {'rows': rows}", "bill = {'rows': []}; rows = bill['rows']"])(
  "a migration can't replace a list in only one of its places: %s",
  (top) => {
    const actor = actorAfter(top, "rows.append(2)");
    const upgrade = (target: string) =>
      actor.upgrade(migrating(top, `${target} = [n * 100 for n in x['rows']]`)).lost;
    for (const one of ["x['rows']", "x['bill']['rows']"])
      expect(upgrade(one)).toMatchObject([{ reason: "value" }]);
    expect(upgrade("x['bill']['rows'] = x['rows']")).toEqual([]);
    expect(actor.run("rows, rows is bill['rows']")).toBe("([200], True)");
  },
);

test("a migration may change a row that another variable references", () => {
  const top = "rows, row = [], None";
  const actor = actorAfter(top, "global row; rows.append(row := {'n': 2})");
  expect(actor.upgrade(migrating(top, "x['rows'][0]['n'] *= 100")).lost).toEqual([]);
  expect(actor.run("row, row is rows[0]")).toBe("({'n': 200}, True)");
});
