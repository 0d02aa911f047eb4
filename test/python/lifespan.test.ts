/** The startup of a web application runs again after an upgrade. */
import { expect, test } from "vitest";
import { migration, names, versions } from "./edited-programs.ts";
import { PythonActor, rename } from "./guest.ts";

const [OLD, NEXT] = versions(`import asyncio
rows, count, model, tables, service, view = None, None, None, {}, None, None
class Service:
    def __init__(self, rows): self.rows = rows
async def app(scope, receive, send):
    global rows, count, model, service, view
    if scope["type"] == "http":
        scope["state"]["paths"].append(scope["path"])
        body = repr(scope["state"]["paths"]).encode()
        tables["paths"] = body
        await send({"type": "http.response.start", "status": 200})
        return await send({"type": "http.response.body", "body": body})
    await receive()
    rows, count, model, tables["users"] = [], 0, "«a|b»", {}
    await asyncio.sleep(0)
    rows.append("seed")
    service = Service(rows)«|; view = Service(tables["users"]); view.more = rows»
    scope["state"].update(paths=[], ids=(n for n in ()))
    await send({"type": "lifespan.startup.complete"})
    await receive()`);

function request(actor: PythonActor, path: string): void {
  actor.solo.deliver({
    sender: "client",
    content: "",
    headers: { "http-method": "GET", "http-path": path },
  });
}

function used(commit?: string): PythonActor {
  const actor = new PythonActor(OLD, 320, commit);
  request(actor, "/a");
  actor.run("global count; count += 1; rows.append(1); tables['users']['ann'] = 1", "0");
  return actor;
}

test.for([undefined, "34f44d5d"])(
  "a startup replaces settings, but no data, from the runtime %s",
  (commit) => {
    const actor = used(commit);
    for (const code of [NEXT, `${NEXT}\nn = 1`]) {
      const drop = commit && code === NEXT ? ["lifespan_state.paths"] : [];
      expect(actor.upgrade(code, { drop }).lost).toEqual([]);
      request(actor, "/b");
      expect(actor.run("rows, count, model, tables['users'], service.rows is rows")).toBe(
        "(['seed', 1], 1, 'b', {'ann': 1}, True)",
      );
      expect(actor.run("view.rows is tables['users'] and view.more is rows")).toBe("True");
    }
  },
);

test("the state of a lifespan is kept, also by an actor that sleeps through a version", () => {
  const actor = used();
  for (const code of [`${OLD}\nn = 1`, NEXT]) expect(actor.upgrade(code).lost).toEqual([]);
  request(actor, "/b");
  expect(actor.run("tables['paths']")).toBe(`b"['/a', '/b']"`);
});

test.for([
  ["[]", ["lifespan_state.paths"]],
  ["rows", []],
] as const)(
  "the state that the first release has yielded is refused unless a variable has it: %s",
  ([paths, lost]) => {
    const code = (text: string) => text.replace("paths=[]", `paths=${paths}, empty={}, name="a"`);
    const actor = new PythonActor(code(OLD), 320, "34f44d5d");
    request(actor, "/a");
    expect(actor.upgrade(code(NEXT)).lost.map(({ name }) => name)).toEqual(lost);
  },
);

test("a dropped variable takes the value of the startup", () => {
  const actor = used();
  expect(actor.upgrade(NEXT, { drop: ["count"] }).lost).toEqual([]);
  request(actor, "/b");
  expect(actor.run("count")).toBe("0");
});

test("a startup keeps a renamed counter, a deletion, and what was written since the upgrade", () => {
  const actor = new PythonActor(OLD);
  request(actor, "/a");
  actor.run("global count; count = -1; del tables['users']", "0");
  expect(actor.upgrade(OLD.replaceAll("count", "total"), rename("count", "total")).lost).toEqual(
    [],
  );
  actor.run("rows.append(1)");
  request(actor, "/b");
  expect(actor.run("total, 'users' in tables, rows")).toBe("(-1, False, ['seed', 1])");
});

