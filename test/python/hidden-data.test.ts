/** Edits of a Python agent after which data arrives whole, but where the new code would not find it. */
import { expect, test } from "vitest";
import { actorAfter, rename } from "./guest.ts";

test("a file that imports a new variable in place of one with data is refused, until a rename", () => {
  const state = "TAX, items = 1, []";
  const old = { "agent.py": "from state import TAX, items", "state.py": state };
  const actor = actorAfter(old, "items.append(1)");
  const kept = actor.sibling();
  kept.run("items.append(1)");
  const next = {
    "agent.py": "from state import TAX\nfrom other import items",
    "state.py": state,
    "other.py": "items = []",
  };
  expect(actor.upgrade(next).lost).toMatchObject([
    {
      name: "items",
      detail: expect.stringContaining(`"state.py:items": "other.py:items"`) as string,
    },
  ]);
  expect(actor.upgrade(next, rename("state.py:items", "other.py:items")).lost).toEqual([]);
  expect(kept.upgrade(next, { keep: ["items"] }).lost).toEqual([]);
  expect([actor.run("items"), kept.run("items")]).toEqual(["[1]", "[]"]);
  const back = { ...rename("other.py:items", "state.py:items"), isRollback: true };
  expect([actor.upgrade(old, back).lost, actor.run("items")]).toEqual([[], "[1]"]);
});

test("a dict with data does not get a class that may change its keys, until a migration", () => {
  const next = `class Lower(dict):
    def __getitem__(self, key): return super().__getitem__(key.lower())
names, empty = Lower(), Lower()`;
  const actor = actorAfter("names, empty = {}, {}", "names['Ada'] = 1");
  expect(actor.upgrade(next).lost).toMatchObject([{ name: "names", reason: "value" }]);
  const migration = `
def lower(v): v["names"] = {key.lower(): one for key, one in v["names"].items()}
migrations = [lower]`;
  expect(actor.upgrade(next + migration).lost).toEqual([]);
  expect(actor.run("names['ADA']")).toBe("1");
});

test("a rollback over a move and a rename finds the variable, or is refused", () => {
  const program = (state: string, other: string) => ({
    "agent.py": "import state, other",
    "state.py": state,
    "other.py": other,
  });
  const renames = [
    ...rename("lines", "other.py:items").renames,
    ...rename("other.py:items", "state.py:items").renames,
  ];
  const back = (state: string, change = "") => {
    const actor = actorAfter(program(state, "lines = []"), "other.lines.append(1)", change);
    return [
      actor.upgrade(program("items = []", ""), { renames, isRollback: true }).lost,
      actor.run("state.items"),
    ];
  };
  expect(back("items = []")).toEqual([[], "[1]"]);
  expect(() => back("items = []", "state.items.append(2)")).toThrow(":items has data");
  expect(() => back("lines = []")).toThrow(":lines has data");
});

test("a variable that a rollback has put aside comes back under its newest name", () => {
  const actor = actorAfter("lines = []", "lines.append(1)");
  actor.upgrade("", { ...rename("lines", "items"), isRollback: true });
  expect([actor.upgrade("lines = []").lost, actor.run("lines")]).toEqual([[], "[1]"]);
});

test("a rollback renames the fields of a class whose old name is reused, and a rebound import", () => {
  const actor = actorAfter("class B: n = m = 0\nclass A: n = 0", "B.n = A.n = 5; B.m = 3");
  actor.upgrade("class A: n = m = 0", { ...rename("B", "A"), isRollback: true });
  const program = (name: string) => ({
    "agent.py": `from state import ${name}`,
    "state.py": `${name} = 0`,
  });
  const importer = actorAfter(program("total"), "global total; total = 5");
  const renames = [
    ...rename("agent.py:total", "agent.py:count").renames,
    ...rename("total", "count").renames,
  ];
  importer.upgrade(program("count"), { renames, isRollback: true });
  expect([actor.run("A.n, A.m"), importer.run("count")]).toEqual(["(5, 3)", "5"]);
});

test("a variable that comes back takes the edits of its unwritten parts, and keeps assigned ones", () => {
  const version = (n: number) => `class Budget:
    def __init__(self): self.spent, self.cap = 0, ${n}
budget, history = Budget(), [${n}.5]
policy = {"limit": ${n}, "chosen": ${n}, "inner": {"used": 0, "max": ${n}}}`;
  const actor = actorAfter(
    version(500),
    `budget.spent += 1; history.append(1); policy["inner"]["used"] += 1; policy["chosen"] = int("500")`,
  );
  for (const program of ["", "x = 1"]) actor.upgrade(program, { isRollback: program === "" });
  for (const n of [500, 600, 700]) {
    expect(actor.upgrade(version(n)).lost).toEqual([]);
    expect(actor.run("budget.cap, history, policy")).toBe(
      `(${n}, [${n}.5, 1], {'limit': ${n}, 'chosen': 500, 'inner': {'used': 1, 'max': ${n}}})`,
    );
  }
});

test("a counter that moves to a base class is refused, until a rename", () => {
  const version = (base: string, own: string, owner: string) =>
    `class B: ${base}\nclass A(B): ${own}\ndef count(): ${owner}.made += 1`;
  const actor = actorAfter(version("pass", "made = 0", "A"), "count()");
  const next = version("made = 0", "pass", "B");
  expect(actor.upgrade(next).lost[0]!.detail).toContain("rename: { A.made: B.made }");
  expect(actor.upgrade(next, rename("A.made", "B.made")).lost).toEqual([]);
  expect(actor.run("count()", "A.made, B.made")).toBe("(2, 2)");
});

test.for(["(id(row), 'x')", "f'row{id(row)}'"])(
  "keys such as %s are refused, until a migration",
  (key) => {
    const top = `rows, scores = [], {}\ndef key(row): return ${key}\n`;
    const actor = actorAfter(top, "rows.append(['a']); scores[key(rows[0])] = 5");
    expect(actor.upgrade(top).lost[0]!.detail).toContain("scores has id() of objects as keys");
    const migration =
      "def one(v): v['scores'] = {row[0]: v['scores'][key(row)] for row in v['rows']}";
    expect(actor.upgrade(`${top}${migration}\nmigrations = [one]`).lost).toEqual([]);
    expect(actor.run("scores")).toBe("{'a': 5}");
  },
);
