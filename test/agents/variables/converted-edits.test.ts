/** An edit of an initial value that a migration converts in the same deployment. Each case is one variable, so that they share a build. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";
import { type Changes, Running, shown } from "./versions.ts";

/** `$` is the variable. */
type Case = readonly [old: string, next: string, conversion: string, change?: string];

const BY_ID = "$ = Object.fromEntries($.map((row) => [row.id, row]))";
/** By the path of the missed value, with the code that applies the edit. */
const MISSED: Record<string, readonly [Case, fix: string]> = {
  "a[0].text": [
    [`[{ content: "One" }]`, `[{ text: "Two" }]`, "$ = $.map((row) => ({ text: row.content }))"],
    `$[0].text = "Two"`,
  ],
  "b.tea.cents": [
    [
      "{ tea: { price: 51 } }",
      "{ tea: { cents: 5200 } }",
      "$.tea.cents = $.tea.price * 100; delete $.tea.price",
    ],
    "$.tea.cents = 5200",
  ],
  "c.price": [["{ price: 53 }", "{ price: 5400 }", "$.price *= 100"], "$.price = 5400"],
  d: [["55", "5600", "$ *= 100"], "$ = 5600"],
  "e.llm.model": [
    [`{ model: "small", llm: {} }`, `{ llm: { model: "large" } }`, "$.llm.model = $.model"],
    `$.llm.model = "large"`,
  ],
  "f.ann.n": [[`[{ id: "ann", n: 57 }]`, `{ ann: { id: "ann", n: 58 } }`, BY_ID], "$.ann.n = 58"],
  "g.wed.n": [
    [`{ wed: "59" }`, "{ wed: { n: 61 } }", "$ = { wed: { n: Number($.wed) } }"],
    "$.wed.n = 61",
  ],
  "h.get(63)": [["[62]", "new Set([62, 63])", "$ = new Set($)"], "$.add(63)"],
  "i[0].n": [["{ n: 64 }", "[{ n: 65 }]", "$ = [$]"], "$[0].n = 65"],
  j: [["{ 66: 2 }", "[66, 67]", "$ = Object.keys($).map(Number)"], "$.push(67)"],
  "k.ui.dark": [
    ["{ dark: false }", "{ ui: { dark: true } }", "$ = { ui: { dark: $.dark } }"],
    "$.ui.dark = true",
  ],
  l: [[`[{ id: "bob" }, { id: "cy" }]`, `{ bob: { id: "bob" } }`, BY_ID], "delete $.cy"],
  "n.mode": [[`{ mode: "slow" }`, `{ mode: "fast" }`, "$ = { ...$ }"], `$.mode = "fast"`],
  o: [[`["red", "blue"]`, `new Set(["red"])`, "$ = new Set($)"], `$.delete("blue")`],
  p: [["[68, 69]", "new Set([68])", "$ = new Set($)"], "$.delete(69)"],
  "q.llm": [["{ llm: null }", "{ llm: { n: 1 } }", "$ = { ...$ }"], "$.llm = { n: 1 }"],
};
const NAMES = Object.keys(MISSED).map((path) => path[0]!);
const CASES = Object.values(MISSED).map(([one]) => one);

function converted(cases: readonly Case[], changes?: Changes) {
  const names = NAMES.slice(0, cases.length);
  const lines = (owner: string, line: (one: Case) => string) =>
    cases.map((one, i) => `${line(one).replaceAll("$", owner + names[i]!)};`).join("\n");
  const top = lines("", ([old, next]) => `let $ = «${old}|${next}»`);
  const code = migration(lines("x.", (one) => one[2]));
  const change = lines("", (one) => one[3] ?? "");
  return upgraded([`${top} «|${code}»`, `«${change}|»`, `{ ${names.join()} }`], changes);
}

test("an edit that a conversion would withhold is refused with its path", async () => {
  const { report } = await converted(CASES);
  const paths = report!.lost.map(({ detail }) => detail?.split(" would miss its edit")[0]);
  expect(paths).toEqual(Object.keys(MISSED));
});

test("the migration can apply such an edit", async () => {
  const actor = await converted(
    Object.values(MISSED).map(([[old, next, code], fix]) => [old, next, `${code}; ${fix}`]),
  );
  expect(actor.report).toMatchObject({ lost: [], notes: [] });
  expect(shown(actor)).toEqual(shown(new Running(actor.code)));
});

