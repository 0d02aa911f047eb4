/** A written value stays written through a version whose first value it equals, or begins with. */
import { describe, expect, test } from "vitest";
import { PREVIOUS } from "../upgrade/versions.ts";
import { actorAfter, PythonActor } from "./guest.ts";

const ROLLBACK = { isRollback: true };

describe("a first item that a handler has removed", () => {
  const version = (items: string) => `import collections, types
def first(): return [${items}]
popped, cleared, sliced, assigned, twice, refilled = (first() for _ in range(6))
queue, box, table = collections.deque(first()), types.SimpleNamespace(rows=first()), {"rows": first()}
outer = {"rows": first()}
DEFAULTS = first()
shared = DEFAULTS`;
  const names = "popped cleared sliced assigned twice refilled queue box table outer shared";
  const lists =
    "popped, cleared, sliced, assigned, twice, refilled[:-1], [*queue], box.rows, table['rows'], outer['rows'], shared";
  const writes = [
    "global assigned, outer, shared",
    "rest = popped[:-1]; popped.pop(); twice.pop(); queue.pop(); box.rows.pop(); table['rows'].pop()",
    "rest = cleared[:-1]; cleared.clear(); cleared.extend(rest); sliced[:] = sliced[:-1]",
    "assigned = assigned[:-1]; outer = {'rows': outer['rows'][:-1]}; shared = shared[:-1]",
    "refilled.pop(); refilled.append('own')",
  ];

  test.each([
    ["", "'coupon'", "[]"],
    ["", "{'id': 2}", "[]"],
    ["'a',", "'coupon'", "['a']"],
    ["{'id': 1},", "{'id': 2}", "[{'id': 1}]"],
  ])("stays removed after versions with [%s] in place of %s", (rest, item, left) => {
    for (const between of [ROLLBACK, {}, { keep: names.split(" ") }]) {
      const actor = actorAfter(version(rest + item), ...writes);
      expect(actor.upgrade(version(rest), between).lost).toEqual([]);
      actor.run("global twice; twice = [*twice]", "0");
      expect(actor.upgrade(`${version(rest)}\n`)).toMatchObject({ lost: [], notes: [] });
      const keep = actor.upgrade(version(rest + item)).lost.map(({ name }) => name);
      if (rest === "") expect(keep).toEqual([]);
      if (keep.length > 0) expect(actor.upgrade(version(rest + item), { keep }).lost).toEqual([]);
      expect(actor.run(lists)).toBe(`(${Array(11).fill(left).join(", ")})`);
      expect(actor.run("DEFAULTS == first()")).toBe("True");
    }
  });
});

test("a list that handlers have only appended to gets first items after a version without any", () => {
  const actor = actorAfter("rows = ['a']", "rows.append('own')");
  for (const items of ["", "'b'"]) expect(actor.upgrade(`rows = [${items}]`).lost).toEqual([]);
  expect(actor.run("rows")).toBe("['b', 'own']");
});

test("a list that a handler has added stays its own after a version that has the same one", () => {
  const actor = actorAfter("table = {}", "table.update(rows=['a'], inner={'rows': ['a']})");
  for (const items of ["'a'", "'a',", "'b'"]) {
    const next = `table = {'rows': [${items}], 'inner': {'rows': [${items}]}}`;
    expect(actor.upgrade(next).lost).toEqual([]);
  }
  expect(actor.run("table")).toBe("{'rows': ['a'], 'inner': {'rows': ['a']}}");
});