test("a startup that waits often keeps a nested slot beside a large table and an alias", () => {
  const code = `users, alias, deep = {}, None, {"x": {}}\n${OLD}`.replace(
    "await asyncio.sleep(0)",
    "deep['x']['rows'] = []\n    for _ in range(100): await asyncio.sleep(0)",
  );
  const actor = new PythonActor(code);
  request(actor, "/a");
  actor.run(
    "global alias; alias = deep['x']; alias['rows'].append(1)",
    "users.update({n: dict.fromkeys('abcdefghij') for n in range(900)})",
  );
  expect(actor.upgrade(code).lost).toEqual([]);
  request(actor, "/b");
  expect(actor.run("deep")).toBe("{'x': {'rows': [1]}}");
});

/** The runtime knows an application by its class. */
const starlette = (startup: string, more = "") =>
  versions(`from starlette.applications import Starlette
class Box:
    def __init__(self, rows): self.rows = rows
table = {}
def start(state): ${startup}
app = Starlette(start)${more}`).map((code) => ({
    "agent.py": code,
    "starlette/__init__.py": "",
    "starlette/applications.py": `class State:
    def __init__(self): vars(self)["_state"] = {}
    def __setattr__(self, name, value): self._state[name] = value
    def __getattr__(self, name): return self._state[name]
class Starlette:
    def __init__(self, start): self.start, self.state = start, State()
    async def __call__(self, scope, receive, send):
        if scope["type"] == "lifespan": return self.start(scope["state"])
        scope["state"].get("paths", []).append(1)
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body"})`,
  }));

function restarted(programs: Record<string, string>[], change: string, drop: string[] = []) {
  const actor = new PythonActor(programs[0]!);
  request(actor, "/a");
  actor.run(change, "0");
  const lost = names(actor.upgrade(programs[1]!, { drop }));
  request(actor, "/b");
  return { actor, lost };
}

test.for([
  ["table[1] = 'admin'«|; table[2] = 'bot'»", "table[2] = 'ann'", "table[2]", "'ann'"],
  [
    "app.state.plans = [{'n': 1}, {'n': 9}]; app.state.plan = app.state.plans[0]",
    "app.state.plan = app.state.plans[1]",
    "app.state.plans[0], app.state.plan",
    "({'n': 1}, {'n': 9})",
  ],
  [
    "app.state.plan = table",
    "app.state.plan = {'n': 9}",
    "table, app.state.plan",
    "({}, {'n': 9})",
  ],
  [
    "«pass|table.setdefault('shop', {})['orders'] = []»",
    "table['shop'] = {'orders': [1]}",
    "table['shop']['orders']",
    "[1]",
  ],
  [
    "app.state.rows = [{'id': 1}, {'id': 2}]«|; table[1] = app.state.rows[0]»",
    "app.state.rows.pop(0)",
    "table[1]",
    "{'id': 1}",
  ],
  [
    "app.state.a = Box([])«|; table[0] = app.state.a.rows»",
    "app.state.a.rows.append(1)",
    "table[0]",
    "[1]",
  ],
  ["table.update(dict.fromkeys(range(20000), 9))", "table[9999] = 1", "table[9999]", "1"],
  [
    "app.state.a = Box([])«|; app.state.b = Box(app.state.a.rows)»",
    "app.state.a.rows.append(1)",
    "app.state.b.rows",
    "[1]",
  ],
] as const)("data stays after the startup %s", ([startup, change, view, kept]) => {
  const { actor, lost } = restarted(starlette(startup), change);
  expect([lost, actor.run(view)]).toEqual([[], kept]);
});

test.for([
  ["state['«paths|visits»'] = []", "0", "lifespan_state.paths"],
  ["app.state.rows = «[]|Box([])»", "app.state.rows.append(1)", "app.state.rows"],
] as const)("the startup %s is refused", ([startup, change, name]) => {
  expect(restarted(starlette(startup), change).lost).toEqual([name]);
});

