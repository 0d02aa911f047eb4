/** Writes that leave a value equal to its first one, or a list with its first items at its start. */
import { describe, expect, test } from "vitest";
import { FINE } from "./edited-programs.ts";
import { actorAfter, type Program } from "./guest.ts";

/** Expects that the edit of `x` is refused, also a version later, and that `keep` leaves the result of `read` as it is. */
function expectRefused(version: (first: number) => Program, read = "x"): void {
  for (const between of [[], [version(1)]]) {
    const actor = actorAfter(version(1), "write()");
    const written = actor.run(read);
    for (const same of between) expect(actor.upgrade(same).lost).toEqual([]);
    expect(actor.upgrade(version(2)).lost).toMatchObject([{ name: "x" }]);
    expect(actor.upgrade(version(2), { keep: ["x"] }).lost).toEqual([]);
    expect(actor.run(read)).toBe(written);
  }
}

/** Returns the result of `read` after an edit that is neither refused nor named. */
function afterEdit(version: (first: number) => Program, read = "x"): string {
  const actor = actorAfter(version(1), "write()");
  expect(actor.upgrade(version(2))).toMatchObject(FINE);
  return actor.run(read);
}

describe("a row with the type system", () => {
  const version = (row: string, write: string) => (first: number) =>
    `ALL = [${row.replace("N", "'1'")}, ${row.replace("N", "'2'")}]
x = [ALL[${first - 1}]]
def write():
    global x
    ${write}`;

  test.each([
    ["{'type': 'system', 'text': N}", "x = ALL[:]"],
    ["{'type': 'system', 'text': N}", "x[:] = ALL"],
    ["{'type': 'system', 'area': 'content', 'label': N}", "x = ALL[:]"],
  ])("is no prompt without content: %s after %s", (row, write) => {
    expectRefused(version(row, write));
  });

  test.each(["x = [ALL[0], 'other']", "x[:] = ALL[0], 'other'"])(
    "is a prompt with content after %s",
    (write) => {
      expect(afterEdit(version("{'type': 'system', 'content': N}", write))).toBe(
        "[{'type': 'system', 'content': '2'}, 'other']",
      );
    },
  );
});

describe("a first buffer", () => {
  const version = (made: string, write: string) => (first: number) =>
    `import array, struct
x = ${made.replace("N", `${first}`)}
def get(): return x
def put(target): target[0:1] = b'\\1'
def write(): ${write}`;

  test.each([
    ["bytearray([N])", "memoryview(x)[0] = 1"],
    ["bytearray([N])", "get()[0] = 1"],
    ["bytearray([N])", "put(x)"],
    ["array.array('B', [N])", "struct.pack_into('B', x, 0, 1)"],
    ["{'in': (bytearray([N]),)}", "put(*x['in'])"],
    ["{'in': bytearray([N])}", "put(x['in'])"],
    ["{'in': bytearray([N])}", "put(*x.values())"],
  ])("counts as written: %s after %s", (made, write) => {
    expectRefused(version(made, write));
  });

  test("counts as written if the top level has passed it on", () => {
    expectRefused(
      (first) => `x = bytearray([${first}])\ndef write(put=x.__setitem__): put(0, 1)`,
      "[*x]",
    );
  });

  test("takes an edit if functions only read it", () => {
    const read = "return x[0], x[len(x) - 1], x[:1], sum(x), 1 in x, [one for one in x]";
    const table = (first: number) =>
      `import array\nx = array.array('B', [${first}])\ndef write(): ${read}`;
    const actor = actorAfter(table(1), "write()");
    for (const first of [2, 3]) expect(actor.upgrade(table(first))).toMatchObject(FINE);
    expect(actor.run("[*x]")).toBe("[3]");
  });

  const plain = (made: string, body: string) => (first: number) =>
    `from array import array\nx = ${made.replace("N", `${first}`)}\ndef write():\n  ${body}`;

  test.each([
    ["bytearray([N])", "return x.hex()"],
    ["[{'v': array('f', [N])}]", "return [sum(a * b for a, b in zip(row['v'], [1])) for row in x]"],
  ])("takes an edit of %s after %s", (made, body) => {
    expect(afterEdit(plain(made, body))).toContain("2");
  });

  test.each([
    "x['v'][0] = 1",
    "for one in x.values(): one[0] = 1",
    "x['v'].reverse()",
    "x.get('v', None)[0] = 1",
  ])("counts as written in a field after %s", (body) =>
    expectRefused(plain("{'v': bytearray([N])}", body)),
  );
});

