/** An upgrade carries what functions in Python hold: captured variables, default arguments and cached results. */
import { describe, expect, test } from "vitest";
import { FINE } from "./edited-programs.ts";
import { actorAfter, rename } from "./guest.ts";

describe("a closure of the top level", () => {
  const factory = (word: string, name = "facts") => `
import functools, types
def make():
    ${name}, calls = [], 0
    def remember(fact):
        nonlocal calls
        calls += 1
        ${name}.append(fact)
    return remember, lambda: ("${word}", ${name}, calls)
`;

  test.each([
    ["a dict", "tools = dict(zip('ab', make()))", "tools['a']", "tools['b']"],
    ["a list", "tools = [*make()]", "tools[0]", "tools[1]"],
    ["a tuple", "tools = {'all': make()}", "tools['all'][0]", "tools['all'][1]"],
    ["an object", "tools = types.SimpleNamespace(**dict(zip('ab', make())))", "tools.a", "tools.b"],
    ["a partial", "tools = [*map(functools.partial, make())]", "tools[0]", "tools[1]"],
    [
      "a variable and a dict",
      "add, read = make(); tools = {'b': read}; del read",
      "add",
      "tools['b']",
    ],
    [
      "another closure",
      "tools = {'a': (lambda both: lambda i: both[i])(make())}",
      "tools['a'](0)",
      "tools['a'](1)",
    ],
  ])("in %s keeps its variables and gets the new code", (_, line, add, read) => {
    const actor = actorAfter(factory("a") + line, `${add}(1)`);
    for (const word of "bc") expect(actor.upgrade(factory(word) + line)).toMatchObject(FINE);
    expect(actor.run(`${add}(2)`, `${read}()`)).toBe("('c', [1, 2], 2)");
  });

  test("is refused if a captured variable with data gets another name, unless that is renamed", () => {
    const line = "tools = dict(zip('ab', make()))";
    const actor = actorAfter(factory("a") + line, "tools['a'](1)");
    const next = factory("a", "notes") + line;
    expect(actor.upgrade(next).lost).toContainEqual(
      expect.objectContaining({ name: "tools.a.facts", reason: "gone" }),
    );
    expect(actor.upgrade(next, rename("tools.a.facts", "tools.a.notes")).lost).toEqual([]);
    expect(actor.run("tools['b']()")).toBe("('a', [1], 1)");
  });

  test("is found in a reordered table by its row, and takes an edited argument", () => {
    const version = (rows: string) =>
      `def make(name, step):\n n = 0\n def count():\n  nonlocal n; n += step; return name, n\n return count\nall = [(row[0], make(*row)) for row in [${rows}]]`;
    const actor = actorAfter(version("('a', 1), ('b', 1)"), "all[1][1]()");
    expect(actor.upgrade(version("('b', 10), ('c', 1), ('a', 1)"))).toMatchObject(FINE);
    expect(actor.run("[one() for _, one in all]")).toBe("[('b', 11), ('c', 1), ('a', 1)]");
    expect(actor.upgrade(version("('d', 10), ('c', 1), ('a', 1)")).lost).toMatchObject([
      { name: "all", reason: "changed" },
    ]);
  });

  test("can be called by a migration after its factory has left the top level", () => {
    const actor = actorAfter(`${factory("a")}tools = [*make()]`, "tools[0](1)");
    const move =
      "facts = []\ndef move(v): v['facts'] = v.pop('tools')[1]()[1]\nmigrations = [move]";
    expect(actor.upgrade(factory("b") + move).lost).toEqual([]);
    expect(actor.run("facts")).toBe("[1]");
  });
});

test("mutable default arguments are kept by the names of their parameters", () => {
  const version = (more: string) => `
def add(x, ${more} seen=[], *, counts={}):
    seen.append(x); counts[x] = 1
    return seen, counts
class Log:
    @staticmethod
    def add(x, ${more} seen=[]): seen.append(x); return seen
table = {"add": lambda x, ${more} seen=[]: seen.append(x) or seen}`;
  const actor = actorAfter(version(""), "add(1); Log.add(1); table['add'](1)");
  expect(actor.upgrade(version("other=[],"))).toMatchObject(FINE);
  expect(actor.run("add(2), Log.add(2), table['add'](2)")).toBe(
    "(([1, 2], {1: 1, 2: 1}), [1, 2], [1, 2])",
  );
  const fixed = version("").replace("seen=[], *", "seen=None, *");
  expect(actor.upgrade(fixed).lost).toMatchObject([{ name: "add.seen", reason: "gone" }]);
  expect(actor.upgrade(fixed, { drop: ["add.seen"] }).lost).toEqual([]);
});

