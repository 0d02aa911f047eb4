/** An actor keeps the data of a version that was rolled back. The fix must fit that data, although the code between knows nothing of it. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { CaxtonError } from "../../src/base/errors.ts";
import { AgentKernel } from "../support/agent-kernel.ts";

let node: AgentKernel;

beforeAll(async () => {
  node = await AgentKernel.start();
});

afterAll(() => node.stop());

const program = (top = "", change = "", view = "0"): string =>
  `${top} export function onMessage({ text }) { if (text) { ${change} } return JSON.stringify(${view}); }`;
const list = (name: string, key = "book"): string =>
  program(
    `const ${name} = [];`,
    `${name}.push({ ${key}: text })`,
    `${name}.map((row) => row.${key})`,
  );

const rollBack = (name: string, to?: string): Promise<unknown> =>
  node.kernel.releases.rollback({ namespace: "default", name, to, restore: false });

/** The actor `a` writes in the bad version, and returns to the good one. */
async function rolledBack(name: string, good: string, bad: string): Promise<void> {
  for (const source of [good, bad]) await node.deploy(name, source);
  await node.ask(`${name}/a`, "Emma");
  await rollBack(name);
  await node.ask(`${name}/a`);
}

const refusal = (
  name: string,
  source: string | Record<string, string>,
  upgrade = {},
): Promise<string> =>
  node.deploy(name, source, { upgrade }).then(
    () => "deployed",
    (error: unknown) => JSON.stringify((error as CaxtonError).findings),
  );

const tiers = (members: string): string =>
  program(
    `enum Tier { ${members} } const tiers = [];`,
    "tiers.push(Tier.Gold)",
    "tiers.map((one) => Tier[one])",
  );
const loans = (field?: string): string =>
  program(
    `class Loan { id = 1; ${field ? `${field} = 0;` : ""} } const loans = [];`,
    `const loan = new Loan(); ${field ? `loan.${field} = 7;` : ""} loans.push(loan)`,
    "loans",
  );

test.for([
  ["variable", program(), list("holds"), list("wishes"), { holds: "wishes" }, ["Emma"]],
  ["key", program(), list("holds"), list("holds", "title"), { "*.book": "*.title" }, ["Emma"]],
  [
    "field",
    loans(),
    loans("fee"),
    loans("charge"),
    { "Loan.fee": "Loan.charge" },
    [{ id: 1, charge: 7 }],
  ],
] as const)(
  "a fix that renames a %s needs the line",
  async ([name, good, bad, fix, rename, data]) => {
    await rolledBack(name, good, bad);
    expect(await refusal(name, fix)).toContain(`has no new name for ${Object.keys(rename)[0]!}`);
    await node.deploy(name, fix, { upgrade: { rename } });
    expect(JSON.parse(await node.ask(`${name}/a`))).toEqual(data);
  },
);

test("a fix does not renumber an enum, also after a hotfix and a restart", async () => {
  await rolledBack("enum", program(), tiers("Basic, Gold"));
  await node.deploy("enum", program("", "", "1"));
  expect(await node.ask("enum/a")).toBe("1");
  await node.restart();
  expect(await refusal("enum", tiers("Basic, Silver, Gold"))).toMatch(
    /rolled-back version .*Tier.Gold from 1 to 2/,
  );
  await node.deploy("enum", tiers("Basic, Gold, Silver"));
  expect(await node.ask("enum/a")).toBe('["Gold"]');
});

test("`keep` leaves the data out of sight for a version with another variable", async () => {
  await rolledBack("kept", program(), list("holds"));
  expect(await refusal("kept", list("errors"))).toContain("keep: [holds]");
  await node.deploy("kept", list("errors"), { upgrade: { keep: ["holds"] } });
  expect(await node.ask("kept/a")).toBe("[]");
  await node.deploy("kept", `${list("holds")} export const errors = [];`);
  expect(await node.ask("kept/a")).toBe('["Emma"]');
});

test("an actor that the dry run has not seen stays on its version", async () => {
  await rolledBack("unseen", program(), list("holds"));
  const address = "default/unseen/a";
  await node.kernel.releases.pin(address, undefined);
  await node.deploy("unseen", list("wishes"));
  await node.kernel.releases.unpin(address);
  expect(await node.ask("unseen/a")).toBe("0");
  expect(JSON.stringify(await node.kernel.actors.get(address))).toContain("holds has data");
});

