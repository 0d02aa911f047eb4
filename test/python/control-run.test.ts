/** The migrations also run on an untouched actor. The keys of that result belong to them, and only other new keys are added. */
import { expect, test } from "vitest";
import { actorAfter } from "./guest.ts";

const migrating = (top: string, ...lines: string[]) =>
  `${top}\ndef one(x):\n  ${lines.join("\n  ")}\nmigrations = [one]`;
const leftOut = (name: string, keys: string) => ({
  name,
  text: expect.stringContaining(`does not get the new initial keys ${keys} in`) as string,
});

const ROOMS = "rooms, owner = {'hall': 1, 'garage': 2}, None";
const NEW_ROOMS = "rooms, owner = {'hall': 1, 'carport': 2, 'attic': 3}, None";
const RENAME = "if 'garage' in x['rooms']: x['rooms']['carport'] = x['rooms'].pop('garage')";

test.for([
  ["pass", "['attic', 'carport', 'hall']", []],
  ["del rooms['garage']", "['attic', 'hall']", [leftOut("rooms", "'carport'")]],
  ["rooms = {'hall': 5}", "['attic', 'hall']", [leftOut("rooms", "'carport'")]],
] as const)("a new key arrives beside a renamed one: %s", ([change, keys, notes]) => {
  const actor = actorAfter(ROOMS, `global rooms; ${change}`);
  const version = migrating(NEW_ROOMS, RENAME);
  expect(actor.upgrade(version)).toMatchObject({ lost: [], notes });
  expect(actor.run("sorted(rooms)")).toBe(keys);
  expect(actor.upgrade(`${version}\nn = 1`).lost).toEqual([]);
  expect(actor.run("sorted(rooms)")).toBe(keys);
});

test("a new key arrives although handlers have deleted its name elsewhere", () => {
  const actor = actorAfter("a, b = {'w': 1, 'y': 2}, {'x': 1}", "del a['y']");
  const version = migrating(
    "a, c = {'w': 1, 'y': 2}, {'x': 1, 'y': 5}",
    "x['c'] = {**x.pop('b')}; x['a']",
  );
  expect(actor.upgrade(version)).toMatchObject({ lost: [], notes: [] });
  expect(actor.run("a, c == {'x': 1, 'y': 5}")).toBe("({'w': 1}, True)");
});

test("a dict that moves to a sibling gains no key of its successor", () => {
  const actor = actorAfter("rates = {'day': 30, 'night': 20}", "del rates['night']");
  const version = migrating(
    "power, rates = {'day': 30, 'night': 20}, {'vat': 19}",
    "x['power'] = x['rates']; x['rates'] = {'vat': 19}",
  );
  expect(actor.upgrade(version).lost).toEqual([]);
  expect(actor.run("power, rates")).toBe("({'day': 30}, {'vat': 19})");
});

test("an unchanged dict gains no key that the migration adds only for other actors", () => {
  const actor = actorAfter("on, tools = True, {'a': 1}", "global on; on = False");
  const version = migrating(
    "on, tools = True, {'a': 1, 'b': 2, 'c': 3}",
    "if x['on']: x['tools']['b'] = 2",
  );
  expect(actor.upgrade(version)).toMatchObject({ lost: [], notes: [leftOut("tools", "'b'")] });
  expect(actor.run("tools")).toBe("{'a': 1, 'c': 3}");
});

test.for([
  ["rooms['hall'] = 5", "['attic', 'carport', 'hall']", []],
  ["del rooms['garage']", "['hall']", [leftOut("rooms", "'carport', 'attic'")]],
] as const)(
  "after a failed control run, only an actor without deletions gains keys: %s",
  ([change, keys, notes]) => {
    const actor = actorAfter(ROOMS, `global owner; owner = 'ann'; ${change}`);
    const version = migrating(NEW_ROOMS, "x['owner'] = x['owner'].title()", RENAME);
    expect(actor.upgrade(version)).toMatchObject({ lost: [], notes });
    expect(actor.run("sorted(rooms)")).toBe(keys);
  },
);

test.for([
  ["s.append(9)", "[7, 8, 9, 10]"],
  ["s.reverse()", "[7, 8, 10]"],
  ["s.pop()", "[7, 10]"],
  ["s = s[1:]", "[8, 10]"],
] as const)(
  "after a failed control run, a removed item counts as a deletion: %s",
  ([change, keys]) => {
    const actor = actorAfter(
      "s, owner = [7, 8], None",
      `global s, owner; owner = 'ann'; ${change}`,
    );
    const version = migrating(
      "s, owner = {7, 8, 10}, None",
      "x['owner'].title(); x['s'] = {*x['s']}",
    );
    expect(actor.upgrade(version).lost).toEqual([]);
    expect(actor.run("sorted(s)")).toBe(keys);
  },
);

