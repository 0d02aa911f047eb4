/** Ids that the top level of a Python agent takes from a counter or from positions. */
import { expect, test } from "vitest";
import { FINE } from "./edited-programs.ts";
import { actorAfter, rename } from "./guest.ts";

test("a new first row is refused if handlers have taken its id from a counter", () => {
  const version = (titles: string) => `
import dataclasses
last, state, replaced, pages = -1, {"next": 1}, {"n": 0}, {}
@dataclasses.dataclass
class Row:
    key: str
    title: str
def counter():
    n = 0
    def take():
        nonlocal n
        n += 1
        return n
    return take
take = counter()
def make(title):
    global last, replaced
    last += 1
    state["next"] += 1
    replaced = {"n": replaced["n"] + 1}
    pages[take()] = title
    return {"id": last, "title": title}, Row(f"row-{state['next'] - 1}", title)
first, own = [make(title) for title in [${titles}]], []`;
  const actor = actorAfter(version("'home'"), "own.append(make('own'))");
  const [next, keep] = [version("'home', 'help'"), ["last", "replaced", "state", "take.n"]];
  const refused = actor.upgrade(next).lost.filter(({ detail }) => detail?.includes("a counter"));
  expect(refused.map(({ name }) => name).toSorted()).toEqual(keep);
  expect(actor.upgrade(next, { keep }).lost).toEqual([]);
});

test("a migration moves the ids of handlers out of the way", () => {
  const version = (rows: string) => `first, own = [${rows}], []\nnext_id = len(first)`;
  const actor = actorAfter(
    version("{'id': 0}"),
    "global next_id; own.append({'id': next_id}); next_id += 1",
  );
  const next = version("{'id': 0}, {'id': 1}");
  expect(actor.upgrade(next).lost).toMatchObject([{ name: "next_id", reason: "value" }]);
  const migration = `
def move(variables):
    variables["next_id"] += 1
    variables["own"][0]["id"] += 1
migrations = [move]`;
  expect(actor.upgrade(next + migration)).toMatchObject(FINE);
  expect(actor.run("first + own, next_id")).toBe("([{'id': 0}, {'id': 1}, {'id': 2}], 3)");
});

test("an edit that gives no id twice, and passes none, is accepted", () => {
  const actor = actorAfter(
    `up, down, idle = 1, 200, 200
rows = [{"id": 1, "title": "tea"}, {"id": "model-4", "title": "smart"}, {"id": "model-3", "title": "fast"}]`,
    "global up, down; up += 1; down -= 1",
  );
  const next = `up, down, idle = 100, 201, 201
rows = [{"id": 200, "title": "jam"}, {"id": 1, "title": "green tea"}, {"id": "model-5", "title": "smart"}, {"id": "model-4", "title": "fast"}]`;
  expect(actor.upgrade(next)).toMatchObject(FINE);
  expect(actor.run("up, down, idle")).toBe("(2, 199, 201)");
});

test.each([
  ["[{'id': at, 'title': one} for at, one in enumerate(TITLES)]", "items[cart[0]]['title']"],
  ["tuple(Item(*one) for one in enumerate(TITLES))", "items[cart[0]].title"],
  ["dict(enumerate(TITLES))", "items[cart[0]]"],
  ["{str(at): one for at, one in enumerate(TITLES)}", "items[str(cart[0])]"],
  ["{at: {'id': at, 'title': one} for at, one in enumerate(TITLES)}", "items[cart[0]]['title']"],
])("an edit that passes an id to another row is refused: %s", (table, shown) => {
  const version = (titles: string) => `
import collections
Item = collections.namedtuple("Item", "id title")
cart, items = [], ${table.replace("TITLES", `[${titles}]`)}`;
  const [old, next] = [version("'tea', 'rye'"), version("'jam', 'tea', 'rye'")];
  const kept = actorAfter(old, "cart.append(0)");
  const [followed, migrated, empty] = [kept.sibling(), kept.sibling(), kept.sibling()];
  for (const one of [followed, migrated]) one.run("cart.append(0)");
  expect(kept.upgrade(next).lost).toMatchObject([{ name: "items", reason: "changed" }]);
  const migration = "\ndef move(variables): variables['cart'][0] += 1\nmigrations = [move]";
  const reports = [
    kept.upgrade(next, { keep: ["items"] }),
    kept.upgrade(old, { isRollback: true, keep: ["items"] }),
    followed.upgrade(next, { drop: ["items"] }),
    migrated.upgrade(next + migration),
    empty.upgrade(next),
  ];
  expect(reports.flatMap(({ lost }) => lost)).toEqual([]);
  expect([kept, followed, migrated].map((one) => one.run(shown))).toEqual([
    "'tea'",
    "'jam'",
    "'tea'",
  ]);
});

test("a table with another name needs its rename before it can be kept", () => {
  const actor = actorAfter("cart, items = [], dict(enumerate('bc'))", "cart.append(0)");
  const next = "cart, goods = [], dict(enumerate('abc'))";
  expect(actor.upgrade(next, { keep: ["items"] }).lost).toMatchObject([{ reason: "gone" }]);
  expect(actor.upgrade(next, { ...rename("items", "goods"), keep: ["goods"] }).lost).toEqual([]);
  expect(actor.run("goods[cart[0]]")).toBe("'b'");
});

test("a large table fits the default memory, and a shift in it is seen", () => {
  const version = (first: number) =>
    `log, rows = [], [{"id": f"r{at}", "title": f"t{n}"} for at, n in enumerate(range(${String(first)}, 20000))]`;
  const actor = actorAfter(version(0), "log.append('r7')");
  expect(actor.upgrade(version(0))).toMatchObject(FINE);
  expect(actor.upgrade(version(1)).lost).toMatchObject([{ name: "rows", reason: "changed" }]);
});

test("the search for ids runs no code of the author, and takes odd values", () => {
  const program = `
class Point:
    def __init__(self, x): self.x = x
    def __eq__(self, other): return self.x == other.x
    def __hash__(self): return self.x
class Row(list): _fields = None
log, odd = [], [{1: {Point(0): "wall"}}, Row([1]), {"key": 1 << 16384, 1 << 16384: "", "id": "a²"}]`;
  expect(actorAfter(program, "log.append(1)").upgrade(program)).toMatchObject(FINE);
});

test("a row is recognised by its first strings, and only if no other row has them", () => {
  const version = (titles: string, same = "aba") =>
    `tasks, same = {1: {"state": "todo"}, 2: {"state": "doing"}}, dict(enumerate("${same}"))
items = {at: {"title": one, "state": "new"} for at, one in enumerate([${titles}])}`;
  const actor = actorAfter(
    version("'tea'", "aa"),
    "tasks[1]['state'], tasks[2]['state'], items[0]['state'] = 'doing', 'done', 'sold'",
  );
  expect(actor.upgrade(version("'tea'"))).toMatchObject(FINE);
  expect(actor.upgrade(version("'jam', 'tea'")).lost).toMatchObject([{ name: "items" }]);
});
