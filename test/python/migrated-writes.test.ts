/** A handler's write stays written when a migration moves or converts it to the new first value. */
import { expect, test } from "vitest";
import { actorAfter, PythonActor } from "./guest.ts";

const PROMPT = "You are a patient assistant of a small bookshop.";
const SHARE = "p = {'share': «False|True»}";
const SYSTEM = "p = [{'role': 'system', 'content': 'a'}]";
const PIN = "v['p'] = [{**row, 'pinned': False} for row in v['p']]";
const PINNED = "p = [{'role': 'system', 'content': «'a'|'b'», 'pinned': False}]";
const PLANS = "FREE, PRO = {'id': 'free'}, {'id': 'pro'}";
const move = (value: string) => `old = v.pop('old'); v['p'] = {'share': ${value}}`;
const dataclass = (share: string, n: string) =>
  `import dataclasses\n@dataclasses.dataclass\nclass P:\n  share: bool = ${share}\n  n: int = ${n}\np = P()`;
const model = (share: string, n: string) =>
  `import pydantic\nclass P(pydantic.BaseModel):\n  share: bool = ${share}\n  n: int = ${n}\np = P()`;

/** `«a|b»` in `top` is `a` in the version with the migration, and `b` in the last one. `data` is `p` then. */
type Case = [
  name: string,
  old: string,
  write: string,
  migration: string,
  top: string,
  data: string,
];

