/** The changed variables of a package wait for a version that has the package again. */
import { describe, expect, test } from "vitest";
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

  test("are deleted if the package is listed in caches", () => {
    const [direct, later] = [actorAfter(version(), WRITE), parked()];
    for (const actor of [direct, later]) {
      expect(actor.upgrade("", { caches: ["lib"] }).lost).toEqual([]);
      expect(actor.upgrade(version()).lost).toEqual([]);
      expect(actor.run("lib.rows")).toBe("[]");
    }
  });

  test.each([
    ["a generator", "lib.rows.append(x for x in [])", "lib.rows[0] is a generator"],
    ["a changed large table", "lib.table[7] = 0", "lib.table is too large"],
  ])("are refused with %s", (_, write, detail) => {
    const actor = actorAfter(version(`${LIB}\ntable = [*range(6000)]`), WRITE);
    const other = actor.sibling();
    other.run(WRITE, "0");
    expect(other.upgrade("", BACK).lost).toEqual([]);
    actor.run("lib.rows.clear()", write, "0");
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
