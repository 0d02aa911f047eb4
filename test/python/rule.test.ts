/** An upgrade in Python never changes what a handler has written or stored, and each refusal has a way on. */
import { describe, expect, test } from "vitest";
import { FINE } from "./edited-programs.ts";
import { actorAfter, rename } from "./guest.ts";

const changed = (name: string) => [{ name, reason: "changed" }];

describe("nothing is paired by position", () => {
  const plans = (rows: string) =>
    `PLANS = [dict(name=name, price=price) for name, price in [${rows}]]\nusers = {}`;

  test("a removed item does not return", () => {
    const actor = actorAfter("tools = ['search', 'shell', 'mail']", "tools.remove('mail')");
    expect(actor.upgrade("tools = ['search', 'shell', 'post']")).toMatchObject({
      lost: [],
      notes: [{ name: "tools" }],
    });
    // The actor's list now equals the first one, and must still count as written.
    for (const list of ["'search', 'shell'", "'search', 'shell', 'mail'"])
      actor.upgrade(`tools = [${list}]`);
    expect(actor.run("tools")).toBe("['search', 'shell']");
  });

  test.each(["todo.pop(0)", "global todo; todo = todo[1:]"])(
    "an edit of a queue is refused after %s, and the queue can be kept",
    (line) => {
      const actor = actorAfter("todo = ['a', 'b']", line);
      const next = "todo = ['a', 'b', 'c']";
      expect(actor.upgrade(next).lost).toMatchObject(changed("todo"));
      expect(actor.upgrade(next, { keep: ["todo"] })).toMatchObject(FINE);
      expect(actor.upgrade(next)).toMatchObject(FINE);
      expect(actor.run("todo")).toBe("['b']");
    },
  );

  test("a deleted key does not return after versions without it", () => {
    const version = (keys: string) =>
      `d, s, r = dict.fromkeys("${keys}", 1), set("${keys}"), dict.fromkeys("${keys}", 1)`;
    const actor = actorAfter(
      version("abc"),
      "global r; del d['b'], d['c']; s.difference_update('bc'); r = {'a': 1}",
    );
    for (const keys of ["a", "ad"]) expect(actor.upgrade(version(keys))).toMatchObject(FINE);
    actor.run("d['c'] = 2; s.add('c')", "0");
    expect(actor.upgrade(version("a")).lost).toEqual([]);
    expect(actor.upgrade(version("abc"), { isRollback: true }).lost).toEqual([]);
    expect(actor.run("d, sorted(s), 'b' in r")).toBe("({'a': 1, 'c': 2}, ['a', 'c'], False)");
  });

  test("a deleted member of an enum does not return as a key after versions without it", () => {
    const version = (names: string) =>
      `import enum\nS = enum.Enum("S", "${names}")\nd = dict.fromkeys(S)`;
    const actor = actorAfter(version("A B"), "del d[S.B]");
    for (const names of ["A", "A", "A B"])
      expect(actor.upgrade(version(names))).toMatchObject(FINE);
    expect(actor.run("[key.name for key in d]")).toBe("['A']");
  });

  test("a reference follows its row, and keeps a copy of one that is gone", () => {
    const actor = actorAfter(
      plans("('free', 0), ('pro', 20)"),
      "users.update(a=PLANS[0], b=PLANS[1])",
    );
    expect(actor.upgrade(plans("('team', 90), ('free', 0)"))).toMatchObject(FINE);
    expect(actor.run("users['a'] is PLANS[1], users['b']")).toBe(
      "(True, {'name': 'pro', 'price': 20})",
    );
  });

  test("rows that differ only in their functions keep their data", () => {
    const version = (names: string) =>
      `def a(): pass\ndef b(): pass\nrows = [[one, []] for one in (${names})]`;
    const actor = actorAfter(version("a, b"), "rows[0][1].append(1)");
    const { lost } = actor.upgrade(version("b, a"));
    expect(actor.run("[calls for one, calls in rows if one is a]"), JSON.stringify(lost)).toBe(
      "[[1]]",
    );
  });

  test("a written row that is gone is refused, and can be kept", () => {
    const actor = actorAfter(plans("('free', 0), ('pro', 20)"), "PLANS[1]['sold'] = 1");
    const next = plans("('free', 0), ('team', 20)");
    expect(actor.upgrade(next).lost).toMatchObject(changed("PLANS"));
    expect(actor.upgrade(next, { keep: ["PLANS"] }).lost).toEqual([]);
    expect(actor.run("PLANS[1]")).toBe("{'name': 'pro', 'price': 20, 'sold': 1}");
  });

  test("equal rows are told apart by their order only while their number stays", () => {
    const board = (rows: number) => `board = [[0, 0] for _ in range(${rows})]`;
    const actor = actorAfter(board(2), "board[1][0] = 1");
    expect(actor.upgrade(board(2))).toMatchObject(FINE);
    expect(actor.run("board")).toBe("[[0, 0], [1, 0]]");
    expect(actor.upgrade(board(3)).lost).toMatchObject(changed("board"));
  });

  test("a list with data that two variables no longer share is refused", () => {
    const actor = actorAfter("a = b = []", "a.append(1)");
    expect(actor.upgrade("a, b = [], []").lost).toMatchObject(changed("b"));
    actor.upgrade("a, b = [], []", { keep: ["b"] });
    expect(actor.run("a, b")).toBe("([1], [1])");
  });
});

