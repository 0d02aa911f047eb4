/** The file IN_USE tells a copy of a directory from what a power loss has left. */
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { refuseCopyOfRunning } from "../../../../src/storage/embedded/running-marker.ts";
import { temporaryDirectory } from "../support.ts";

test("only a whole marker with another inode counts as a copy", async () => {
  const directory = await temporaryDirectory();
  for (const damaged of ["", "\0".repeat(15), "inode 1", "old block"]) {
    writeFileSync(`${directory}/IN_USE`, damaged);
    refuseCopyOfRunning(directory);
  }
  writeFileSync(`${directory}/IN_USE`, "inode 1\n");
  expect(() => refuseCopyOfRunning(directory)).toThrow("was copied");
});
