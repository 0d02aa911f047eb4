/** An edit of an initial value that a migration of the same deployment copies, converts, moves or scales. */
import { expect, test } from "vitest";
import { FINE, migration, versions } from "./edited-programs.ts";
import { actorAfter } from "./guest.ts";

const BY_ID = "v['s'] = {row['id']: row for row in v['s']}";
const MOVE = "v['s'] = {'a': v.pop('a')}";

// prettier-ignore
test.for<[name: string, top: string, write: string, code: string, path: string, edit: string, kept: string, edited: string]>([
  ["converted", "s = «[{'id': 'a', 'n': 5}]|{'a': {'id': 'a', 'n': 7}}»", "", BY_ID, "s['a']['n']", "['a']['n'] = 7", "5", "7"],
  ["swapped", "s = «{'a': 5, 'b': 7}|[7, 5]»", "", "v['s'] = [*v['s'].values()]", "s[0]", ".reverse()", "5", "7"],
  ["scaled", "s = «0.07|8»", "", "v['s'] *= 100", "s", " = 8", "7.000000000000001", "8"],
  ["moved, and edited by a power of ten", "«a = 20|s = {'a': 200}»", "", MOVE, "s['a']", "['a'] = 200", "20", "200"],
  ["moved to a variable", "«a = {'m': 'small'}|s = 'large'»", "", "v['s'] = v.pop('a')['m']", "s", " = 'large'", "'small'", "'large'"],
  ["a moved boolean", "«a = False|s = {'a': True}»", "", MOVE, "s['a']", "['a'] = True", "False", "True"],
  ["a copied boolean", "s = {'on': «False|True», 'n': 0}", "s['n'] = 4", "v['s'] = {**v['s']}", "s['on']", "['on'] = True", "False", "True"],
  ["in a mapped row", "s = [{'text': '«a|b»'}]", "s.append({})", "v['s'] = [{**row, 'at': 0} for row in v['s']]", "s[0]['text']", "[0]['text'] = 'b'", "'a'", "'b'"],
  ["a new item", "s = «{'a': 1}|['a', 'b']»", "s['own'] = 1", "v['s'] = [*v['s']]", "s", ".insert(1, 'b')", "['a', 'own']", "['a', 'b', 'own']"],
  ["a new field", "s = «['a']|[{'id': 'a', 'n': 2}]»", "", "v['s'] = [{'id': k} for k in v['s']]", "s[0]", "[0]['n'] = 2", "{'id': 'a'}", "{'id': 'a', 'n': 2}"],
  ["moved, and edited to 0", "«A = 2|s = {'a': 0}»", "", "v['s'] = {'a': v.pop('A')}", "s['a']", "['a'] = 0", "2", "0"],
  ["a removed row", "s = «[{'id': 'a'}, {'id': 'b'}]|{'a': {'id': 'a'}}»", "", BY_ID, "s", ".pop('b')", "{'a': {'id': 'a'}, 'b': {'id': 'b'}}", "{'a': {'id': 'a'}}"],
  ["a removed member", "s = «[2, 3]|{2}»", "s.append(4)", "v['s'] = {*v['s']}", "s", ".remove(3)", "{2, 3, 4}", "{2, 4}"],
  ["a removed long number", "s = «[2, 222222222222222222]|{2}»", "", "v['s'] = {*v['s']}", "s", ".remove(222222222222222222)", "{2, 222222222222222222}", "{2}"],
  ["a removed key", "s = «{'a': 2, 'b': 3}|{'a': [2]}»", "", "v['s'] = {k: [n] for k, n in v['s'].items()}", "s", ".pop('b')", "{'a': [2], 'b': [3]}", "{'a': [2]}"],
  ["a removed item", "«a = ['x', 'y']|s = {'a': [['x']]}»", "a.append('z')", "v['s'] = {'a': [[k] for k in v.pop('a')]}", "s['a']", "['a'].pop(1)", "[['x'], ['y'], ['z']]", "[['x'], ['z']]"],
  ["after a failed control run", "l = []; «a = False|s = {'a': True}»", "l.append(2)", `v['l'][0]; ${MOVE}`, "s['a']", "['a'] = True", "False", "True"],
])("a withheld edit is refused, and both ways on work: %s", ([, top, write, code, path, edit, kept, edited]) => {
  const [old, next] = versions(top);
  const [actor, other] = [actorAfter(old, write), actorAfter(old, write)];
  const { lost } = actor.upgrade(next + migration(code));
  expect(lost).toMatchObject([{ name: "s", reason: "changed", detail: expect.stringMatching(/in the migration, or list s in spec.upgrade.keep$/) }]);
  expect(lost[0]!.detail!.split(" ")[0]).toBe(path);
  expect(actor.upgrade(next + migration(code), { keep: ["s"] })).toMatchObject(FINE);
  expect(actorAfter(old, write).upgrade(next + migration(code), { keep: [path] }).lost).toEqual([]);
  expect(other.upgrade(next + migration(`${code}; v['s']${edit}`)).lost).toEqual([]);
  expect([actor.run(path), other.run(path)]).toEqual([kept, edited]);
});