test("data that the rolled-back version lacks does not stop the check, and after a migration `keep` replaces it", async () => {
  const log = (migrations = "") =>
    program(`const log = []; export const migrations = [${migrations}];`, "log.push(text)", "log");
  await rolledBack("both", log(), tiers("Basic, Gold"));
  await node.ask("both/a", "later");
  const fix = (source: string) => `${source} export const migrations = [{ name: "a", run() {} }];`;
  expect(await refusal("both", tiers("Gold, Basic"))).toContain("Tier.Gold from 1 to 0");
  await node.deploy("both", log(`{ name: "a", run() {} }`));
  await node.ask("both/a");
  const upgrade = { dropOnce: ["log"] };
  expect(await refusal("both", fix(list("ranks")), upgrade)).toContain("keep: [tiers]");
  expect(await refusal("both", fix(tiers("Basic, Gold")), upgrade)).toMatch(
    /keep: \[tiers\].*can't be compared/,
  );
  await node.deploy("both", fix(tiers("Basic, Gold")), {
    upgrade: { ...upgrade, keep: ["tiers"] },
  });
  expect(await node.ask("both/a")).toBe('["Gold"]');
});

test("a fix that gives a variable another name and another form is refused", async () => {
  await rolledBack("formed", program(), list("holds"));
  const fix = program("const byBook = new Map();", "byBook.set(text, 1)", "byBook.size");
  expect(await refusal("formed", fix)).toContain("holds has data");
});

test("the edits and the `keep` of a fix act as without the rollback", async () => {
  const shop = (prompt: string, items: string) =>
    program(
      `let turns = [{ text: "${prompt}" }]; const items = [${items}].map((title, id) => ({ id, title })), cart = [];`,
      "turns = [...turns, text]; cart.push(items.length - 1)",
      "[turns, cart.map((i) => items[i].title)]",
    );
  await rolledBack("shop", program(), shop("old", '"jam", "tea"'));
  const fix = shop("new", '"tea", "jam"');
  expect(await refusal("shop", fix)).toContain("keep: [items]");
  await node.deploy("shop", fix, { upgrade: { keep: ["items"] } });
  const expected = [[{ text: "new" }, "Emma"], ["tea"]];
  expect(JSON.parse(await node.ask("shop/a"))).toEqual(expected);
  await node.restart();
  expect(JSON.parse(await node.ask("shop/a"))).toEqual(expected);
});

test("an object that is made after the rollback gets no default of the bad version", async () => {
  const version = (fee?: number, max = 1) =>
    program(
      `class Loan { id = 1; ${fee ? `fee = ${fee};` : ""} } const loans = []; ${fee ? `const day = { n: 0, max: ${max} };` : ""}`,
      `loans.push(new Loan()); ${fee ? "day.n++" : ""}`,
      fee ? "[loans.map((one) => one.fee), day]" : "0",
    );
  await rolledBack("fees", version(), version(999));
  await node.ask("fees/a", "later");
  expect(await refusal("fees", version(9, 2))).toMatch(/edit of day .*also change loans/);
  // The actor sleeps through the first step.
  for (const max of [1, 2]) await node.deploy("fees", version(9, max));
  expect(JSON.parse(await node.ask("fees/a"))).toEqual([
    [999, 9],
    {
      n: 1,
      max: 2,
    },
  ]);
});

const day = (max: number, more = "", change = "", view = "day"): string =>
  program(`const day = { n: 0, max: ${max} }; ${more}`, `day.n++; ${change}`, view);

test("the bad version's `drop` does not act again in the fix", async () => {
  await node.deploy("dropped", list("log"));
  await node.deploy("dropped", day(1), { upgrade: { drop: ["log"] } });
  await node.ask("dropped/a", "go");
  await rollBack("dropped");
  await node.ask("dropped/a", "after");
  await node.deploy("dropped", day(2, "const log = [];", "", "[day.max, log]"));
  expect(await node.ask("dropped/a")).toBe('[2,[{"book":"after"}]]');
});