test("a migration and a drop reach the parts of app.state", () => {
  const startup = "app.state.rows = []; app.state.box = Box(app.state.rows)";
  for (const [more, drop, rows] of [
    [`«|${migration("v['app.state.rows'][0] = 2")}»`, [], "[2]"],
    ["", ["app.state.box"], "[1]"],
  ] as const) {
    const { actor, lost } = restarted(starlette(startup, more), "app.state.rows.append(1)", [
      ...drop,
    ]);
    expect([lost, actor.run("app.state.box.rows")]).toEqual([[], rows]);
  }
});

test("a setting takes an edit although the old startup assigned its initial value", () => {
  const { actor } = restarted(starlette("table['model'] = '«a|b»'", "\ntable['model'] = 'a'"), "0");
  expect(actor.run("table")).toBe("{'model': 'b'}");
});

/** The startup is the body of an async function, with ⏎ for line breaks. */
const plain = (top: string, startup: string) =>
  versions(`import asyncio, enum, uuid
${top.replaceAll("⏎", "\n")}
async def app(scope, receive, send):
    global x
    if scope["type"] == "http":
        await send({"type": "http.response.start", "status": 200})
        return await send({"type": "http.response.body"})
    ${startup.replaceAll("⏎", "\n    ")}`);

// The top level, the startup, a handler's change, a view, and its value after each of two upgrades.
const STARTUPS = `
x = None ¦ x = «False|True» ¦ x = False ¦ x ¦ False
x = None ¦ x = {'dark': «False|True»} ¦ x['dark'] = False ¦ x ¦ {'dark': False}
x = None ¦ x = {'dark': «False|True»} ¦ x['dark'] ¦ x ¦ {'dark': True}
x = 5 ¦ «pass|x = 9» ¦ x = 5 ¦ x ¦ 5
x = 5 ¦ x = «5|9» ¦ 0 ¦ x ¦ 9
x = None ¦ «pass|x = 'admin'» ¦ x = 'ann' ¦ x ¦ 'ann'
pass ¦ «pass|x = 'admin'» ¦ x = 'ann' ¦ x ¦ 'ann'
x = {}⏎async def load(k): x[k] = [] ¦ await asyncio.gather(load('a'), load('b')) ¦ x['a'].append(1) ¦ x ¦ {'a': [1], 'b': []}
x = {}⏎async def load(k): x[k] = [] ¦ await asyncio.create_task(load('a')) ¦ x['a'].append(1) ¦ x ¦ {'a': [1]}
x = [] ¦ x.extend(k for k in 'ab«|c»' if k not in x) ¦ x.append(1) ¦ x ¦ ['a', 'b', 1, 'c']
x = {} ¦ x[1] = {'n': «1|2»}«|; x[2] = {}» ¦ x[3] = {} ¦ x ¦ {1: {'n': 2}, 3: {}, 2: {}}
x = {} ¦ x[0, 0] = 'free' ¦ x[0, 0] = 'ann' ¦ x ¦ {(0, 0): 'ann'}
x = set() ¦ x.update('ab«|c»') ¦ x.remove('a') ¦ sorted(x) ¦ ['b', 'c']
x = {}; y = [] ¦ for t in x, y: t.clear()⏎x['a'] = 1 ¦ x['b'] = 2; y.append(3) ¦ x, y ¦ ({'a': 1, 'b': 2}, [3])
x = [] ¦ x.clear(); x.append(«1|2») ¦ 0 ¦ x ¦ [2]
x = [] ¦ x[:] = ['a'] ¦ x.append(1) ¦ x ¦ ['a', 1]
x = [] ¦ x[:] = ['«a|b»'] ¦ 0 ¦ x ¦ ['b']
x = [] ¦ x[:] = [n for n in x if n > 1] ¦ x.extend([1, 2]) ¦ x ¦ [2]
x = []; y = [] ¦ y.extend(x); x.clear() ¦ x.append(1); y.append(1) ¦ x, y ¦ ([], [1, 1])
x = [{'id': 1}]⏎def sell(): x[0]['stock'] -= 1 ¦ for r in x: r['stock'] = 9; r['tag'] = '«a|b»' ¦ sell() ¦ x ¦ [{'id': 1, 'stock': 8, 'tag': 'b'}]
x = {} ¦ for r in x.values(): r['online'] = False ¦ x['ann'] = {'online': True} ¦ x ¦ {'ann': {'online': False}}
x = {} ¦ x['n'] = 0⏎for _ in range(3000): await asyncio.sleep(0) ¦ x.update(dict.fromkeys(range(20000)), n=1) ¦ x['n'] ¦ 1
x = None; y = []⏎async def work():⏎    while not y: y.append(len(x)); await asyncio.Future() ¦ x = []; y and y.pop(); asyncio.create_task(work()); await asyncio.sleep(0); x.append('a') ¦ x.append(1) ¦ x, y ¦ (['a', 1], [2])
x = asyncio.Semaphore(1) ¦ await send({'type': 'lifespan.startup.complete'}); await asyncio.Future() ¦ x.release() ¦ x._value ¦ 2
x = {} ¦ for k in [1«|, 2»]: x.setdefault(k, {'n': k}) ¦ 0 ¦ [*x] ¦ [1, 2]
x = {}; y = {} ¦ k = uuid.uuid4(); x[k] = {}; y['admin'] = k ¦ x[1] = {} ¦ y['admin'] in x ¦ True
class M(enum.Enum): A = 1⏎x = {} ¦ x[M.A] = '«a|b»' ¦ 0 ¦ x[M.A] ¦ 'b'
x = []; y = []⏎def reset(): del x[:] ¦ while x: y.append(x.pop()) ¦ x.append(1) ¦ x, y ¦ ([], [1])
x = []; y = []⏎def reset(): x.clear() ¦ y.extend(x); reset() ¦ x.append(1) ¦ x, y ¦ ([], [1])
x = None⏎async def work():⏎    while True: await asyncio.Future() ¦ x = [{'n': 0}]; asyncio.create_task(work()); await asyncio.sleep(0); x[0]['n'] = 9 ¦ x[0]['n'] = 3 ¦ x ¦ [{'n': 3}]
x = {}⏎async def load(k): x[k] = [] ¦ a, b = map(asyncio.create_task, map(load, 'ab')); await a; await b ¦ x['b'].append(1) ¦ x['b'] ¦ [1]
x = [{'id': 1}]⏎def sell(): x[0]['sold'] = x[0]['price'] ¦ for r in x: r['price'] = «5|7» ¦ 0 ¦ x[0]['price'] ¦ 7
x = None; y = {} ¦ y.clear(); y['rows'] = []«|; x = [y['rows']]» ¦ y['rows'].append(1) ¦ x, x[0] is y['rows'] ¦ ([[1]], True)
x = {} ¦ x['a'] = 1 ¦ x.clear() ¦ x ¦ {}
x = []; n = 0⏎def add():⏎    global n; n += 1; x.append(n) ¦ add() ¦ add() ¦ x[-1] == n ¦ True
x = {}⏎async def work():⏎    for _ in range(50): await asyncio.sleep(0) ¦ x['t'] = [{'a': i} for i in range(3000)]; asyncio.create_task(work()); await work() ¦ x['t'].pop() ¦ len(x['t']) ¦ 2999
import collections; x = collections.UserDict() ¦ x.clear() ¦ x['a'] = 1 ¦ x ¦ {'a': 1}
class S:⏎    def clear(self): self.rows.clear()⏎x = S(); x.rows = [] ¦ x.clear(); x.model = '«a|b»' ¦ x.rows.append(1) ¦ x.rows, x.model ¦ ([1], 'b')
x = [] ¦ print(len(x)); x.clear() ¦ x.append(1) ¦ x ¦ [1]
import os ¦ os.environ.update(A='«a|b»', B='b') ¦ os.environ['B'] = 'ann' ¦ os.environ['A'], os.environ['B'] ¦ ('b', 'ann')
x = []⏎def reset(x): x.clear() ¦ y = x; print('x'); reset(x) ¦ x.append(1) ¦ x ¦ [1]
x = [] ¦ if len(x) > 1: x.clear() ¦ x += [1, 2] ¦ x ¦ []
x = {}; y = []⏎async def resume(k): y.append(k); x[k] = 0 ¦ [asyncio.create_task(resume(k)) for k in x if x[k]]; await asyncio.sleep(0) ¦ x['a'] = 1 ¦ x, y ¦ ({'a': 0}, ['a'])
x = None; y = []⏎async def work():⏎    while x: y.append(x.pop()); await asyncio.sleep(0) ¦ x = []; asyncio.create_task(work())⏎for _ in range(30): await asyncio.sleep(0) ¦ x += range(8) ¦ x, len(y) ¦ ([], 8)
x = {'n': 0}; y = []⏎def add(): x['n'] += 1; y.append({'id': f"T-{x['n']}"}) ¦ add() ¦ add() ¦ len(y) == x['n'] ¦ True
x = {}; n = 0⏎def put(k, v):⏎    global n; n += v; x[k] = v ¦ put('a', 100) ¦ put('b', 5) ¦ n ¦ 105
x = set() ¦ x.update((r, 0) for r in range(«2|3»)) ¦ x.remove((1, 0)) ¦ sorted(x) ¦ [(0, 0), (2, 0)]
import os ¦ «pass|os.environ['B'] = 'b'» ¦ os.environ['B'] = 'ann' ¦ os.environ['B'] ¦ 'ann'
x = [{'id': 1}]⏎def sell(): x[0] |= {'stock': 1} ¦ for r in x: r['stock'] = 9 ¦ sell() ¦ x[0]['stock'] ¦ 1
x = {(0,): 0} ¦ x[1,] = '«a|b»' ¦ 0 ¦ x[1,] ¦ 'b'
x = [] ¦ if x and len(x) > 0: x.clear() ¦ x.append(1) ¦ x ¦ [1]
class S(dict):⏎    def clear(self): dict.clear(self)⏎x = S() ¦ x.clear() ¦ x['a'] = 1 ¦ x ¦ {'a': 1}
x = {}⏎async def load(db): db['a'] = [] ¦ t = asyncio.create_task(load(x)); await asyncio.sleep(0); await t ¦ x['a'].append(1) ¦ x ¦ {'a': [1]}
x = {}; y = {0: 0} ¦ for k in [*x]: y[k] = x.pop(k) ¦ x[1,] = y[2] = 7 ¦ x.setdefault((1,), y.pop((1,))) ¦ 7
x = []; y = []; n = 0⏎def add(to):⏎    global n; n += 1; to.insert(0, (f'A-27-{n:04}',)) ¦ add(x); add(y) ¦ add(x) ¦ len(x + y) == n ¦ True
x = None; y = [] ¦ x = 10; y.extend({'id': n} for n in range(20)) ¦ x = 7 ¦ x ¦ 7
S = __import__('collections').namedtuple('S', 'n'); x = set(); y = [] ¦ y and y.pop(); x.update(map(S, (1, 2))) ¦ x.remove(S(1)); y.append(5) ¦ x ¦ {S(n=2)}
class J:⏎    def __init__(self, n): self.n = n⏎    async def run(self): x['n'] += self.n⏎x = {'n': 0}; y = [] ¦ y and asyncio.create_task(J(y.pop()).run()); await asyncio.sleep(0) ¦ x['n'] = 5; y.append(1) ¦ x ¦ {'n': 6}
x = {}; y = {}; c = {'x': 0, 'y': 0}⏎def add(k, t): c[k] += 1; t[f'{k}:{c[k]}'] = 0 ¦ add('x', x); add('y', y) ¦ add('x', x); add('y', y); add('y', y) ¦ c == {'x': len(x), 'y': len(y)} ¦ True
x = set(); y = {}; z = [] ¦ z or x.update([(1, 2), (3, 4)])⏎for u in [*y]: x.add(y.pop(u)) ¦ z.append(1); y['ann'] = x.pop() ¦ len(x) ¦ 2
x = set(); y = []; z = [] ¦ z or x.add((1, 2))⏎while y: x.add((*y.pop().values(),)) ¦ z.append(1); y.append(dict(zip('rc', x.pop()))) ¦ x ¦ {(1, 2)}
class L:⏎    async def run(self): x['n'] = 9⏎x = {} ¦ asyncio.create_task(L().run()); await asyncio.sleep(0) ¦ x['n'] = 5 ¦ x ¦ {'n': 5}
x = bytearray(2) ¦ x[:] = bytes(2) ¦ x[0] = 3 ¦ [*x] ¦ [3, 0]
x = bytearray(2) ¦ x[:] = b'«a|b»' ¦ 0 ¦ x.decode() ¦ 'b'
x = {'log': bytearray()} ¦ x['log'].clear() ¦ x['log'].append(3) ¦ [*x['log']] ¦ [3]
x = set(); y = [] ¦ y and y.pop(); x.update([(1, 1), (2, 1), (3, 3)]) ¦ x -= {(1, 1), (2, 1)}; y.append({'r': 1, 'c': 2}) ¦ x ¦ {(3, 3)}
x = None; y = [] ¦ x = 10; y.append({'version': '1.9'}) ¦ x = 9 ¦ x ¦ 9
class S: pass⏎x = S(); x.db = {}⏎async def load(db): db['n'] = 9 ¦ asyncio.create_task(load(x.db)); await asyncio.sleep(0) ¦ x.db['n'] = 5 ¦ x.db ¦ {'n': 5}
x = 0 ¦ scope['state']['jobs'] = [{'ids': (n for n in ())}] ¦ x = 1 ¦ x ¦ 1`;