// prettier-ignore
test.for<[name: string, top: string, write: string, code: string, value: string, warns: boolean]>([
  ["a spelled string", "«a = 'free'|s = {'a': 'trial'}»", "", "del v['a']; v['s'] = {'a': 'free'}", "{'a': 'free'}", true],
  ["a number that a helper spells", "«a = 5|s = [7]\ndef five(): return [5]»", "", "del v['a']; v['s'] = five()", "[5]", true],
  ["a backfill", "«a = 'Ann'|s = {'a': 'Ann', 'nick': 'none'}»", "", `${MOVE}; v['s']['nick'] = v['s']['a']`, "{'a': 'Ann', 'nick': 'Ann'}", true],
  ["a written number", "«a = 5|s = {'a': 7}»", "global a; a = 5", MOVE, "{'a': 5}", true],
  ["a written boolean", "«a = False|s = {'a': True}»", "global a; a = False", MOVE, "{'a': False}", true],
  ["a computed boolean", "«a = 'off'|s = {'a': True}»", "", "v['s'] = {'a': v.pop('a') == 'on'}", "{'a': False}", true],
  ["a spelled boolean", "«|s = {'a': True}»", "", "v['s'] = {'a': False}", "{'a': False}", false],
  ["an unconverted tuple", "s = {'t': (2, «3|4, 5»), 'n': «2|200»}", "", "v['s']['n'] *= 100", "{'t': (2, 4, 5), 'n': 200}", false],
  ["a tuple that is only read", "s = (2, «3|4»)", "", "v['s']", "(2, 4)", false],
  ["a list from a moved set", "«a = {2, 3}|s = {'a': [3, 2]}»", "", "v['s'] = {'a': [*v.pop('a')]}", "{'a': [2, 3]}", false],
  ["a moved NaN", "«a = float('nan')|s = {'a': float('nan')}»", "", MOVE, "{'a': nan}", false],
  ["a product", "«a = 30000|s = [60000]»", "", "del v['a']; v['s'] = [30 * 1000]", "[30000]", true],
  ["a multiple of a constant", "MINUTE = 60; «a = 300|s = [420]»", "", "del v['a']; v['s'] = [5 * MINUTE]", "[300]", true],
  ["a constant", "«a = 'gold'|s = ['free']; OLD = {'plan': 'gold'}»", "", "del v['a']; v['s'] = [OLD['plan']]", "['gold']", true],
  ["a class attribute", "«a = 'gold'|s = ['free']\nclass Old: plan = 'gold'»", "", "del v['a']; v['s'] = [Old.plan]", "['gold']", true],
  ["a saved old value", "s = {'m': «'small'|'large', 'was': 'none'»}", "", "v['s']['was'] = v['s']['m']", "{'m': 'large', 'was': 'small'}", false],
  ["a saved value whose edit the migration applies", "m = «'small'|'large'; s = 'none'»", "", "v['s'], v['m'] = v['m'], 'large'", "'small'", false],
  ["an old value in a new list", "m = «'small'|'large'; s = []»", "", "v['s'] = [v['m']]", "['small']", false],
  ["an item that is appended instead of inserted", "s = [«|'b', »'a', 'c']", "", "v['s'] = [*v['s'], 'b']", "['a', 'c', 'b']", true],
  ["a row that is appended instead of inserted", "s = «['a', 'c']|[['a'], ['b'], ['c']]»", "s.append('d')", "v['s'] = [[k] for k in [*v['s'], 'b']]", "[['a'], ['c'], ['d'], ['b']]", true],
  ["an emptied list", "s = «{'a': 2}|['a']»", "", "v['s'] = []", "[]", true],
  ["a list of the migration's own", "«|s = ['a', 'b']»", "", "v['s'] = ['c']", "['c']", true],
  ["a placeholder 0", "«a = 2|s = {'b': 0}»", "", "v['s'] = {'b': v.pop('a')}", "{'b': 2}", true],
  ["an empty placeholder", "«a = 'x'|s = ''»", "", "v['s'] = v.pop('a')", "'x'", true],
  ["a removed member that a handler has deleted", "s = «[2, 3]|{2}»", "s.pop()", "v['s'] = {*v['s']}", "{2}", false],
  ["a removed member that a handler has added again", "s = «[2, 3]|{2}»", "s.append(3)", "v['s'] = {*v['s']}", "{2, 3}", true],
  ["a removed member that the migration spells", "s = «[2, 3]|{2}»", "", "v['s'] = {*v['s'], 3}", "{2, 3}", false],
  ["an archived row", "a = ['x'«, 'y']|]; s = []»", "", "v['s'] = v['a'][1:]", "['y']", false],
  ["an index that starts empty", "a = ['x']«|; s = set()»", "", "v['s'] = {*v['a']}", "{'x'}", false],
  ["a field that is left in a row", "s = «[{'id': 'a', 'n': 2}]|{'a': {'id': 'a'}}»", "", BY_ID, "{'a': {'id': 'a', 'n': 2}}", true],
  ["a value that becomes the first item of a list", "«a = {'m': 'x'}|s = []»", "", "v['s'] = [v.pop('a')]", "[{'m': 'x'}]", true],
  ["a list whose new default is None", "«a = [2]|s = {'a': None}»", "", MOVE, "{'a': [2]}", true],
  ["a None whose new default is a list", "«a = None|s = {'a': [2]}»", "", MOVE, "{'a': None}", true],
  ["a field that is split in two", "s = {«'a': 2|'b': 2, 'c': 3»}", "", "v['s']['b'] = v['s']['c'] = v['s'].pop('a')", "{'b': 2, 'c': 2}", true],
  ["a huge integer", "«|s = [10 ** 5000]»", "", "v['s'] = [0.5]", "[0.5]", true],
])("no edit is refused for %s", ([, top, write, code, value, warns]) => {
  const [old, next] = versions(top);
  const actor = actorAfter(old, write);
  expect(actor.upgrade(next + migration(code))).toMatchObject({ lost: [], notes: warns ? [{ name: "s" }] : [] });
  expect(actor.run("s")).toBe(value);
});

test("a migration may assign a flag its old initial value", () => {
  const [old, next] = versions("s = {'on': «False|True», 'n': 0}");
  const actor = actorAfter(old, "s['n'] = 4");
  expect(actor.upgrade(next + migration("v['s']['on'] = False")).lost).toEqual([]);
  expect(actor.run("s['on']")).toBe("False");
});
