/** What becomes of the variables of an actor in Python when its code changes. */
import { describe, expect, test } from "vitest";
import { type Program, PythonActor } from "./guest.ts";

function actorAfter(program: Program, ...lines: string[]): PythonActor {
  const actor = new PythonActor(program);
  actor.run(...lines, "0");
  return actor;
}

const rename = (from: string, to: string, beforeMigration = 0) => ({
  renames: [{ from, to, beforeMigration }],
});

describe("the merge", () => {
  test("keeps what the actor has changed, and takes the rest from the new code", () => {
    const actor = actorAfter(
      `count = 0\nPROMPT = "a"\nOLD = 1\nprices = {"tea": 1, "jam": 2, "egg": 3, "ham": 4, "deep": {"a": 1, "b": 1}}\ntags = {"x", "y"}`,
      "global count; count += 3",
      `prices["tea"] = 9; del prices["jam"]; prices["own"] = 5; prices["deep"]["a"] = 7; tags.add("own"); tags.remove("x")`,
    );
    const report = actor.upgrade(
      `count = 0\nPROMPT = "b"\nNEW = 1\nprices = {"tea": 10, "jam": 20, "egg": 30, "deep": {"a": 2, "b": 2}, "new": 50}\ntags = {"x", "z"}`,
    );
    expect(report).toEqual({
      kept: ["count", "prices", "tags"],
      added: ["NEW"],
      gone: ["OLD"],
      migrations: [],
      lost: [],
      notes: [],
    });
    expect(actor.run("count, PROMPT, prices, sorted(tags)")).toBe(
      "(3, 'b', {'tea': 9, 'egg': 30, 'deep': {'a': 7, 'b': 2}, 'own': 5, 'new': 50}, ['own', 'z'])",
    );
  });

  test("keeps a choice of the actor that one version happens to share", () => {
    const version = (limit: number) => `limit = ${limit}\nuser = {"limit": ${limit}}`;
    const actor = actorAfter(version(1), `global limit; limit = user["limit"] = 2`);
    for (const limit of [2, 3]) actor.upgrade(version(limit));
    expect(actor.run("limit, user")).toBe("(2, {'limit': 2})");
  });

  test.each([
    ["appended to", "history.append('hi')", "[{'system': 'b'}, 'hi']"],
    ["rebuilt", "global history; history = history[:1] + ['hi']", "[{'system': 'b'}, 'hi']"],
    ["reset", "global history; history = [{'system': 'a'}, 'hi']", "[{'system': 'b'}, 'hi']"],
    ["given its own prompt", "history[0]['system'] = 'own'", "[{'system': 'own'}]"],
    ["emptied", "history[:] = ['hi']", "['hi']"],
    ["made long", "history.extend(range(3000)); del history[2:-1]", "[{'system': 'b'}, 0, 2999]"],
  ])("edits the prompt of a history that was %s", (_, line, expected) => {
    const actor = actorAfter("history = [{'system': 'a'}]", line);
    actor.upgrade("history = [{'system': 'b'}]");
    expect(actor.run("history")).toBe(expected);
  });

  test("follows the items of a list that the new code reorders", () => {
    const version = (names: string) =>
      `steps = [{"name": name, "done": False} for name in "${names}"]\ncurrent = steps[0]`;
    const actor = actorAfter(
      version("ab"),
      "global current; current = steps[1]; current['done'] = True",
    );
    actor.upgrade(version("cba"));
    expect(
      actor.run(
        "[step['name'] for step in steps if step['done']], len(steps), current is steps[1]",
      ),
    ).toBe("(['b'], 3, True)");
  });

  test("keeps references to initial objects, which take the new values", () => {
    const version = (price: number, mode: string) =>
      `CATALOG = {"a": {"price": ${price}}, "b": {"price": 0}}\nmode = CATALOG["${mode}"]\ncart = []`;
    const actor = actorAfter(version(1, "a"), "cart.append((CATALOG['a'], 2))");
    expect(actor.upgrade(version(5, "b")).kept).toEqual(["cart"]);
    expect(actor.run("cart, cart[0][0] is CATALOG['a'], mode is CATALOG['b']")).toBe(
      "([({'price': 5}, 2)], True, True)",
    );
  });

  test.each([3, 3000])("fills a list of %i items that closures and packages hold", (length) => {
    const version = (text: string) => ({
      "agent.py": `import lib\nhistory = []\nadd = history.append\nclient = lib.Client(history)\ndef last(kept=history): return "${text}", len(kept)`,
      "lib.py": "class Client:\n def __init__(self, items): self.count = lambda: len(items)",
    });
    const actor = actorAfter(version("a"), `history.extend(range(${length}))`);
    expect(actor.upgrade(version("b"))).toMatchObject({ lost: [], notes: [] });
    expect(actor.run("add(0)", "client.count(), last()")).toBe(
      `(${length + 1}, ('b', ${length + 1}))`,
    );
  });

  test("gives a collection the class that the new code has chosen, or refuses", () => {
    const actor = actorAfter("recent = []\ncounts = {}", "recent.extend('abc'); counts['a'] = 1");
    expect(actor.upgrade("recent = {}\ncounts = {}").lost).toEqual([
      {
        name: "recent",
        reason: "value",
        detail:
          "recent has the type list, but the new code has dict there: convert it in a migration",
      },
    ]);
    actor.upgrade("from collections import *\nrecent = deque(maxlen=2)\ncounts = defaultdict(int)");
    expect(actor.run("recent, counts['a'], counts['b']")).toBe(
      "(deque(['b', 'c'], maxlen=2), 1, 0)",
    );
  });

  test.each([
    [
      "step = 'new'",
      "step = 'paid'",
      "import enum\nstep = enum.StrEnum('Step', 'new paid').new",
      1,
    ],
    ["step = 0", "step = 1", "step = {}", 1],
    ["step = 0", "step = 1", "step = 0.5", 0],
    ["step = []", "step = [1]", "step = None", 0],
  ])("after %s and %s, takes %j with %i losses", (before, line, after, losses) => {
    expect(actorAfter(before, `global step; ${line}`).upgrade(after).lost).toHaveLength(losses);
  });

  test("finds the entries whose keys are objects of the top level", () => {
    const code = "class Room: pass\nhall = Room()\nguests = {hall: []}";
    const actor = actorAfter(code, "guests[hall].append(1)");
    actor.upgrade(code);
    expect(actor.run("len(guests), guests[hall]")).toBe("(1, [1])");
  });

  test("keeps an alias that the actor has made, even while the object is empty", () => {
    const actor = actorAfter("a, b = {}, {}", "global a, b; a = b = {}");
    actor.upgrade("a, b = {}, {}");
    expect(actor.run("a is b")).toBe("True");
  });

  test("keeps what the top level has drawn by chance", () => {
    const version = (text: string) => `
import dataclasses, random, time, uuid
session = uuid.uuid4().hex
label = f"of-{session}"
began = time.time()
deck = [card for card in range(20)]
random.shuffle(deck)
user = {"color": random.choice(range(9999))}
PROMPT = "${text}"
@dataclasses.dataclass
class Chat: prompt: str; id: object = dataclasses.field(default_factory=uuid.uuid4)
chat = Chat(PROMPT)`;
    const actor = new PythonActor(version("a"));
    const before = actor.run("session, label, began, deck, user, chat.id");
    expect(actor.upgrade(version("b")).notes.map(({ name }) => name)).toEqual(["deck", "user"]);
    expect(actor.run("session, label, began, deck, user, chat.id")).toBe(before);
    expect(actor.run("PROMPT, chat.prompt")).toBe("('b', 'b')");
  });
});

