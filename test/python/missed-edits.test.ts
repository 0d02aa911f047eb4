/** Edits that stored data does not follow. Each must cause a refusal or a warning. */
import { expect, test } from "vitest";
import { migration, names, versions } from "./edited-programs.ts";
import { actorAfter } from "./guest.ts";

function reportOf(first: string, body: string) {
  const [old, next] = versions(
    `from datetime import *\none = ${first}\ndef take(text):\n  global one\n  ${body}`,
  );
  return actorAfter(old, "take('4')").upgrade(next);
}

test.for([
  ["«None|[]»", "«one = text|one.append(text)»"],
  ["{}", "key, *_ = text; one[«key|int(key)»] = 1"],
  ["{}", "one[text] = datetime.now(«|UTC»)"],
] as const)("another shape is refused: %s, %s", ([first, body]) => {
  expect(names(reportOf(first, body))).toEqual(["one"]);
});

test.for([
  ["'Be «brief|kind».'", "one += text"],
  ["[]", "if not one: one.append('Be «brief|kind».')"],
  ["[]", "if len(one) == 0: one.append('Be «brief|kind».')"],
  ["[]", "one.append(dict(wins=0«|, draws=0»))"],
] as const)("a missed edit causes a warning: %s, %s", ([first, body]) => {
  expect(reportOf(first, body)).toMatchObject({ lost: [], notes: [{ name: "one" }] });
});

test("an edit of an ended task causes a warning, and a task whose worker waits runs again", () => {
  const [old, next] = versions(`import asyncio
rows = []
async def seed(): rows.append(«1|2»)
async def start(): rows.append(0); asyncio.ensure_future(asyncio.Event().wait())
asyncio.ensure_future(seed()); asyncio.ensure_future(start())`);
  const actor = actorAfter(old);
  expect(actor.upgrade(next)).toMatchObject({ lost: [], notes: [{ name: "seed" }] });
  expect(actor.run("rows")).toBe("[1, 0, 0]");
});

test("a task that would run again and reset a global is refused", () => {
  const code =
    "import asyncio\nasync def start():\n  global rows; rows = [n for n in ()]; await asyncio.Event().wait()\nasyncio.ensure_future(start())";
  expect(names(actorAfter(code, "rows.append(1)").upgrade(code))).toEqual(["rows"]);
});

test("a worker may set a flag, and assign in its loop", () => {
  const code = `import asyncio
async def work():
  global is_on, last; is_on = True
  while is_on: last = []; await asyncio.Event().wait()
asyncio.ensure_future(work())`;
  expect(actorAfter(code).upgrade(code).lost).toEqual([]);
});

test("the index of a kept table has its rows under their old names", () => {
  const [old, next] = versions(`rows = [{'name': k, 'calls': 0} for k in ['a', '«b|c»']]
by_name = {row['name']: row for row in rows}`);
  const actor = actorAfter(old, "by_name['b']['calls'] += 1");
  for (let round = 0; round < 2; round++) {
    expect(actor.upgrade(next, { keep: ["rows"] }).lost).toEqual([]);
    expect(actor.run("[*by_name], by_name['b'] is rows[1], rows[1]")).toBe(
      "(['a', 'b'], True, {'name': 'b', 'calls': 1})",
    );
  }
});

const TOOLS = "def «speak|say»(): pass\nTOOLS = ";
const PICKLED = "import dataclasses, pickle\n@dataclasses.dataclass\nclass Row:\n  n: int\n  ";

test.for([
  [
    "class «Cart|Basket»: pass\none = {}\ndef go(): one[«Cart|Basket».__name__ + '/1'] = 1",
    "go()",
    ["one"],
  ],
  ["def «search|find»(e): type(e).__name__\none = {}", "one['/search'] = 1", []],
  ["class «Cart|Basket»: pass\none = {}", "one['Cart'] = 1", []],
  [
    `${TOOLS}{'«speak|say»': 1}; one = []\ndef go(): [TOOLS[n] for n in one]`,
    "one.append('speak')",
    ["one"],
  ],
  [
    `${TOOLS}{«speak|say».__name__: 1}; one = set()\ndef go(): [TOOLS[n] for n in one]`,
    "one.add('speak')",
    ["one"],
  ],
  [`${TOOLS}{«speak|say».__name__: 1}; one = []`, "one.append('speak')", []],
  [
    `${PICKLED}«|tags: list = dataclasses.field(default_factory=list)»\none = []`,
    "one.append(pickle.dumps(Row(1)))",
    ["one"],
  ],
  [`${PICKLED}«|tag: str = ''»\none = []`, "one.append(pickle.dumps(Row(1)))", []],
] as const)("data that the new code can't find or read is refused: %j", ([code, change, lost]) => {
  const [old, next] = versions(code);
  expect(names(actorAfter(old, change).upgrade(next))).toEqual(lost);
});

