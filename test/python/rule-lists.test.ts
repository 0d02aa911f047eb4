/** The first items of a list in Python, when handlers have put the same or similar ones there. */
import { describe, expect, test } from "vitest";
import { FINE } from "./edited-programs.ts";
import { actorAfter } from "./guest.ts";

const changed = (name: string) => [{ name, reason: "changed" }];

describe("a new first item", () => {
  const system = (text: string) => `{"role": "system", "content": "${text}"}`;

  test("is not repeated if a handler has added it, and stays the handler's", () => {
    const version = (first: string, entry = "") => `history, names = [${first}], {${entry}}`;
    const actor = actorAfter(
      version(""),
      `history.extend([${system("a b")}, 1]); names['a'] = 'own'`,
    );
    expect(actor.upgrade(version(system("a b"), "'a': 'new'"))).toMatchObject(FINE);
    const noted = { lost: [], notes: [{ name: "history" }] };
    expect(actor.upgrade(version(system("b c"), "'a': 'newer'"))).toMatchObject(noted);
    expect(actor.upgrade(version(""), { isRollback: true }).lost).toEqual([]);
    expect(actor.run("history, names")).toBe(
      "([{'role': 'system', 'content': 'a b'}, 1], {'a': 'own'})",
    );
  });

  test("is refused if a handler may have added its own version", () => {
    const version = (first: string, row: string) => `
import types
alike, other = [${row}], [${row}]
a, b, c, d, free = [${first}], [${first}], {"log": [${first}]}, types.SimpleNamespace(turns=[${first}]), [${first}]
def look(): return not a, len(b) == 0, c["log"] == [], not len(d.turns), len(free) > 9, free[0] == "free"`;
    const actor = actorAfter(
      version("", ""),
      `alike.append(${system("a")}); other.append({"role": "user"})`,
      "for one in a, b, c['log'], d.turns, free: one.append('own')",
    );
    const [next, keep] = [version("'new'", system("b")), ["alike", "a", "b", "c", "d"]];
    expect(actor.upgrade(next).lost).toMatchObject(keep.flatMap(changed));
    expect(actor.upgrade(next, { keep })).toMatchObject(FINE);
    expect(actor.run("len(alike), len(other), a, free")).toBe("(1, 2, ['own'], ['new', 'own'])");
  });

  test("is refused if an appended row has its id", () => {
    const version = (ids: string) =>
      `store, copied = ([{"id": id} for id in [${ids}]] for _ in "ab")`;
    const actor = actorAfter(
      version("0"),
      "global copied; store.append({'id': len(store)}); copied = [*copied, {'id': 1}]",
    );
    expect(actor.upgrade(version("0, 9"))).toMatchObject(FINE);
    const [next, keep] = [version("0, 9, 1"), ["store", "copied"]];
    expect(actor.upgrade(next).lost).toMatchObject(keep.flatMap(changed));
    expect(actor.upgrade(next, { keep })).toMatchObject(FINE);
    expect(actor.run("[row['id'] for row in store + copied]")).toBe("[0, 9, 1, 0, 9, 1]");
  });
});

test("a list or deque that a handler has filled again with its first items counts as written", () => {
  const ofBoth = ["v[1] = 2", "v.clear(); v.extend(FIRST)", "v.append(v.pop())"];
  const writes = [
    ...[...ofBoth, "v[:] = FIRST", "v[::-1] = 2, 1", "del v[1]; v.append(2)"].map(
      (line) => ["list", line] as const,
    ),
    ...[...ofBoth, "v.appendleft(v.popleft())", "v.remove(2); v.append(2)"].map(
      (line) => ["deque", line] as const,
    ),
  ];
  const version = (items: string) => `from collections import deque
FIRST = ${items}
rows, queue = list(FIRST), deque(FIRST)
${writes.map(([type], i) => `v${i} = ${type}(FIRST)`).join("\n")}`;
  const actor = actorAfter(
    version("1, 2"),
    "for v in rows, queue: v.extend([1, 2]); v.pop(); v[2] = 7",
    ...writes.map(([, line], i) => `v = v${i}; ${line}`),
  );
  const [next, keep] = [version("1, 2, 3"), writes.map((_, i) => `v${i}`)];
  expect(actor.upgrade(next).lost).toMatchObject(keep.flatMap(changed));
  expect(actor.upgrade(next, { keep })).toMatchObject(FINE);
  expect(actor.run(`{(*v,) for v in (${keep.join()})}, rows, [*queue]`)).toBe(
    "({(1, 2)}, [1, 2, 3, 7], [1, 2, 3, 7])",
  );
});