describe("names", () => {
  test("a variable and a class may move to another file", () => {
    const own = "class Item: pass\nhistory = []\ncount = 0\n";
    const actor = actorAfter(own, "global count; count = 2; history.append(Item())");
    const moved = {
      "agent.py": "import state, other\nfrom state import history, count",
      "state.py": own,
      "other.py": "count = 0",
    };
    expect(actor.upgrade(moved).lost).toEqual([]);
    expect(
      actor.run("history is state.history, type(history[0]) is state.Item, count, other.count"),
    ).toBe("(True, True, 2, 0)");
    actor.run("global count; count += 1", "0");
    expect(actor.upgrade(own).lost).toMatchObject([{ name: "state.py:count" }]);
    actor.upgrade(own, { drop: ["state.py:count"] });
    expect(actor.run("count, len(history)")).toBe("(3, 1)");
  });

  test("an imported name keeps its object after the other file has got a new one", () => {
    const files = {
      "agent.py": "import state\nfrom state import history, count",
      "state.py": "history = []\ncount = 0",
    };
    const actor = actorAfter(files, "state.history = [1]; state.count = 1; history.append(2)");
    actor.upgrade(files);
    expect(actor.run("state.history, state.count, history, count")).toBe("([1], 1, [2], 0)");
  });

  test("two files may have the same name", () => {
    const files = (other: string) => ({
      "agent.py": "import other\ncount = 0",
      "other.py": `${other} = 0`,
    });
    const actor = actorAfter(files("count"), "global count; count = 1; other.count = 2");
    expect(actor.upgrade(files("total")).lost).toMatchObject([
      { name: "other.py:count", reason: "gone" },
    ]);
    actor.upgrade(files("total"), rename("other.py:count", "total"));
    expect(actor.run("count, other.total")).toBe("(1, 2)");
  });

  test("a variable with data needs a rename or a drop", () => {
    const actor = actorAfter("history = []\ncache = {}", "history.append(1); cache[1] = 1");
    const next = "turns = []\ncache = {}";
    expect(actor.upgrade(next)).toMatchObject({
      lost: [{ name: "history", reason: "gone" }],
      added: ["turns"],
    });
    expect(actor.upgrade(next, { ...rename("history", "turns"), drop: ["cache"] })).toMatchObject({
      kept: ["turns"],
      gone: ["cache"],
      added: [],
      lost: [],
    });
    expect(actor.run("turns, cache")).toBe("([1], {})");
  });

  test("carries globals that only functions assign, and those of a file that a handler imports", () => {
    const files = (text: string) => ({
      "agent.py": "def login():\n global user\n import other\n user = 'ada'\n other.seen.append(1)",
      "other.py": `seen = []\nTEXT = "${text}"`,
    });
    const actor = actorAfter(files("a"), "login()");
    expect(actor.upgrade(files("b")).kept).toEqual(["seen", "user"]);
    expect(actor.run("import other", "user, other.seen, other.TEXT")).toBe("('ada', [1], 'b')");
    expect(actor.upgrade("import other").lost.map(({ name }) => name)).toEqual(["seen", "user"]);
  });

  test("carries attributes of classes and functions, and variables of closures", () => {
    const version = (step: number) => `
class Order:
    made, STEP, all = 0, ${step}, []
def counter():
    n = 0
    def following():
        nonlocal n
        n += Order.STEP
        return n
    return following
next_id = counter()
next_id.calls = 0
hidden = {"a": counter()}`;
    const actor = actorAfter(
      version(1),
      "Order.made = 4; Order.all.append(1); next_id(); next_id.calls = 1; hidden['a']()",
    );
    const report = actor.upgrade(version(10));
    expect(report.kept).toEqual(["Order.made", "Order.all", "next_id.calls", "next_id.n"]);
    expect(report.notes).toMatchObject([
      { name: "hidden", text: expect.stringContaining("closure") as string },
    ]);
    expect(actor.run("Order.made, Order.all, next_id(), next_id.calls")).toBe("(4, [1], 11, 1)");
  });
});