function check([, old, write, migration, top, data]: Case): void {
  const version = (side: string) =>
    `${top.replaceAll(/«(.*?)\|(.*?)»/g, side)}\ndef one(v): ${migration}\nmigrations = [one]`;
  const actor = new PythonActor(old, old.includes("pydantic") ? 512 : undefined);
  actor.run(`global p, old; ${write}`, "0");
  expect(actor.upgrade(version("$1")).lost).toEqual([]);
  // The last version comes directly, and after a further upgrade and its rollback.
  const direct = actor.sibling();
  direct.solo["instance"].restore(actor.solo.image());
  expect(actor.upgrade(`${version("$1")}\nadded = 1`).lost).toEqual([]);
  expect(actor.upgrade(version("$1"), { isRollback: true }).lost).toEqual([]);
  for (const one of [direct, actor]) {
    // A refusal keeps the data too.
    if (one.upgrade(version("$2")).lost.length > 0) expect(top).toMatch(/^p = \[/);
    expect(one.run("p")).toBe(data);
  }
}

// prettier-ignore
test.for<Case>([
  ["moved", "old = False", "old = False", move("old"), SHARE, "{'share': False}"],
  ["converted", "old = 'on'", "old = 'off'", move("old == 'on'"), SHARE, "{'share': False}"],
  ["converted in place", "p = 'on'", "p = 'off'", "v['p'] = v['p'] == 'on'", "p = «False|True»", "False"],
  ["converted to the old first value", "p = 1", "p = 100", "v['p'] //= 100", "p = «1|2»", "1"],
  ["converted from a deletion", "old = {'share'}", "old.clear()", move("'share' in old"), SHARE, "{'share': False}"],
  ["moved to a variable", "old = {'limit': 5}", "old['limit'] = 7", "v['p'] = v.pop('old')['limit']", "p = «7|9»", "7"],
  ["moved to an unwritten place", "old, p = 5, 6", "old = 7", "v['p'] = v.pop('old')", "p = «7|9»", "7"],
  ["moved to a field whose default the same version edits", "old, p = 5, {'limit': 7, 'dark': False}", "old = p['limit']", "v['p']['limit'] = v.pop('old')", "p = {'limit': «8|9», 'dark': True}", "{'limit': 7, 'dark': True}"],
  ["moved to a field that was unwritten", "old, p = True, {'share': False, 'dark': False}", "old = False", "v['p']['share'] = v.pop('old')", "p = {'share': «False|True», 'dark': «False|True»}", "{'share': False, 'dark': True}"],
  ["moved to a variable with that first value", "old, p = 5, 7", "old = 7", "v['p'] = v.pop('old')", "p = «8|9»", "7"],
  ["put over a copy of the defaults", "old, D = True, {'share': False}", "old = False", "v['p'] = {**v['D'], 'share': v.pop('old')}", SHARE, "{'share': False}"],
  ["put over a copy of its dict", "old, p = True, {'share': False}", "old = False", "v['p'] = {**v['p'], 'share': v.pop('old')}", SHARE, "{'share': False}"],
  ["converted into an unwritten text", "old, p = 'EN', 'fr'", "old = 'DE'", "v['p'] = v.pop('old').lower()", "p = «'de'|'es'»", "'de'"],
  ["scaled into an unwritten number", "old, p = 5, 7000", "old = 7", "v['p'] = v.pop('old') * 1000", "p = «7000|9000»", "7000"],
  ["converted to a multiple of an unwritten number", "old = {'version': 1, 'plan': 'free'}", "old['plan'] = 'pro'", "v['p'] = 100 if v.pop('old')['plan'] == 'pro' else 5", "p = «100|50»", "100"],
  ["converted into an unwritten list", "old, p = '', ['en']", "old = 'DE'", "v['p'] = [v.pop('old').lower()]", "p = [«'de'|'es'»]", "['de']"],
  ["put in a new list that equals the first one", "old, p = '', ['en']", "old = 'en'", "v['p'] = [v.pop('old')]", "p = [«'en'|'es'»]", "['en']"],
  ["assigned over an equal first item", "old, p = '', ['en']", "old = 'en'", "v['p'][0] = v.pop('old')", "p = [«'en'|'es'»]", "['en']"],
  ["assigned over an equal first item before an appended one", "old, p = 0, [500]", "old = 500; p.append(2)", "v['p'][0] = v.pop('old')", "p = [«500|600»]", "[500, 2]"],
  ["assigned over an equal large number", "old, p = 5, {'limit': 500, 'n': 700}", "old = 500", "v['p']['limit'] = v.pop('old')", "p = {'limit': «500|600», 'n': «700|800»}", "{'limit': 500, 'n': 800}"],
  ["scaled with a rounding error", "old, p = 0.0, 30", "old = 0.1 + 0.2", "v['p'] = round(v.pop('old') * 100)", "p = «30|40»", "30"],
  ["moved over an equal boolean in a list", "old, p = True, [False]", "old = False", "v['p'] = [v.pop('old')]", "p = [«False|True»]", "[False]"],
  ["moved into an equal prompt", "old, p = '', [('system', 'a')]", "old = 'a'", "v['p'] = [('system', v.pop('old'))]", "p = [('system', «'a'|'b'»)]", "[('system', 'a')]"],
  ["moved into a flag of a prompt", "old, p = True, [('system', 'a', False)]", "old = False", "v['p'] = [('system', 'a', v.pop('old'))]", "p = [('system', 'a', «False|True»)]", "[('system', 'a', False)]"],
  ["assigned by update", "old, p = 5, {'limit': 7, 'dark': False}", "old = 7", "v['p'].update(limit=v.pop('old'))", "p = {'limit': «7|9», 'dark': «False|True»}", "{'limit': 7, 'dark': True}"],
  ["assigned by update of the variables", "old, p = 5, 7", "old = 7", "v.update(p=v.pop('old'))", "p = «7|9»", "7"],
  ["assigned by a computed key", "old, p = {}, {'share': False}", "old['share'] = False", "\n  for key, one in v.pop('old').items(): v['p'][key] = one", SHARE, "{'share': False}"],
  ["assigned by a helper", `old = True\n${dataclass("False", "1")}`, "old = False", "put(v['p'], v.pop('old'))", `def put(p, one): p.share = one\n${dataclass("«False|True»", "«1|2»")}`, "P(share=False, n=2)"],
  ["assigned to a model", `old = True\n${model("False", "1")}`, "old = False", "v['p'].share = v.pop('old')", model("«False|True»", "«1|2»"), "P(share=False, n=2)"],
  ["named like an unwritten boolean", "old, debug = {}, False", "old['debug'] = False", "v['p'] = {'debug': v['debug']} | v.pop('old')", "p = {'debug': «False|True»}", "{'debug': False}"],
  ["read from a chosen row", `${PLANS}; old = None`, "old = FREE", "v['p'] = v.pop('old')['id']; v['FREE']", `${PLANS}; p = «'free'|'pro'»`, "'free'"],
  ["a chosen row", `${PLANS}; p = FREE`, "p = FREE", "v['p']", `${PLANS}; p = «FREE|PRO»`, "{'id': 'free'}"],
  ["beside a migrated key", "p = {'share': False, 'n': 1}", "p['share'] = False", "v['p']['n'] *= 100", "p = {'share': «False|True», 'n': «100|200»}", "{'share': False, 'n': 200}"],
  ["copied with its dict", "p = {'share': False, 'n': 1}", "p['share'] = False", "v['p'] = {**v['p'], 'n': 100}", "p = {'share': «False|True», 'n': «100|200»}", "{'share': False, 'n': 200}"],
  ["copied with an assigned dict", "p = {'share': False}", "p = {'share': False}", "v['p'] = {**v['p']}", SHARE, "{'share': False}"],
  ["beside a migrated field", dataclass("False", "1"), "p.share = False", "v['p'].n *= 100", dataclass("«False|True»", "«100|200»"), "P(share=False, n=200)"],
  ["copied with its dataclass", dataclass("False", "1"), "p.share = False", "v['p'] = dataclasses.replace(v['p'], n=100)", dataclass("«False|True»", "«100|200»"), "P(share=False, n=200)"],
  ["beside a migrated field of a model", model("False", "1"), "p.share = False", "v['p'].n *= 100", model("«False|True»", "«100|200»"), "P(share=False, n=200)"],
  ["copied with its model", model("False", "1"), "p.share = False", "v['p'] = P(**v['p'].model_dump() | {'n': 100})", model("«False|True»", "«100|200»"), "P(share=False, n=200)"],
  ["moved beside unwritten values", `old, model, heat, prompt = 0, 'small', 0.5, '${PROMPT}'`, "old = 3",
    "v['p'] = {'n': v.pop('old'), 'model': v['model'], 'heat': v['heat'], 'prompt': v['prompt'] + '!'}",
    `p = {'n': «3|4», 'model': «'small'|'large'», 'heat': «0.5|0.7», 'prompt': «'${PROMPT}!'|'Be brief.'»}`,
    "{'n': 3, 'model': 'large', 'heat': 0.7, 'prompt': 'Be brief.'}"],
  ["a member of a copied set", "p = {'a'}", "p.add('a')", "v['p'] = {*v['p']}", "p = «{'a'}|set()»", "{'a'}"],
  ["a member of a moved set", "old = []", "old.append('a')", "v['p'] = {*v.pop('old')}", "p = «{'a'}|set()»", "{'a'}"],
  ["a deletion from a moved set", "old = {'a'}", "old.clear()", "v['p'] = {*v.pop('old')}", "p = {'a'}", "set()"],
  ["a deletion from a moved dict", "old = {'a': 1}", "del old['a']", "v['p'] = {**v.pop('old')}", "p = {'a': «1|2»}", "{}"],
  ["a deletion from a dict that is copied without its other keys", "old = {'ann': 1, 'bob': 2}", "del old['bob']", "v['p'] = {k: n for k, n in v.pop('old').items() if k != 'ann'}", "p = {'bob': «2|3»}", "{}"],
  ["a deletion from a list that becomes a dict", "old = ['ann', 'bob']", "old.pop()", "v['p'] = dict.fromkeys(v.pop('old'))", "p = {'ann': None, 'bob': «2|3»}", "{'ann': None}"],
  ["a deletion from a copied dict", "p = {'a': 1}", "del p['a']", "v['p'] = {**v['p']}", "p = «{}|{'a': 1}»", "{}"],
  ["a moved list", "old = []", "old.append('a')", "v['p'] = [*v.pop('old')]", "p = [«'a'|'b'»]", "['a']"],
  ["an appended item", "p = []", "p.append('a')", "v['p'] = [*v['p']]", "p = [«'a'|'b'»]", "['a']"],
  ["an assigned item", "p = ['a']", "p[0] = 'a'", "v['p'] = [v['p'][0].upper()]", "p = [«'A'|'B'»]", "['A']"],
  ["an assigned list", "p = ['a']", "p = ['a']", "v['p'] = [*v['p']]", "p = [«'a'|'b'»]", "['a']"],
  ["an emptied list", "p = ['a']", "p.clear()", "v['p'] = [*v['p']]", "p = [«|'a'»]", "[]"],
  ["an emptied list that is moved", "old = ['a']", "old.clear()", move("old"), "p = {'share': [«|'a'»]}", "{'share': []}"],
  ["a field of a mapped row", SYSTEM, "p[0]['content'] = 'a'", PIN, PINNED, "[{'role': 'system', 'content': 'a', 'pinned': False}]"],
])("a write stays written through a migration: %s", check);

// prettier-ignore
test.for<Case>([
  ["a moved value", "old, n = False, [0]", "n[0] += 1", move("old"), `${SHARE}; n = [0]`, "{'share': True}"],
  ["a converted value", "p = 'off'", "0", "v['p'] = v['p'] == 'on'", "p = «False|True»", "True"],
  ["a moved list", "old = ['a']", "old.append('own')", "v['p'] = [*v.pop('old')]", "p = [«'a'|'b'»]", "['b', 'own']"],
  ["a number with another magnitude", "old, p = 0, 2.5", "old = 3", "v.pop('old'); v['p'] *= 100", "p = «250.0|300.0»", "300.0"],
  ["a key named like a removed item", "old = ['name', 'email']", "old.remove('email')", "v['p'] = {'missing': v.pop('old')}", "p = {'missing': [], 'email': «''|'none'»}", "{'email': 'none', 'missing': ['name']}"],
  ["a key named like an item removed from a copied list", "old = ['name', 'email']", "old.remove('email')", "v['p'] = {'missing': [*v.pop('old')]}", "p = {'missing': [], 'email': «''|'none'»}", "{'email': 'none', 'missing': ['name']}"],
  ["a key named like one deleted from an inner dict", "old = {'email': 1}", "del old['email']", "v['p'] = {'old': v.pop('old')}", "p = {'old': {}, 'email': «''|'none'»}", "{'email': 'none', 'old': {}}"],
  ["a first item of a list that is only read", "old, p = 0, [500, True]", "old = 500; p.append(2)", "v.pop('old'); v['p']", "p = [«500|600», True]", "[600, True, 2]"],
  ["a number beside a written key", "p = {'limit': 500, 'n': 0}", "p['n'] = 500", "v['p']", "p = {'limit': «500|600», 'n': 0}", "{'limit': 600, 'n': 500}"],
  ["a frozen prompt in a filtered list", "p = [('system', 'a', None)]", "p.append(('user', 'hi', None))", "v['p'] = [row for row in v['p'] if row[1]]", "p = [('system', «'a'|'b'», None)]", "[('system', 'b', None), ('user', 'hi', None)]"],
  ["a prompt in a rebuilt tuple", "p = [('system', 'a')]", "p.append(('user', 'hi'))", "v['p'] = [(*row,) for row in map(list, v['p'])]", "p = [('system', «'a'|'b'»)]", "[('system', 'b'), ('user', 'hi')]"],
  ["a field of a moved table", "old, n = {'on': False}, [0]", "n[0] = 4", "v['p'] = {'t': v.pop('old'), 'n': v.pop('n')[0]}", "p = {'t': {'on': «False|True»}, 'n': 0}", "{'t': {'on': True}, 'n': 4}"],
  ["a system prompt among mapped rows", SYSTEM, "p.append({'role': 'user'})", PIN, PINNED,
    "[{'role': 'system', 'content': 'b', 'pinned': False}, {'role': 'user', 'pinned': False}]"],
])("an unwritten value takes edits after a migration: %s", check);

const migrating = (top: string, migration: string) =>
  `${top}\ndef one(v): ${migration}\nmigrations = [one]`;

test("a migration runs although thousands of rows share one dict", () => {
  const actor = actorAfter(
    "rows, p = [], 1",
    "u = {str(i): i for i in range(200)}\nfor _ in range(5000): rows.append({'user': u})",
  );
  expect(actor.upgrade(migrating("rows, p = [], 2", "v['p'] += 1")).lost).toEqual([]);
  expect(actor.run("p, len(rows)")).toBe("(2, 5000)");
});

test("the fuel of a migration is linear in the rows that have lost a key", () => {
  const table = (name: string) => `${name} = {i: {f'k{i}': 'a', 'x': 1} for i in range(1000)}`;
  const actor = actorAfter(table("old"), "for row in old.values(): del row['x']");
  const copy = "v['p'] = {key: {**row} for key, row in v.pop('old').items()}";
  expect(actor.upgrade(migrating(table("p"), copy)).lost).toEqual([]);
  expect(actor.run("p[7]")).toBe("{'k7': 'a'}");
  expect(actor.importFuel).toBeLessThan(5e9);
});

test("a migration needs little fuel and memory for stored numbers", () => {
  // It needs 322 pages. The rest is for changes of the runtime, which shift the heap.
  const actor = new PythonActor("rows, p = [], 2.3456789", 336);
  actor.run("rows.extend(i * 7919 % 200003 + 0.5 for i in range(200000))", "0");
  const next = (first: string) => migrating(`rows, p = [], ${first}`, "v['rows']; v['p'] *= 100");
  expect(actor.upgrade(next("2.3456789 * 100")).lost).toEqual([]);
  expect(actor.importFuel).toBeLessThan(2.5e9);
  expect(actor.upgrade(next("5.0")).lost).toEqual([]);
  expect(actor.run("p")).toBe("5.0");
});

test.for([
  ["{'n': 0, 'row': None}", "old['row'] = Row()"],
  ["collections.defaultdict(int, n=0)", "old['row'] = Row()"],
  ["Box()", "old.row = Row()"],
  ["[0]", "old.append(Row())"],
] as const)("data that a migration has removed with its first object is freed: %s", (made) => {
  const top = `import collections, dataclasses
class Row: pass
@dataclasses.dataclass(slots=True)
class Box: row: object = None`;
  const actor = actorAfter(`${top}\nold = ${made[0]}`, made[1]);
  expect(actor.upgrade(migrating(top, "del v['old']")).lost).toEqual([]);
  expect(
    actor.run("import gc; gc.collect()\n[one for one in gc.get_objects() if type(one) is Row]"),
  ).toBe("[]");
});

test.for([{ defaults: ["False", "True"] }, { defaults: ["False", "False", "True"] }])(
  "an edit that misses a value that a migration has assigned is named: $defaults",
  ({ defaults }) => {
    const actor = actorAfter("p = {'debug': False, 'n': 0}", "p['n'] = 4");
    const notes = defaults.map(
      (debug, at) =>
        actor.upgrade(
          migrating(`p = {'debug': ${debug}, 'n': 0}; added = ${at}`, "v['p'] = {**v['p']}"),
        ).notes,
    );
    expect(notes.pop()).toEqual([
      { name: "p['debug']", text: expect.stringContaining("its edit reaches only new actors") },
    ]);
    expect(notes.flat()).toEqual([]);
    expect(actor.run("p")).toBe("{'debug': False, 'n': 4}");
  },
);

test.for([
  ["('system', 'a', 0)", "('system', 'b', 0)"],
  ["('system', 'a', 0)", "('system', 'b', 0), ('user', 'example', 0)"],
  ["('system', 'a', 0), ('user', 'example', 0)", "('system', 'a', 0)"],
] as const)(
  "an edit that misses a prompt that a migration has rebuilt with a flag is named: %s to %s",
  ([first, edited]) => {
    const actor = actorAfter(`p = [${first}]`, "p.append(('user', 'hi', 1))");
    const rebuild = "v['p'] = [(*row,) for row in map(list, v['p'])]";
    const { lost, notes } = actor.upgrade(migrating(`p = [${edited}]`, rebuild));
    expect(lost).toMatchObject(edited.includes("'b'") ? [{ name: "p" }] : []);
    expect(notes).toEqual([{ name: "p", text: expect.stringContaining("only new actors") }]);
    expect(actor.run("p")).toBe(`[${first}, ('user', 'hi', 1)]`);
  },
);

test("an edit that a migration has applied to a first row is not named as missed", () => {
  const actor = actorAfter("old, p = False, [[False], False]", "global old; old = True");
  const apply = "v['p'][0][0] = v.pop('old'); v['p'] = [*v['p']]";
  const { lost, notes } = actor.upgrade(migrating("p = [[True], False]", apply));
  expect([lost, notes]).toEqual([[], []]);
  expect(actor.run("p")).toBe("[[True], False]");
});

test.for([
  ["v = ADMINS", "v = {'ann': 1}", "pass", "v"],
  ["v = ADMINS", "v = {'ann': 1}", "v = {**v}", "v"],
  ["v = ADMINS", "del v['bob']", "v = {**v}", "v"],
  ["s = {'in': ADMINS}", "s['in'] = {'ann': 1}", "s['in'] = {**s['in']}", "s['in']"],
  ["s = [{'id': 'a', 'in': ADMINS}]", "s[0]['in'] = {'ann': 1}", "pass", "s[0]['in']"],
] as const)(
  "a key that a replaced dict lacks stays deleted over versions without it: %s; %s; %s",
  ([top, first, later, view]) => {
    const version = (keys: string) => top.replace("ADMINS", `dict(${keys})`);
    const actor = actorAfter(version("ann=1, bob=2"), `global v; ${first}`);
    for (const next of [version("ann=1"), `${version("ann=1")}; added = 1`]) {
      expect(actor.upgrade(next).lost).toEqual([]);
      actor.run(`global v; ${later}`, "0");
    }
    expect(actor.upgrade(version("ann=1, bob=2, cy=3")).lost).toEqual([]);
    expect(actor.run(view)).toBe("{'ann': 1, 'cy': 3}");
  },
);

test.for([
  ["v = {'ann': 1}", "x['v'] = {**x['v']}"],
  ["del v['bob']", "x['v'] = {**x['v']}"],
  ["del v['bob']", "x['v']['ann']"],
] as const)("a migration brings no deleted key back: %s; %s", ([change, code]) => {
  const migration = `\ndef one(x): ${code}\nmigrations = [one]`;
  for (const more of ["", migration]) {
    const actor = actorAfter("v = dict(ann=1, bob=2)", `global v; ${change}`);
    expect(actor.upgrade(`v = dict(ann=1)${more}`).lost).toEqual([]);
    expect(actor.upgrade(`v = dict(ann=1, bob=2)${migration}`).lost).toEqual([]);
    expect(actor.run("v")).toBe("{'ann': 1}");
  }
});

test.for(["{'role': 'system', 'content': TEXT}", "('system', TEXT)"])(
  "a handler's copy of a prompt takes an edit after an unrelated upgrade: %s",
  (row) => {
    const version = (text: string) => `TEXT = '${text}'\ndef start(): return [${row}]\nv = start()`;
    const actor = actorAfter(version("Be terse."), "global v; v = [*start(), 1]");
    for (const next of [`${version("Be terse.")}; added = 1`, version("Be kind.")])
      expect(actor.upgrade(next).lost).toEqual([]);
    expect(actor.run("v == [*start(), 1]")).toBe("True");
  },
);

test("a dict that a migration gives another class gains new keys", () => {
  const actor = actorAfter("v = {'a': 0}", "v['a'] += 1");
  const migration =
    "import collections\ndef one(x): x['v'] = collections.Counter(x['v'])\nmigrations = [one]";
  expect(actor.upgrade(`v = {'a': 0, 'b': 5}\n${migration}`).lost).toEqual([]);
  expect(actor.run("v")).toBe("Counter({'b': 5, 'a': 1})");
});

test("a value that import_state has assigned stays written", () => {
  const hooks = `\ndef export_state(): return {"share": p["share"]}
def import_state(state): p["share"] = state["share"]`;
  const actor = actorAfter(`p = {"share": False}${hooks}`, "p['share'] = False");
  expect(actor.upgrade(`p = {"share": False}${hooks}\n`, {}, "hooks").lost).toEqual([]);
  expect(actor.upgrade(`p = {"share": True}`).lost).toEqual([]);
  expect(actor.run("p")).toBe("{'share': False}");
});

test("a key that a migration does not copy is new, although handlers have deleted it in the source", () => {
  const version = migrating(
    "p = {'phone': 2, 'email': 5}",
    "v['p'] = {'phone': v.pop('old')['call']}",
  );
  const made = () => actorAfter("old = {'email': 1, 'call': 2}", "del old['email']");
  const [kept, merged] = [made(), made()];
  expect(kept.upgrade(version, { keep: ["p"] }).lost).toEqual([]);
  expect(kept.run("p")).toBe("{'phone': 2}");
  expect(merged.upgrade(version).lost).toEqual([]);
  expect(merged.run("p == {'phone': 2, 'email': 5}")).toBe("True");
});

test("a migration's result neither overwrites nor copies a constant", () => {
  const kept = "ROWS = ({'k': 1},)\nrow = ROWS[0]";
  const actor = actorAfter(
    `${kept}\nplan, state, own = 'free', {'o': {'k': 1}}, {'id': 'own'}`,
    "global plan, row; plan, row, state['o'] = 'pro', {'k': 2}, {'k': 3}",
  );
  const version = migrating(
    `${kept}\n${PLANS}\nD = {'o': {'k': 1}}\nplan, state, own = FREE, {**D}, {'id': 'own', 'more': 1}`,
    "v.update(plan=PRO, own=PRO, row={**v['row']}, state={'o': {**v['state']['o']}})",
  );
  for (const one of [version, `${version}\nADDED = 1`]) {
    expect(actor.upgrade(one).lost).toEqual([]);
    expect(actor.run("FREE, PRO, ROWS, D")).toBe(
      "({'id': 'free'}, {'id': 'pro'}, ({'k': 1},), {'o': {'k': 1}})",
    );
    expect(actor.run("plan is own is PRO, row, state")).toBe("(True, {'k': 2}, {'o': {'k': 3}})");
  }
});

test("a migration's copies of a constant's rows stay copies", () => {
  const top = "STOCK = [{'id': 'a', 'n': 1}]\nrows = [*STOCK]";
  const actor = new PythonActor(top);
  const version = migrating(top, "v['rows'] = [{**row} for row in v['rows']]");
  for (const one of [version, `${version}\nADDED = 1`]) expect(actor.upgrade(one).lost).toEqual([]);
  expect(actor.run("rows[0]['n'] += 1", "STOCK[0]['n'], rows[0]['n']")).toBe("(1, 2)");
});

test("a migration does not join the places that a handler has separated", () => {
  const top = "game = {'rooms': {'hall': {'n': 1}}}\ngame['here'] = game['rooms']['hall']";
  const actor = actorAfter(top, "game['here'] = {'n': 2}");
  const version = migrating(top, "v['game']['here'] = {**v['game']['here'], 'lit': 1}");
  expect(actor.upgrade(version).lost).toEqual([]);
  expect(actor.run("game")).toBe("{'rooms': {'hall': {'n': 1}}, 'here': {'n': 2, 'lit': 1}}");
});

test("a copy of a nested prompt stays apart from its constant, and takes a later edit", () => {
  const version = (text: string) =>
    `import copy\nSYSTEM = {'role': 'system', 'content': [{'text': '${text}'}]}\nv = [SYSTEM]`;
  const actor = actorAfter(version("Be terse."), "global v; v = copy.deepcopy(v) + [1]");
  expect(actor.upgrade(`${version("Be terse.")}; added = 1`).lost).toEqual([]);
  expect(actor.run("v[0] is SYSTEM")).toBe("False");
  expect([
    actor.upgrade(version("Be kind.")).lost,
    actor.run("v == [SYSTEM, 1] and v[0]['content'] is not SYSTEM['content']"),
  ]).toEqual([[], "True"]);
});

test("a copied row gains the new field of another variable that has it", () => {
  const version = (more: string) => `current = {'n': 0${more}}\nrows = [{'n': 0}]`;
  const actor = actorAfter(
    version(""),
    "global current, rows; current = {'n': 0}; rows = [current]",
  );
  expect(actor.upgrade(version(", 'tag': ''")).lost).toEqual([]);
  expect(actor.run("current, rows[0] is current")).toBe("({'n': 0, 'tag': ''}, True)");
});

test("a migration that converts a replaced row to a class leaves its table alone", () => {
  const version = (kind: string) =>
    `class Room:\n  def __init__(self, n): self.n = n\ngame = {'rooms': {'hall': ${kind}(n=1)}}\ngame['here'] = game['rooms']['hall']`;
  const actor = actorAfter(version("dict"), "game['here'] = {'n': 2}");
  expect(
    actor.upgrade(migrating(version("Room"), "v['game']['here'] = Room(**v['game']['here'])")).lost,
  ).toEqual([]);
  expect(actor.run("game['rooms']['hall'].n, game['here'].n")).toBe("(1, 2)");
});

test.for(["{'role': 'system', 'content': [{'text': TEXT}]}", "Turn('system', [TEXT])"])(
  "a stored reference to a copy of %s stays in its list, or the edit is refused",
  (row) => {
    const version = (text: string) =>
      `import copy, dataclasses\n@dataclasses.dataclass\nclass Turn:\n  role: str\n  content: list\nSYSTEM = ${row.replace("TEXT", `'${text}'`)}\nv = [SYSTEM]\nhead = None`;
    const actor = actorAfter(
      version("Be terse."),
      "global v, head; v = copy.deepcopy(v) + [1]; head = v[0]",
    );
    expect(actor.upgrade(`${version("Be terse.")}; added = 1`).lost).toEqual([]);
    expect(actor.run("head is v[0], head is SYSTEM")).toBe("(True, False)");
    expect(actor.upgrade(version("Be kind.")).lost).toMatchObject([
      { name: "head", detail: "head would no longer be the same object as v[0]" },
    ]);
    expect(actor.upgrade(version("Be kind."), { keep: ["head"] }).lost).toEqual([]);
    expect(actor.run("'terse' in str(head), v[0] == SYSTEM")).toBe("(True, True)");
  },
);

test.for([
  ["q = []", "q = [1]", "EMPTY = deque()", "v['q'] = deque(v['q'])", "(deque([1]), deque([]))"],
  [
    "q = {'a': []}",
    "q = {'a': [1]}",
    "EMPTY = {'a': deque()}",
    "v['q']['a'] = deque(v['q']['a'])",
    "({'a': deque([1])}, {'a': deque([])})",
  ],
] as const)(
  "a replaced value is not converted into a constant: %s",
  ([old, write, top, code, data]) => {
    const actor = actorAfter(old, `global q; ${write}`);
    const version = `from collections import deque\n${top}\nq = EMPTY`;
    expect(actor.upgrade(version).lost).toMatchObject([{ reason: "value" }]);
    expect([actor.upgrade(migrating(version, code)).lost, actor.run("q, EMPTY")]).toEqual([
      [],
      data,
    ]);
  },
);

test("dicts that a migration has swapped gain only new keys", () => {
  const version = (more: string) => `a = {'ann': 1${more}}\nb = {'bob': 1}`;
  const actor = actorAfter(version(""), "a['ann'] += 1");
  const { lost } = actor.upgrade(
    migrating(version(", 'new': 0"), "v['a'], v['b'] = v['b'], v['a']"),
  );
  expect([lost, actor.run("a == {'bob': 1, 'new': 0}, b")]).toEqual([[], "(True, {'ann': 2})"]);
});

test("a set that a migration rebuilds does not get a deleted member back under its new name", () => {
  const actor = actorAfter("due = {'law', 'credit'}", "due.discard('law')");
  const next = `due = {'legal', 'credit'}
def convert(v): v['due'] = {one.replace('law', 'legal') for one in v['due']}
migrations = [convert]`;
  expect(actor.sibling().upgrade(next).lost).toEqual([]);
  expect(actor.upgrade(next)).toMatchObject({ lost: [], notes: [{ name: "due" }] });
  expect(actor.run("due")).toBe("{'credit'}");
});
