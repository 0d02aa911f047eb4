/** The rule of upgrades in Python, for data whose fields, declared types or places the new code changes. */
import { describe, expect, test } from "vitest";
import { FINE } from "./edited-programs.ts";
import { actorAfter, rename } from "./guest.ts";

describe("fields", () => {
  const version = (name: string) => `
import dataclasses
@dataclasses.dataclass
class Line: ${name}: int
total, orders = {"${name}": 0, "unit": "${name}"}, []`;
  const lines = "total['cents'] = 3; orders.append({'cents': 1, 'lines': (Line(2), {'cents': 4})})";

  test("that a literal has gained are named if stored dicts lack them", () => {
    const code = (more: string) =>
      `import collections\nusage, others = collections.defaultdict(lambda: {"n": 0${more}}), []`;
    const actor = actorAfter(code(""), "usage['a']['n'] += 1; others.append({'n': 1, 'm': 2})");
    expect(actor.upgrade(code(', "cached": 0'))).toMatchObject({
      lost: [],
      notes: [{ name: "usage", text: expect.stringContaining("without cached") as string }],
    });
  });

  test("of a tuple can't get another number", () => {
    const code = (tuple: string) => `rows = []\ndef add(who): rows.append((${tuple}))`;
    const actor = actorAfter(code("who, 5"), "add('a')");
    expect(actor.upgrade(code("who, 'EUR', 5")).lost).toMatchObject([{ name: "rows" }]);
    expect(actor.upgrade(code("who, 6"))).toMatchObject(FINE);
  });

  test("are renamed in all dicts and objects", () => {
    const actor = actorAfter(version("cents"), lines);
    expect(actor.upgrade(version("amount"), rename("*.cents", "*.amount"))).toMatchObject(FINE);
    expect(actor.run("total, orders")).toBe(
      "({'amount': 3, 'unit': 'amount'}, [{'amount': 1, 'lines': (Line(amount=2), {'amount': 4})}])",
    );
    actor.run("orders.append({'amount': 1, 'sum': 2})");
    expect(actor.upgrade(version("sum"), rename("*.amount", "*.sum")).lost).toMatchObject([
      { name: "orders", reason: "value" },
    ]);
  });

  test("are dropped in all dicts and objects", () => {
    const actor = actorAfter(version("cents"), lines);
    const next = version("amount").replace(": int", ": int = 0");
    expect(actor.upgrade(next, { drop: ["*.cents"] })).toMatchObject(FINE);
    expect(actor.run("total, orders")).toBe(
      "({'amount': 0, 'unit': 'amount'}, [{'lines': (Line(amount=0), {})}])",
    );
  });

  const chat = (init: string) => `
import collections
LIMIT, chats = 5, []
class Chat:
    def __init__(self, name, size=1):
        self.name, self.turns = name, []
        self.size = size
        self.mood = 0
        if size > 9: print(size)
        ${init}
    def cheer(self): self.mood += 1`;

  test("that are new are computed from constants and from fields that never change", () => {
    const actor = actorAfter(chat(""), "chats.append(Chat('Ann', 3))");
    for (const unknown of ["len(self.turns)", "self.mood", "[self]", "1 / 0", "1 if size else 2"])
      expect(actor.upgrade(chat(`self.x = ${unknown}`)).lost, unknown).toMatchObject([
        { name: "chats", reason: "value" },
      ]);
    const init =
      "self.a = LIMIT; self.b = collections.defaultdict(int); self.c = f'{self.name.lower()}{size * self.a}'; self.d = size";
    expect(actor.upgrade(chat(init))).toMatchObject(FINE);
    expect(actor.run("chats[0].a, chats[0].b[0], chats[0].c, chats[0].d")).toBe(
      "(5, 0, 'ann15', 3)",
    );
  });

  test("that are new are refused if their value may have been another at the time", () => {
    // The first lines of `__init__`, and the new ones. Each class has a variable of its own.
    const cases = {
      written: ["pass", "self.x = user"],
      clock: ["pass", "self.x = time.time()"],
      effect: ["pass", "self.x = free.pop()"],
      returned: ["if n: return\n  self.a = 1", "self.x = True"],
      clamped: ["self.b = n\n  if n > 9: self.b = 9", "self.x = n"],
      later: ["self.c = n", "self.x = self.c; self.c = self.c + 1"],
    };
    const version = (isNew: boolean) =>
      `import time\nuser, free = None, [1]\n${Object.entries(cases)
        .map(
          ([name, [first, more]]) =>
            `class C${name}:\n def __init__(self, n):\n  ${first}\n  ${isNew ? more : ""}\n${name} = []`,
        )
        .join("\n")}`;
    const names = Object.keys(cases);
    const actor = actorAfter(
      version(false),
      "global user; user = 'ann'",
      ...names.map((name) => `${name}.append(C${name}(50))`),
    );
    expect(
      actor
        .upgrade(version(true))
        .lost.map(({ name }) => name)
        .sort(),
    ).toEqual(names.sort());
  });

  test("that are new are not computed from fields in a program that can assign any", () => {
    const version = (init: string) => `${chat(init)}\ndef put(*all): setattr(*all)`;
    const actor = actorAfter(version(""), "chats.append(Chat('Ann')); put(chats[0], 'size', 7)");
    expect(actor.upgrade(version("self.x = size")).lost).toMatchObject([{ name: "chats" }]);
  });

  test("take variables by a rename, and give them back in a rollback", () => {
    const apart = "items, total = [], 0";
    const joined = `
import dataclasses
@dataclasses.dataclass(slots=True)
class State: items: list; total: int
state = State([], 0)
def add(): state.total += 1`;
    const actor = actorAfter(apart, "global total; items.append(1); total = 2");
    const renames = actor
      .upgrade(joined)
      .lost.map(({ name, newName }) => ({ from: name, to: newName!, beforeMigration: 0 }));
    expect(actor.upgrade(joined, { renames }).lost).toEqual([]);
    expect(actor.run("add()", "state")).toBe("State(items=[1], total=3)");
    const undone = renames.map((one) => ({ ...one, from: one.to, to: one.from }));
    expect(actor.upgrade(apart, { renames: undone, isRollback: true })).toMatchObject(FINE);
    expect(actor.run("items, total")).toBe("([1], 3)");
  });

  const account = (init: string, more = "") =>
    `class Account:\n def __init__(self): self.${init} = 0\n${more}\nfirst, made = Account(), []\ndef pay(one): one.balance = 7; return one`;
  const property =
    " balance = property(lambda self: self._balance, lambda self, n: setattr(self, '_balance', n))";

  test.each([
    ["pay(first)", "first", "_balance"],
    ["made.append(pay(Account()))", "made[0]", "_balance"],
    ["made.append(pay(Account()))", "made[0]", "balance"],
  ])("that a property hides are refused, and can be renamed: %s, %s, %s", (line, read, init) => {
    const actor = actorAfter(account("balance"), line);
    const next = account(init, property);
    expect(actor.upgrade(next).lost).toMatchObject([{ name: "Account.balance", reason: "gone" }]);
    expect(actor.upgrade(next, rename("Account.balance", "Account._balance")).lost).toEqual([]);
    expect(actor.run(`${read}.balance`)).toBe("7");
  });

  test("are missed even if the code assigns their name on other objects", () => {
    const actor = actorAfter(account("balance"), "made.append(pay(Account()))");
    expect(actor.upgrade(account("cents")).lost).toMatchObject([
      { name: "Account.balance", reason: "gone" },
    ]);
    expect(actor.upgrade(account("cents"), { keep: ["Account.balance"] }).lost).toEqual([]);
    expect(actor.run("vars(made[0])")).toBe("{'balance': 7, 'cents': 0}");
  });
});

