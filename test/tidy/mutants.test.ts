import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { listFiles, ROOT } from "./files.ts";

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