describe("an order of keys", () => {
  const [AB, BA] = ["o = dict(a=1, b=2)", "o = dict(b=2, a=1)"];
  const MOVE = "o['a'] = o.pop('a')";
  const migration = (body: string) => `\ndef one(v): ${body}\nmigrations = [one]`;

  test.for([
    ["dict", MOVE],
    ["collections.OrderedDict", "o.move_to_end('a')"],
  ] as const)("stays the handler's through a version with that first order: %s", ([made, move]) => {
    const version = (top: string) => `import collections\n${top.replace("dict", made)}`;
    const actor = actorAfter(version(AB), move);
    for (const [top, changes] of [[BA], [`${BA}; added = 1`], [AB, ROLLBACK], [BA]] as const) {
      expect(actor.upgrade(version(top), changes).lost).toEqual([]);
      expect(actor.run("[*o]")).toBe("['b', 'a']");
    }
    expect(actor.upgrade(version("o = dict(a=1, b=3)")).lost).toEqual([]);
    expect(actor.run("[*o.items()]")).toBe("[('b', 3), ('a', 1)]");
  });

  test("stays the handler's while a rollback parks the dict", () => {
    const actor = actorAfter(AB, MOVE);
    for (const [top, changes] of [[BA], ["", ROLLBACK], [AB]] as const)
      expect(actor.upgrade(top, changes).lost).toEqual([]);
    expect(actor.run("[*o]")).toBe("['b', 'a']");
  });

  test.for([
    [MOVE, "v['o'] = {**v['o']}", "['b', 'a']"],
    ["0", "v['o'] = dict(reversed(v['o'].items()))", "['a', 'b']"],
  ] as const)("is written after a migration only if a handler has made it: %s", (steps) => {
    const actor = actorAfter(AB, steps[0]);
    for (const top of [BA, AB]) expect(actor.upgrade(top + migration(steps[1])).lost).toEqual([]);
    expect(actor.run("[*o]")).toBe(steps[2]);
  });
});

test("a changed buffer stays written after a version that begins with its content", () => {
  const version = (text: string) => `import array, io
raw, unwritten, rows = bytearray(b"${text}"), bytearray(b"${text}"), [bytearray(b"${text}")]
numbers, data, text = array.array("B", b"${text}"), io.BytesIO(b"${text}"), io.StringIO("${text}")`;
  const actor = actorAfter(
    version("a"),
    "raw[0] = rows[0][0] = numbers[0] = 98; data.write(b'b'); data.seek(0); text.write('b'); text.seek(0)",
  );
  const keep = ["raw", "rows", "numbers", "data", "text"];
  expect(actor.upgrade(version("b"), { keep }).lost).toEqual([]);
  expect(actor.upgrade(version("b")).lost).toEqual([]);
  expect(
    actor
      .upgrade(version("c"))
      .lost.map(({ name }) => name)
      .toSorted(),
  ).toEqual(["data", "numbers", "raw", "text"]);
  expect(actor.upgrade(version("c"), { keep }).lost).toEqual([]);
  expect(
    actor.run("b''.join([raw, *rows, numbers, data.read(), text.read().encode(), unwritten])"),
  ).toBe("b'bbbbbc'");
});

test("replace passes on a field of a dataclass that a rollback has left", () => {
  const version = (field: string) => `import copy
from dataclasses import dataclass, replace
@dataclass(frozen=True)
class User:
    n: int = 0
    ${field}
users = {"first": User()}`;
  const [old, next] = [version(""), version("lang: str = 'en'")];
  const actor = actorAfter(next, "users.update(first=User(0, 'de'), made=User(0, 'fr'))");
  expect(actor.upgrade(old, ROLLBACK).lost).toEqual([]);
  actor.run("users.update(first=replace(users['first'], n=1), new=replace(User(), n=3))", "0");
  expect(actor.upgrade(`${old}\n`).lost).toEqual([]);
  actor.run("users['made'] = copy.replace(users['made'], n=2)", "0");
  expect(actor.upgrade(next).lost).toEqual([]);
  expect(actor.run("[(one.n, one.lang) for one in users.values()]")).toBe(
    "[(1, 'de'), (2, 'fr'), (3, 'en')]",
  );
});

