/** State and references that are not in the plain contents of an object. An upgraded actor must act like one that was not upgraded. */
import { expect, test } from "vitest";
import { migration, names, versions } from "./edited-programs.ts";
import { actorAfter, PythonActor } from "./guest.ts";

const TOP = `import asyncio, builtins, contextvars, csv, hashlib, io, itertools, logging, re, threading, xml.etree.ElementTree as E
backends = [{"calls": 0}, {"calls": 0}]; turn = itertools.cycle(backends)
jobs = [1, 2]; cursor = iter(jobs); made = []
table = {}; put = table.__setitem__
feed = E.Element("feed"); title = E.SubElement(feed, "title")
text = io.StringIO(); writer = csv.writer(text)
log = logging.getLogger("ops"); log.addHandler(logging.StreamHandler(io.StringIO()))
seats, tokens = threading.BoundedSemaphore(2), asyncio.Semaphore(0)
trail = contextvars.ContextVar("trail", default=[]); context = contextvars.Context()
matches, shake = re.finditer(".", "ab"), hashlib.shake_128()
class Recorded:
    def __init__(self): self.values = []
    def __get__(self, door, cls): return self.values
    def __set__(self, door, value): self.values.append(value)
class Door:
    __registry__, events = {}, Recorded()
class Shared:
    state = {}
    def __init__(self): self.__dict__ = Shared.state`;
const EDITS = [`${TOP}\nn = 1`, TOP + migration("[*v.values()]")];

function after(change: string): PythonActor {
  const actor = new PythonActor(TOP, 512);
  actor.run(change, "0");
  return actor;
}

test.for([
  ["a new cycle", "backends[0]['calls'] += 1", "next(turn).update(calls=5) or backends"],
  [
    "a used cycle",
    "for _ in 'abc': next(turn)['calls'] += 1",
    "next(turn).update(calls=5) or backends",
  ],
  [
    "a list iterator",
    "jobs.append(3); [next(cursor) for _ in jobs]",
    "jobs.append(4) or [*cursor]",
  ],
  ["a slot method", "put('a', 1)", "put('b', 1) or table"],
  ["an XML child", "E.SubElement(feed, 'item')", "title.set('a', '1') or E.tostring(feed)"],
  ["an exception's argument", "made.append(ValueError(table))", "made[0].args[0] is table"],
  ["a writer's stream", "writer.writerow([1])", "writer.writerow([2]) and text.getvalue()"],
  ["a log's stream", "log.error('a')", "log.error('b') or log.handlers[0].stream.getvalue()"],
  ["a semaphore", "seats.acquire(); tokens.release()", "seats.release(), tokens.locked()"],
  ["a context variable's default", "trail.get().append(1)", "trail.get()"],
  [
    "a match",
    "made.extend([*re.finditer('(.)', 'ab'), re.fullmatch('(a|ab)', 'ab')])",
    "[one[1] for one in made]",
  ],
  ["a descriptor", "Door().events = 1", "Door().events"],
  ["a name with underscores", "Door.__registry__['a'] = 1", "Door.__registry__"],
  [
    "a shared __dict__",
    "made.append(Shared()); Shared().n = 1",
    "setattr(Shared(), 'n', 2) or made[0].n",
  ],
] as const)("an upgrade keeps %s", ([, change, view]) => {
  const actor = after(change);
  for (const code of EDITS) expect(actor.upgrade(code).lost).toEqual([]);
  expect(actor.run(view)).toBe(after(change).run(view));
});

test.for([
  ["builtins", "builtins.hits = 1"],
  ["context", "context.run(trail.set, 1)"],
  ["matches", "next(matches)"],
  ["shake", "shake.update(b'a')"],
] as const)("an upgrade refuses to reset %s", ([name, change]) => {
  for (const code of EDITS) expect(names(after(change).upgrade(code))).toEqual([name]);
});

test("an object with an assigned class is refused until it is kept", () => {
  const [old, next] = versions(`class Door:
    def __init__(self): self.label = "«a|b»"
    def open(self): self.__class__ = OpenDoor
class OpenDoor(Door): pass
door = Door()`);
  const actor = actorAfter(old, "door.open()");
  expect(names(actor.upgrade(next))).toEqual(["door"]);
  expect(actor.upgrade(next, { keep: ["door"] }).lost).toEqual([]);
  expect(actor.run("type(door).__name__, vars(door)")).toBe("('OpenDoor', {'label': 'a'})");
});

test("an edited semaphore lacks the permits that are taken", () => {
  const [old, next] = versions("import threading\nseats = threading.BoundedSemaphore(«2|9»)");
  const actor = actorAfter(old, "seats.acquire()");
  expect(actor.upgrade(next).lost).toEqual([]);
  expect(actor.run("seats._value")).toBe("8");
});