const TYPES = `
import array, asyncio, collections as c, dataclasses, datetime as d, decimal, enum, fractions, functools, io, itertools, pathlib
import random, re, threading, types, typing, uuid, weakref, zoneinfo
class Color(enum.Enum): RED = 1
class Right(enum.Flag): READ = 1; WRITE = 2
class Point(typing.NamedTuple): x: int; y: typing.Any
@dataclasses.dataclass(frozen=True, slots=True)
class Key: name: str
class Name(str): pass
class Bag(dict): pass
class Failure(Exception):
    def __init__(self, code, text): super().__init__(text); self.code = code
class Person:
    def __init__(self, name): self.__name = name; self.friends = set()
    def __hash__(self): return hash(self.__name)
    def name(self): return self.__name
def double(x): return 2 * x
NOTHING = object()
value = None
`;

describe("values", () => {
  const actor = new PythonActor(TYPES);
  const expressions = `
    {(1, 2): {frozenset({3})}, None: b"\\xff", 1.5: 10**40, Key("a"): "\\ud800é😀"}, 2j, range(3), float("inf"), ...
    d.datetime(2024, 7, 1, tzinfo=zoneinfo.ZoneInfo("Europe/Berlin")), d.datetime.fromisoformat("2024-01-01T00:00+02:00")
    d.date(2024, 1, 2), d.timedelta(3), d.UTC, decimal.Decimal("1.50"), uuid.UUID(int=5), fractions.Fraction(1, 3)
    c.deque([1], 3), c.Counter("aab"), c.OrderedDict(b=1, a=2), c.defaultdict(list, a=[1]), c.ChainMap({1: 2})
    Color.RED, Right.READ | Right.WRITE, Point(1, [2]), {Key("b")}, types.SimpleNamespace(a=1), Failure(7, "no"), KeyError(1)
    bytearray(b"ab"), array.array("f", [1.5]), pathlib.PurePosixPath("a/b"), re.compile("a+", re.I), itertools.count(4), int, len
    tuple(range(1000)), frozenset(range(1000)), set(range(1000)), "é" * 70_000, b"x" * 70_000, dict.fromkeys(range(1000), "a")`;

  test.each(expressions.trim().split(/\n */))("carries %s", (expression) => {
    const before = actor.run(`global value; value = [${expression}]`, "value");
    expect(actor.upgrade(TYPES)).toMatchObject({ lost: [], notes: [] });
    expect(actor.run("value")).toBe(before);
  });

  test.each([
    ["a = []; value = [a, (a,), {1: a}]", "value[0] is value[1][0] is value[2][1]"],
    ["value = ([],); value[0].append(value)", "value[0][0] is value"],
    [
      "a, b = Person('a'), Person('b'); a.friends.add(b); b.friends.add(a); value = a",
      "value in [*value.friends][0].friends and value.name() == 'a'",
    ],
    [
      "value = [double, Person, Person('a').name, functools.partial(double, 2), NOTHING]",
      "value[:2] == [double, Person] and (value[2](), value[3](), value[4]) == ('a', 4, NOTHING)",
    ],
    [
      "value = c.defaultdict(lambda: c.defaultdict(lambda: 7)); value[1][2] += 1",
      "(value[1][2], value[1][3], value[4][5]) == (8, 7, 7)",
    ],
    [
      "value = Name('a'); value.more = 1",
      "type(value) is Name and (value, value.more) == ('a', 1)",
    ],
    ["value = Bag(a=1); value.__dict__ = value", "value.a == 1 and vars(value) is value"],
    ["value = Failure(7, 'no')", "value.code == 7"],
    [
      "value = [random.Random(1), io.StringIO('ab')]; value[1].read(1)",
      "value[0].random() == random.Random(1).random() and value[1].read() == 'b'",
    ],
    ["a = Person('a'); value = [a, weakref.ref(a)]", "value[1]() is value[0]"],
    [
      "value = [asyncio.Lock(), threading.Lock(), asyncio.Queue()]; value[1].acquire(); value[2].put_nowait(1)",
      "not value[1].locked() and value[2].get_nowait() == 1",
    ],
    ["value = asyncio.Future(); value.set_result(3)", "value.result() == 3"],
    ["value = message", "value.text.startswith('global value')"],
    [
      "value = None\nfor i in range(3000): value = [(value,), i]",
      "functools.reduce(lambda v, _: v[0][0], range(2999), value) == [(None,), 0]",
    ],
    [
      "value = None\nfor i in range(3000): value = types.SimpleNamespace(next=value)",
      "functools.reduce(lambda v, _: v.next, range(3000), value) is None",
    ],
    [
      "value = ()\nfor i in range(3000): value = (value,)",
      "functools.reduce(lambda v, _: v[0], range(3000), value) == ()",
    ],
    ["value = []\nfor i in range(60): value = [value, value]", "value[0] is value[1]"],
  ])("carries %s", (statements, check) => {
    actor.run("global value", statements, "0");
    expect(actor.upgrade(TYPES)).toMatchObject({ lost: [], notes: [] });
    expect(actor.run(check)).toBe("True");
  });

  test.each([
    ["{'a': [asyncio.Future()]}", "value['a'][0] is a future that is not done"],
    ["types.SimpleNamespace(rest=(x for x in 'ab'))", "value.rest is a generator"],
    [
      "[(lambda x: lambda: x)(1)]",
      "value[0] is a function without a top-level name (<lambda>.<locals>.<lambda>)",
    ],
    ["ctx", "value is the context of a handler"],
    [
      "[__import__('zlib').compressobj()]",
      "value[0] is an object of the class Compress, which does not give out its state",
    ],
  ])("names what it can't carry: %s", (expression, detail) => {
    actor.run(`global value; value = ${expression}`, "0");
    expect(actor.upgrade(TYPES).lost).toEqual([{ name: "value", reason: "value", detail }]);
    actor.upgrade(TYPES, { drop: ["value"] });
    expect(actor.run("value")).toBe("None");
  });

  test("notices a change inside a generator or counter of the top level", () => {
    const code =
      "import itertools, random\nids = itertools.count()\nrest = (x for x in range(9))\ndice = random.Random(1)\nroll = dice.random";
    const counting = actorAfter(code, "next(ids); roll()");
    expect(counting.upgrade(code)).toMatchObject({ kept: ["ids", "dice", "roll"], lost: [] });
    expect(counting.run("next(ids), roll(), next(rest)")).toBe("(1, 0.8474337369372327, 0)");
    expect(counting.upgrade(code).lost).toMatchObject([{ name: "rest" }]);
  });

  test("takes the new code's lambdas where the top level has put them", () => {
    const version = (n: number) =>
      `from collections import defaultdict\ncounts = defaultdict(lambda: ${n})\nTOOLS = {"a": lambda: ${n}}\nchosen = []`;
    const user = actorAfter(version(1), "counts['a'] += 5; chosen.append(TOOLS['a'])");
    expect(user.upgrade(version(2)).lost).toEqual([]);
    expect(user.run("counts['a'], counts['b'], chosen[0]()")).toBe("(6, 2, 2)");
  });
});

