/** An actor in Python loses no data when a field or key gets another name, or a migration has a mistake. */
import { describe, expect, test } from "vitest";
import { actorAfter, rename } from "./guest.ts";

describe("a field with another name", () => {
  const desk = (field: string) => `class Desk:\n def __init__(self): self.${field}\n`;

  test.each([
    ["Desk", desk("$ = []") + "desk = Desk()", "desk.old.append(1)", "desk.$", "[1]"],
    ["Desk", desk("$ = True") + "desk = Desk()", "desk.old = False", "desk.$", "False"],
    [
      "Desk",
      desk("$ = True") + "made = []",
      "made.append(Desk()); made[0].old = False",
      "made[0].$",
      "False",
    ],
    [
      "Desk",
      desk("$ = []") + "made = []",
      "d = Desk(); d.old.append(1); made.extend([d, d.old])",
      "made[0].$",
      "[1]",
    ],
    ["state", "state = {'$': 0}", "state['old'] = 1", "state['$']", "1"],
    ["state", "state = {'$': 0}", "global state; state = {'old': 1}", "state['$']", "1"],
    [
      "state.a.0",
      "import types\nstate = {'a': [types.SimpleNamespace($=[])]}",
      "state['a'][0].old.append(1)",
      "state['a'][0].$",
      "[1]",
    ],
  ])("of %s is refused, renamed and dropped: %j", (owner, code, line, look, value) => {
    const named = (text: string, name: string) => text.replaceAll("$", name);
    const actor = actorAfter(named(code, "old"), line);
    expect(actor.upgrade(named(code, "new"))).toMatchObject({
      lost: [{ name: `${owner}.old`, reason: "gone" }],
      added: [`${owner}.new`],
    });
    actor.upgrade(named(code, "new"), rename(`${owner}.old`, `${owner}.new`));
    expect(actor.run(named(look, "new"))).toBe(value);
    actor.upgrade(named(code, "last"), { drop: [`${owner}.new`] });
    expect(actor.run(named(look, "last"))).not.toBe(value);
  });

  test("is no loss if the actor has not changed it", () => {
    const actor = actorAfter(desk("old = [1]; self.n = 0") + "desk = Desk()", "desk.n = 1");
    actor.upgrade(desk("new = [2]; self.n = 0") + "desk = Desk()");
    expect(actor.run("vars(desk) == {'new': [2], 'n': 1}")).toBe("True");
  });

  test.each(["desk = Desk()", ""])("is a loss if the rest is unchanged: %j", (rest) => {
    const actor = actorAfter(desk("old = []; self.n = 0") + "desk = Desk()", "desk.old.append(1)");
    const next = desk("n = 0") + rest;
    expect(actor.upgrade(next).lost).toMatchObject([{ reason: "gone" }]);
  });

  test("is noticed if it is assigned outside of its class", () => {
    const version = (name: string) =>
      `class User: pass\nusers = []\ndef add(): users.append(User()); users[0].${name} = 5`;
    const actor = actorAfter(version("old"), "add()");
    expect(actor.upgrade(version("new")).lost).toMatchObject([{ name: "User.old" }]);
    actor.upgrade(version("new"), rename("User.old", "User.new"));
    expect(actor.run("vars(users[0])")).toBe("{'new': 5}");
  });

  test("has its new name in later migrations, and stays in a rollback", () => {
    const actor = actorAfter("state = {'count': 0, 'a': 1}", "state['count'] = 1");
    const list = "\ndef double(v): v['state']['total'] *= 2\nmigrations = [double]";
    const renames = [
      ...rename("state.count", "state.total").renames,
      ...rename("state.a", "state.b").renames,
    ];
    actor.upgrade("state = {'total': 0, 'b': 2}" + list, { renames });
    expect(actor.run("state")).toBe("{'total': 2, 'b': 2}");
    actor.upgrade("state = {'sum': 0}" + list, { isRollback: true });
    expect(actor.run("state")).toBe("{'sum': 0, 'total': 2}");
  });
});

