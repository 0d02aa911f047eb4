/** A migration can read anything in the old memory, and damages nothing in the new one. */
import { expect, test } from "vitest";
import { filesOf, type Program, upgraded } from "./edited-programs.ts";
import { changed, rename, shown, upgrade } from "./versions.ts";

/** The migration is only in the new version. */
const SELECTED: Record<
  string,
  readonly [...Program, migration: string, text: string, expected: unknown]
> = {
  "a package with other fields": [
    `import { Box } from "box"; const box = new Box(), more = [];`,
    "box.add(1); more.push(new Box().add(2))",
    "[box.all(), more[0].all()]",
    `select: "[box, ...more].map((one) => one.all())", run(v, all) { [v.box, ...v.more] = all.map((items) => new Box().add(items[0])); }`,
    "the package box",
    [[1], [2]],
  ],
  "a stored function whose code is gone": [
    "let job;",
    "«const n = 3; job = () => n|»",
    "job",
    `select: "await job()", run(v, n) { v.job = { n }; }`,
    "can't be identified",
    { n: 3 },
  ],
  "a stored function that needs another variable": [
    "const make = (a, b) => () => «a|a + b»; let job;",
    "job = make(1, 2)",
    "job()",
    `select: "job()", run(v, a) { v.job = make(a, 0); }`,
    "uses b",
    1,
  ],
  "a stored function that shows nothing of what it has captured": [
    "class Box { #n = 5; } const make = (box, name) => () => «void box|name + box»; let job;",
    `job = make(new Box(), "a")`,
    "job()",
    `select: "[internals(internals(job).box)['#n'], internals(1), internals()]", run(v, [n]) { v.job = make(n, "b"); }`,
    "uses name",
    "b5",
  ],
  "a stored function that needs a variable with another number": [
    "let price; const make = (price1, price2) => () => «price1|price2»; let job;",
    "job = make(1, 2)",
    "job()",
    `select: "job()", run(v, a) { v.job = make(0, a); }`,
    "uses price2",
    1,
  ],
  "a stored function whose label another one has got": [
    "let job;",
    `const «pay|charge» = () => "pay"; «|const pay = () => "refund"; if (!m) job = pay;» job = «pay|charge»`,
    "job",
    `select: "job()", run(v, text) { v.job = text; }`,
    "can't be identified",
    "pay",
  ],
  "an object of a package whose order is edited": [
    `import { Sorted } from "sorted"; const order = (a, b) => «a - b|b - a», board = new Sorted(order);`,
    "board.add(1); board.add(2)",
    "board.rows",
    `run(v) { v.board.rows.sort(order); }`,
    "board is ordered by a function",
    [2, 1],
  ],
  "a generator": [
    "function* from(n) { for (;;) yield n++; } let ids;",
    "ids = from(5); ids.next()",
    "ids",
    `select: "ids.next().value", run(v, n) { v.ids = n; }`,
    "a generator",
    6,
  ],
};

test.each(Object.entries(SELECTED))(
  "a migration reads %s in the old memory",
  async (_, [top, change, view, migration, text, expected]) => {
    const actor = await changed(filesOf([top, change, view], 0));
    const refused = await upgrade(actor, filesOf([top, change, view], 1));
    expect(JSON.stringify(refused.report!.lost)).toContain(text);
    const next = await upgrade(
      actor,
      filesOf([`${top} export const migrations = [{ name: "a", ${migration} }];`, change, view], 1),
    );
    expect([next.report!.lost, shown(next)]).toEqual([[], expected]);
  },
);

test.each([
  ["nothing.here", /"a" failed: its select fails: ReferenceError/],
  ["new Promise(() => {})", /its select waits/],
  ["[1].values()", /its selected value is an iterator/],
])("a migration fails with the select %s", async (select, reason) => {
  const migrations = `«|export const migrations = [{ name: "a", select: "${select}", run() {} }];»`;
  await expect(upgraded([migrations, "", "0"]).then(({ report }) => report)).rejects.toThrow(
    reason,
  );
});

const migration = (fields: string): string =>
  `«|export const migrations = [{ name: "a", ${fields} }];»`;