describe("classes", () => {
  const dataclass = (fields: string, options = "") =>
    `from dataclasses import *\n@dataclass(${options})\nclass Turn: ${fields}\nhistory = []\n`;

  test.each([
    [
      "a dataclass",
      (more: string) => dataclass(`text: str${more}`),
      "; tags: list = field(default_factory=list); n: int = 1",
    ],
    [
      "slots",
      (more: string) => dataclass(`text: str${more}`, "slots=True, frozen=True"),
      "; tags: list = field(default_factory=list); n: int = 1",
    ],
    [
      "a named tuple",
      (more: string) =>
        `import typing\nclass Turn(typing.NamedTuple): text: str${more}\nhistory = []`,
      "; tags: list = []; n: int = 1",
    ],
    [
      "a plain class",
      (more: string) =>
        `class Turn:\n def __init__(self, text, n=1): self.text = text${more}\nhistory = []`,
      "; self.tags = []; self.n = n",
    ],
  ])("gives new fields their defaults in %s", (_, version, more) => {
    const actor = actorAfter(version(""), "history.append({'a': Turn('hi')})");
    expect(actor.upgrade(version(more)).lost).toEqual([]);
    expect(actor.run("t = history[0]['a']", "type(t) is Turn, t.text, t.tags, t.n")).toBe(
      "(True, 'hi', [], 1)",
    );
  });

  test("merges an instance of the top level field by field", () => {
    const actor = actorAfter(
      `${dataclass("a: int; b: int; old: int = 3")}state = Turn(1, 1)`,
      "state.a = 5",
    );
    expect(
      actor.upgrade(`${dataclass("a: int; b: int; c: int; d: int = 0")}state = Turn(2, 2, 2, 2)`)
        .lost,
    ).toEqual([]);
    expect(actor.run("vars(state)")).toBe("{'a': 5, 'b': 2, 'c': 2, 'd': 2}");
  });

  test.each(["", "slots=True"])(
    "refuses a field without a default, and the loss of one (%s)",
    (options) => {
      const actor = actorAfter(dataclass("text: str", options), "history.append(Turn('a b'))");
      const next = dataclass("words: list", options);
      expect(actor.upgrade(next).lost).toEqual([
        { name: "Turn.text", reason: "gone", detail: "history[0].text" },
        {
          name: "history",
          reason: "value",
          detail: expect.stringContaining("history[0] lacks the new field words of Turn") as string,
        },
      ]);
      const migration =
        "def split(variables):\n for turn in variables['history']: turn.words = turn.text.split()\nmigrations = [split]";
      expect(actor.upgrade(next + migration).lost).toEqual([]);
      actor.upgrade(
        dataclass("parts: list", options) + migration,
        rename("Turn.words", "Turn.parts", 1),
      );
      expect(actor.run("history")).toBe("[Turn(parts=['a', 'b'])]");
    },
  );

  test("renames a class, with its private names and attributes", () => {
    const version = (name: string) =>
      `class ${name}:\n made = 0\n def set(self): self.__n = 1; return self\n def get(self): return self.__n\nkept = []`;
    const actor = actorAfter(version("Cart"), "kept.append(Cart().set()); Cart.made = 1");
    expect(actor.upgrade(version("Basket")).lost).toContainEqual({
      name: "Cart",
      reason: "class",
      detail: "kept[0]",
    });
    expect(actor.upgrade(version("Basket"), rename("Cart", "Basket")).lost).toEqual([]);
    expect(actor.run("kept[0].get(), Basket.made")).toBe("(1, 1)");
    actor.upgrade("kept = []", { drop: ["Basket"] });
    expect(actor.run("kept")).toBe("[]");
  });

  test("matches the members of an enum by name", () => {
    const version = (names: string) =>
      `import enum\nStep = enum.Enum("Step", "${names}")\nstep = Step.NEW`;
    const actor = actorAfter(version("NEW PAID"), "global step; step = Step.PAID");
    expect(actor.upgrade(version("NEW DONE")).lost).toEqual([
      { name: "Step.PAID", reason: "class", detail: "step" },
    ]);
    actor.upgrade(version("NEW OPEN DONE"), rename("Step.PAID", "Step.DONE"));
    expect(actor.run("step")).toBe("<Step.DONE: 3>");
  });
});