test.for(STARTUPS.trim().split("\n"))("a startup and data: %s", (row) => {
  const [top, startup, change, view, value] = row.split(" ¦ ");
  const [old, next] = plain(top!, startup!);
  const actor = new PythonActor(old);
  request(actor, "/a");
  actor.run(`global x; ${change!}`, "0");
  for (let round = 0; round < 2; round++) {
    expect(actor.upgrade(next).lost).toEqual([]);
    request(actor, "/b");
    expect(actor.run(view!)).toBe(value);
  }
});

test("after an earlier release, a plain value is data if another function assigns it", () => {
  const [old, next] = plain(
    "x = None; y = {}⏎def sell():⏎    global x; x -= 1",
    "x = 10; y['admin_id'] = «7|3»",
  );
  const actor = new PythonActor(old, 320, "34f44d5d");
  request(actor, "/a");
  actor.run("sell()");
  expect(actor.upgrade(next).lost).toEqual([]);
  request(actor, "/b");
  expect(actor.run("x, y")).toBe("(9, {'admin_id': 3})");
});

test("a deployment names a list that the startup will extend again", () => {
  const [code] = plain("x = []", "x.append('seed')");
  const actor = new PythonActor(code);
  request(actor, "/a");
  expect(actor.upgrade(code).notes).toMatchObject([{ name: "x" }]);
});

test.for(["x['a'] = 5", "x.clear(); x['a'] = 5"])(
  "the dict of a package keeps its data after %s",
  (startup) => {
    const code = {
      "agent.py": plain("import lib; x = lib.Sorted()", startup)[0],
      "lib.py": `class Sorted(dict):
    def __init__(self): self.order = []
    def __setitem__(self, key, value): super().__setitem__(key, value); self.order[:] = sorted(self)
    def clear(self): super().clear(); self.order.clear()`,
    };
    const { actor, lost } = restarted([code, code], "x['a'] = 3; x['b'] = 1");
    expect([lost, actor.run("x, x.order")]).toEqual([[], "({'a': 3, 'b': 1}, ['a', 'b'])"]);
  },
);
