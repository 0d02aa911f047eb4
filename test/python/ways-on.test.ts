/** The ways in which an author keeps data after a refusal. */
import { expect, test } from "vitest";
import { FINE, migration, names, versions } from "./edited-programs.ts";
import { actorAfter, rename } from "./guest.ts";

const BOX = "class Box:\n  def __init__(self, **fields): vars(self).update(fields)\n";

// prettier-ignore
test.for([
  ["«[2, 3]|[2, 4]»", "$.reverse()", "[3, 2]"],
  ["«[2]|[3]»", "$.append(9)", "[2, 9]"],
  ["«[2]|[3]»", "$ = [*$, 9]", "[2, 9]"],
  ["«[2]|[3]»", "pass", "[2]"],
  ["«'a'|'b'»", "pass", "'a'"],
  ["{'a': 2«|, 'b': 3»}", "pass", "{'a': 2}"],
  ["[]", "$.append(ROWS[0])", "[{'id': 'a', 'price': 5}]"],
  ["None", "$ = ROWS[0]", "{'id': 'a', 'price': 5}"],
] as const)("keep shields only the part that it names: %s after %s", ([first, write, kept]) => {
  for (const [made, part, other, name] of [
    [`Box(items=${first}, n=«1|2»)`, "state.items", "state.n", "state.items"],
    [`{'in': {'items': ${first}, 'n': «1|2»}}`, "state['in']['items']", "state['in']['n']", "agent.py:state.in.items"],
  ] as const) {
    const [old, next] = versions(`${BOX}ROWS = [{'id': 'a', 'price': «5|6»}]\nstate = ${made}`);
    const actor = actorAfter(old, write.replaceAll("$", part));
    expect(actor.upgrade(next, { keep: [name] }).lost).toEqual([]);
    expect(actor.upgrade(`${next}\nmore = 1`).lost).toEqual([]);
    expect(actor.run(`${part}, ${other}`)).toBe(`(${kept}, 2)`);
  }
});

// prettier-ignore
test.for([
  ["[{'a': «1|2», 'b': «1|2»}]", "s[0].a", "[{'a': 1, 'b': 1}]"],
  ["{3: [«1|2»], 4: «1|2»}", "s.3.0", "{3: [1], 4: 2}"],
  ["{'gpt-4': «1|2», 'gpt-4.1': «1|2»}", "s.gpt-4", "{'gpt-4': 1, 'gpt-4.1': 2}"],
  ["{'gpt-4': [«1|2»], 'gpt-4.1': [«1|2»]}", "s.gpt-4.1", "{'gpt-4': [2], 'gpt-4.1': [1]}"],
  ["{'a': «1|2», 'b': «1|2»}", 's["a"]', "{'a': 1, 'b': 2}"],
  ["Point(«1, 1|2, 2»)", "agent.py:s.x", "Point(x=1, y=1)"],
  ["{'a': 1, «'b': 2, |»'c': «3|4»}", "s.b", "{'a': 1, 'b': 2, 'c': 4}"],
  ["{«'old': 1|'now': 2», 'z': «1|2»}", "s.now", "{'now': 1, 'z': 2}"],
  ["{«'old': 1|'now': 2», 'z': «1|2»}", "s", "{'now': 1, 'z': 1}"],
] as const)("in %s, keep shields %s and preserves the order", ([first, name, kept]) => {
  const [old, next] = versions(`import collections\nPoint = collections.namedtuple('Point', 'x y')\ns = ${first}`);
  const actor = actorAfter(old);
  expect(actor.upgrade(next, { keep: [name], ...rename("s.old", "s.now") })).toMatchObject(FINE);
  expect(actor.upgrade(`${next}\nmore = 1`).lost).toEqual([]);
  expect(actor.run("s")).toBe(kept);
});