describe("an assigned list", () => {
  const version = (made: string, write: string) => (first: number) =>
    `import dataclasses, types
@dataclasses.dataclass
class Box:
    tags: list
    def take(self, m): ${write.startsWith("self") ? write : "pass"}
x = ${made.replace("N", `${first}`)}
def write():
    global x
    m = types.SimpleNamespace(tags=[1, 5]); d = vars(m); a, b = 'ab'
    ${write.startsWith("self") ? "x.take(m)" : write}`;

  test.each([
    ["Box([N])", "self.tags = list(m.tags)"],
    ["Box([N])", "x.tags = m.tags + [6]"],
    ["Box([N])", "x = Box([*m.tags])"],
    ["{'tags': [N]}", "x['tags'] = d['tags'].copy()"],
    ["{'tags': [N]}", "x = {'tags': d['tags'][:]}"],
    ["{'a': [N], 'b': [1, 5]}", "x[a] = list(x[b])"],
  ])("is no extension if it comes from another holder: %s after %s", (made, write) => {
    expectRefused(version(made, write));
  });

  test.each([
    ["Box([N])", "self.tags = list(self.tags) + [5]"],
    ["Box([N])", "box = x; old = x.tags; box.tags = [*old, 5]"],
    ["Box([N])", "x = Box(x.tags + [5])"],
    ["{'a': Box([N])}", "for one in x.values(): one.tags = one.tags + [5]"],
    ["{'a': Box([N])}", "x[a].tags = x[a].tags + []; x[a.lower()].tags += [5]"],
    ["{'tags': [N]}", "x['tags'] = x['tags'] + [5]"],
    ["{'a': [N]}", "x[a] = x.get(a, []) + [5]"],
    ["{'a': {'b': [N]}}", "x = {'a': {'b': x['a']['b'] + [5]}}"],
  ])("is an extension if it comes from its own place: %s after %s", (made, write) => {
    expect(afterEdit(version(made, write))).toContain("[2, 5]");
  });
});

describe("a list in a new dict or object", () => {
  const version = (made: string, write: string) => (first: number) =>
    `import dataclasses
@dataclasses.dataclass(frozen=True)
class B:
    tags: list
    def more(self): return B(self.tags + [5])
def add(s): return {**s, 'tags': s['tags'] + [5]}
def take(s, m): return {**s, 'tags': list(m['tags'])}
def reply(): return {'tags': list(x['tags'])}
x = ${made.replace("N", `${first}`)}
def write():
    global x
    d = dict(tags=[1, 5])
    ${write}`;

  test.each([
    ["{'tags': [N]}", "x = add(x)"],
    ["B([N])", "x = x.more()"],
    ["{'tags': [N]}", "x.update({'tags': x['tags'] + [5]})"],
    ["{'tags': [N]}", "x['tags'] = x['tags'] + [5]; return reply()"],
  ])("is an extension: %s after %s", (made, write) => {
    expect(afterEdit(version(made, write))).toContain("[2, 5]");
  });

  test.each([
    "x = add(d)",
    "x = add(x); x = take(x, d)",
    "x = add(x); x.update(take(x, d))",
    "x.update({'tags': d['tags'] + [5]})",
  ])("is no extension after %s", (write) => expectRefused(version("{'tags': [N]}", write)));
});