test.for([
  ["«calls(costs|costs(calls»(list))", "top()"],
  ["{'run': «calls(costs|costs(calls»(list))}", "top['run']()"],
  ["«|dict(id='z', n=0, next=»dict(id='a', n=0, next=None)«|)»", "top['n'] += 1"],
] as const)("a new outer wrapper does not get the data of the inner one: %s", ([value, change]) => {
  const wrapper = (name: string, step: number) =>
    `def ${name}(inner):\n  n = [0]\n  def run(): n[0] += ${step}; inner()\n  return run\n`;
  const [old, next] = versions(`${wrapper("calls", 1)}${wrapper("costs", 9)}top = ${value}`);
  expect(names(actorAfter(old, change).upgrade(next))).toEqual(["top"]);
});

test("a migration converts an iterator that the check can't read", () => {
  const actor = actorAfter("rows = {}", "rows[0] = zip([1], [2])");
  expect(actor.upgrade(`rows = {}${migration("v['rows'][0] = [*v['rows'][0]]")}`).lost).toEqual([]);
  expect(actor.run("rows")).toBe("{0: [(1, 2)]}");
});

test("recording the top level runs no descriptor, and accepts any log handler", () => {
  const actor = new PythonActor(`import logging
calls = []
class Field:
    def __init__(self, read): self.read = read
    def __get__(self, one, cls): calls.append(1)
    def __set__(self, one, value): pass
class Sink:
    @Field
    def size(self): pass
logging.getLogger("ops").addHandler(Sink())`);
  expect(actor.run("calls")).toBe("[]");
});

test("a migration replaces an advanced generator", () => {
  const [old, next] = versions(
    "import itertools\nids = «(n for n in itertools.count())|itertools.count()»",
  );
  const actor = actorAfter(old, "next(ids)");
  expect(actor.upgrade(next + migration("v['ids'] = itertools.count(1)")).lost).toEqual([]);
  expect(actor.run("next(ids)")).toBe("1");
});

test("a task of the top level runs again only if its variable is dropped", () => {
  const code =
    "import asyncio\nrows = []\nasync def seed(): rows.append(1)\nasyncio.ensure_future(seed())";
  const actor = actorAfter(code, "rows.append(2)");
  for (const more of ["\na = 1", "\nb = 1"]) expect(actor.upgrade(code + more).lost).toEqual([]);
  expect(actor.run("rows")).toBe("[1, 2]");
  expect(actor.upgrade(code, { drop: ["rows"] }).lost).toEqual([]);
  expect(actor.run("rows")).toBe("[1]");
});

test.for([
  ["reset()", "pass", ["rows"]],
  ["for _ in range(2): await asyncio.sleep(0)\n    rows = []", "pass", ["rows"]],
  ["reset()", "reset()", []],
  ["pass", "rows = []", []],
] as const)("a worker that begins with %j and repeats %j loses %j", ([setUp, work, lost]) => {
  const code = `import asyncio
rows = []
def reset():
    global rows; rows = []
async def worker():
    global rows
    ${setUp}
    while True:
        await asyncio.Future()
        ${work}
asyncio.ensure_future(worker())`;
  const actor = actorAfter(code, "0");
  actor.run("rows.append(1)");
  expect(actor.upgrade(code).lost.map(({ name }) => name)).toEqual(lost);
});

test.for([
  ["import sys\ndef go(): sys.visits = [1]", "sys.visits", "[1]"],
  ["import os\nos.visits = 0\ndef go(): os.visits += 1", "os.visits", "1"],
  [
    "import io, sys\ndef go(): out = sys.stdout; sys.stdout = io.StringIO(); sys.stdout = out",
    "0",
    "0",
  ],
  [
    "class A: pass\na = A(); a.n = 1; rows = []\ndef go(): rows.append(vars(a))",
    "rows[0] is vars(a)",
    "True",
  ],
])("two upgrades keep the writes of %j", ([code, view, value]) => {
  const actor = actorAfter(code!, "go()");
  for (let round = 0; round < 2; round++) expect(actor.upgrade(code!).lost).toEqual([]);
  expect(actor.run(view!)).toBe(value);
});

test("an operator that a handler has replaced is refused", () => {
  const code = "class A:\n  def __len__(self): return 0\ndef go(n): A.__len__ = lambda self: n";
  expect(actorAfter(code, "go(3)").upgrade(code).lost).toMatchObject([
    { name: expect.stringMatching(/^A/) },
  ]);
});