test.each(["{'text': 'a'}", "'a'"])(
  "a list with %s needs a migration if its new annotation has a class of the author",
  (item) => {
    const typed = (type: string) => `class Msg: pass\nhistory: ${type} = []`;
    const actor = actorAfter("history = []", `history.append(${item})`);
    for (const type of ["list[int]", "list[Msg | dict | str]"])
      expect(actor.upgrade(typed(type))).toMatchObject(FINE);
    for (const type of ["list[Msg]", "'list[Msg] | None'"])
      expect(actor.upgrade(typed(type)).lost).toMatchObject([{ name: "history", reason: "value" }]);
    const convert = "def convert(v): v['history'] = [Msg()]\nmigrations = [convert]";
    expect(actor.upgrade(`${typed("list[Msg]")}\n${convert}`)).toMatchObject(FINE);
    actor.run(`history.append(${item})`);
    expect(actor.upgrade(`${typed("list[Msg]")}\n${convert}`)).toMatchObject(FINE);
  },
);

test.each([
  [
    "moves an attribute of a class",
    "class Chat: turns = []\nchat = Chat()",
    "chat.turns.append(1)",
    "class Chat:\n def __init__(self): self.turns = []\nchat = Chat()",
    "v['chat'].turns = v.pop('Chat.turns')",
    "chat.turns == [1]",
  ],
  [
    "builds an edited list again",
    "jobs = [{'name': 'a', 'runs': 0}]",
    "jobs[0]['runs'] += 1",
    "jobs = [{'name': name, 'runs': 0} for name in 'ba']",
    "v['jobs'] = [{'name': 'b', 'runs': 0}, {**v['jobs'][0]}]",
    "[job['runs'] for job in jobs] == [0, 1]",
  ],
])("a migration that %s gets no refusal or warning", (_, code, change, next, body, holds) => {
  const actor = actorAfter(code, change);
  expect(actor.upgrade(`${next}\ndef move(v): ${body}\nmigrations = [move]`)).toMatchObject(FINE);
  expect(actor.run(holds)).toBe("True");
});

test("a deleted attribute does not return after versions without it", () => {
  const version = (names: string) => {
    const each = (line: string) => names.replaceAll(/\w/g, `${line}; `);
    return `import dataclasses, types
class Plain:
    def __init__(self): ${each("self.$& = 1")}
@dataclasses.dataclass(slots=True)
class Slotted: ${each("$&: int = 1")}
class Static: ${each("$& = 1")}
plain, slotted = Plain(), Slotted()
open, replaced = (types.SimpleNamespace(**dict.fromkeys("${names}", 1)) for _ in "ab")`;
  };
  const actor = actorAfter(
    version("ab"),
    "global replaced; del Static.b, plain.b, slotted.b, open.b; replaced = types.SimpleNamespace(a=1)",
  );
  for (const names of ["a", "ac", "abc"]) expect(actor.upgrade(version(names))).toMatchObject(FINE);
  expect(
    actor.run("{(hasattr(one, 'b'), one.c) for one in (Static, plain, slotted, open, replaced)}"),
  ).toBe("{(False, 1)}");
});
