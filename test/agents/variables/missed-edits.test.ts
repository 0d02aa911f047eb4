/** Edits that stored data does not follow. Each must cause a refusal or a warning. */
import { expect, test } from "vitest";
import { migration, upgraded } from "./edited-programs.ts";

const PROMPT = "{ role: 'system', content: 'Be «brief|kind».' }";

test.for([
  ["const one = [];", `if (!one.length) one.push(${PROMPT});`],
  [`const one = [], text = "«a|b»";`, "if (one.length === 0) { one.push({ text }); }"],
  [
    `const one = [${PROMPT}]; «|${migration("x.one = x.one.map((row) => ({ ...row }))")}»`,
    "one.push({})",
  ],
  ["let one = 'Be «brief|kind».';", "one += m.text"],
] as const)("a missed edit causes a warning: %s %s", async ([top, change]) => {
  expect((await upgraded([top, change, "0"])).report).toMatchObject({
    lost: [],
    notes: [{ name: "one" }],
  });
});

test("a string is refused where an empty variable becomes a list", async () => {
  const { report } = await upgraded([
    "let one = «null|[]»;",
    "«one = m.text|one.push(m.text)»",
    "0",
  ]);
  expect(report!.lost).toMatchObject([{ name: "one" }]);
});
