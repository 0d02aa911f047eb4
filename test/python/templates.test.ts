/** The templates of `caxton agent init` in Python. */
import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { testTemplates } from "../support/templates.ts";

const folderOf = testTemplates("python");

test("a template has code in Python, with the page and the test of both languages", () => {
  expect(readdirSync(folderOf("chat")).sort()).toEqual([
    ...["AGENTS.md", "agent.py", "agent.test.ts", "agent.yaml", "caxton-test.d.ts", "caxton.pyi"],
    ...["model.py", "page.html"],
  ]);
});
