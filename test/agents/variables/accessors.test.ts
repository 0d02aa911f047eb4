/** An edit may put a getter in the place of a field with data. */
import { expect, test } from "vitest";
import { upgraded } from "./edited-programs.ts";
import { rename, shown } from "./versions.ts";

const members = (read: string, end: string, equals: string): string =>
  `«sum${equals}0|_sum${equals}0${end} get sum() { return ${read}; }»${end} add(n) { this.«sum|_sum» += n; }`;
const plain = (read: string): string => `const a = { ${members(read, ",", ": ")} };`;
const ofClass = (read: string): string => `class A { ${members(read, ";", " = ")} }`;
const programsWith = (read: string) => [
  [plain(read), "a.add(100)", "a.sum"] as const,
  [`${ofClass(read)} const a = new A();`, "a.add(100)", "a.sum"] as const,
  [`${ofClass(read)} let a;`, "a = new A(); a.add(100)", "a?.sum"] as const,
];

test.for(programsWith("this._sum"))("a plain getter reads the data: %s", async (program) => {
  const renames = program[0].startsWith("class") ? [] : [rename("a.sum", "a._sum")];
  const actor = await upgraded(program, { renames });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], 100]);
});

test.for(programsWith("this._sum / 100"))(
  "a getter that converts needs a migration: %s",
  async ([top, change, view]) => {
    expect((await upgraded([top, change, view])).report!.lost).toMatchObject([{ reason: "gone" }]);
    const migration = `«|export const migrations = [{ name: "cents", run({ a }) { a._sum = 100 * a.sum; delete a.sum; } }];»`;
    const actor = await upgraded([top + migration, change, view]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], 100]);
  },
);

test.for(["r.slice()", "[...r]", "structuredClone(r)"])(
  "a getter may copy the rows: %s",
  async (copy) => {
    const top = `class A { «rows = [];|_rows = []; get rows() { return this._rows.map((r) => ${copy}); }» add() { this.«rows|_rows».push([1]); } } const a = new A();`;
    const actor = await upgraded([top, "a.add()", "a.rows"]);
    expect([actor.report!.lost, shown(actor)]).toEqual([[], [[1]]]);
  },
);