describe("a written value", () => {
  test("stays if it equals the first one", () => {
    const version = (currency: string, sum: number) =>
      `currency, limit = "${currency}", ${sum}\norder = {"currency": "${currency}", "sum": ${sum}.5, "other": "${currency}"}`;
    const actor = actorAfter(
      version("USD", 500),
      "global currency, limit; currency = order['currency'] = 'usd'.upper(); limit = int('500'); order['sum'] = float('500.5')",
    );
    for (const [currency, sum] of [
      ["USD", 500],
      ["JPY", 900],
    ] as const)
      expect(actor.upgrade(version(currency, sum))).toMatchObject(FINE);
    expect(actor.run("currency, limit, order")).toBe(
      "('USD', 500, {'currency': 'USD', 'sum': 500.5, 'other': 'JPY'})",
    );
  });

  describe("stays if it is the very same object:", () => {
    /** The line of the top level with the value `$`, the assignment, and the expression that reads it. */
    const SLOTS = {
      global: ["a = $", "a = $", "a"],
      "global that had another value": ["b = $", "b = 7; b = $", "b"],
      "imported global": ["from state import c", "c = $", "c"],
      key: ["d = {'k': $, 'other': $}", "d[''.join('k')] = $", "d['k']"],
      "key that was removed": ["e = {1: $}", "e.clear(); e.update({1: $})", "e[1]"],
      attribute: ["f = Box($)", "setattr(f, 'n', $)", "f.n"],
      slot: ["g = Slotted($)", "g.n = $", "g.n"],
      "attribute of a class": ["class H: n = $", "H.n = $", "H.n"],
      "captured variable": ["i = cell($)", "i($)", "i()"],
      "validated field": ["k = Model(n=$)", "k.n = $", "k.n"],
      member: ["j = {$}", "j.add($)", "[*j & {False}][0]"],
    } as const;
    const lines = (at: number, value: string) =>
      Object.values(SLOTS).map((row) => row[at]!.replaceAll("$", value));
    const version = (value: string, plan: string) => ({
      "state.py": `c = ${value}`,
      "agent.py": `
import pydantic
class Model(pydantic.BaseModel, validate_assignment=True): n: bool
class Box:
    def __init__(self, n): self.n = n
class Slotted(Box): __slots__ = ("n",)
def cell(n):
    def use(*new):
        nonlocal n
        if new: n = new[0]
        return n
    return use
FREE, PRO = ["free"], ["pro"]
plan, user, rows, idle = ${plan}, {"plan": ${plan}}, [${value}], Box(${value})
${lines(0, value).join("\n")}
def assign():
    global a, b, c, plan, rows
    ${lines(1, "False").join("; ")}; plan = user["plan"] = FREE; rows += [1]; Box(False)`,
    });

    test("in each kind of slot", () => {
      const actor = actorAfter(version("False", "FREE"), "assign()");
      expect(actor.upgrade(version("False", "FREE"))).toMatchObject(FINE);
      expect(actor.upgrade(version("True", "PRO"))).toMatchObject(FINE);
      expect(actor.run(`[${lines(2, "").join()}]`)).toBe(
        `[${lines(2, "").fill("False").join(", ")}]`,
      );
      expect(actor.run("plan is user['plan'] is FREE, d['other'], idle.n, rows[0]")).toBe(
        "(True, True, True, True)",
      );
    });

    test("by instructions that the interpreter has specialized for other objects", () => {
      const code = (value: string) => `
class Slotted: __slots__ = ("n",)
class Wide: pass
def make():
    wide, slotted = Wide(), Slotted()
    wide.__dict__, slotted.n = {"n": ${value}}, ${value}
    return wide, slotted
def assign(wide, slotted, rows): wide.n = slotted.n = rows[1] = False
(wide, slotted), on = make(), [${value}, ${value}]`;
      const actor = actorAfter(
        code("False"),
        "for _ in range(50): assign(*make(), [0, 0])",
        "assign(wide, slotted, on)",
      );
      expect(actor.upgrade(code("True")).lost).toMatchObject(changed("on"));
      expect(actor.upgrade(code("True"), { keep: ["on"] }).lost).toEqual([]);
      expect(actor.run("wide.n, slotted.n")).toBe("(False, False)");
    });

    test("as the only edited item of a list, which gets a note", () => {
      const version = (word: string) => `S = "${word}"\nsame, other = [S], [S]`;
      const actor = actorAfter(version("a"), "same[0] = S; other[0] = 'own'");
      const noted = { lost: [], notes: [{ name: "same" }, { name: "other" }] };
      expect(actor.upgrade(version("b"))).toMatchObject(noted);
      expect(actor.upgrade(version("b"))).toMatchObject(FINE);
      expect(actor.upgrade(version("c"))).toMatchObject(noted);
      expect(actor.run("same, other")).toBe("(['a'], ['own'])");
    });

    test("as an item of a list, whose edit is refused", () => {
      const actor = actorAfter("on = [False, False]", "on[1] = False");
      expect(actor.upgrade("on = [False, False]")).toMatchObject(FINE);
      expect(actor.upgrade("on = [True, True]").lost).toMatchObject(changed("on"));
    });
  });

  test("in place of a first value gets new fields and a new head, and a note for other edits", () => {
    const version = (word: string, more = "") =>
      `settings = {"model": "${word}", "calls": 0, "log": ["${word}"]${more}}`;
    const actor = actorAfter(
      version("aa"),
      "global settings; settings = {**settings, 'calls': 1}; settings['log'].append(1)",
    );
    expect(actor.upgrade(version("bb", ", 'new': []"))).toMatchObject({
      lost: [],
      notes: [{ name: "settings['model']" }],
    });
    expect(actor.run("settings")).toBe("{'model': 'aa', 'calls': 1, 'log': ['bb', 1], 'new': []}");
  });

  test("in place of a first collection gets the class that the new code has chosen", () => {
    const actor = actorAfter("recent = []", "global recent; recent = (recent + [1, 2])[-2:]");
    expect(actor.upgrade("import collections\nrecent = collections.deque(maxlen=2)")).toMatchObject(
      FINE,
    );
    expect(actor.run("recent")).toBe("deque([1, 2], maxlen=2)");
  });

  test("in a first list stays if the new code begins with None", () => {
    const actor = actorAfter("a, b = [], {'c': []}", "a.append(1); b['c'].append(2)");
    expect(actor.upgrade("a, b = None, {'c': None}")).toMatchObject(FINE);
    expect(actor.run("a, b")).toBe("([1], {'c': [2]})");
  });

  test("that refers to a first object sees its new fields", () => {
    const version = (field: string, given: string) =>
      `import dataclasses\n@dataclasses.dataclass\nclass Shop: orders: list${field}\nshop = Shop([]${given})`;
    const actor = actorAfter(version("", ""), "shop.orders.append({'shop': shop})");
    expect(actor.upgrade(version("; fee: int = 0", ", 5"))).toMatchObject(FINE);
    expect(actor.run("shop.orders[0]['shop'] is shop, shop.fee")).toBe("(True, 5)");
  });

  test("that was a first value keeps its data in its new place", () => {
    const version = (word: string) => `chat, archive = {"title": "${word}"}, []`;
    const actor = actorAfter(
      version("a"),
      "global chat; archive.append(chat); chat = {'title': 'own'}",
    );
    expect(actor.upgrade(version("b"))).toMatchObject(FINE);
    expect(actor.run("chat, archive")).toBe("({'title': 'own'}, [{'title': 'a'}])");
  });
});