describe("a write of the first value in an object of a package", () => {
  const version = (made: string) => ({
    "agent.py": `import lib\ndef put(rows): table.rows = rows\ntable = lib.${made}`,
    "lib.py": `class Sorted(dict):
    def __init__(self, rows): super().__init__(rows)
class Box:
    def __init__(self, rows): self.rows, self.busy = rows, False
    def read(self): self.busy = False; return self.rows
class Guarded:
    def __init__(self, rows, **more): self.rows, self.st = rows, {'busy': False} | more
    def read(self): self.st['busy'] = True; self.st['busy'] = False; return self.rows`,
  });

  test.each([
    ["Sorted({'a': 1})", "table['a'] = 7; table['a'] = 1", "Sorted({'a': 3})", "table", "{'a': 1}"],
    ["Box({1, 2})", "table.rows.remove(2); table.rows.add(2)", "Box({1})", "table.rows", "{1, 2}"],
    ["Box([1, 2])", "table.rows.pop(); table.rows.append(2)", "Box([1])", "table.rows", "[1, 2]"],
    ["Box([1, 2])", "table.rows[:] = [1, 2]", "Box([1, 2, 3])", "table.rows", "[1, 2]"],
    ["Box(1)", "put(1)", "Box(3)", "table.rows", "1"],
  ])("is data of %s", (first, write, edited, read, kept) => {
    const actor = actorAfter(version(first), write);
    for (const same of [`${first}\n`, first]) {
      expect(actor.upgrade(version(edited)).lost).toMatchObject([{ name: "table" }]);
      expect(actor.upgrade(version(same)).lost).toEqual([]);
    }
    expect(actor.upgrade(version(edited), { keep: ["table"] }).lost).toEqual([]);
    expect(actor.run(read)).toBe(kept);
  });

  test("lets other edits arrive if the package resets an attribute of its own", () => {
    const actor = actorAfter(version("Box([1])"), "table.read()");
    expect(actor.upgrade(version("Box([2])")).lost).toEqual([]);
    expect(actor.run("table.rows")).toBe("[2]");
  });

  test("refuses only an edit of its slot, also versions later", () => {
    const actor = actorAfter(version("Guarded([1])"), "table.read()");
    for (const made of ["Guarded([2])", "Guarded([3], size=1)", "Guarded([4], size=2)"]) {
      expect(actor.upgrade(version(made)).lost).toEqual([]);
      for (const edited of ["Guarded([1], busy=True)", `${made}; del table.st['busy']`])
        expect(actor.upgrade(version(edited)).lost).toMatchObject([{ name: "table" }]);
    }
    expect(actor.run("table.rows, table.st")).toBe("([4], {'busy': False, 'size': 2})");
  });
});

test("refuses an edit of a buffer that a function writes to", () => {
  const version = (byte: number) => `import array, types
raw, numbers, unwritten = bytearray([${byte}]), array.array("B", [${byte}]), bytearray([${byte}])
box, rows = types.SimpleNamespace(data=bytearray([${byte}])), [bytearray([${byte}])]
def write(at):
    raw[at] = numbers[at] = rows[at][at] = 8
    box.data[0:1] = [8]`;
  const actor = actorAfter(version(8), "write(0)");
  expect(actor.upgrade(`${version(8)}\n`).lost).toEqual([]);
  const keep = actor.upgrade(version(9)).lost.map(({ name }) => name);
  expect(keep.toSorted()).toEqual(["box", "numbers", "raw", "rows"]);
  expect(actor.upgrade(version(9), { keep }).lost).toEqual([]);
  expect(actor.run("[*raw, *numbers, *box.data, *rows[0], *unwritten]")).toBe("[8, 8, 8, 8, 9]");
});

describe("a buffer that only the code suggests as written", () => {
  const first = `buf, s, rows = bytearray(2), {'n': 0, 'buf': bytearray(2)}, [bytearray(2)]
def w(): buf[0] = s['buf'][0] = rows[0][0] = 1`;

  test("can be removed", () => {
    const actor = actorAfter(first, "0");
    expect(actor.upgrade("s, rows = {'n': 0}, []")).toMatchObject({ lost: [], notes: [] });
    expect(actor.run("s, rows")).toBe("({'n': 0}, [])");
  });

  test("is judged in each place that shares its holder", () => {
    const shared = `a = {'in': {'buf': bytearray(2)}}; b = {'in': a['in']}
def w(): a['in']['buf'][0] = 1`;
    const { lost } = actorAfter(shared, "0").upgrade("a, b = {'in': 0}, {'in': [bytearray(1)]}");
    expect(lost).toMatchObject([{ name: "b" }]);
  });

  test("is not replaced by another buffer", () => {
    const next = `import array
buf, s, rows = array.array('B', [1]), {'n': 0, 'buf': array.array('B', [1])}, [bytearray(1), bytearray(3)]`;
    const { lost } = actorAfter(first, "0").upgrade(next);
    expect(lost.map(({ name }) => name).toSorted()).toEqual(["buf", "rows", "s"]);
  });
});

