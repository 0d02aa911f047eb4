/** Stored values need a migration if the new code gives their place another form. */
import { expect, test } from "vitest";
import { upgraded } from "./edited-programs.ts";
import { rename, shown } from "./versions.ts";

const TOP = `const rows = [], byKey = new Map();
  function parse(text) { const parsed = { name: text }; return parsed; }
  class Message {} class Prompt extends Message {} class Reply extends Message {}
  const clean = (text) => text.trim();`;
const RENAMES = [rename("*.ok", "*.status")];

const lossesOf = async (change: string): Promise<unknown> =>
  (await upgraded([TOP, change, "0"], { renames: RENAMES })).report!.lost;

test.each([
  ["the rest of a list", "const [, ...who] = [0, m.text]; byKey.set(1, «who[0]|who»)", "an array"],
  ["a longer tuple of dates", "rows.push([new Date(0), «|new Date(1), »new Date(2)])", "one of 3"],
  ["a longer tuple with a symbol", `rows.push([Symbol.for("a"), «|"EUR", »5])`, "one of 3"],
  ["a longer tuple", `rows.push([m.text, «|"EUR", »5])`, "one of 3 instead of 2"],
  [
    "a list with a default",
    "const all = byKey.get(1) ?? []; byKey.set(1, «{ at: 1 }|all»)",
    "an array",
  ],
  [
    "a field that is reset elsewhere",
    `const row = { due: "" }; rows.push(row); row.due = «m.text|new Date(0)»`,
    "a Date",
  ],
  [
    "an item beside a map of unknown form",
    "rows.push(«m.text|{ text: m.text }»); «|if (0) ({ rows: rows.map((row) => row) })»",
    "a plain object",
  ],
  ["what a function returns", "rows.push(«m.text|parse(m.text)»)", "a plain object"],
  [
    "the items that map makes",
    `rows.push({ parts: m.text.split(",")«|.map(parse)» })`,
    "a plain object",
  ],
  [
    "a renamed field",
    `rows.push({ who: 1, «ok: true|status: "ok"» }); String({ ok: true, code: 1 })`,
    "a string",
  ],
  [
    "a renamed field that began empty",
    "rows.push({ «ok: null|status: []» }); «rows[0].ok = m.text|»",
    "an array",
  ],
])("%s is another form", async (_, change, form) => {
  expect(await lossesOf(change)).toMatchObject([
    { reason: "value", detail: expect.stringContaining(`stores ${form}`) as string },
  ]);
});

test.each([
  ["a default for another value", `rows.push({ age: m.text.length« | ?? "unknown"» })`],
  ["a longer list of messages", "byKey.set(1, [new Prompt(), «|new Reply(), »new Reply()])"],
  ["an edited tuple", "rows.push([m.text, «5|6»])"],
  ["a longer list of objects", "byKey.set(1, [{ a: 1 }, «|{ a: 2 }, »{ a: 3 }])"],
  [
    "a cleaned text",
    `rows.push({ parts: m.text.split(",")«|.map(clean)» }, «m.text|clean(m.text)»)`,
  ],
  [
    "a reply with a field of the same name",
    `rows.push({ id: 1, parts: m.text.split(",") }); String({ to: 1, parts: [].map(«clean|parse») })`,
  ],
  ["a renamed field", "rows.push({ who: 1, «ok|status»: true })"],
])("%s is no other form", async (_, change) => {
  expect(await lossesOf(change)).toEqual([]);
});

test("the arguments of a method `add` say nothing about the fields of its object", async () => {
  const top = `class Day { constructor() { this["$" + "d"] = new Date(0); } add() {} } const rows = [];`;
  const actor = await upgraded([
    top,
    "const day = new Day(); day.add(«24 * 30|720»); rows.push({ day })",
    "0",
  ]);
  expect(actor.report!.lost).toEqual([]);
});

test("an object that stands for an enum keeps its numbers, and a table does not", async () => {
  const edited = (name: string) =>
    upgraded(
      [
        `const rows = [], ${name} = { Inbox: 0, «Sent: 1|Junk: 1, Sent: 2, Trash: 99» };`,
        `rows.push(${name}.Sent)`,
        "0",
      ],
      { renames: name.includes("Box") ? [rename("Folder", "Box")] : [] },
    );
  await expect(edited("Folder")).rejects.toThrow("Folder.Sent from 1 to 2");
  await expect(edited("«Folder|Box»")).rejects.toThrow("Folder.Sent from 1 to 2");
  expect((await edited("RANKS")).report!.lost).toEqual([]);
});

test.each([
  [`const Status = { Open: «"open"|"active"» };`, "Status.Open"],
  [`const OPEN = «"open"|"active"»;`, "OPEN"],
])("a stored string is refused after an edit of %s", async (top, name) => {
  const view = `rows.some((row) => row.status === ${name})`;
  const actor = await upgraded([`const rows = []; ${top}`, `rows.push({ status: ${name} })`, view]);
  expect(actor.report!.lost).toMatchObject([{ name: "rows", reason: "changed" }]);
});

test.each(["model", "modelId", "model_name"])(
  "the %s that a row notes may be edited",
  async (field) => {
    const top = `const rows = [], MODEL = «"small"|"large"»;`;
    const actor = await upgraded([
      top,
      `rows.push({ ${field}: MODEL })`,
      `rows[0].${field} === MODEL`,
    ]);
    expect(actor.report!.lost).toEqual([]);
  },
);

test("keys of a Map that get another form need a migration", async () => {
  const program = (more = "") =>
    [
      `const users = new Map(); ${more}`,
      "users.set(«Number|String»(m.text.length), {})",
      'users.has("2")',
    ] as const;
  expect((await upgraded(program())).report!.lost).toMatchObject([
    { name: "users", reason: "value" },
  ]);
  const migration = `«|export const migrations = [{ name: "keys", run(v) { v.users = new Map([...v.users].map(([key, one]) => [String(key), one])); } }];»`;
  const actor = await upgraded(program(migration));
  expect([actor.report!.lost, shown(actor)]).toEqual([[], true]);
});

test("an object of bits counts as an enum", async () => {
  const top =
    "const Perm = { Read: 1 << 0, «Admin: 1 << 1|Hooks: 1 << 1, Admin: 1 << 2», Own: «4|8» }; let mask = 0;";
  await expect(upgraded([top, "mask |= Perm.Admin", "mask"])).rejects.toThrow(
    "Perm.Admin from 2 to 4",
  );
});