describe("a function that a handler has made", () => {
  const stored = (body: string) => `jobs = []\ndef plan(n, m=0):\n ${body}`;

  test.each([
    ["the only one of its name", "jobs.append(lambda: n + 1)", "jobs.append(lambda: n + 2)", "7"],
    [
      "equal code",
      "jobs.append(lambda: n + 1); (lambda: 0)",
      "(lambda: 1); (lambda: 2); jobs.append(lambda: n + 1)",
      "6",
    ],
    [
      "its name",
      "def a(k=n): return k\n def b(): 0\n jobs.append(a)",
      "def b(): 1\n def a(k=n): return -k\n jobs.append(a)",
      "-5",
    ],
    [
      "its name, in a cycle",
      "def a(k=2): return k and a(k - 1) + n\n jobs.append(a)",
      "def a(k=2): return k and a(k - 1) - n\n jobs.append(a)",
      "-10",
    ],
  ])("gets the new code by %s", (_, before, after, result) => {
    const actor = actorAfter(stored(before), "plan(5)");
    expect(actor.upgrade(stored(after))).toMatchObject(FINE);
    expect(actor.run("jobs[0]()")).toBe(result);
  });

  test.each([
    [
      "jobs.extend([lambda: n, lambda: 1])",
      "jobs.extend([lambda: -n, lambda: 1])",
      "can't be told from others",
    ],
    [
      "jobs.append(lambda: n)\n jobs.append(lambda: n)",
      "jobs.append(lambda: -n)\n jobs.append(lambda: n)",
      "can't be told from others",
    ],
    [
      "jobs.extend([lambda: n, lambda: n])",
      "jobs.extend([lambda: -n, lambda: n])",
      "can't be told from others",
    ],
    ["jobs.append(lambda: n)", "jobs.append(lambda: n + m)", "needs the variable m"],
    ["jobs.append(lambda: n)", "jobs.append(lambda k=1: n + k)", "other parameters"],
    ["jobs.append(lambda: n)", "pass", "the new code does not have"],
  ])("is refused if %s becomes %s", (before, after, why) => {
    const { lost } = actorAfter(stored(before), "plan(5)").upgrade(stored(after));
    expect(lost).toMatchObject([{ name: "jobs", reason: "value" }]);
    expect(lost[0]!.detail).toMatch(
      new RegExp(`^jobs\\[0\\] is the function plan.<lambda>, .*${why}`),
    );
  });

  test.each(["k=1", "j=n, k=1", "*, k=1"])(
    "with an edited literal in the defaults %s is refused, and can be kept",
    (parameters) => {
      const version = (k: string, sign = "+") =>
        stored(`jobs.append(lambda ${parameters.replace("1", k)}: n ${sign} k)`);
      const actor = actorAfter(version("1"), "plan(5)");
      expect(actor.upgrade(version("1", "-"))).toMatchObject(FINE);
      expect(actor.upgrade(version("2")).lost).toMatchObject([{ name: "jobs", reason: "changed" }]);
      expect(actor.upgrade(version("2"), { keep: ["jobs"] })).toMatchObject(FINE);
      expect(actor.run("jobs[0]()")).toBe("6");
    },
  );

  test("follows a rename of the function that has made it", () => {
    const actor = actorAfter(stored("jobs.append(lambda: n)"), "plan(5)");
    actor.upgrade(
      stored("jobs.append(lambda: -n)").replace("plan", "later"),
      rename("plan", "later"),
    );
    expect(actor.run("jobs[0]()")).toBe("-5");
  });

  test("shares its variables with the closure of the top level that has made it", () => {
    const code =
      "def make():\n n = 0\n def count():\n  nonlocal n; n += 1; return lambda: n\n return count\nnamed, table, readers = make(), [make()], []";
    const actor = actorAfter(code, "readers.extend([named(), table[0]()])");
    expect(actor.upgrade(code)).toMatchObject(FINE);
    expect(actor.run("named(); table[0]()", "[read() for read in readers]")).toBe("[2, 2]");
  });

  test("runs no old code as the factory of a defaultdict", () => {
    const version = (n: number) =>
      `from collections import defaultdict\nquota = defaultdict(lambda: defaultdict(lambda: ${n}))`;
    const actor = actorAfter(version(5), "quota['a']['b'] -= 1");
    expect(actor.upgrade(version(9))).toMatchObject(FINE);
    expect(actor.run("quota['a']['b'], quota['a']['c']")).toBe("(4, 9)");
  });

  test("keeps its name and attributes, also as a method", () => {
    const code =
      "import functools, types\njobs = []\nclass A: pass\ndef plan():\n @functools.wraps(plan)\n def run(self): return self\n run.n = 1; jobs.append(types.MethodType(run, A()))";
    const actor = actorAfter(code, "plan()");
    expect(actor.upgrade(code)).toMatchObject(FINE);
    expect(actor.run("jobs[0].__name__, jobs[0].n, type(jobs[0]()) is A")).toBe(
      "('plan', 1, True)",
    );
  });
});

