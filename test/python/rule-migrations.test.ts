/** Migrations in Python that call functions which change globals and caches of the new code. */
import { expect, test } from "vitest";
import { FINE } from "./edited-programs.ts";
import { actorAfter } from "./guest.ts";

const migrations = (...bodies: string[]) =>
  bodies.map((body, at) => `\ndef m${at}(v): ${body}`).join("") +
  `\nmigrations = [${bodies.map((_, at) => `m${at}`).join()}]`;

const GLOBALS = `import functools
ROW = {"id": 1}
old, notes, made, by, last = {"a": [], "b": []}, [], 0, {}, None
def index(items): by.update(items)
def add(items): notes.extend(items)
@functools.cache
def store(): return []
def count(row=None):
    global made, last
    made += 1; last = row`;

test("a change by a function that a migration calls is kept if the actor has no data there", () => {
  const actor = actorAfter(GLOBALS, "old['a'].append(ROW); old['b'].append('x')");
  const next =
    GLOBALS +
    migrations(
      "add(v['old']['a']); store().extend(v['old'].pop('b')); count(v['old']['a'][0])",
      "index(v['old']); v['old'] = {}; store().append('y'); add('z')",
    );
  for (const code of [next, `${next}\n# Edited`]) {
    expect(actor.upgrade(code)).toMatchObject(FINE);
    expect(actor.run("notes, by, store(), made, notes[0] is by['a'][0] is last is ROW")).toBe(
      "([{'id': 1}, 'z'], {'a': [{'id': 1}]}, ['x', 'y'], 1, True)",
    );
  }
});

test("a migration fails if a function that it calls changes a global with data", () => {
  const actor = actorAfter(GLOBALS, "add('a'); count(); store().append(1); index({'a': 1})");
  const upgrade = (body: string) => actor.upgrade(GLOBALS + migrations(body));
  expect(() => upgrade("store().append(1)")).toThrow("variables['store.cache']");
  expect(() => upgrade("count()")).toThrow("changes the global made");
  expect(() => upgrade("index(v['old']); v['old'] = {}")).toThrow("changes the global by");
  const body = "v['store.cache'] = {(): [2]}; count(); v['made'] = made";
  expect(upgrade(`${body}; add([{}]); v['notes'] = globals()['notes']`)).toMatchObject({
    lost: [],
    notes: [{ name: "made" }, { name: "notes" }],
  });
  expect(actor.run("store(), made, notes")).toBe("([2], 1, [{}])");
});

test("a change by a called function is undone if the migration assigns its result", () => {
  const code = (model: string) => `${GLOBALS}
settings = {"model": "${model}", "calls": 0}
def call(): settings["calls"] += 1`;
  const actor = actorAfter(code("a"), "add('x'); count(); index({'a': 1}); old['a'].append(1)");
  const bodies = [
    "notes.extend(v['notes']); add('o'); v['notes'] = [*notes]",
    "globals()['made'] = v['made']; count(); v['made'] = made",
    "v['old']['b'].append(v['made']); v['made'] = 0",
    "v['by'] = {}; index({'b': 2})",
    "call(); v['settings']['calls'] = 1; v['settings'] = v['settings']",
  ];
  expect(actor.upgrade(code("a") + migrations(...bodies))).toMatchObject(FINE);
  expect(actor.upgrade(code("b") + migrations(...bodies))).toMatchObject(FINE);
  expect(actor.run("notes, old['b'], made, by, settings")).toBe(
    "(['x', 'o'], [2], 0, {'b': 2}, {'model': 'b', 'calls': 1})",
  );
  const losing = {
    notes: "add(v.pop('old')); v['notes'] = sorted(v['notes'])",
    made: "count(); v['made'] = v['made']",
    by: "t = globals()['by']; t['b'] = 5; v['last'] = t",
  };
  for (const [name, body] of Object.entries(losing))
    expect(() => actor.upgrade(code("b") + migrations(...bodies, body))).toThrow(`global ${name}`);
});

test("calls may fill a variable again that a migration has emptied, if it began empty", () => {
  const code = `${GLOBALS}\nlog = ["first"]\ndef note(text): log.append(text)
class Cart(list): total = 0
cart = Cart()
def buy(price): cart.append(price); cart.total += price`;
  const actor = actorAfter(code, "add('x'); note('x'); buy(1)");
  const refill = migrations("v['cart'] = Cart(); buy(2)");
  expect(() => actor.upgrade(code + refill)).toThrow("global cart");
  expect(() => actor.upgrade(code + migrations("v['log'] = []; note('y')"))).toThrow("global log");
  const next =
    code + migrations("rows = v['notes']; v['notes'] = v['last'] = []; add(rows[0].upper())");
  expect(actor.upgrade(next, { keep: ["notes"] })).toMatchObject(FINE);
  expect(actor.run("notes, notes is last")).toBe("(['X'], True)");
});

test("a migration is named if it reads a global that lacks the actor's data", () => {
  const code = `${GLOBALS}\ndef copy(): return [*notes]`;
  expect(
    actorAfter(code, "add('x')").upgrade(code + migrations("v['notes'] = copy()")),
  ).toMatchObject({
    notes: [{ name: "notes", text: expect.stringContaining("migration m0") as string }],
  });
});

