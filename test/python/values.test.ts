/** Which values of an actor in Python reach the next version, and in how much memory. */
import { describe, expect, test } from "vitest";
import { actorAfter, PythonActor, rename } from "./guest.ts";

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
class Failures(ExceptionGroup): pass
class Person:
    def __init__(self, name): self.__name = name; self.friends = set()
    def __hash__(self): return hash(self.__name)
    def name(self): return self.__name
def double(x): return 2 * x
def nested(): return c.defaultdict(lambda: c.defaultdict(lambda: 7))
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
    ["value = nested(); value[1][2] += 1", "(value[1][2], value[1][3], value[4][5]) == (8, 7, 7)"],
    [
      "value = Name('a'); value.more = 1",
      "type(value) is Name and (value, value.more) == ('a', 1)",
    ],
    ["value = Bag(a=1); value.__dict__ = value", "value.a == 1 and vars(value) is value"],
    ["value = Failure(7, 'no')", "value.code == 7"],
    [
      "value = [ExceptionGroup('a', [KeyError(1)]), Failures('b', [KeyError(2)])]",
      "[one.exceptions[0].args for one in value] == [(1,), (2,)]",
    ],
    [
      "import urllib.error as u; value = [u.URLError('down'), SyntaxError('a', ('f', 1, 2, 't')), OSError(2, 'no', 'f')]",
      "[*map(str, value)] == ['<urlopen error down>', 'a (f, line 1)', \"[Errno 2] no: 'f'\"] and value[0].args == ('down',)",
    ],
    [
      "import queue; value = queue.Queue(); value.put(1)",
      "(value.put(2), value.get_nowait(), value.qsize()) == (None, 1, 1)",
    ],
    ["import os; value = os; os.environ['KEY'] = 'a'", "value.getenv('KEY') == 'a'"],
    [
      "value = [Failure(1, 'a'), KeyError(2)]; a, b = value; a.__cause__ = b; b.__context__ = Failure(3, 'c')",
      "value[0].__cause__ is value[1] and value[1].__context__.code == 3 and [one.__suppress_context__ for one in value] == [True, False] and vars(value[0]) == {'code': 1}",
    ],
    [
      "value = [random.Random(1), io.StringIO('ab')]; value[1].read(1)",
      "value[0].random() == random.Random(1).random() and value[1].read() == 'b'",
    ],
    ["a = Person('a'); value = [a, weakref.ref(a)]", "value[1]() is value[0]"],
    [
      "a = Person('a'); value = [weakref.WeakValueDictionary(a=a), a]",
      "value[0]['a'] is value.pop() and len(value[0]) == 0",
    ],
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
      "value[0] is the function <lambda>.<lambda>, whose code is in no file",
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
      newName: "Basket",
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

  test("refuses to give a stored value of an enum another meaning", () => {
    const version = (members: string) =>
      `import enum\nclass Step(enum.StrEnum): ${members}\nrows = []\n`;
    const actor = actorAfter(version("A = 'a'; B = 'b'"), "rows.extend([Step.A, str(Step.B)])");
    expect(() => actor.upgrade(version("A = 'a'; B = 'x'"))).toThrow("Step.B from 'b' to 'x'");
    expect(actor.upgrade(version("A = 'y'")).lost).toEqual([]);
    const next = version("A = 'y'; C = 'b'");
    expect(() => actor.upgrade(next)).toThrow("rename: { Step.B: Step.C }");
    expect(actor.upgrade(next, rename("Step.B", "Step.C")).lost).toEqual([]);
    const migration = "def convert(v): v['rows'][1] = 'c'\nmigrations = [convert]";
    expect(actor.upgrade(version("A = 'y'; C = 'c'") + migration).lost).toEqual([]);
    expect(actor.run("rows")).toBe("[<Step.A: 'y'>, 'c']");
  });

  test("refuses other values of an enum if key-value state may have them", () => {
    const version = (names: string) =>
      `import enum\nStep = enum.Enum("Step", "${names}")\ndef save(ctx): ctx.state.put("step", Step.B.value)`;
    const actor = actorAfter(version("A B"));
    expect(() => actor.upgrade(version("A C B"))).toThrow("Step.B from 2 to 3");
    expect(actor.upgrade(version("A B C")).lost).toEqual([]);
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
])("an actor with 16 of 20 MiB in %s fits again", (_, initial, add) => {
  const code = `import dataclasses\n@dataclasses.dataclass\nclass Turn: text: str; n: int\ndata = ${initial}\ndef add(i): ${add}`;
  const actor = new PythonActor(code);
  for (let i = 0; actor.memoryBytes < 16 << 20 && i < 1e6; i += 1000)
    actor.run(`for i in range(${i}, ${i + 1000}): add(i)`, "0");
  const sizes = "len(data['a'] if type(data) is dict and 'a' in data else data)";
  const before = actor.run(sizes);
  expect(actor.upgrade(code).kept).toEqual(["data"]);
  expect(actor.run(sizes)).toBe(before);
});