describe("migrations", () => {
  test("each run once, whether the actor follows all versions or sleeps", () => {
    const version = (names: string) =>
      `n = 0\ndef a(v): v['n'] += 10\ndef b(v): v['n'] += 100\ndef c(v): v['n'] += 1000\nmigrations = [${names}]`;
    for (const lists of [["a", "a, b", "a, b, c", "a, b, c"], ["a, b, c"]]) {
      const actor = actorAfter(version(""), "global n; n = 1");
      for (const names of lists) expect(actor.upgrade(version(names)).gone).toEqual([]);
      expect(actor.run("n")).toBe("1111");
    }
  });

  test.each([
    ["global n; n *= 100", "n"],
    ["seen.append(v['n'])", "seen"],
  ])("must not change a global: %s", (line, name) => {
    const code = "n = 0\nseen = []\n";
    expect(() =>
      actorAfter(code, "global n; n = 1").upgrade(`${code}def m(v): ${line}\nmigrations = [m]`),
    ).toThrow(`Change variables['${name}']`);
  });

  test("leave the defaults that they move open to later edits", () => {
    const actor = actorAfter(
      "history = [{'content': 'a'}, {'content': 'z'}]\nmodel = size = 'a'\nn = 0",
      "global n; n = 1; history.append({'content': 'hi'})",
    );
    const version = (text: string) => `
history = [{'text': '${text}'}, {'text': 'z'}]
state = {'model': '${text}', 'n': 0}
length = '${text}'
def shape(v):
    for turn in v['history']: turn['text'] = turn.pop('content')
    v.update(state={'model': v.pop('model'), 'n': v.pop('n')}, length=v.pop('size'))
migrations = [shape]`;
    for (const text of "ab") expect(actor.upgrade(version(text)).lost).toEqual([]);
    expect(actor.run("history, state, length")).toBe(
      "([{'text': 'b'}, {'text': 'z'}, {'text': 'hi'}], {'model': 'b', 'n': 1}, 'b')",
    );
  });
});

describe("structures", () => {
  const code = `
class Link:
    def __init__(self, rest): self.rest = rest
class Named:
    def __init__(self, holder): self.name = ("a", 1); self.holder = holder(self)
    def __hash__(self): return hash(self.name)
class Owned(Named):
    def __hash__(self): return hash(self.holder)
value = None`;

  test.each([
    ["Named(lambda me: frozenset([me]))", "value in value.holder"],
    ["Named(lambda me: Link({me}))", "value in value.holder.rest"],
  ])("a cycle through a hash is carried: %s", (expression, check) => {
    const actor = actorAfter(code, `global value; value = ${expression}`);
    expect(actor.upgrade(code).lost).toEqual([]);
    expect(actor.run(check)).toBe("True");
  });

  test("a frozenset that can't be made again is named", () => {
    const actor = actorAfter(
      code,
      "global value; value = Owned(lambda me: Link(0)); value.holder.rest = frozenset([value])",
    );
    expect(actor.upgrade(code).lost).toMatchObject([
      { name: "value", detail: expect.stringContaining("value.holder.rest is") as string },
    ]);
  });

  test("a long chain needs little fuel for each link", () => {
    const actor = actorAfter(code, "global value", "for i in range(5000): value = Link(value)");
    expect(() => actor.export("variables", 5000n * 200_000n)).not.toThrow();
    actor.upgrade(code);
    expect(actor.run("link, n = value, 0", "while link: link, n = link.rest, n + 1", "n")).toBe(
      "5000",
    );
  });
});

test.each([
  "global value; value = Kind.NEW",
  "box['a'] = [Kind.NEW]",
  "box[Kind.NEW] = 1",
  "box['a'] = {(1, Kind.NEW)}",
  "box['a'] = Item(Kind.NEW)",
])("a rollback is refused if the earlier code would meet a later member: %s", (line) => {
  const version = (members: string) =>
    `import dataclasses, enum\nclass Kind(enum.Enum): ${members}\n@dataclasses.dataclass\nclass Item: kind: Kind\nvalue, box = Kind.OLD, {}`;
  const actor = actorAfter(version("OLD = 1; NEW = 2"), line);
  const { lost } = actor.upgrade(version("OLD = 1"), { isRollback: true });
  expect(lost).toMatchObject([{ name: "Kind.NEW", reason: "class" }]);
});