test("the `keep` that has left a variable out of sight does not hold back its edits", async () => {
  await rolledBack("hidden", program(), day(1));
  await node.deploy("hidden", list("errors"), { upgrade: { keep: ["day"] } });
  await node.ask("hidden/a");
  await node.deploy("hidden", day(2));
  expect(await node.ask("hidden/a")).toBe('{"n":1,"max":2}');
});

test("a fix is refused if its edit would give a timer's object a default of the bad version", async () => {
  const loan = (field: string) => `class Loan { ${field} } let seen;`;
  const later = "const one = new Loan(); setTimeout(() => (seen = one.fee), 86_400_000)";
  await rolledBack(
    "timed",
    program(loan(""), later, "seen ?? 0"),
    day(1, loan("fee = 999;"), later),
  );
  await node.ask("timed/a", "later");
  expect(await refusal("timed", day(2, loan("fee = 9;"), later))).toContain("also change timers");
  await node.deploy("timed", day(2, loan("fee = 999;"), later));
  expect(await node.ask("timed/a")).toBe('{"n":1,"max":2}');
});

test("a fix is refused if its edit would let the parts of a hotfix count as written", async () => {
  const hot = "const s = { hot: { n: 0, max: 1 } };";
  await rolledBack("hot", program("const s = {};", "", "s"), day(1, "const s = {};", "", "s"));
  await node.deploy("hot", program(hot, "s.hot.n++", "s"));
  await node.ask("hot/a", "go");
  expect(await refusal("hot", day(2, hot, "", "s"))).toContain("also change s");
});

test("an edit does not miss a variable that another one refers to", async () => {
  const version = (max: number) => day(max, "let current = day;", "", "current");
  await rolledBack("current", program("let current = null;", "", "current"), version(1));
  expect(await refusal("current", version(2))).toContain("the edit of day");
  for (const max of [1, 2])
    await node.deploy("current", `${version(max)} export function fixed() {}`);
  expect(await node.ask("current/a")).toBe('{"n":1,"max":2}');
});

test("a hotfix's `keep` is not needed again", async () => {
  const settings = (max: number) => `const s = { max: ${max} };`;
  await rolledBack("again", program(settings(1), "", "s"), day(1, settings(1), "", "s"));
  await node.deploy("again", program(settings(5), "", "s"), { upgrade: { keep: ["s"] } });
  await node.ask("again/a");
  await node.deploy("again", day(1, settings(5), "", "[s.max, day.n]"));
  expect(await node.ask("again/a")).toBe("[1,1]");
});

test("an actor that has gone back over two versions takes the edit of a fix", async () => {
  const versions = [];
  for (const source of [program(), day(1), day(1, "export const other = 1;")])
    versions.push((await node.deploy("twice", source)).agent.version);
  await node.ask("twice/a", "go");
  for (const to of versions.slice(0, 2).toReversed()) {
    await rollBack("twice", to);
    await node.ask("twice/a");
  }
  await node.deploy("twice", day(2));
  expect(await node.ask("twice/a")).toBe('{"n":1,"max":2}');
});

test("an edit that would miss a part which the older code lacks is refused", async () => {
  const version = (max: number, migrations = "") =>
    program(`const s = { day: { n: 0, max: ${max} } }; ${migrations}`, "s.day.n++", "s");
  await rolledBack("part", program("const s = {};", "", "s"), version(1));
  expect(await refusal("part", version(2))).toContain("the edit of s.day.max");
  const raise = `export const migrations = [{ name: "a", run(v) { v.s.day.max = 2; } }];`;
  await node.deploy("part", version(2, raise));
  expect(await node.ask("part/a")).toBe('{"day":{"n":1,"max":2}}');
});

test("a rollback to a version in between gets the variables with its own first values", async () => {
  const version = (max: number) => program(`const day = { n: 0, max: ${max} };`, "day.n++", "day");
  const versions = [];
  for (const source of [program(), version(1), version(2)])
    versions.push((await node.deploy("between", source)).agent.version);
  await node.ask("between/a", "go");
  const shown = [];
  for (const to of versions.slice(0, 2)) {
    await rollBack("between", to);
    shown.push(await node.ask("between/a"));
  }
  expect(shown).toEqual(["0", '{"n":1,"max":1}']);
});