describe("objects of packages", () => {
  const lib = `
import threading
class Client:
    def __init__(self, url): self.url, self.lock, self.retry, self.calls = url, threading.Lock(), lambda: url, {}
`;
  const version = (url: string) => ({
    "agent.py": `import lib\nclient = lib.Client("${url}")\nlate = None`,
    "lib.py": lib,
  });

  test("keep their data, and take the new settings", () => {
    const actor = actorAfter(version("a"), "client.calls[1] = 'x'");
    expect(actor.upgrade(version("b"))).toMatchObject({ kept: ["client"], lost: [], notes: [] });
    expect(actor.run("client.url, client.retry(), client.calls")).toBe("('b', 'b', {1: 'x'})");
  });

  test("are made again, with a note, if their data can't be carried", () => {
    const actor = actorAfter(
      version("a"),
      "global late; late = lib.Client('c'); client.calls[1] = iter(x for x in [])",
    );
    const { lost, notes } = actor.upgrade(version("b"));
    expect([lost, notes.map(({ name }) => name).sort()]).toEqual([[], ["client", "late"]]);
    expect(actor.run("client.url, client.calls, late")).toBe("('b', {}, None)");
  });
});

describe("migrations", () => {
  const split = "def split(v): v['first'], v['last'] = v.pop('name').split()\n";
  const shout = "def shout(v): v['given'] = v['given'].upper()\n";

  test("run once and in order, between the renames", () => {
    const actor = actorAfter("name = 'No Body'\nPROMPT = 'a'", "global name; name = 'Ada King'");
    const next = `given = last = ''\nPROMPT = 'b'\n${split}${shout}migrations = [split, shout]`;
    expect(actor.upgrade(next, rename("first", "given", 1))).toMatchObject({
      migrations: ["split", "shout"],
      lost: [],
    });
    expect(actor.upgrade(next).migrations).toEqual([]);
    expect(actor.run("given, last, PROMPT")).toBe("('ADA', 'King', 'b')");
    expect(() => actor.upgrade(next.replace("split, shout", "shout, split"))).toThrow(
      /has run the migrations \[split, shout\].*add new ones at the end/,
    );
    expect(() =>
      actor.upgrade(next.replace("split, shout", "split"), { isRollback: true }),
    ).toThrow("--restore");
  });

  test("get unchanged variables, and objects of classes that are gone", () => {
    const actor = actorAfter(
      "class Old: pass\nname = 'No Body'\nitems = []",
      "items.append(Old()); items[0].n = 1",
    );
    actor.upgrade(
      `first = last = ''\nitems, archive = [], []\nsize = archive.__len__\n${split}def move(v): v['archive'] = [old.n for old in v.pop('items')]\nmigrations = [split, move]`,
    );
    expect(actor.run("first, items, archive, size()")).toBe("('No', [], [1], 1)");
  });

  test.each([
    ["def a(v): v['nothing']\nmigrations = [a]", /KeyError: 'nothing'\n\(in the migration a\)/],
    ["def a(v): return {}\nmigrations = [a]", "must change the dict"],
    ["def a(v): pass\nmigrations = [a, a]", "two migrations have the name a"],
    ["migrations = [lambda v: 0]", "migrations[0] is not a function with a name"],
    ["def a(v): pass\nmigrations = a", "must be a list"],
    ["async def a(v): pass\nmigrations = [a]", "must not be async"],
  ])("fail with a reason: %s", (code, reason) => {
    expect(() => new PythonActor("").upgrade(code)).toThrow(reason);
  });

  test("may rename an object, and read a large constant, which both take later edits", () => {
    const version = (name: string, text: string) =>
      `${name} = ["${text}"]\nTABLE = "${text}" * 100_000\n`;
    const list =
      "def move(v): v['turns'] = v.pop('history'); v['turns'].append(len(v['TABLE']))\nmigrations = [move]";
    const actor = actorAfter(version("history", "a"), "history.append(1)");
    expect(actor.export().length).toBeLessThan(2000);
    for (const text of "bc") actor.upgrade(version("turns", text) + list);
    expect(actor.run("turns, TABLE[0]")).toBe("(['c', 1, 100000], 'c')");
  });

  test("leave a variable of that name alone", () => {
    const actor = actorAfter("migrations = ['stork']", "migrations.append('swift')");
    expect(actor.upgrade("migrations = ['stork']").kept).toEqual(["migrations"]);
  });
});