test.each(["", "from __future__ import annotations"])(
  "a dataclass keeps values that no longer fit, with a warning for each field: %j",
  (first) => {
    const rows = [
      ["str", "list[str]", "'a'", false],
      ["str", "Sequence[str]", "'a'", false],
      ["list[int]", "list[str]", "[1]", false],
      ["dict[str, str]", "dict[str, Tags]", "{'a': 'b'}", false],
      ["str | None", "str", "None", false],
      ["float", "int", "1.5", false],
      ["str", "Kind", "'a'", false],
      ["Literal['a', 'b']", "Literal['a']", "'b'", false],
      ["tuple[int]", "tuple[int, int]", "(1,)", false],
      ["int", "float", "1", true],
      ["list[int]", "Sequence[float]", "[1]", true],
      ["tuple[int, int]", "tuple[int, ...]", "(1, 2)", true],
      ["str", "Optional[str]", "5", true],
      ["str | int", "Annotated[int, 0]", "1", true],
      ["list[int]", "Tags", "[]", true],
      ["str", "Literal['a']", "'a'", true],
      ["dict[str, int]", "Row", "{'n': 1}", true],
      ["str", "Any", "'a'", true],
      ["str", "'Unknown'", "'a'", true],
      ["int", "Callable[[int], str] | int", "1", true],
    ] as const;
    const version = (side: 0 | 1) => ({
      "agent.py": "from state import *",
      "state.py": `${first}
import dataclasses, enum
from typing import Annotated, Any, Callable, Literal, Optional, Sequence, TypedDict
type Tags = list[str]
class Kind(enum.StrEnum): A = 'a'
class Row(TypedDict): n: int
@dataclasses.dataclass
class Item:
${rows.map((row, at) => ` f${at}: ${row[side]}`).join("\n")}
items = []`,
    });
    const values = rows.map((row) => row[2]).join(", ");
    const actor = actorAfter(version(0), `items.extend(Item(${values}) for _ in "ab")`);
    const { lost, notes } = actor.upgrade(version(1));
    expect(lost).toEqual([]);
    expect(notes.map(({ name }) => name)).toEqual(
      rows.flatMap((row, at) => (row[3] ? [] : [`Item.f${at}`])),
    );
    expect(actor.upgrade(version(1)).notes).toEqual([]);
  },
);

test("one refusal offers the new names of a variable, a class and a function", () => {
  const version = (list: string, cls: string, next: string) =>
    `class ${cls}: pass\ndef ${next}(): pass\n${list}, step = [], None`;
  const actor = actorAfter(
    version("inbox", "Msg", "ask"),
    "global step; inbox.append(Msg()); step = ask",
  );
  const next = version("mails", "Mail", "prompt");
  const renames = actor
    .upgrade(next)
    .lost.filter(({ reason }) => reason !== "value")
    .map(({ name, newName }) => ({ from: name, to: newName!, beforeMigration: 0 }));
  expect(actor.upgrade(next, { renames })).toMatchObject({ lost: [], notes: [] });
  expect(actor.run("type(mails[0]) is Mail, step is prompt")).toBe("(True, True)");
});

test("the refusal for the state of a renamed function offers the new name of the function", () => {
  const version = (name: string) =>
    `def ${name}(seen=[]):\n seen.append(1); ${name}.n += 1; return len(seen), ${name}.n\n${name}.n = 0`;
  const actor = actorAfter(version("tick"), "tick()");
  expect(actor.upgrade(version("count")).lost[0]).toMatchObject({ name: "tick", newName: "count" });
  expect(actor.upgrade(version("count"), rename("tick", "count"))).toMatchObject({
    lost: [],
    notes: [],
  });
  expect(actor.run("count()")).toBe("(2, 2)");
});