test("renames and rollbacks of other variables pass while data is out of sight", async () => {
  await rolledBack("other", program(), list("holds"));
  await node.deploy("other", list("errors"), { upgrade: { keep: ["holds"] } });
  await node.ask("other/a", "oops");
  await node.deploy("other", list("faults"), { upgrade: { rename: { errors: "faults" } } });
  expect(await node.ask("other/a")).toBe('["oops"]');
  await node.deploy("other", program(), { upgrade: { dropOnce: ["faults"] } });
  expect(await node.ask("other/a")).toBe("0");
  await rollBack("other");
  expect(await node.ask("other/a")).toBe("[]");
});

test("an actor that has slept through the rollback takes a hotfix, and the fix after it", async () => {
  for (const source of [program(), list("holds")]) await node.deploy("slept", source);
  await node.ask("slept/a", "Emma");
  await rollBack("slept");
  await node.deploy("slept", program("", "", "1"));
  expect(await node.ask("slept/a")).toBe("1");
  await node.deploy("slept", `${list("holds")} export const migrations = [];`);
  expect(await node.ask("slept/a")).toBe('["Emma"]');
});

test("an edit does not cost the data of a package that the bad version lacks", async () => {
  const files = (source: string) => ({
    "index.ts": `import { rows } from "store"; ${source}`,
    "node_modules/store/index.js": "export const rows = [];",
  });
  await rolledBack("stock", program(), day(1));
  await node.deploy("stock", files(program("", "rows.push(text)", "rows")));
  await node.ask("stock/a", "tea");
  await node.deploy("stock", files(day(2, "", "", "[day.max, rows]")));
  expect(await node.ask("stock/a")).toBe('[2,["tea"]]');
});

test("a hotfix does not renumber the enum of data that is out of sight", async () => {
  const members = (names: string) => program(`enum Tier { ${names} }`, "", "Tier[1]");
  await rolledBack("plans", members("Basic, Gold"), tiers("Basic, Gold"));
  expect(await refusal("plans", members("Basic, Trial, Gold"))).toContain("Tier.Gold from 1 to 2");
});

test("a migration that uses a variable stands in for the comparison", async () => {
  const withMigrations = (source: string, ...bodies: string[]) =>
    `${source} export const migrations = [${bodies.map((body, i) => `{ name: "m${i}", run(v) { ${body} } }`).join()}];`;
  await rolledBack("moved", program(), day(1));
  await node.deploy("moved", withMigrations(program(), ""));
  await node.ask("moved/a");
  expect(await refusal("moved", withMigrations(day(2), "", ""))).toContain("keep: [day]");
  await node.deploy("moved", withMigrations(day(2), "", "v.day.max = 2;"));
  expect(await node.ask("moved/a")).toBe('{"n":1,"max":2}');
});

test("a `keep` line does not let a rollback keep the unwritten values of the bad version", async () => {
  const version = (max: number, price: number) =>
    day(max, `const T = [{ price: ${price} }], paid = [];`, "paid.push(T[0])", "[day, paid]");
  await node.deploy("undone", version(1, 1), { upgrade: { keep: ["T"] } });
  await node.deploy("undone", version(999, 2), { upgrade: { keep: ["day", "paid"] } });
  for (const key of ["awake", "sleeper"]) await node.ask(`undone/${key}`, "go");
  await rollBack("undone");
  expect(await node.ask("undone/awake")).toBe('[{"n":1,"max":1},[{"price":2}]]');
  await node.deploy("undone", version(2, 1));
  for (const key of ["awake", "sleeper"])
    expect(await node.ask(`undone/${key}`), key).toBe('[{"n":1,"max":2},[{"price":2}]]');
});

test("a sleeper for which the rollback would fail does not block a hotfix", async () => {
  const tools = (rows: string, view = "TOOLS") =>
    `const TOOLS = [{ id: "a", n: 0 }, ${rows}]; ${program("", "TOOLS.at(-1).n++", view)}`;
  const bad = tools('{ id: "b", n: 0 }');
  for (const source of [tools(""), bad]) await node.deploy("stuck", source);
  await node.ask("stuck/a", "go");
  await rollBack("stuck");
  expect(JSON.stringify(await node.deploy("stuck", tools("", "[TOOLS]")))).toContain(
    "will stay on its version",
  );
  await node.deploy("stuck", tools('{ id: "b", n: 0 }', "TOOLS[1]"));
  expect(await node.ask("stuck/a")).toBe('{"id":"b","n":1}');
});