test("a rollback parks what the earlier code lacks", () => {
  const later = (prompt: string) => `class Note: pass\nboth = []\nnotes = ['${prompt}']`;
  const actor = actorAfter(
    later("a"),
    "notes.append(Note()); notes[1].list = both; both.append(Note()); both[0].n = 1",
  );
  expect(actor.upgrade("both = []", { isRollback: true })).toMatchObject({
    lost: [],
    notes: [{ name: "Note" }],
  });
  expect(actor.run("both.pop()", "'notes' in globals()")).toBe("False");
  expect(actor.upgrade("both = []\nmore = 1").lost).toEqual([]);
  expect(actor.upgrade(later("b")).lost).toEqual([]);
  expect(actor.run("notes[0], type(notes[1]) is Note, notes[1].list is both")).toBe(
    "('b', True, True)",
  );
  actor.upgrade("both = []", { isRollback: true });
  actor.upgrade("both = []", { drop: ["notes"] });
  actor.upgrade(later("c"));
  expect(actor.run("notes")).toBe("['c']");
});

describe("export_state", () => {
  const hooks = (name: string) =>
    `import datetime\n${name} = []\ndef export_state(): return {"${name}": ${name}, "empty": []}\ndef import_state(state): ${name}.extend(state.get("${name}", []))`;

  test("is JSON if it can be, and otherwise keeps the types", () => {
    const actor = actorAfter(hooks("seen"), "seen.append((1, {2: 3}))");
    expect(actor.export("hooks").toString()).toBe(
      '\x01\x02\0\0\0[]{"seen": [[1, {"2": 3}]], "empty": []}',
    );
    const before = actor.run("seen.append({datetime.date(2024, 1, 2)})", "seen");
    actor.upgrade(hooks("seen"), {}, "hooks");
    expect(actor.run("seen")).toBe(before);
    actor.run("seen.append(x for x in [])", "0");
    expect(() => actor.export("hooks")).toThrow("the result of export_state has a generator");
  });

  test("loses a key that the new code does not read, unless it is renamed", () => {
    const actor = actorAfter(hooks("history"), "history.append(1)");
    expect(actor.upgrade(hooks("turns"), {}, "hooks")).toMatchObject({
      lost: [{ name: "history", reason: "gone" }],
      added: ["turns"],
    });
    actor.upgrade(hooks("turns"), rename("history", "turns"), "hooks");
    expect(actor.run("turns")).toBe("[1]");
  });
});