describe("a stored reference follows a dropped constant", () => {
  const version = (word: string, links: string) => `
class Room:
    def __init__(self, text): self.text, self.exits = text, []
hall, cave, seen = Room("hall"), Room("${word}"), []
here = hall
${links}`;

  test.each(["", "cave.exits.append(hall)", "hall.exits.append(cave); cave.exits.append(hall)"])(
    "with the links %j",
    (links) => {
      const actor = actorAfter(
        version("a", links),
        "global here; here = cave; hall.n = 1; seen.append(cave)",
      );
      const next = version("b", links);
      expect(actor.upgrade(next).lost).toMatchObject([
        { constant: "cave", detail: expect.stringMatching(/: cave\.text$/) as string },
      ]);
      expect(actor.upgrade(next, { drop: ["cave"] })).toMatchObject(FINE);
      expect(actor.run("here is cave is seen[0], here.text, hall.n")).toBe("(True, 'b', 1)");
    },
  );

  test("but keeps an object that has data", () => {
    const actor = actorAfter(version("a", ""), "seen.append(cave); cave.n = 1");
    expect(actor.upgrade(version("b", ""), { drop: ["cave"] }).lost).toEqual([]);
    expect(actor.run("seen[0].n, hasattr(cave, 'n')")).toBe("(1, False)");
  });
});

