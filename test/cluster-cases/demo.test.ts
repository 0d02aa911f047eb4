import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";

test("`npm run cluster` counts every word through two kills", async ({ signal }) => {
  const args = ["run", "--silent", "cluster", "--", "--nodes", "3", "--once", "--json"];
  const cwd = join(import.meta.dirname, "../..");
  const { stdout } = await promisify(execFile)("npm", args, { cwd, signal });
  expect(JSON.parse(stdout)).toMatchObject({
    nodes: 3,
    exact: true,
    takeovers: [{ role: "leader" }, { role: "owner" }],
  });
});