describe("cached results", () => {
  test.each(["cache", "lru_cache(3)", "lru_cache(typed=True)"])(
    "of %s are kept if they are objects",
    (decorator) => {
      const version = (word: string) => `
import functools
class Store:
    def __init__(self): self.rows = []
    def show(self): return "${word}", self.rows
    @functools.${decorator}
    def part(self): return []
@functools.${decorator}
def get(*arguments, **options): return Store()
@functools.${decorator}
def text(n): return "${word}" * n
main = get()`;
      const actor = actorAfter(
        version("a"),
        "main.rows.append(0); get('x').rows.append(1); get(1, k=2).rows.append(2); main.part().append(3); text(1)",
      );
      for (const word of "bc") expect(actor.upgrade(version(word))).toMatchObject(FINE);
      expect(
        actor.run(
          "get() is main, main.show(), get('x').rows, get(1, k=2).rows, main.part(), text(1)",
        ),
      ).toBe("(True, ('c', [0]), [1], [2], [3], 'c')");
    },
  );

  test("are kept in a function without a name, of the top level or from a handler", () => {
    const version = (word: string) => `
import functools
def make():
    @functools.cache
    def rows(n): return [rows(n - 1)] if n else []
    return {"rows": rows, "word": functools.cache(lambda n: "${word}")}
class Shelf:
    def __init__(self): self.box = functools.lru_cache(2)(self.new_box)
    def new_box(self, key): return [self]
all = [make(), Shelf()]`;
    const actor = actorAfter(
      version("a"),
      "all.extend([make(), Shelf()])",
      "for one in all[::2]: one['rows'](1)[0].append(1); one['word'](1)",
      "for one in all[1::2]: one.box(1).append(2)",
    );
    for (const word of "bc") expect(actor.upgrade(version(word))).toMatchObject(FINE);
    expect(
      actor.run(
        "[(one['rows'](2), one['word'](1)) for one in all[::2]], [one.box(1) == [one, 2] for one in all[1::2]]",
      ),
    ).toBe("([([[[1]]], 'c'), ([[[1]]], 'c')], [True, True])");
  });

  test("are freed with their function", () => {
    const code = "import functools\nall = []\ndef make(): return functools.cache(lambda: [])";
    const actor = actorAfter(code, "all.append(make()); all[0]()");
    actor.upgrade(code);
    expect(
      actor.run("import gc, weakref; gone = weakref.ref(all.pop()); gc.collect()", "gone()"),
    ).toBe("None");
  });

  test("keep the order in which they are evicted", () => {
    const code = "import functools\n@functools.lru_cache(2)\ndef get(key): return []";
    const actor = actorAfter(code, "get('a').append(1); get('b').append(2); get('a')");
    actor.upgrade(code);
    expect(actor.run("get('c')", "get('a'), get('b')")).toBe("([1], [])");
  });

  const version = (prompt: string, title = "t", more = "") => `
import functools
PROMPT = "${prompt}"
def render(): return PROMPT + "!"
@functools.cache
def prompt(): return render()
@functools.cache
def history(): return [PROMPT]
class Chat:
    def __init__(self, title): self.title = title
    @functools.cached_property
    def prompt(self): return self.title + render()
first, chats = Chat("${title}"), []
${more}`;

  test.each([
    ["prompt()", "prompt.cache", "'a!'", "'b!'"],
    ["first.prompt", "Chat.prompt", "'ta!'", "'tb!'"],
    ["(chats or chats.append(Chat('u')) or chats)[0].prompt", "Chat.prompt", "'ua!'", "'ub!'"],
  ])("stop an edit of the text in %s until they are kept or dropped", (read, name, old, edited) => {
    const actor = actorAfter(version("a"), read);
    const other = actor.sibling();
    other.run(read);
    expect(actor.upgrade(version("a", "t", "def other(): pass"))).toMatchObject(FINE);
    expect(actor.upgrade(version("b")).lost).toMatchObject([{ name, reason: "changed" }]);
    expect(actor.upgrade(version("b"), { keep: [name] }).lost).toEqual([]);
    expect(other.upgrade(version("b"), { drop: [name] }).lost).toEqual([]);
    expect([actor.run(read), other.run(read)]).toEqual([old, edited]);
  });

  test("stop an edit of the object from which a property was computed", () => {
    const { lost } = actorAfter(version("a"), "first.prompt").upgrade(version("a", "new"));
    expect(lost).toMatchObject([{ name: "Chat.prompt", reason: "changed" }]);
  });

  test("are kept with a note if they are objects and their function is edited", () => {
    const actor = actorAfter(version("a"), "history().append(1)");
    expect(actor.upgrade(version("b"))).toMatchObject({
      lost: [],
      notes: [{ name: "history.cache" }],
    });
    expect(actor.run("history()")).toBe("['a', 1]");
  });
});

test("a stored function outlasts a rollback to a version without its variable and its code", () => {
  const version = (word: string) =>
    `hooks, last = [], None\ndef add(n):\n global last\n hooks.append(last := lambda: ("${word}", n))`;
  const actor = actorAfter(version("a"), "add(1)");
  for (const _ of "ab") expect(actor.upgrade("", { isRollback: true }).lost).toEqual([]);
  expect(actor.upgrade(version("b")).lost).toEqual([]);
  expect(actor.run("hooks[0](), last is hooks[0]")).toBe("(('b', 1), True)");
});

test("a table of 100 lambdas is exported with the least fuel of an upgrade", () => {
  const rows = Array.from({ length: 100 }, (_, i) => `${i}: lambda x: x + ${i}`);
  const actor = actorAfter(`table = {${rows.join(",\n")}}`, "table[-1] = 1");
  expect(() => actor.export("variables", 10n ** 9n)).not.toThrow();
});
