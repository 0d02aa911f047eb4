/** The changed variables of a package wait for a version that has the package again. */
import { describe, expect, test } from "vitest";
import { PREVIOUS } from "../upgrade/versions.ts";
import { actorAfter, type PythonActor } from "./guest.ts";

const BACK = { isRollback: true };
const LIB = `
import enum, functools, re, threading
class Color(enum.Enum): RED = 1
class Store:
    made = 0
    def __init__(self): self.rows, self.lock = [], threading.Lock()
def adder(n): return lambda: n + 1
@functools.lru_cache
def double(n): return 2 * n
rows, level, settings, store, patterns = [], 0, {"mode": "old", "n": 0}, Store(), {}
def find(text): return patterns.setdefault(text, re.compile(text))`;
const DECORATED = `
def counted(function, n=0):
    @functools.wraps(function)
    def wrapper():
        nonlocal n
        n += 1
    return wrapper
@counted
def tick(): pass`;
const version = (lib = LIB, top = "import lib") => ({ "agent.py": top, "lib.py": lib });
const WRITE = "import lib; lib.rows.append(1); lib.level = lib.more = lib.settings['n'] = 2";
const READ = ["import lib", "lib.rows, lib.level, lib.more, lib.settings"];

function parked(write = WRITE): PythonActor {
  const actor = actorAfter(version(), write);
  expect(actor.upgrade("", BACK).lost).toEqual([]);
  return actor;
}

describe("the variables of a package that the new code lacks", () => {
  test.each([
    ["a rollback", BACK, "import lib", "import lib"],
    ["a deployment", {}, "import lib", "import lib"],
    ["a rollback, if only a handler has imported it", BACK, "", "import lib"],
    ["a rollback, if only a handler of the fix imports it", BACK, "import lib", ""],
  ])("come back after %s", (_, changes, before, after) => {
    const actor = actorAfter(version(LIB, before), WRITE);
    const empty = { kept: [], added: [], gone: [], migrations: [], lost: [], notes: [] };
    for (const report of [
      actor.upgrade("", changes),
      actor.upgrade("# hotfix"),
      actor.upgrade(version(LIB.replace("old", "new"), after)),
    ])
      expect({ ...report, parkedPackages: undefined }).toEqual(empty);
    expect(actor.run(...READ)).toBe("([1], 2, 2, {'mode': 'new', 'n': 2})");
  });

  test("keep their objects, functions and shared references", () => {
    const top = "held = []";
    const actor = actorAfter(
      version(LIB, `import lib\n${top}`),
      "lib.store.rows.extend([lib.Store(), lib.Color.RED, lib.adder(1), lib.find])",
      "lib.Store.made = 2; lib.rows.append(1); held.append(lib.rows)",
    );
    expect(actor.upgrade(top, BACK).lost).toEqual([]);
    actor.run("held[0].append(2)", "0");
    expect(actor.upgrade(top).lost).toEqual([]);
    expect(actor.upgrade(version(LIB, `import lib\n${top}`)).lost).toEqual([]);
    expect(
      actor.run(
        "a, b, c, d = lib.store.rows",
        "type(a) is lib.Store, a.made, b is lib.Color.RED, c(), d is lib.find, held[0] is lib.rows, lib.rows",
      ),
    ).toBe("(True, 2, True, 2, True, True, [1, 2])");
  });

  test("do not stop a rollback if they are plain caches", () => {
    const actor = parked("lib.find('a+'); lib.double(2); lib.rows.extend(range(9000))");
    expect(actor.upgrade(version()).lost).toEqual([]);
    expect(actor.run("[*lib.patterns], len(lib.rows)")).toBe("(['a+'], 9000)");
  });

  test("do not stop a rollback if they have other names, are in functions, or are beside a large table", () => {
    const lib = `${LIB}
jobs, table = store.rows, [Store() for _ in range(3000)]
def counter(n=0):
    def following():
        nonlocal n
        n += 1
        return n
    return following
next_id = counter()
class Log:
    @classmethod
    def add(cls, seen=[]): return seen.append(1) or seen`;
    const use = "lib.jobs.append(1) or lib.store.rows, lib.next_id(), lib.Log.add()";
    const actor = actorAfter(version(lib), use);
    expect(actor.upgrade("", BACK).lost).toEqual([]);
    expect(actor.upgrade(version(lib)).lost).toEqual([]);
    expect(actor.run(use)).toBe("([1, 1], 2, [1, 1])");
  });

  test("keep the actor from code that an earlier release has built", () => {
    const actor = parked();
    expect(() => actor.upgrade("", { ...BACK, commit: PREVIOUS })).toThrow(
      "from a later release of Caxton. Deploy this version again",
    );
    expect(actor.upgrade("", { caches: ["lib"] }).lost).toEqual([]);
    expect(actor.upgrade("", { ...BACK, commit: PREVIOUS }).lost).toEqual([]);
  });

  test("are deleted if the package is listed in caches", () => {
    const [direct, later] = [actorAfter(version(), WRITE), parked()];
    for (const actor of [direct, later]) {
      expect(actor.upgrade("", { caches: ["lib"] }).lost).toEqual([]);
      expect(actor.upgrade(version()).lost).toEqual([]);
      expect(actor.run("lib.rows")).toBe("[]");
    }
  });

  test.each([
    ["a generator", "import lib", "lib.rows.append(x for x in [])", "lib.rows[0] is a generator"],
    ["a changed large table", "import lib", "lib.table[7] = 0", "lib.table"],
    ["a large table that a handler has imported and changed", "", "lib.table[7] = 0", "too large"],
    ["data in the closure of a decorator", "import lib", "lib.tick()", "lib.tick.n"],
    ["a replaced function", "import lib", "lib.find = lib.adder", "lib.find"],
    ["data in a decorator that a handler has imported", "", "lib.tick()", "lib.tick"],
    ["a replaced function that a handler has imported", "", "lib.find = lib.adder", "lib.find"],
  ])("are refused with %s", (_, top, write, detail) => {
    const actor = actorAfter(version(`${LIB}\ntable = [*range(6000)]${DECORATED}`, top), WRITE);
    const other = actor.sibling();
    other.run(WRITE, "0");
    expect(other.upgrade("", BACK).lost).toEqual([]);
    actor.run("import lib; lib.rows.clear()", write, "0");
    expect(actor.upgrade("", BACK).lost).toEqual([
      { name: "lib", reason: "package", detail: expect.stringContaining(detail) as string },
    ]);
    expect(actor.upgrade("", { ...BACK, caches: ["lib"] }).lost).toEqual([]);
  });

  test.each([
    ["lacks one", LIB.replace("rows, level,", "lines, level,")],
    ["can't take one", LIB.replace("= [], 0,", "= {}, 0,")],
  ])("stop a version of the package that %s", (_, lib) => {
    const actor = parked();
    expect(actor.upgrade(version(lib)).lost).toMatchObject([{ name: "lib", reason: "package" }]);
    expect(actor.upgrade(version(lib), { caches: ["lib"] }).lost).toEqual([]);
  });

  test("keep a changed first object that only the package can make", () => {
    const lib = `
class Failure(Exception): pass
class Packed:
    def __init__(self, n): self.n = n
    def __reduce__(self): return Packed, (self.n,)
last, box = Failure("a"), [Packed(0)]`;
    const actor = actorAfter(version(lib), "lib.last.n = lib.box[0].n = 1");
    for (const program of ["", "# hotfix", version(lib)])
      expect(actor.upgrade(program).lost).toEqual([]);
    expect(actor.run("lib.last.n, lib.box[0].n")).toBe("(1, 1)");
  });
});

