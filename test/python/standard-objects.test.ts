/** Upgrades of the standard library's objects that hold data. */
import { expect, test } from "vitest";
import { FINE, migration, names, versions } from "./edited-programs.ts";
import { actorAfter, PythonActor, rename } from "./guest.ts";

test.for([
  ["E.Element('feed', title='«a|b»')", "E.SubElement(one, 'item')", "len(one)", "1"],
  [
    "E.ElementTree(E.Element('«a|b»'))",
    "E.SubElement(one.getroot(), 'item')",
    "len(one.getroot())",
    "1",
  ],
  [
    "E.XML('<«a|b»><c/></«a|b»>')",
    "one[0].append(E.XML('<d k=\"1\">x&amp;y</d>'))",
    "one[0][0].text",
    "'x&y'",
  ],
  ["io.StringIO('«a|b»')", "one.write('x')", "one.getvalue()", "'x'"],
  ["array.array('i', [0] * «2|3»)", "one[0] = 1", "one[0]", "1"],
  ["bytearray(«2|3»)", "one[0] = 1", "one[0]", "1"],
] as const)(
  "an edit of a changed native object is refused until it is kept: %s",
  ([value, change, view, kept]) => {
    const [old, next] = versions(`import array, io, xml.etree.ElementTree as E\none = ${value}`);
    const actor = actorAfter(old, change);
    expect(actor.upgrade(`${old}\nmore = 1`)).toMatchObject(FINE);
    expect(names(actor.upgrade(next))).toEqual(["one"]);
    expect(actor.upgrade(next, { keep: ["one"] }).lost).toEqual([]);
    expect(actor.run(view)).toBe(kept);
  },
);

test.for([
  [
    "class Log(logging.Handler):\n    def __init__(self): super().__init__(); self.buffer = []\n    def emit(self, one): self.buffer.append(one.msg)",
    "Log()",
  ],
  [
    "class Log(logging.StreamHandler):\n    def __init__(self): super().__init__(); self.buffer = []\n    def emit(self, one): self.buffer.append(one)",
    "Log()",
  ],
  ["import logging.handlers", "logging.handlers.BufferingHandler(9)"],
] as const)("a log handler keeps its records: %s", ([top, value]) => {
  const code = `import logging\n${top}\nh = ${value}; log = logging.getLogger("ops"); log.addHandler(h)`;
  const actor = actorAfter(code, "log.warning('a')");
  for (const more of ["\nn = 1", migration("v['h']")])
    expect(actor.upgrade(code + more)).toMatchObject(FINE);
  expect(actor.run("log.warning('b') or len(h.buffer)")).toBe("2");
});

test("a lock of the author keeps its fields", () => {
  const code = "import asyncio\nclass Gate(asyncio.Lock): uses = 0\ngate, made = Gate(), []";
  const actor = actorAfter(code, "gate.uses += 1; made.append(Gate()); made[0].uses = 2");
  expect(actor.upgrade(code + migration("[*v.values()]"))).toMatchObject(FINE);
  expect(actor.run("gate.uses, made[0].uses")).toBe("(1, 2)");
});

const IMPORTS =
  "import array, asyncio, datetime, decimal, functools, io, itertools, logging, random, threading, types";
const READS_ALL = migration("[*v.values()]");