// prettier-ignore
test.for([
  ["T = $; s = {'t': T}", "s.t.fee", "s['t']", "T"],
  ["T = {'std': $}; s = T['std']", "s.fee", "s", "T['std']"],
  ["T = [$]; s = T[0]", "s.fee", "s", "T[0]"],
  ["T = Box(**$); s = T", "s.fee", "vars(s)", "vars(T)"],
] as const)("keep shields a part of a shared object: %s", ([top, name, alias, home]) => {
  const [old, next] = versions(BOX + top.replace("$", "{'id': 'a', 'fee': «1|2», 'x': «1|2», 'n': 0}"));
  for (const n of [0, 1]) {
    const actor = actorAfter(old, `if ${n}: ${alias}['n'] += 1`);
    expect(actor.upgrade(next, { keep: [name] })).toMatchObject(FINE);
    expect(actor.upgrade(`${next}\nmore = 1`).lost).toEqual([]);
    expect(actor.run(`${alias}, ${alias} is ${home}`)).toBe(`({'id': 'a', 'fee': 1, 'x': 2, 'n': ${n}}, True)`);
  }
});

test.for([
  ["T = {'std': $}; s = T['std']", "T['std']", "s"],
  ["s = $; T = {'std': s}", "T['std']", "s"],
  ["T = [$]; s = {'now': T[0]}", "T[0]", "s['now']"],
] as const)(
  "a kept table still shares a row that handlers change, case %#",
  ([top, home, alias]) => {
    const row = "{'id': 'a', 'fee': «1|2», 'n': 0}";
    const [old, next] = versions(`${top.replace("$", row)}\ndef count(): ${alias}['n'] += 1`);
    for (const n of [0, 1]) {
      const actor = actorAfter(old, `if ${n}: count()`);
      expect(actor.upgrade(next, { keep: ["T"] }).lost).toEqual([]);
      expect(actor.upgrade(`${next}\nmore = 1`).lost).toEqual([]);
      expect(actor.run(`count() or ${home}`)).toBe(`{'id': 'a', 'fee': 1, 'n': ${n + 1}}`);
    }
  },
);

test("a kept part is refused if the edit points its variable at another object", () => {
  for (const value of ["«A|B»", "«A|{'fee': 2}»", "«{'fee': 1}|B»"]) {
    const [old, next] = versions(`A, B = {'fee': 1}, {'fee': 2}; s = ${value}`);
    const actor = actorAfter(old);
    expect(names(actor.upgrade(next, { keep: ["s.fee"] }))).toEqual(["s"]);
    expect(actor.upgrade(next, { keep: ["s.fee", "s"] }).lost).toEqual([]);
    expect(actor.run("s, B")).toBe("({'fee': 1}, {'fee': 2})");
  }
});

test.for([
  ["T", "T", "1, 1"],
  ["R", "T", "1, 1"],
  ["agent.py:T", "T", "1, 1"],
  ["T", "agent.py:T", "1, 1"],
  ["T.old", "T", "1, 2"],
  ['T["z"]', "T", "2, 1"],
  ["other.py:T", "agent.py:T", "2, 2"],
] as const)(
  "keep accepts the old and the new name: %s with a rename of %s",
  ([name, from, kept]) => {
    const [old, next] = versions("«T|R» = {«'old': 1|'now': 2», 'z': «1|2»}");
    const actor = actorAfter(old);
    const renames = [...rename(from, "R").renames, ...rename("R.old", "R.now").renames];
    expect(actor.upgrade(next, { keep: [name], renames })).toMatchObject(FINE);
    expect(actor.run("R['now'], R['z']")).toBe(`(${kept})`);
  },
);

test("keep shields a part of a replaced value", () => {
  const [old, next] = versions("state = {'items': [2, «3|4»]«|, 'n': 2»}");
  const actor = actorAfter(old, "global state; state = {'items': [3, 2]}");
  expect(names(actor.upgrade(next))).toEqual(["state"]);
  expect(actor.upgrade(next, { keep: ["state.items"] })).toMatchObject(FINE);
  expect(actor.run("state")).toBe("{'items': [3, 2], 'n': 2}");
});