test.for([
  ["{'«house|company»': 100}", "", "{'tea': 2}"],
  ["{«|'sample': 1»}", "", "{'tea': 2}"],
  ["{«|'sample': 1»}", "def read(): return one['sample']", "{'tea': 2, 'sample': 1}"],
  ["{«|'sample': 1»}", "TEXT = '{sample:3}'", "{'tea': 2, 'sample': 1}"],
  [
    "{«|'sample': 1»}",
    "def read(): return [one[k] for k in ('tea', 'sample')]",
    "{'tea': 2, 'sample': 1}",
  ],
  ["{'tea': 0«|, 'sample': 1»}", "", "{'tea': 2, 'sample': 1}"],
] as const)(
  "a handler's own dict gains only keys that the code names, case %#",
  ([first, use, expected]) => {
    const [old, next] = versions(`one = ${first}\n«|${use}»`);
    const actor = actorAfter(old, "global one; one = {'tea': 2}");
    const notes = expected.includes("sample") ? [] : [{ name: "one" }];
    expect(actor.upgrade(next)).toMatchObject({ lost: [], notes });
    expect(actor.run("one")).toBe(expected);
  },
);

test.for([
  [
    "[{«'content': 'One'|'text': 'Two'»}]",
    "v['one'] = [{'text': row['content']} for row in v['one']]",
  ],
  ["[{«'content': 'One'|'text': 'Two'»}]", "v['one'][0]['text'] = v['one'][0].pop('content')"],
  [
    "{'tea': {«'price': 50|'cents': 5500»}}",
    "v['one']['tea']['cents'] = v['one']['tea'].pop('price') * 100",
  ],
  ["{'tea': {'price': «50|5500»}}", "v['one']['tea']['price'] *= 100"],
  ["«50|5500»", "v['one'] *= 100"],
  [
    "{«'model': 'gpt-4', |»'llm': {«|'model': 'gpt-5'»}}",
    "v['one']['llm']['model'] = v['one'].pop('model')",
  ],
] as const)("an edit of a value that a migration converts is refused: %s %s", ([first, code]) => {
  const [old, next] = versions(`one = ${first}«|${migration(code)}»`);
  expect(names(actorAfter(old).upgrade(next))).toEqual(["one"]);
});

test.for([
  ["{'name': 'Ann'«|, 'nick': 'none'»}", "v['one']['nick'] = v['one']['name']"],
  ["{«'max': 20|'count': 0»}", "v['one']['count'] = v['one'].pop('max') // 10"],
  ["{'price': «50|5000»}", "v['one']['price'] *= 100"],
] as const)("a backfill causes no warning: %s", ([first, code]) => {
  const [old, next] = versions(`one = ${first}«|${migration(code)}»`);
  expect(actorAfter(old).upgrade(next)).toMatchObject({ lost: [], notes: [] });
});

test.for([
  [
    "{'n': 'a', 'user': {'z': 0«|, 'a': 0»}}",
    "one['n'] = 'b'; one['user']['b'] = 1",
    "{'n': 'b', 'user': {'z': 0, 'a': 0, 'b': 1}}",
  ],
  ["{'n': «50|60», 'user': {}}", "one['n'] = 500", "{'n': 500, 'user': {}}"],
  ["{'n': ['a', 'b'], 'user': {«|'b': ''»}}", "one['n'].pop()", "{'n': ['a'], 'user': {'b': ''}}"],
] as const)(
  "a migration's copy is not confused with a handler's write: %s",
  ([first, change, expected]) => {
    const [old, next] = versions(
      `one = ${first}«|${migration("v['one']['user'] = dict(v['one']['user'])")}»`,
    );
    const actor = actorAfter(old, change);
    expect(actor.upgrade(next)).toMatchObject({ lost: [], notes: [] });
    expect(actor.run("one")).toBe(expected);
  },
);