test.each([
  ["messages", "[]", "data.append({'role': 'user', 'content': str(i) * 30})"],
  ["objects", "[]", "data.append(Turn(str(i), i))"],
  ["a dict", "{}", "data[str(i)] = 'x' * 100 + str(i)"],
  [
    "shared texts",
    "{'a': [], 'b': []}",
    "data['a'].append(str(i) * 50); data['b'].append(data['a'][-1])",
  ],
  ["vectors", "[]", "data.append([i / 3] * 100)"],
  ["one text", "None", "global data; data = data or 'x' * 6_500_000"],
  ["one buffer", "bytearray()", "global data; data = data or bytearray(6_500_000)"],
])("an actor with 14 of 16 MiB in %s fits again", (_, initial, add) => {
  const code = `import dataclasses\n@dataclasses.dataclass\nclass Turn: text: str; n: int\ndata = ${initial}\ndef add(i): ${add}`;
  const actor = new PythonActor(code);
  for (let i = 0; actor.memoryBytes < 14 << 20 && i < 1e6; i += 1000)
    actor.run(`for i in range(${i}, ${i + 1000}): add(i)`, "0");
  const sizes = "len(data['a'] if type(data) is dict and 'a' in data else data)";
  const before = actor.run(sizes);
  expect(actor.upgrade(code).kept).toEqual(["data"]);
  expect(actor.run(sizes)).toBe(before);
});