test("keep shields a part of a migration's result", () => {
  const [old, next] = versions(
    `s = «[5, 6]|{'a': 7, 'ab': 8}${migration("v['s'] = dict(zip(['a', 'ab'], v['s']))")}»`,
  );
  const actor = actorAfter(old);
  expect(names(actor.upgrade(next, { keep: ["s.a"] }))).toEqual(["s"]);
  expect(actor.upgrade(next, { keep: ["s.a", "s.ab"] })).toMatchObject(FINE);
  expect(actor.run("s")).toBe("{'a': 5, 'ab': 6}");
});

test.for(["pass", "global c; c = C()"])(
  "a migration lets a field that is an alias become a property: %s",
  (write) => {
    const [old, next] = versions(`class C:
  def __init__(self):
    self.items = []
  «  self.rows = self.items|@property
  def rows(self): return self.items»
c = C()`);
    const actor = actorAfter(old, write, "c.rows.append(1)");
    for (const changes of [{}, rename("C.rows", "C.items")])
      expect(actor.upgrade(next, changes).lost).toMatchObject([
        { name: "C.rows", detail: expect.stringMatching(/^c.rows.*`del`.* in a migration$/) },
      ]);
    expect(actor.upgrade(next + migration("del v['c'].rows"))).toMatchObject(FINE);
    expect(actor.run("c.rows, c.rows is c.items")).toBe("([1], True)");
  },
);

test.for([
  "show.register(A, show_a)",
  "show.register(A, lambda x: 'a')",
  "@show.register\ndef _(x: A): return 'a'",
])("a handler's singledispatch registration can move to the top level: %j", (code) => {
  const top = `import functools
class A: pass
@functools.singledispatch
def show(x): return 'any'
def show_a(x): return 'a'\n`;
  const old = `${top}def add():\n${code.replaceAll(/^/gm, "  ")}`;
  const actor = actorAfter(old, "add(); show(A())");
  expect(actor.upgrade(`${old}\nmore = 1`).lost).toMatchObject([
    { reason: "value", detail: expect.stringMatching(/^show.registry.* at the top level/) },
  ]);
  for (const more of ["", "\nmore = 1"]) {
    expect(actor.upgrade(top + code + more)).toMatchObject(FINE);
    expect(actor.run("show(A()), show(1)")).toBe("('a', 'any')");
  }
});

test.for([[], ["PRICES"]])("keeping a part leaves another kept variable whole, case %#", (drop) => {
  const [old, next] = versions(
    "PRICES = {'tea': {'id': 'tea', 'price': «5|6»}}; bought = []; state = {'n': «1|2»}",
  );
  const actor = actorAfter(old, "bought.append(PRICES['tea'])");
  expect(actor.upgrade(next, { keep: ["bought", "state.n"], drop }).lost).toEqual([]);
  expect(actor.run("bought[0]['price'], PRICES['tea']['price'], state['n']")).toBe("(5, 6, 1)");
});

test("a constant in a kept list still gets its edit", () => {
  const [old, next] = versions(
    "SYSTEM = {'role': 'system', 'content': '«a|b»'}; history = [SYSTEM]",
  );
  const actor = actorAfter(old, "history.append({'role': 'user', 'content': 'hi'})");
  expect(actor.upgrade(next, { keep: ["history"] })).toMatchObject(FINE);
  expect(actor.run("SYSTEM['content'], history[0]['content']")).toBe("('b', 'a')");
});

test.for([
  "s = «{'fee': 1}|Box(fee=2)»",
  `A, B = {'fee': 1}, {'fee': 2}; s = «A|B${migration("v['s']")}»`,
])("a kept part of a replaced holder is refused, case %#", (top) => {
  const [old, next] = versions(BOX + top);
  expect(names(actorAfter(old).upgrade(next, { keep: ["s.fee"] }))).toEqual(["s"]);
});

test.for(["C.old", "*.old"])("a kept field follows the rename %s", (from) => {
  const [old, next] = versions("class C:\n  def __init__(self): self.«old = 1|now = 2»\ns = C()");
  const actor = actorAfter(old);
  const changes = { keep: ["s.old"], ...rename(from, from.replace("old", "now")) };
  expect(actor.upgrade(next, changes).lost).toEqual([]);
  expect(actor.run("s.now")).toBe("1");
});