test("subclasses of native classes keep their attributes", () => {
  const calls =
    `bytes(1) bytearray(1) complex(1) datetime.date(2020,1,1) datetime.timedelta(1) decimal.Decimal(1) random.Random(1)
    itertools.count() array.array('i') io.StringIO() threading.local() tuple([1]) frozenset([1]) functools.partial(print)`.split(
      /\s+/,
    );
  const classes = calls.map((call, i) => `class C${i}(${call.split("(")[0]!}): pass`);
  const values = calls.map((call, i) => call.replace(/^[^(]*/, `C${i}`));
  const first = values.slice(0, -3).map((value, i) => `"${i}": ${value}`);
  const code = `${IMPORTS}\n${classes.join("\n")}\nrows = {${first.join()}}`;
  const actor = actorAfter(
    code,
    `rows.update(enumerate([${values.join()}]))`,
    "for one in rows.values(): one.tags = ['a']",
  );
  for (const more of ["\nn = 1", READS_ALL]) expect(actor.upgrade(code + more).lost).toEqual([]);
  expect(actor.run("''.join(one.tags[0] for one in rows.values())")).toBe(`'${"a".repeat(25)}'`);
});

test("a thread-local object is merged like any other", () => {
  const [old, next] = versions(
    "import threading\nlocal = threading.local(); local.model = '«a|b»'",
  );
  const actor = actorAfter(old, "local.turns = [1]");
  expect(actor.upgrade(next)).toMatchObject(FINE);
  expect(actor.run("local.model, local.turns")).toBe("('b', [1])");
});

test("what the export omits is refused, also if a migration uses its variable", () => {
  const code = `${IMPORTS}
class Log(logging.Logger): pass
own, log, lock, module, call = Log("a"), logging.getLogger("b"), asyncio.Lock(), types.ModuleType("c"), functools.partial(print)`;
  const first = new PythonActor(code);
  for (const name of ["own", "log", "lock", "module", "call"]) {
    const actor = first.sibling();
    actor.run(`${name}.uses = 1`, "0");
    for (const more of ["\nn = 1", READS_ALL])
      expect(names(actor.upgrade(code + more))).toEqual([name]);
    expect(actor.upgrade(code + READS_ALL, { drop: [name] }).lost).toEqual([]);
  }
});

test("a log filter without a variable keeps its data", () => {
  const [old, next] = versions(`import logging
class «Once|Unique»(logging.Filter):
    def __init__(self): self.seen, self.limit = set(), «1|2»
    def filter(self, record): self.seen.add(record.msg)
logging.getLogger("ops").addFilter(«Once|Unique»())`);
  const actor = actorAfter(old, "logging.getLogger('ops').error('a')");
  expect(actor.upgrade(next, rename("Once", "Unique"))).toMatchObject(FINE);
  expect(actor.run("vars(logging.getLogger('ops').filters[0])")).toBe(
    "{'seen': {'a'}, 'limit': 2}",
  );
  expect(actor.upgrade("", { drop: ["Unique.attached"] }).lost).toEqual([]);
});

test("a migration reads the result of a running hash", () => {
  const [old, next] = versions("import hashlib\n«chain = hashlib.sha256()|head = ''»");
  const actor = actorAfter(old, "chain.update(b'a')");
  const digest = actor.run("chain.hexdigest()");
  expect(names(actor.upgrade(`${old}\nn = 1`))).toEqual(["chain"]);
  expect(actor.upgrade(next + migration("v['head'] = v.pop('chain').hexdigest()")).lost).toEqual(
    [],
  );
  expect(actor.run("head")).toBe(digest);
});

test("the caches of a network are no data", () => {
  const [old, next] = versions("import ipaddress\nNET = ipaddress.ip_network('10.0.0.0/«24|16»')");
  const actor = actorAfter(old, "NET.num_addresses");
  expect(actor.upgrade(next)).toMatchObject(FINE);
  expect(actor.run("NET.num_addresses")).toBe("65536");
});

test.for(["pathlib.Path(str(n))", "uuid.UUID(int=n)"])(
  "a dict is merged by keys such as %s",
  (key) => {
    const [old, next] = versions(
      `import pathlib, uuid\ndef key(n): return ${key}\nfiles = {key(1): "a", key(2): "«b|c»"«|, key(3): "d"»}`,
    );
    const actor = actorAfter(old, "files[key(1)] = 'x'; files[key(4)] = 'y'");
    expect(actor.upgrade(next)).toMatchObject(FINE);
    expect(actor.run("''.join(files.values())")).toBe("'xcdy'");
  },
);

test("a migration reads the name of a removed enum member", () => {
  const [old, next] = versions(
    "import enum\nclass Status(enum.Enum): NEW = 'n'«; OLD = 'o'|»\nrows = []",
  );
  const actor = actorAfter(old, "rows.extend(Status)");
  expect(
    actor.upgrade(next + migration("v['rows'] = [one.name for one in v['rows']]")).lost,
  ).toEqual([]);
  expect(actor.run("rows")).toBe("['NEW', 'OLD']");
});

test("a stored method follows its rename", () => {
  const [old, next] = versions("class Form:\n  def «step|ask»(self): return «1|2»\nform = Form()");
  const actor = actorAfter(old, "form.next = form.step");
  expect(actor.upgrade(next, rename("Form.step", "Form.ask")).lost).toEqual([]);
  expect(actor.run("form.next()")).toBe("2");
});