describe.each([
  ["directly", "import lib", []],
  ["after a handler has imported it", "", []],
  ["after versions without it", "import lib", ["", "# hotfix"]],
])("a package that is updated %s", (_, top, between) => {
  const lib = (first: string, name = "count") =>
    `${first}\ndef put(n):\n    global ${name}\n    ${name} = n`;

  function used(code: string, write = "lib.put(2)"): PythonActor {
    const actor = actorAfter(version(code, top), `import lib; ${write}`);
    for (const program of between) expect(actor.upgrade(program).lost).toEqual([]);
    return actor;
  }

  test.each([
    ["variable", lib("count = 0"), lib("total = 0", "total"), "lib.put(2)"],
    ["global without a first value", lib(""), lib("", "total"), "lib.put(2)"],
    ["class", "class A: count = 0", "class B: count = 0", "lib.A.count = 2"],
    ["attribute of a class", "class A: count = 0", "class A: total = 0", "lib.A.count = 2"],
  ])("is refused with a renamed %s", (_, before, after, write) => {
    const actor = used(before, write);
    expect(actor.upgrade(version(after, top)).lost).toMatchObject([
      { name: "lib", reason: "package" },
    ]);
    expect(actor.upgrade(version(after, top), { caches: ["lib"] }).lost).toEqual([]);
  });

  test("keeps a global that its functions make on demand", () => {
    const actor = used(lib("count = unused = 0"));
    for (const first of ["", "# edited"])
      expect(actor.upgrade(version(lib(first), top)).lost).toEqual([]);
    expect(actor.run("import lib", "lib.count")).toBe("2");
  });
});

test("a large table of objects that a handler has imported stops an upgrade only if it has changed", () => {
  const program = version(`${LIB}\ntable = [Store() for _ in range(2000)]`, "");
  const [reader, writer] = [WRITE, "import lib; lib.table[7].rows.append(1)"].map((line) =>
    actorAfter(program, line),
  );
  for (const next of [program, ""]) {
    expect(reader!.upgrade(next).lost).toEqual([]);
    expect(writer!.upgrade(next).lost).toMatchObject([{ name: "lib", reason: "package" }]);
  }
});

test("a handler can import a package whose large table has cycles", () => {
  const lib = "root = {'kids': []}; root['kids'] += [{'parent': root} for _ in range(3000)]";
  const actor = actorAfter(version(lib, ""), "import lib");
  expect(actor.upgrade(version(lib, "# edited")).lost).toEqual([]);
});

test.each([
  ["a collection", "seen['a'] += 1", ["lib"]],
  ["an attribute", "wrapper.calls += 1", ["lib"]],
  ["a variable of the package", "stats['n'] = 1", []],
])("the decorator of a package that a handler has imported writes %s", (_, write, lost) => {
  const lib = `
import collections, functools
def counted(stats):
    def decorate(function):
        seen = collections.Counter()
        @functools.wraps(function)
        def wrapper(): ${write}
        wrapper.calls = 0
        return wrapper
    return decorate
all_stats, table = {}, [(i, str(i)) for i in range(2000)]
@counted(all_stats)
def tick(): pass`;
  const actor = actorAfter(version(lib, ""), "import gc, lib; lib.tick(); gc.collect()");
  expect(actor.upgrade(version(lib, "# edited")).lost.map(({ name }) => name)).toEqual(lost);
});