test("a cached result that a migration stores stays one object", () => {
  const actor = actorAfter(GLOBALS);
  expect(actor.upgrade(GLOBALS + migrations("v['last'] = [store()]"))).toMatchObject(FINE);
  expect(actor.run("last[0] is store()")).toBe("True");
});

test("a change by a called function is not overwritten by keep or by another migration", () => {
  const actor = actorAfter(GLOBALS);
  const upgrade = (...bodies: string[]) => actor.upgrade(GLOBALS + migrations(...bodies));
  expect(() => upgrade("add('a')", "v['last'] = v['notes'][:9]")).toThrow("m0 changes the global");
  expect(() => upgrade("add('a')", "notes.clear()")).toThrow("m1 changes the global notes");
  expect(() => actor.upgrade(GLOBALS + migrations("add('a')"), { keep: ["notes"] })).toThrow(
    "changes the global notes",
  );
});

const MEMOS = `import functools, uuid
a, b, c, ids, totals, carts, tokens, out = {}, {}, {}, {}, {}, {}, {}, []
def upper(key):
    if key not in a: a[key] = key.upper()
    return a[key]
def letters(key):
    found = b.get(key)
    if found is None: found = b[key] = [*key]
    return found
def size(key):
    try: return c[key]
    except KeyError:
        c[key] = found = len(key)
        return found
def memoize(function):
    seen = {}
    def wrapper(key):
        if key in seen: return seen[key]
        seen[key] = found = function(key)
        return found
    return wrapper
@memoize
def twice(key): return key * 2
@functools.cache
def session(): return {"id": uuid.uuid4()}
@functools.cache
def copied(): return [*out]
def use(key): return upper(key), letters(key), size(key), twice(key), len(session())
def number(key): return ids.setdefault(key, len(ids))
def count(key): totals[key] = totals.get(key, 0) + 1
def cart(key): return carts.setdefault(key, [])
def token(key): return tokens.setdefault(key, uuid.uuid4())
def copy(key, to): totals[to] = totals.get(key, 0)
def total(key): return totals.setdefault(key, 0)
def join(key): totals[key] = 1 if "x" in totals else 2
def title(key):
    if key.lower() not in a: a[key.lower()] = key.title()
    return a[key.lower()]
def invite(m): totals[m["to"]] = 1 if m["by"] in totals else 2
def follow(key, by): totals[key] = max(key, by in totals, key=bool)
def label(key, is_long):
    if key not in b: b.setdefault(key, "long" if is_long else "short")
    return b[key]
def after(key): totals[key] = totals.get(key[:-1], 0)
class Names:
    memo = {}
    def upper(self, key):
        if key not in self.memo: self.memo[key] = key.upper()
        return self.memo[key]
def get(key): return totals.get(key, 0)
def pair(x, y):
    if (x, y) not in c: c[x, y] = x + y
    return c[x, y]
def put(key, n): totals[key] = n
@functools.cache
def length(extra): return len(out) + extra`;

test("a migration may fill memos and read cached results in which the actor has data", () => {
  const actor = actorAfter(MEMOS, "use('x'); use('y'); out.append(session()['id'])");
  const next =
    MEMOS + migrations("use('x'); copied(); length(0)", "use('y'); v['out'] += use('z')");
  for (const code of [next, `${next}\n# Edited`]) {
    const notes = code === next ? [{ name: "out" }] : [];
    expect(actor.upgrade(code)).toMatchObject({ lost: [], notes });
    expect(actor.run("a, length(0), out[1:], out[0] == session()['id'], copied() == out")).toBe(
      "({'x': 'X', 'y': 'Y', 'z': 'Z'}, 6, ['Z', ['z'], 1, 'zz', 1], True, True)",
    );
  }
});

test("a migration may count a key that the actor lacks", () => {
  const actor = actorAfter(
    MEMOS,
    "count('x'); label('x', False); pair(1, 2); title('X'); Names().upper('x')",
  );
  expect(
    actor.upgrade(
      MEMOS +
        migrations("count('z'); label('y', True); pair(1, 2); title('X'); Names().upper('x')"),
    ).lost,
  ).toEqual([]);
  expect(actor.run("totals")).toBe("{'x': 1, 'z': 1}");
});

test("a dict is no memo if the actor's entries would have changed the result", () => {
  const actor = actorAfter(
    MEMOS,
    "number('x'); count('x'); cart('x').append(1); cart('empty'); token('x')",
  );
  const calls = [
    ["ids", "number('y')"],
    ["totals", "count('x')"],
    ["totals", "copy('x', 'y')"],
    ["totals", "put('x', total('x') + 1)"],
    ["totals", "put('y', get('x'))"],
    ["totals", "join('y')"],
    ["totals", "after('xy')"],
    ["totals", "follow('', 'x')"],
    ["totals", "invite({'by': 'x', 'to': 'y'})"],
    ["carts", "cart('x').append(1)"],
    ["carts", "v['out'].append(cart('empty'))"],
    ["tokens", "token('x')"],
  ] as const;
  for (const [name, call] of calls)
    expect(() => actor.upgrade(MEMOS + migrations(call))).toThrow(`changes the global ${name}`);
});