test.for([
  ["returns early", "if not x['owner']: return"],
  ["returns after it has read the list", "if not x['s'] or not x['owner']: return"],
])("a deleted row stays deleted if the migration %s on an untouched actor", ([, guard]) => {
  const actor = actorAfter("s, owner = ['a', 'b'], None", "global owner; owner = 'ann'; s.pop()");
  const version = migrating(
    "s, owner = {'a': 0, 'b': 0}, None",
    guard!,
    "x['s'] = dict.fromkeys(x['s'], 0)",
  );
  expect(actor.upgrade(version)).toMatchObject({ lost: [], notes: [leftOut("s", "'b'")] });
  expect(actor.run("s")).toBe("{'a': 0}");
});

test("an actor that a migration skips gets the new default", () => {
  const actor = actorAfter("s = {'plan': 'free'}", "s['plan'] = 'pro'");
  const code = "if x['s']['plan'] == 'free': x['s']['quota'] = 5";
  expect(actor.upgrade(migrating("s = {'plan': 'free', 'quota': 10}", code))).toMatchObject({
    lost: [],
    notes: [],
  });
  expect(actor.run("s")).toBe("{'plan': 'pro', 'quota': 10}");
});

test("a deleted key that a migration leaves to the new initial value stays deleted", () => {
  const actor = actorAfter("euros = {'std': 5, 'exp': 9}", "del euros['exp']");
  const version = migrating(
    "cents = {'std': 500, 'exp': 900}",
    "x['cents'] = {'std': x.pop('euros')['std'] * 100}",
  );
  expect(actor.upgrade(version)).toMatchObject({ lost: [], notes: [leftOut("cents", "'exp'")] });
  expect(actor.run("cents")).toBe("{'std': 500}");
});

test.for([
  ["returns after reading its holder", "if not s['user']: return"],
  ["fails", "s['user'].title()"],
])("a deleted key stays deleted under a prefix if the control run %s", ([, guard]) => {
  const top = (prefix: string) =>
    `s = {'user': None, 'rooms': {'${prefix}hall': 1, '${prefix}garage': 2}}`;
  const actor = actorAfter(top(""), "s['user'] = 'ann'; del s['rooms']['garage']");
  const code = "s['rooms'] = {'room:' + k: v for k, v in s['rooms'].items()}";
  expect(actor.upgrade(migrating(top("room:"), "s = x['s']", guard!, code)).lost).toEqual([]);
  expect(actor.run("s['rooms']")).toBe("{'room:hall': 1}");
});

test("a renamed row does not return under its old name if the edit adds a field to it", () => {
  const actor = actorAfter("s = [{'name': 'Inbox'}]", "s[0]['name'] = 'Work'");
  const version = migrating(
    "s = {'Inbox': {'name': 'Inbox', 'color': None}}",
    "x['s'] = {r['name']: r for r in x['s']}",
  );
  expect([actor.upgrade(version).lost, actor.run("[*s]")]).toEqual([[], "['Work']"]);
});

test("a dict that a migration only reads gets its new key although handlers have deleted another", () => {
  const actor = actorAfter(
    "rows, s = [], {'tea': 1, 'jam': 2}",
    "del s['jam']; rows.append({'id': 'tea'})",
  );
  const version = migrating(
    "rows, s = [], {'tea': 1, 'jam': 2, 'cake': 3}",
    "for r in x['rows']: r['n'] = x['s'][r['id']]",
  );
  expect(actor.upgrade(version)).toMatchObject({ lost: [], notes: [] });
  expect(actor.run("s")).toBe("{'tea': 1, 'cake': 3}");
});

test("a renamed row does not return as an empty group", () => {
  const actor = actorAfter("s = [{'id': 'inbox'}]", "s[0]['id'] = 'work'");
  const version = migrating("s = {'inbox': []}", "x['s'] = {r['id']: [] for r in x['s']}");
  expect([actor.upgrade(version).lost, actor.run("s")]).toEqual([[], "{'work': []}"]);
});

test.for([
  [
    "[{'id': 'a', 'n': 5}]",
    "{'a': {'id': 'a', 'n': N}}",
    "{row['id']: row for row in x['s']}",
    true,
  ],
  ["{'wed': '5'}", "{'wed': {'n': N}}", "{'wed': {'n': int(x['s']['wed'])}}", false],
  ["{5: True}", "sorted({5, N})", "[*x['s']]", true],
  ["{'a': 5, 'b': 5, 'c': 7}", "[5, N, 7]", "[*x['s'].values()]", true],
  ["[float('inf')]", "{'n': float('inf') if N == 5 else 1}", "{'n': x['s'][0]}", false],
] as const)("an edit beside a conversion of %s is reported", ([old, next, code, isRefused]) => {
  for (const [n, names] of [
    ["5", []],
    ["7", ["s"]],
  ] as const) {
    const version = migrating(`s = ${next.replace("N", n)}`, `x['s'] = ${code}`);
    const { lost, notes } = actorAfter(`s = ${old}`, "pass").upgrade(version);
    expect([lost, notes].map((list) => list.map(({ name }) => name))).toEqual(
      isRefused ? [names, []] : [[], names],
    );
  }
});