test("a list that a look into a defaultdict has added does not hide a new listener", () => {
  const code = "import collections\nsubs = collections.defaultdict(list)";
  const [actor, next] = [actorAfter(code, "subs['late']"), `${code}\nsubs['late'].append(len)`];
  expect(actor.upgrade(next).lost).toMatchObject([{ name: "subs", reason: "changed" }]);
  const migration = "\ndef m(v): del v['subs']['late']\nmigrations = [m]";
  expect(actor.upgrade(next + migration).lost).toEqual([]);
  expect(actor.run("subs['late'] == [len]")).toBe("True");
});

test("a text that becomes the rest of an unpacked list is refused", () => {
  const code = (value: string) =>
    `teams = {}\ndef add(text):\n    team, *who, _ = text.split()\n    teams[team] = ${value}`;
  const actor = actorAfter(code("who[0]"), "add('a b c')");
  expect(actor.upgrade(code("who")).lost).toMatchObject([{ name: "teams", reason: "value" }]);
});

test("a default of get and the result of a function have a form", () => {
  const code = (value: string) => `rows = {}
def parse(text): return {"name": text}
def clean(text): return f"{text}"
def add(text): rows[text] = ${value}`;
  const actor = actorAfter(code("text"), "add('a')");
  for (const value of ["rows.get(text, [])", "parse(text)"])
    expect(actor.upgrade(code(value)).lost).toMatchObject([{ name: "rows", reason: "value" }]);
  for (const value of ["clean(text)", "vars().get(text, 0)"])
    expect(actor.upgrade(code(value))).toMatchObject(FINE);
});

test("constants that become an enum are another form", () => {
  const code = (base: string) => `import enum
class Status(${base}): done = "Done"
rows = []
def add(): rows.append({"status": Status.done})`;
  const actor = actorAfter(code(""), "add()");
  expect(actor.upgrade(code("enum.Enum")).lost).toMatchObject([{ name: "rows", reason: "value" }]);
  expect(actor.upgrade(code("enum.StrEnum"))).toMatchObject(FINE);
});

test("rows that only their classes tell apart keep their data when one is removed", () => {
  const code = (rows: string) =>
    `class A:\n    def __init__(self): self.seen = {}\nclass B(A): pass\nTOOLS = [${rows}]`;
  const actor = actorAfter(code("B(), A()"), "TOOLS[1].seen['a'] = 1");
  expect(actor.upgrade(code("A()")).lost).toEqual([]);
  expect(actor.run("TOOLS[0].seen")).toBe("{'a': 1}");
});

describe("a row is found by its table, and not through an alias", () => {
  const rows = (ids: string) => `[{'id': id, 'n': 0} for id in '${ids}'.split()]`;
  const inState = (fields: string) => `state = (lambda rows: {${fields}})(ROWS)`;

  test.for([
    ["ALL = ROWS; cur = ALL[0]", "ALL", "tiny small big", "cur"],
    [inState("'all': rows, 'cur': rows[0]"), "state['all']", "tiny small big", "state"],
    [inState("'all': rows, 'cur': rows[0]"), "state['all']", "big", "state"],
    [inState("'cur': rows[0], 'next': rows[1], 'all': rows"), "state['all']", "big small", "state"],
  ] as const)("%s: %s becomes %s", ([top, table, ids, kept]) => {
    const actor = actorAfter(top.replace("ROWS", rows("small big")), `${table}[0]['n'] += 1`);
    const next = top.replace("ROWS", rows(ids));
    expect(actor.upgrade(next).lost).not.toEqual([]);
    expect(actor.upgrade(next, { keep: [kept] }).lost).toEqual([]);
    expect(actor.run(`[row['id'] for row in ${table} if row['n']]`)).toBe("['small']");
  });
});