test.each([
  [
    "a constant",
    `const FREE = { n: 0 }; let plan = { n: 5 }; ${migration("run(v) { v.plan = FREE; }")}`,
    "plan.n++",
    "[plan === FREE, FREE.n]",
    [true, 0],
  ],
  [
    "an object that two variables have",
    `let a = [], b; ${migration("run(v) { v.a.push(2); }")}`,
    "a = b = [1]",
    "[a === b, b]",
    [true, [1, 2]],
  ],
  [
    "its argument",
    `let f; ${migration("run(v) { v.f = () => v.f; }")}`,
    "",
    "(() => { try { f(); } catch (error) { return error.message; } })()",
    "the argument of a migration was used after its end",
  ],
])("a migration does not damage %s", async (_, top, change, view, expected) => {
  const actor = await upgraded([top, change, view]);
  expect([actor.report!.lost, shown(actor)]).toEqual([[], expected]);
});

test.each([
  [
    "a select",
    `let n; ${migration(`select: "cart", run(v, cart) { v.n = cart.items; }`)}`,
    "",
    "n",
  ],
  ["another variable", "let n;", "n = cart", "n.items"],
])("%s keeps what a dropped variable had", async (_, top, change, view) => {
  const actor = await upgraded(
    [
      `const cart = { items: [] }; ${top}`,
      `cart.items.push(1); ${change}`,
      `[${view}, cart.items]`,
    ],
    { drop: ["cart"] },
  );
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [[1], []]]);
});

test("a stored reference keeps what a dropped variable had in closures and in shared objects", async () => {
  const top = `const count = (n) => ({ add: () => ++n, get: () => n }), inner = { n: 0 }, all = { a: count(0), b: { inner } }; let held;`;
  const program = [
    top,
    "held = [all.a, all.b]; all.a.add(); inner.n = 5",
    "[held[0].get(), held[1], all.a.get(), inner]",
  ] as const;
  const actor = await upgraded(program, { drop: ["all", "inner"] });
  expect([actor.report!.lost, shown(actor)]).toEqual([[], [1, { inner: { n: 5 } }, 0, { n: 0 }]]);
});

test("a stored method that is bound can be renamed, or replaced by a migration", async () => {
  const top =
    "class Bot { n = 0; «ask|next»() { return ++this.n; } } const bot = new Bot(); let job;";
  const program = (more = "") =>
    [top + more, "job = bot.«ask|next».bind(bot); job()", "m.text || job()"] as const;
  expect((await upgraded(program())).report!.lost).toMatchObject([
    { name: "job", reason: "value" },
  ]);
  const renamed = await upgraded(program(), { renames: [rename("Bot.ask", "Bot.next")] });
  const migrated = await upgraded(
    program(`«|export const migrations = [{ name: "a", run(v) { v.job = () => bot.next(); } }];»`),
  );
  for (const actor of [renamed, migrated])
    expect([actor.report!.lost, shown(actor)]).toEqual([[], 2]);
});

test("internals reads many closures, and tells variables with numbers apart", async () => {
  const top = `const make = (line2, line3) => () => [line2, line3]; let jobs = [];
    «|export const migrations = [{ name: "a", select: "jobs.map((job) => internals(job))", run(v, all) { v.jobs = all.at(-1); } }];»`;
  const actor = await upgraded([
    top,
    "for (let i = 0; i < 3000; i++) jobs.push(make(i, 0))",
    "jobs",
  ]);
  expect(shown(actor)).toEqual({ line2: 2999, line3: 0 });
});

test("a select does not stand for what an earlier migration of the same upgrade has changed", async () => {
  const program = (second: string) =>
    [
      `let n = 0, other = 0; «|export const migrations = [{ name: "a", run(v) { v.n *= 100; } }, { name: "b", ${second} }];»`,
      "n = other = 5",
      "[n, other]",
    ] as const;
  await expect(upgraded(program(`select: "n", run(v, n) { v.n = n + 1; }`))).rejects.toThrow(
    "an earlier migration that has used n",
  );
  const stored = await upgraded(program(`select: "n", run(v, n) { v.n = n; }`));
  expect(stored.report!.lost).toHaveLength(1);
  expect(shown(await upgraded(program(`select: "other", run(v, n) { v.other = n + 1; }`)))).toEqual(
    [500, 6],
  );
});
