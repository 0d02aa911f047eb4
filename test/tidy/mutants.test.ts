import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { listFiles, readText, ROOT } from "./files.ts";

const hasGit = spawnSync("git", ["--version"]).status === 0;

// Nobody runs all mutants after every change, and a patch that no longer applies proves nothing about its guard.
test.skipIf(!hasGit)("the patches of all mutants apply", () => {
  const patches = listFiles("test/mutants").filter((path) => path.endsWith(".patch"));
  // One shell for all, because each fork of this large process is slow.
  const script = 'for patch; do git apply --check "$patch" 2>/dev/null || echo "$patch"; done';
  const failed = spawnSync("sh", ["-c", script, "sh", ...patches], { cwd: ROOT, encoding: "utf8" });
  expect(patches).not.toEqual([]);
  expect(failed).toMatchObject({ status: 0, stdout: "" });
});

test("each mutant names a test file that exists", () => {
  const files = new Set(listFiles("test"));
  const named = listFiles("test/mutants")
    .filter((path) => path.endsWith(".patch"))
    .map((path) => /^# test: \S+ (\S+)/m.exec(readText(path))![1]!);
  expect(named.filter((file) => !files.has(file))).toEqual([]);
});
