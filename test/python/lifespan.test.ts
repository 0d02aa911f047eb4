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
      expect(actor.upgrade(code).lost).toEqual([]);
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