test("a field that only shares an immutable value with another is no alias", () => {
  const [old, next] = versions(`import datetime
class C:
  def __init__(self): self.created = self.«updated|changed» = datetime.date(2020, 1, 1)
«|  @property
  def updated(self): return self.changed»
rows = []`);
  const { lost } = actorAfter(old, "rows.append(C())").upgrade(next);
  expect(lost).toContainEqual(expect.objectContaining({ name: "C.updated", reason: "gone" }));
});

test("a new field must not hide a class attribute with data", () => {
  const [old, next] = versions(
    "class C:\n  rows = []\n«|  def __init__(self): self.rows = []»\nc = C()",
  );
  const actor = actorAfter(old, "c.rows.append(1)");
  expect(names(actor.upgrade(next))).toEqual(["C.rows"]);
  expect(actor.upgrade(next + migration("v['c'].rows = [*v['C.rows']]")).lost).toEqual([]);
  expect(
    actor.upgrade(`${next + migration("v['c'].rows = [*v['C.rows']]")}\nmore = 1`).lost,
  ).toEqual([]);
  expect(actor.run("c.rows")).toBe("[1]");
});

const STEPPERS = `def closure(step, n=0):
  def run():
    nonlocal n
    n = step(n)
    return n
  return run
class Rule:
  def __init__(self, step): self.step, self.n = step, 0
  def __call__(self):
    self.n = self.step(self.n)
    return self.n\n`;
const RUN_ALL = "[one() for one in rows]";

test.for(["closure", "Rule"])(
  "rows that differ only in their functions don't swap data: %s",
  (maker) => {
    const made = (rows: string) => versions(`${STEPPERS}rows = [${rows.replaceAll("$", maker)}]`);
    const [old, swapped] = made(
      "«$(lambda n: n + 1), $(lambda n: n + 10)|$(lambda n: n + 10), $(lambda n: n + 1)»",
    );
    const actor = actorAfter(old, RUN_ALL);
    expect(names(actor.upgrade(swapped))).toEqual(["rows"]);
    expect(actor.upgrade(made("$(lambda n: n + 2), $(lambda n: n + 20)")[1]).lost).toEqual([]);
    expect(actor.run(RUN_ALL)).toBe("[3, 30]");
    const other = actorAfter(old, RUN_ALL);
    expect(
      other.upgrade(
        swapped.replace("rows =", "steps =") + migration("v['steps'] = v.pop('rows')[::-1]"),
      ).lost,
    ).toEqual([]);
    expect(other.run("[one() for one in steps]")).toBe("[20, 2]");
  },
);

test("a class whose field has always hidden its attribute may be renamed", () => {
  const [old, next] = versions("class «C|D»:\n  n = 0\n  def __init__(self): self.n = 0");
  const actor = actorAfter(old, "C.n += 1");
  expect(actor.upgrade(next, rename("C", "D")).lost).toEqual([]);
  expect(actor.run("D.n")).toBe("1");
});

test("a field's default may be an object that another variable has changed", () => {
  const old = `from dataclasses import dataclass
class Store: pass
STORE = Store(); STORE.n = 0
@dataclass
class Session: store: Store = STORE\n`;
  const actor = actorAfter(old, "STORE.n += 1");
  expect(actor.upgrade(`${old}more = 1`).lost).toEqual([]);
  expect(actor.run("Session().store.n")).toBe("1");
});

test("rows don't swap data if their functions are in inner lists", () => {
  const [a, b] = ["+ 1", "* 10"].map((step) => `{'n': 0, 'steps': [lambda x: x ${step}]}`);
  const [old, next] = versions(`rows = [«${a}, ${b}|${b}, ${a}»]`);
  expect(names(actorAfter(old, "rows[0]['n'] = 5").upgrade(next))).toEqual(["rows"]);
});
