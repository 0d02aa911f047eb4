/** A copy of a first row stays an object of its own, and a copy of a prompt still takes edits. */
import { expect, test } from "vitest";
import { actorAfter } from "./guest.ts";

const TOP = `from collections import namedtuple
from copy import deepcopy
Part = namedtuple('Part', 'text')
class Message(dict):
  __getattr__ = dict.__getitem__
head = None
`;

test.for([
  ["{'role': 'system', 'content': TEXT}", "v.clear(); v += [{**SYSTEM}, 1]"],
  ["{'role': 'system', 'content': TEXT}", "v = [{**SYSTEM}, 1]"],
  ["{'role': 'system', 'content': ({'text': TEXT},)}", "v = deepcopy(v) + [1]"],
  ["{'role': 'system', 'content': Part(TEXT)}", "v[:] = deepcopy(v) + [1]"],
  ["Message(role='system', content=TEXT)", "v = [Message(v[0]), 1]"],
] as const)("a copy of %s stays one after %s", ([row, change]) => {
  const version = (text: string) =>
    `${TOP}SYSTEM = ${row.replace("TEXT", `'${text}'`)}\nv = [SYSTEM]`;
  const more = " + [{'role': 'user'}]";
  const actor = actorAfter(version("Be terse."), `global v, head; ${change}; head = v[0]`);
  expect(actor.upgrade(version("Be terse.") + more).lost).toEqual([]);
  expect(actor.run("head is v[0], head is SYSTEM, len(v)")).toBe("(True, False, 3)");
  actor.run("global head; head = None", "0");
  expect(actor.upgrade(version("Be kind.") + more).lost).toEqual([]);
  expect(actor.run("v[0] == SYSTEM, v[0] is SYSTEM, len(v)")).toBe("(True, False, 3)");
});

test.for([
  ["pass", "x['v'] = [*x['OTHER']]", "v[0] is OTHER[0]"],
  ["pass", "x['v'][0] = x['head'] = {**x['v'][0]}", "v[0] is head"],
  ["head = v[0]", "x['v'] = deepcopy(x['v'])", "v[0] is not head"],
  ["head = v[0]; v[0] = {**head}", "x['v'].append(1)", "v[0] is not head"],
] as const)(
  "equal rows keep their identities after %s and the migration %s",
  ([change, code, claim]) => {
    for (const field of ["", ", 'tag': 0"]) {
      const version = (more: string) => `${TOP}OTHER = [{'id': 'a'}]\nv = [{'id': 'a'${more}}]\n`;
      const actor = actorAfter(version(""), `global head; ${change}`);
      const { lost } = actor.upgrade(`${version(field)}def one(x): ${code}\nmigrations = [one]`);
      expect([field, lost, actor.run(claim)]).toEqual([field, [], "True"]);
    }
  },
);

test.for(["v", "v[:]"])("a copy in %s takes the edit of its label, and stays a copy", (target) => {
  const version = (role: string) => `${TOP}SYSTEM = {'role': '${role}'}\nv = [SYSTEM]`;
  const actor = actorAfter(version("system"), `global v; ${target} = deepcopy(v) + [1]`);
  expect(actor.upgrade(version("developer")).lost).toEqual([]);
  expect(actor.run("v == [SYSTEM, 1], v[0] is SYSTEM")).toBe("(True, False)");
});

test("a tuple in a copy keeps its reference to a constant", () => {
  const top = "PART = {'text': 'a'}\nv = [{'role': 'system', 'content': (PART,)}]";
  const actor = actorAfter(top, "global v; v = [{**v[0], 'content': (PART,)}, 1]");
  expect(actor.upgrade(`${top}\nadded = 1`).lost).toEqual([]);
  expect(actor.run("v[0]['content'][0] is PART")).toBe("True");
});

test.for([
  ["{hero: 10}", "v[hero] = 9"],
  ["{}", "v[hero] = 9"],
  ["set()", "v.add(hero)"],
] as const)("a kept %s still finds its key after an edit of that object", ([first, change]) => {
  const version = (name: string) =>
    `class Hero:\n  def __init__(self, name): self.name = name\nhero = Hero('${name}')\nv = ${first}`;
  const actor = actorAfter(version("Al"), change);
  expect(actor.upgrade(version("Ali"), { keep: ["v"] }).lost).toEqual([]);
  expect(actor.run("hero in v, len(v)")).toBe("(True, 1)");
});