describe("a choice from a table", () => {
  const version = (made: string, write: string) => (first: number) =>
    `def make():
    rows = [{'id': id} for id in (1, 2, 3)]
    return ${made.replace("N", `${first - 1}`)}
x = make()
def write(): ${write}`;
  const REFILL = "x['picked'].clear(); x['picked'].extend(x['all'][::2])";

  test.each([
    ["{'all': rows, 'picked': [rows[N]]}", REFILL],
    ["{'all': rows, 'picked': [rows[N]]}", "x['picked'][:] = x['all'][:1]"],
    ["{'all': rows, 'picked': [dict(rows[N])]}", REFILL],
    ["{'all': rows, 'picked': rows[N]}", "x['picked'] = x['all'][0]"],
    ["{'all': (rows := [[1], [2]]), 'picked': rows[N]}", "x['picked'] = x['all'][0]"],
    [
      "{'all': (rows := [[1], [2]]), 'picked': rows[N]}",
      "x.update(picked=x['all'][0]); x['picked'] += []",
    ],
  ])("stays if the table is in the same variable: %s after %s", (made, write) => {
    for (const between of [[], [1]]) {
      const actor = actorAfter(version(made, write)(1), "write()");
      const written = actor.run("x");
      for (const first of between)
        expect(actor.upgrade(version(made, write)(first)).lost).toEqual([]);
      const next = version(made, write)(2);
      const keep = actor.upgrade(next).lost.map(({ name }) => name);
      if (keep.length > 0) expect(actor.upgrade(next, { keep }).lost).toEqual([]);
      expect(actor.run("x")).toBe(written);
    }
  });

  test("stays if a later variable has the table", () => {
    expectRefused(
      (first) => `x = [{'id': ${first}}]\nALL = [*x, {'id': 3}]\ndef write(): x[:] = ALL`,
    );
  });

  test("is not seen in += on a list that two places share", () => {
    const shared = version("{'log': (log := [N]), 'same': log}", "x['log'] += [5]");
    expect(afterEdit(shared)).toBe("{'log': [1, 5], 'same': [1, 5]}");
  });

  test.each([
    ["{'n': 0, 'm': N}", "|= {'n': 5}", "{'n': 5, 'm': 2}"],
    ["[N]", "+= []", "[2]"],
  ])("is not seen in a shared %s after %s", (made, write, result) => {
    const shared = (first: number) =>
      `x = {'a': ${made.replace("N", `${first}`)}}; a = x['a']\ndef write(): x['a'] ${write}`;
    expect(afterEdit(shared, "x['a']")).toBe(result);
  });
});

describe("an attribute that a method of a package resets", () => {
  const version = (made: string) => (first: number) => ({
    "agent.py": `import lib\nx = lib.${made.replace("N", `${first}`)}\ndef write(): x.reset()`,
    "lib.py": `class Meter:
    def __init__(self, level, unit): self.level, self.unit = level, unit
    def reset(self): self.level = 1`,
  });

  test("refuses an edit of its first value", () => {
    expectRefused(version("Meter(N, 0)"), "x.level");
  });

  test("lets an edit of another attribute arrive", () => {
    expect(afterEdit(version("Meter(1, N)"), "x.unit")).toBe("2");
  });

  test("takes the edit with dropOnce", () => {
    const actor = actorAfter(version("Meter(N, 0)")(1), "write()");
    expect(actor.upgrade(version("Meter(N, 0)")(2), { drop: ["x"] }).lost).toEqual([]);
    expect(actor.run("x.level")).toBe("2");
  });

  const client = (name: string) => `class ${name}:
    def __init__(self): self.err, self.busy = None, False
    def call(self): self.err = None; self.busy = True; self.busy = False\n`;
  const lib = client("Client") + client("Other");
  const first = { "agent.py": "import lib\nx = lib.Client()", "lib.py": lib };

  test.each([
    ["a removal", { ...first, "agent.py": "import lib" }],
    ["a removal with the package", { "agent.py": "" }],
    ["another class", { ...first, "agent.py": "import lib\nx = lib.Other()" }],
    ["an update that renames it", { ...first, "lib.py": lib.replaceAll("err", "error") }],
  ])("allows %s", (_, next) => {
    for (const between of [[], [first]]) {
      const actor = actorAfter(first, "x.call()");
      for (const one of [...between, next]) expect(actor.upgrade(one)).toMatchObject(FINE);
    }
  });
});