describe("an assigned first value", () => {
  test("outlasts a rollback to a version without its variable or field", () => {
    const version = (value?: string) => `
import dataclasses
@dataclasses.dataclass
class User: ${value ? `notify: bool = ${value}` : "pass"}
user, state = User(), ${value ? `{"notify": ${value}}\nnotify = ${value}` : "{}"}`;
    const actor = actorAfter(
      version("False"),
      "global notify; notify = user.notify = state['notify'] = False",
    );
    for (const _ of "ab") expect(actor.upgrade(version(), { isRollback: true }).lost).toEqual([]);
    expect(actor.upgrade(version("True")).lost).toEqual([]);
    expect(actor.run("notify, user.notify, state['notify']")).toBe("(False, False, False)");
  });

  test("needs a rename only if a new variable could be its successor", () => {
    const actor = actorAfter("dark = False", "global dark; dark = False");
    expect(actor.upgrade("dark = False")).toMatchObject(FINE);
    expect(actor.upgrade("dark_mode = True").lost).toMatchObject([
      { name: "dark", reason: "gone", newName: "dark_mode" },
    ]);
    expect(actor.upgrade("settings = {'dark_mode': True}").lost).toMatchObject([{ name: "dark" }]);
    expect(actor.upgrade("def other(): pass")).toMatchObject(FINE);
    expect(actor.upgrade("dark = True")).toMatchObject(FINE);
    expect(actor.run("dark")).toBe("False");
  });

  test("needs a rename if an existing object gains a field", () => {
    const version = (field: string, inner = "") => `settings = {"ui": {${inner}}, ${field}}`;
    const actor = actorAfter(`${version("")}\ndark = False`, "global dark; dark = False");
    expect(actor.upgrade(version("", "'night': True")).lost).toMatchObject([{ name: "dark" }]);
    const next = version("'night': True");
    expect(actor.upgrade(next).lost).toMatchObject([{ name: "dark", newName: "settings.night" }]);
    expect(actor.upgrade(version(""))).toMatchObject(FINE);
    expect(actor.upgrade(next, rename("dark", "settings.night"))).toMatchObject(FINE);
    expect(actor.run("settings['night']")).toBe("False");
  });
});

describe("keep", () => {
  test("gives stored references copies of edited objects, and of no others", () => {
    const version = (price: number) =>
      `PRICES = {"tea": {"cents": ${price}}, "jam": {"cents": 1}}\npaid = []`;
    const actor = actorAfter(version(300), "paid.extend(PRICES.values())");
    expect(actor.upgrade(version(450)).lost).toEqual([
      {
        name: "paid",
        reason: "changed",
        detail:
          "paid[0] refers to a first value that the new code has edited: PRICES['tea']['cents']",
        constant: "PRICES",
      },
    ]);
    expect(actor.upgrade(version(450), { keep: ["paid"] })).toMatchObject(FINE);
    expect(actor.run("paid[0], PRICES['tea'], paid[1] is PRICES['jam']")).toBe(
      "({'cents': 300}, {'cents': 450}, True)",
    );
    expect(actor.upgrade(version(500))).toMatchObject(FINE);
  });

  test("carries a variable whole, also one that no handler has written, and closures see it", () => {
    const version = (word: string) =>
      `PROMPT = "${word}" * 100_000\nstate = {"${word}": 1, "same": "s${word === "c" ? 2 : 1}", "rows": ["${word}"]}\nread = state.get`;
    const actor = actorAfter(version("a"), "state['rows'].append(1)");
    expect(actor.upgrade(version("b"), { keep: ["PROMPT", "state"] }).lost).toEqual([]);
    expect(actor.run("PROMPT[0], state, read('a')")).toBe(
      "('a', {'a': 1, 'same': 's1', 'rows': ['a', 1]}, 1)",
    );
    actor.upgrade(version("c").replace('"c": 1', '"b": 1'));
    expect(actor.run("state['same']")).toBe("'s2'");
  });
});

