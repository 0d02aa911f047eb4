/** Needs a release with the usual compression. */
import { statSync } from "node:fs";
import { expect, test } from "vitest";
import { archiveFor } from "./support/installed.ts";

test("the archive is smaller than 60 MB", () => {
  expect(statSync(archiveFor(`${process.platform}-${process.arch}`)).size).toBeLessThan(60_000_000);
});
