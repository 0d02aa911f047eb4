/** What becomes of the variables of an actor in Python when its code changes. */
import { describe, expect, test } from "vitest";
import { actorAfter, PythonActor, rename } from "./guest.ts";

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
      "(3, 'b', {'tea': 9, 'egg': 30, 'deep': {'a': 7, 'b': 2}, 'new': 50, 'own': 5}, ['own', 'z'])",
    );
  });

  test("keeps a choice of the actor that one version happens to share", () => {
    const version = (limit: number) => `limit = ${limit}\nuser = {"limit": ${limit}}`;
    const actor = actorAfter(version(1), `global limit; limit = user["limit"] = 2`);
    for (const limit of [2, 3]) actor.upgrade(version(limit));
    expect(actor.run("limit, user")).toBe("(2, {'limit': 2})");
  });

  test.each([
    ["appended to", "history.append('hi')", "[{'role': 'system', 'text': 'b'}, 'hi']"],
    [
      "rebuilt",
      "global history; history = history[:1] + ['hi']",
      "[{'role': 'system', 'text': 'b'}, 'hi']",
    ],
    [
      "reset",
      "global history; history = [{'role': 'system', 'text': 'a'}, 'hi']",
      "[{'role': 'system', 'text': 'b'}, 'hi']",
    ],
    ["given its own prompt", "history[0]['text'] = 'own'", "[{'role': 'system', 'text': 'own'}]"],
    ["emptied", "history[:] = ['hi']", "['hi']"],
    [
      "made long",
      "history.extend(range(3000)); del history[2:-1]",
      "[{'role': 'system', 'text': 'b'}, 0, 2999]",
    ],
  ])("edits the prompt of a history that was %s", (_, line, expected) => {
    const actor = actorAfter("history = [{'role': 'system', 'text': 'a'}]", line);
    actor.upgrade("history = [{'role': 'system', 'text': 'b'}]");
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

  test("keeps references to initial objects, and refuses an edit of these", () => {
    const version = (price: number, mode: string) =>
      `CATALOG = {"a": {"price": ${price}}, "b": {"price": 0}}\nmode = CATALOG["${mode}"]\ncart = []`;
    const actor = actorAfter(version(1, "a"), "cart.append((CATALOG['a'], 2))");
    expect(actor.upgrade(version(5, "b")).lost).toMatchObject([{ name: "cart" }]);
    expect(actor.upgrade(version(1, "b")).kept).toEqual(["cart"]);
    expect(actor.run("cart, cart[0][0] is CATALOG['a'], mode is CATALOG['b']")).toBe(
      "([({'price': 1}, 2)], True, True)",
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
    const bounded = (length: number) =>
      `from collections import *\nrecent = deque(maxlen=${length})\ncounts = defaultdict(int)`;
    expect(actor.upgrade(bounded(2)).lost).toMatchObject([{ name: "recent", reason: "changed" }]);
    actor.upgrade(bounded(3));
    expect(actor.run("recent, counts['a'], counts['b']")).toBe(
      "(deque(['a', 'b', 'c'], maxlen=3), 1, 0)",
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

  const fieldsOf = (...keys: string[]) => keys.map((key) => `${key}: int = 0`).join("; ");
  const CLASS = "from dataclasses import dataclass\n@dataclass\nclass C: FIELDS\no = []";
  test.for([
    ["", "a = 0", "a = b = 0", "global a; a = 5"],
    ["o.", "o = dict(a=0)", "o = dict(a=None, b=0)", "o['b'] = 5"],
    ["o.", "o = dict(a=0)", "o = dict(b=0)", "o['a'] = 5"],
    [
      "C.",
      CLASS.replace("FIELDS", fieldsOf("a")),
      CLASS.replace("FIELDS", fieldsOf("a", "b")),
      "o.append(C(5))",
    ],
  ])(
    "refuses the rollback of a rename whose name is reused: %#",
    ([owner, older, newer, change]) => {
      const back = { ...rename(`${owner}b`, `${owner}a`), isRollback: true };
      expect(() => actorAfter(newer!, change!).upgrade(older!, back)).toThrow("can't be undone");
      expect(actorAfter(newer!).upgrade(older!, back).lost).toEqual([]);
    },
  );

  test("rolls back a rename whose two names have one value", () => {
    const actor = actorAfter("a = b = 0", "global a, b; a, b = float('1000.5'), float('1000.5')");
    actor.upgrade("a = 0", { ...rename("b", "a"), isRollback: true });
    expect(actor.run("a")).toBe("1000.5");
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
    expect(report.kept).toEqual([
      "Order.made",
      "Order.all",
      "next_id.calls",
      "next_id.n",
      "hidden",
    ]);
    expect(report.notes).toEqual([]);
    expect(actor.run("Order.made, Order.all, next_id(), next_id.calls, hidden['a']()")).toBe(
      "(4, [1], 11, 1, 11)",
    );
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

  test.each([
    "migrations = ['CREATE TABLE a (n)']",
    "def create(db): pass\nmigrations = {1: create}",
    "def all_of_them(): pass\nmigrations = all_of_them",
    "migrations = ['CREATE TABLE a (n)', lambda: 0]",
  ])("are not looked for in a program's own variable: %s", (own) => {
    const actor = actorAfter(`seen = []\n${own}`, "seen.append(1)");
    actor.upgrade(`seen, added = [], 0\n${own}`);
    expect(actor.run("seen")).toBe("[1]");
  });

  test("may rename an object, and read the old value of a large constant, which both take edits", () => {
    const version = (name: string, text: string) =>
      `${name} = ["${text}"]\nTABLE = "${text}" * 100_000\n`;
    const list =
      "def move(v): v['turns'] = v.pop('history'); v['turns'].append(v['TABLE'][-1])\nmigrations = [move]";
    const actor = actorAfter(version("history", "a"), "history.append(1)");
    expect(actor.export().length).toBeLessThan(2000);
    for (const text of "bc") actor.upgrade(version("turns", text) + list);
    expect(actor.run("turns, TABLE[0]")).toBe("(['c', 1, 'a'], 'c')");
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
    const actor = actorAfter(hooks("seen"), "seen.append([1, {'2': 3}])");
    expect(actor.export("hooks").toString()).toBe(
      '\x01\x02\0\0\0[]{"seen": [[1, {"2": 3}]], "empty": []}',
    );
    const before = actor.run("seen.append({datetime.date(2024, 1, 2)})", "seen");
    actor.upgrade(hooks("seen"), {}, "hooks");
    expect(actor.run("seen")).toBe(before);
    actor.run("seen.append(x for x in [])", "0");
    expect(() => actor.export("hooks")).toThrow("the result of export_state has a generator");
  });

  test.each([
    "{7: 1, None: 2, 1.5: 3, True: 4}",
    "(1, [2])",
    "b'a', bytearray(b'b'), frozenset({1}), float('inf')",
    "collections.Counter('aab'), collections.OrderedDict(a=1)",
    "http.HTTPStatus.OK",
  ])("keeps the keys and types of %s", (values) => {
    const code = `import collections, http\n${hooks("seen")}`;
    const actor = actorAfter(code, `seen.extend([${values}])`);
    const before = actor.run("seen");
    expect(actor.upgrade(code, {}, "hooks").lost).toEqual([]);
    expect(actor.run("seen")).toBe(before);
  });

  test("keeps one list in two places, and gives a stored function its new code", () => {
    const version = (step: number) => `${hooks("seen")}\ndef adder(n): return lambda: n + ${step}`;
    const actor = actorAfter(version(1), "seen.extend([[]] * 2)");
    actor.upgrade(version(2), {}, "hooks");
    expect(actor.run("seen.append(adder(10))", "seen[0] is seen[1]")).toBe("True");
    actor.upgrade(version(3), {}, "hooks");
    expect(actor.run("seen[2]()")).toBe("13");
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