describe("packages", () => {
  const lib = `
import functools, threading
class Index:
    made = 0
    def __init__(self, fields):
        self.fields, self.lock, self.rows = fields, threading.Lock(), {}
        self.size, self.owner = lambda: len(self.rows), [self]
    def add(self, row): self.rows[len(self.rows)] = [row[field] for field in self.fields]
default, level, cache = Index("a"), 0, {}
def remembering(function):
    calls = []
    @functools.wraps(function)
    def wrapper(): calls.append(1); return function(), len(calls)
    return wrapper
`;
  const version = (fields: string, word = "a") => ({
    "agent.py": `import lib\nindex, late = lib.Index([*"${fields}"]), None\n@lib.remembering\ndef greet(): return "${word}"`,
    "lib.py": lib,
  });

  test("an object with data is carried whole, and one without takes edits", () => {
    const actor = actorAfter(
      version("a"),
      "global late; late = lib.Index('b'); late.add({'b': 2})",
    );
    expect(actor.upgrade(version("ab"))).toMatchObject(FINE);
    actor.run("index.add({'a': 1, 'b': 2})");
    expect(actor.upgrade(version("ab", "b"))).toMatchObject({ kept: ["index", "late"], ...FINE });
    expect(actor.run("index.rows, index.size(), late.rows, late.size()")).toBe(
      "({0: [1, 2]}, 1, {0: [2]}, 1)",
    );
  });

  test("an object with data and an edit is refused, and can be kept", () => {
    const actor = actorAfter(version("a"), "index.add({'a': 1})");
    expect(actor.upgrade(version("ab")).lost).toMatchObject(changed("index"));
    expect(actor.upgrade(version("ab"), { keep: ["index"] })).toMatchObject(FINE);
    expect(
      actor.run("index.add({'a': 2})", "index.rows, index.size(), index.owner[0] is index"),
    ).toBe("({0: [1], 1: [2]}, 2, True)");
    expect(actor.upgrade(version("ab", "b"))).toMatchObject(FINE);
  });

  test("an object with data that can't be carried is refused, unless the package has only caches", () => {
    const actor = actorAfter(version("a"), "index.rows[0] = (x for x in [])");
    expect(actor.upgrade(version("a")).lost).toEqual([
      {
        name: "index",
        reason: "value",
        detail: `index.rows[0] is a generator. If lib has only caches, list it in spec.upgrade.caches`,
      },
    ]);
    expect(actor.upgrade(version("a"), { caches: ["lib"] })).toMatchObject(FINE);
    expect(actor.run("index.rows")).toBe("{}");
  });

  test("that only a handler has imported keep their variables, or are refused", () => {
    const late = { "agent.py": "", "lib/__init__.py": lib, "lib/gpu.py": "raise RuntimeError" };
    const actor = actorAfter(
      late,
      "import lib; lib.level = 2; lib.default.add({'a': 1})",
      "try: import lib.gpu\nexcept RuntimeError: pass",
    );
    for (const _ of "ab") expect(actor.upgrade(late)).toMatchObject(FINE);
    expect(actor.run("import lib", "lib.level, lib.default.rows")).toBe("(2, {0: [1]})");
    actor.run("import lib; lib.cache[1] = (x for x in [])", "0");
    expect(actor.upgrade(late).lost).toMatchObject([{ name: "lib", reason: "package" }]);
    expect(actor.upgrade(late, { caches: ["lib"] })).toMatchObject(FINE);
  });

  test("their variables, classes and decorators keep their state, and listed caches start empty", () => {
    const read =
      "lib.default.rows, lib.level, lib.cache, lib.Index.made, getattr(lib, 'more', 0), greet()";
    const actor = actorAfter(
      version("a"),
      "lib.default.add({'a': 1}); lib.level = lib.Index.made = lib.more = 2; lib.cache[1] = lib.default; greet()",
    );
    expect(actor.upgrade(version("a", "b"))).toMatchObject({ kept: ["greet.calls"], ...FINE });
    expect(actor.run("same = lib.cache.pop(1) is lib.default", `same, ${read}`)).toBe(
      "(True, {0: [1]}, 2, {}, 2, 2, ('b', 2))",
    );
    expect(actor.upgrade(version("a", "c"), { caches: ["lib"] })).toMatchObject(FINE);
    expect(actor.run(read)).toBe("({}, 0, {}, 0, 0, ('c', 3))");
  });
});

