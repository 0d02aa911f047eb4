/** The templates of `caxton agent init` in TypeScript. browser.test.ts has their pages. */
import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { testTemplates } from "../support/templates.ts";

const folderOf = testTemplates("ts");

test("the templates type-check with the files that they get", () => {
  const include = ["*.ts", "../*/index.ts", "../*/agent.test.ts"];
  const project = join(folderOf("chat"), "all.json");
  writeFileSync(project, JSON.stringify({ extends: "./tsconfig.json", include }));
  const tsc = join(import.meta.dirname, "../../node_modules/.bin/tsc");
  expect(spawnSync(tsc, ["-p", project], { encoding: "utf8" })).toMatchObject({
    stdout: "",
    status: 0,
  });
});

test.each([
  [["--template", "chat", "--lang", "go"], "Use --lang ts or --lang python"],
  [["--template", "shop"], "chat, room, webhook, workflow"],
])("refuses %j, and creates nothing", async (options, advice) => {
  const { code, stderr } = await runCommand(["agent", "init", "other", ...options]);
  expect([code, existsSync("other")]).toEqual([EXIT.usage, false]);
  expect(stderr).toContain(advice);
});