test("refuses a new first string that a handler has appended", () => {
  const actor = actorAfter("allow, begun = ['ann'], []", "allow.append('cy'); begun.append('cy')");
  const next = "allow, begun = ['ann', 'cy'], ['cy']";
  expect(actor.upgrade(next).lost).toMatchObject([{ name: "allow" }]);
  expect(actor.upgrade(next, { keep: ["allow"] }).lost).toEqual([]);
  expect(actor.run("allow, begun")).toBe("(['ann', 'cy'], ['cy'])");
});

test.each([
  ["configparser.ConfigParser(); table['s'] = {'a': FIRST}", "table['s']"],
  ["({'a': FIRST},)", "table[0]"],
  ["{'lock': threading.Lock(), 'a': FIRST}", "table"],
])("keeps an assigned first value in %s", (made, row) => {
  const version = (first: string) =>
    `import configparser, threading\nFIRST = '${first}'\ntable = ${made}`;
  const actor = actorAfter(version("1"), `${row}['a'] = '1'`);
  expect(actor.upgrade(version("2")).lost).toEqual([]);
  expect(actor.run(`${row}['a']`)).toBe("'1'");
});

describe("a list that begins with its first items", () => {
  /** Runs the write as a function of the program, then edits the first value. */
  function edited(before: string, after: string, write: string) {
    const version = (first: string) => `import bisect, heapq
ALL = [{'id': 'a'}, {'id': 'b'}, {'id': 'c'}]
PROMPT = {'role': 'system', 'content': '${first === before ? "old" : "new"}'}
x = ${first}
def write():
    global x
    ${write}`;
    const actor = actorAfter(version(before), "write()");
    const { lost, notes } = actor.upgrade(version(after));
    if (lost.length > 0) expect(actor.upgrade(version(after), { keep: ["x"] }).lost).toEqual([]);
    return {
      isRefused: lost.length > 0,
      isNamed: lost.length + notes.length > 0,
      x: actor.run("x"),
    };
  }
  const PICKED = "[{'id': 'a'}, {'id': 'c'}]";

  test.each([
    ["['mail']", "['ads']", "x = ['mail', 'sms']", "['mail', 'sms']"],
    ["['mail']", "[]", "x = x + ['a']; x = ['mail', 'sms']", "['mail', 'sms']"],
    ["[1]", "[2]", "x = [1, 5]", "[1, 5]"],
    ["[1]", "[2]", "m = {}; m.update(x=[1, 5]); x = list(m['x'])", "[1, 5]"],
    ["[1]", "[2]", "x = x[:-1]; x = x + [1, 5]", "[1, 5]"],
    ["[1]", "[2]", "x = x[1:] + [1, 5]", "[1, 5]"],
    ["{'k': [1]}", "{'k': [2]}", "x['k'] = x['k'] + [4]; x = {'k': [1, 5]}", "{'k': [1, 5]}"],
    ["{'k': [1]}", "{'k': [2]}", "x['k'] = [1, 5]", "{'k': [1, 5]}"],
    ["{'k': [1]}", "{'k': [2]}", "x = {'k': [1, 5]}", "{'k': [1, 5]}"],
    ["[ALL[0]]", "[ALL[1]]", "x = ALL[::2]", PICKED],
    ["[ALL[0]]", "[ALL[1]]", "x[:] = ALL[::2]", PICKED],
    ["[ALL[0]]", "[ALL[1]]", "x.clear(); x.append(ALL[0]); x.append(ALL[2])", PICKED],
  ])("%s to %s after %s: keeps a chosen list whole", (before, after, write, x) => {
    expect(edited(before, after, write)).toEqual({ isRefused: true, isNamed: true, x });
  });

  test.each([
    ["[1]", "[2]", "x = x + [5]", "[2, 5]"],
    ["[1]", "[2]", "x = x + [5]; return {'x': x[-5:]}", "[2, 5]"],
    ["[1]", "[2]", "x = list(x) + [5]; x = x.copy()[:] + [6]", "[2, 5, 6]"],
    ["[1]", "[2]", "x = x[:1]; x = x[:1] + x[1:][-9:] + [5]; x = [*x[:2], 6]", "[2, 5, 6]"],
    ["[1]", "[2]", "x = [*x, 5]; x += [6]; x.append(7)", "[2, 5, 6, 7]"],
    ["{'k': [1]}", "{'k': [2]}", "x = {**x, 'k': x['k'] + [5]}", "{'k': [2, 5]}"],
    ["[{'n': 1}]", "[{'n': 2}]", "x = x[:1] + [5]", "[{'n': 2}, 5]"],
    ["[PROMPT]", "[PROMPT,]", "x = [PROMPT, 5]", "[{'role': 'system', 'content': 'new'}, 5]"],
    ["[PROMPT]", "[PROMPT,]", "x[:] = [PROMPT, 5]", "[{'role': 'system', 'content': 'new'}, 5]"],
  ])("takes a new head: %s to %s after %s", (before, after, write, x) => {
    expect(edited(before, after, write)).toEqual({ isRefused: false, isNamed: false, x });
  });

  test.each([
    ["{'role': Role.SYSTEM, 'text': TEXT}", "[dict(S), 'hi']"],
    ["(Role.SYSTEM, TEXT)", "[S, 'hi']"],
    ["SystemMessage(TEXT)", "[SystemMessage(TEXT), 'hi']"],
    ["{'role': 'user', 'parts': [TEXT]}", "[S, 'hi']"],
  ])("takes an edited text of %s after x = %s", (row, assigned) => {
    const version = (text: string) => `import dataclasses, enum
class Role(enum.Enum): SYSTEM = 'system'
@dataclasses.dataclass
class SystemMessage: content: str
TEXT = '${text}'
S = ${row}
x = [S]
def write():
    global x
    x = ${assigned}`;
    const actor = actorAfter(version("old"), "write()");
    expect(actor.upgrade(version("new"))).toMatchObject({ lost: [], notes: [] });
    expect(actor.run("x == [S, 'hi'], 'new' in repr(x)")).toBe("(True, True)");
  });

  test("is judged by the new code if the previous release has exported it", () => {
    const version = (first: number) => `import heapq
history, heap = ['prompt ${first}'], [${first}]
def write():
    global history
    history = history + ['hi']
    heapq.heappush(heap, 5)`;
    const actor = new PythonActor(version(1), undefined, PREVIOUS);
    actor.run("write()", "0");
    expect(actor.upgrade(version(9)).lost).toMatchObject([{ name: "heap" }]);
    expect(actor.upgrade(version(9), { keep: ["heap"] }).lost).toEqual([]);
    expect(actor.run("history, heap")).toBe("(['prompt 9', 'hi'], [1, 5])");
  });

  test.each([
    ["[(5, 'e')]", "[(9, 'e')]", "heapq.heappush(x, (7, 'w'))", "[(5, 'e'), (7, 'w')]"],
    ["[10, 20]", "[10, 20, 40]", "bisect.insort(x, 30)", "[10, 20, 30]"],
  ])("refuses an edit that may break its order: %s to %s after %s", (before, after, write, x) => {
    expect(edited(before, after, write)).toMatchObject({ isRefused: true, x });
  });
});

test("keeping the references to a frozen dataclass lets its table take the edit", () => {
  const version = (price: number) => `import dataclasses
@dataclasses.dataclass(frozen=True)
class Plan: price: int
PLANS, invoices = {"pro": Plan(${price})}, []
def buy(name): invoices.append(PLANS[name]); return [plan.price for plan in invoices]`;
  const actor = actorAfter(version(20), "buy('pro')");
  expect(actor.upgrade(version(25), { keep: ["invoices"] }).lost).toEqual([]);
  expect(actor.run("buy('pro')")).toBe("[20, 25]");
});

test("a bytearray stays written in a rollback to a version that begins with its content", () => {
  const actor = actorAfter('zone = bytearray(b"a")', "zone[0] = 98");
  expect(actor.upgrade('zone = bytearray(b"b")', { isRollback: true }).lost).toEqual([]);
  expect(actor.upgrade('zone = bytearray(b"c")').lost).toMatchObject([{ name: "zone" }]);
});