test("the export has no variables of a package that are unchanged", () => {
  const lib = `import functools
class Wrapper:
    def __init__(self, function): functools.update_wrapper(self, function)
    def __call__(self): pass
globals().update((f"f{i}", Wrapper(len)) for i in range(200))
globals().update((f"t{i}", [i]) for i in range(200))`;
  const actor = actorAfter({ "agent.py": "import lib", "lib.py": lib }, "lib.t7.append(1)");
  expect(
    actor
      .export()
      .toString()
      .match(/<lib>\.\w\d+/g),
  ).toEqual(["<lib>.t7"]);
});

test("what a package has computed from a class of the author is not carried", () => {
  const lib =
    "import functools\nknown = {}\n@functools.cache\ndef fields(cls): return [*cls.__annotations__]";
  const version = (field: string) => ({
    "agent.py": `import lib\nclass A: ${field}: int`,
    "lib.py": lib,
  });
  const actor = actorAfter(version("a"), "lib.fields(A)");
  expect(actor.upgrade(version("b"))).toMatchObject(FINE);
  expect(actor.run("lib.known[A] = lib.fields(A)", "lib.known[A]")).toBe("['b']");
  expect(actor.upgrade(version("c")).lost).toMatchObject([{ name: "lib", reason: "package" }]);
});

test("a list that a migration puts into a new dict keeps its written head, and takes later edits", () => {
  const move =
    "def move(v): v['state'] = {name: v.pop(name) for name in 'ab'}\nmigrations = [move]";
  const moved = (text: string) => `state = {name: [{"text": "${text}"}] for name in 'ab'}\n${move}`;
  const actor = actorAfter(
    `a, b = [{"text": "x y"}], [{"text": "x y"}]`,
    "a.append(1); b[0]['text'] = 'own'",
  );
  for (const text of ["x y", "y z"]) expect(actor.upgrade(moved(text)).lost).toEqual([]);
  expect(actor.run("state")).toBe("{'a': [{'text': 'y z'}, 1], 'b': [{'text': 'own'}]}");
});

test.each([
  [
    "a number that has returned to its first value",
    "board = [[0.0, 0.0] for _ in range(3)]",
    "board[1][0] += 5; board[1][0] -= 5; board[2][1] = 1.5",
    "board",
    "[[0.0, 0.0], [0.0, 0.0], [0.0, 1.5]]",
  ],
  [
    "a default argument that is no container",
    "import itertools\ndef next_id(c=itertools.count()): return next(c)",
    "next_id()",
    "next_id()",
    "1",
  ],
  [
    "a cached result of a written list",
    "import functools\ntools = ['a', 'b']\n@functools.cache\ndef prompt(): return ','.join(tools)",
    "tools.remove('a'); prompt()",
    "prompt()",
    "'b'",
  ],
])("edits elsewhere keep %s", (_, code, change, view, expected) => {
  const actor = actorAfter(code, change);
  for (const more of ["a = 1", "a = 2"]) expect(actor.upgrade(`${code}\n${more}`).lost).toEqual([]);
  expect(actor.run(view)).toBe(expected);
});

test("a value that a handler has made on demand is kept, with a note if its source is edited", () => {
  const version = (word: string, more = "") =>
    `PROMPT, bot = "${word}", None\ndef get():\n global bot\n if bot is None: bot = [PROMPT]\n${more}`;
  const actor = actorAfter(version("a"), "get()");
  expect(actor.upgrade(version("a", "other = 1"))).toMatchObject(FINE);
  expect(actor.upgrade(version("b"))).toMatchObject({ lost: [], notes: [{ name: "bot" }] });
  expect(actor.run("bot")).toBe("['a']");
});

test("an edit of the function that orders an object of a package is refused", () => {
  const version = (key: string, more = "") => ({
    "agent.py": `import lib\nboard = lib.Sorted(lambda row: ${key})\n${more}`,
    "lib.py": "class Sorted:\n    def __init__(self, key): self._key, self.rows = key, []",
  });
  const actor = actorAfter(version("row"), "board.rows.append(1)");
  expect(actor.upgrade(version("row", "a = 1")).lost).toEqual([]);
  expect(actor.upgrade(version("-row")).lost).toMatchObject([{ name: "board", reason: "value" }]);
});