test("keep accepts the converted old values", async () => {
  const actor = await converted(CASES, { keep: NAMES });
  expect(actor.report!.lost).toEqual([]);
  expect(shown(actor)).toMatchObject({ b: { tea: { cents: 5100 } }, d: 5500, h: [62] });
});

test("a conversion without an edit, a flag for existing actors, and a handler's value pass", async () => {
  const actor = await converted([
    [`[{ id: "ann", n: 57 }]`, `{ ann: { id: "ann", n: 57 } }`, BY_ID],
    [`{ wed: "59" }`, "{ wed: { n: 59 } }", "$ = { wed: { n: Number($.wed) } }"],
    ["[62]", "new Set([62])", "$ = new Set($)"],
    ["{ n: 64 }", "[{ n: 64 }]", "$ = [$]"],
    ["{ 66: 2 }", "[66]", "$ = Object.keys($).map(Number)"],
    ["7", "{ n: 7, isOld: false }", "$ = { n: $, isOld: true }"],
    ["{ n: 8 }", "[{ n: 9 }]", "$ = [{ ...$ }]", "$.n = 3"],
    [`{ model: "small" }`, `{ model: "large", previous: "none" }`, "$.previous = $.model"],
  ]);
  expect(actor.report).toMatchObject({ lost: [], notes: [] });
});

test("a value that the author may intend only causes a warning", async () => {
  const { report } = await converted([
    [`{ model: "small" }`, `{ model: "large" }`, `$ = { model: "small" }`],
    ["{ ms: 5000 }", "[{ ms: 7000 }]", "$ = [{ ms: 5000 }]"],
    ["{ off: true }", "[{ on: true }]", "$ = [{ on: !$.off }]"],
    ["{ n: 8 }", "[{ n: 9 }]", "$ = [$]", "$.n = 8"],
    ["{ ms: 31 * 1000 }", "{ ms: 61 * 1000 }", "$ = { ms: 31 * 1000 }"],
    [`{ say: 'a "b"' }`, "{ say: 'c' }", `$ = { say: 'a "b"' }`],
    [`{ "is-on": false }`, `{ "is-on": true }`, `$ = { "is-on": false }`],
    [`{ plan: "gold" }`, `{ plan: "free" }; const OLD = "gold"`, "$.plan = OLD; $ = { ...$ }"],
    [`["tea"]`, `new Set(["tea"])`, "$ = new Set()"],
    [`["a", "c"]`, `["a", "b", "c"]`, `$ = [...$, "b"]`],
    ["{ euros: 42 }", "{ cents: 4300, tries: 42 }", "$.cents = $.euros * 100; delete $.euros"],
  ]);
  expect(report!.lost).toEqual([]);
  expect(report!.notes.map(({ name }) => name)).toEqual(NAMES.slice(0, 11));
});

test("a new variable must not miss the edit of the one that it replaces", async () => {
  const top = `let «euros = 50|cents = 5500»; «|${migration("x.cents = x.euros * 100; delete x.euros")}»`;
  const program = [top, "", "«euros|cents»"] as const;
  expect((await upgraded(program)).report!.lost).toMatchObject([{ name: "cents" }]);
  const kept = await upgraded(program, { keep: ["cents"] });
  expect([kept.report!.lost, shown(kept)]).toEqual([[], 5000]);
});

test("a migration may move a random initial value", async () => {
  const id = "crypto.randomUUID()";
  const code = migration(`x.s = { token: "t", id: x.id }; delete x.id`);
  const top = `let «id = ${id}|s = { token: ${id}, id: ${id} }; ${code}»;`;
  expect((await upgraded([top, "", "«id|s»"])).report!.lost).toEqual([]);
});

test("keep accepts a refused path alone", async () => {
  const { report } = await converted(CASES, { keep: ["a[0].text", "c.price", "h.get(63)"] });
  expect(report!.lost.map(({ name }) => name)).toEqual(NAMES.filter((one) => !"ach".includes(one)));
});

test("an edit in an instance of the author's class is refused too", async () => {
  const top = `class Shop { price = «53|5400» } const s = new Shop(); «|${migration("x.s.price *= 100")}»`;
  const { report } = await upgraded([top, "", "s.price"]);
  expect(report!.lost[0]?.detail).toMatch(/^s.price would miss its edit/);
});
