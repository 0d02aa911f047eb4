/** The npm package, installed from a file. */
import { beforeAll, test } from "vitest";
import { scratchFolder } from "./support/installed.ts";
import { commitOrigin, expectQuickStart } from "./support/npm.ts";

const scratch = scratchFolder();

beforeAll(() => commitOrigin(scratch));

test.for([
  ["the file of a release", "globally"],
  ["npm pack in a fresh clone", "in a project"],
] as const)("runs the quick start with a kill after installing from %s, %s", ([source, place]) => {
  expectQuickStart(scratch, source, place);
});