test("a rollback applies the `keep` that protects a random value or a timer, and no other", async () => {
  const version = (max: number) =>
    day(
      max,
      `const token = crypto.randomUUID().slice(0, 8 + ${max}), quota = { n: 0, max: ${max} }; function reset() {}`,
      "quota.n++; setTimeout(reset, 86_400_000, quota)",
      "[token, quota.max, day.max]",
    );
  await node.deploy("guarded", version(1));
  await node.deploy("guarded", version(2), { upgrade: { keep: ["day", "quota", "token"] } });
  const [token] = JSON.parse(await node.ask("guarded/a", "go")) as string[];
  await rollBack("guarded");
  expect(JSON.parse(await node.ask("guarded/a"))).toEqual([token, 2, 1]);
});

test("a sleeper that has run the bad version's migration still refuses a broken fix", async () => {
  const migrated = (name: string) =>
    `${list(name)} export const migrations = [{ name: "a", run() {} }];`;
  for (const source of [program(), migrated("notes")]) await node.deploy("ran", source);
  await node.ask("ran/a", "Emma");
  await rollBack("ran");
  expect(await refusal("ran", migrated("memos"))).toContain("rename: { notes: memos }");
});

test("an edit of a row that only the bad version had is refused, also in a Map and after a hotfix", async () => {
  const rooms = (price?: number, view = "[...rooms]") =>
    program(
      `const rooms = new Map([["a", { n: 0 }], ${price ? `["b", { n: 0, price: ${price} }]` : ""}]);`,
      "[...rooms.values()].at(-1).n++",
      view,
    );
  await rolledBack("rooms", rooms(), rooms(700));
  await node.deploy("rooms", rooms(undefined, "[[...rooms]]"));
  await node.ask("rooms/a");
  expect(await refusal("rooms", rooms(7))).toContain("Set the value in a migration");
});

test("a hotfix is not refused for a value that a handler has assigned in the bad version", async () => {
  const limit = (first: number, view = "limit") =>
    program(`let limit = ${first};`, "limit = 9", view);
  await rolledBack("limit", limit(3), limit(9));
  await node.deploy("limit", limit(3, "[limit]"));
  expect(await node.ask("limit/a")).toBe("[9]");
});

test("the missed edits of one variable are told apart", async () => {
  const replaced = (model: string, heat: number) =>
    program(`let s = { model: "${model}", heat: ${heat} };`, "s = { ...s }", "s");
  await node.deploy("copied", replaced("a", 1));
  await node.ask("copied/a", "go");
  await rolledBack("copied", replaced("a", 1), replaced("b", 1));
  expect(await refusal("copied", replaced("c", 2))).toBe("deployed");
  const nested = (limit: number, max: number) =>
    program(
      `const s = { limit: ${limit}, day: { n: 0, max: ${max} } };`,
      "s.limit = 9; s.day.n++",
      "s",
    );
  await rolledBack("nested", program("const s = { limit: 3 };", "", "s"), nested(9, 700));
  expect(await refusal("nested", nested(3, 7))).toContain("the edit of s.day.max");
});

test("a `keep` line in all versions gives a sleeper the values of an actor that was awake", async () => {
  const upgrade = { keep: ["day"] };
  await node.deploy("standing", day(1), { upgrade });
  await node.deploy("standing", day(999), { upgrade });
  for (const key of ["awake", "sleeper"]) await node.ask(`standing/${key}`, "go");
  await rollBack("standing");
  await node.ask("standing/awake");
  await node.deploy("standing", day(2), { upgrade });
  for (const key of ["awake", "sleeper"])
    expect(await node.ask(`standing/${key}`)).toBe('{"n":1,"max":1}');
});

test("the variables of a package outlive a rollback to code without it", async () => {
  const files = (view: string) => ({
    "index.ts": `import { rows } from "store"; ${program("", "rows.push(text)", view)}`,
    "node_modules/store/index.js": "export const rows = [];",
  });
  await node.deploy("added", program());
  await node.deploy("added", files("0"));
  await node.ask("added/a", "tea");
  await rollBack("added");
  await node.ask("added/a");
  await node.restart();
  await node.deploy("added", files("rows"));
  expect(await node.ask("added/a")).toBe('["tea"]');
});
