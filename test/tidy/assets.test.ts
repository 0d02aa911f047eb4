import { expect, test } from "vitest";
import { listFiles, readText } from "./files.ts";

// In the bundle of an installation, such a path would lead nowhere.
test("only assets.ts computes paths from its own location", () => {
  const sources = ["src", "cli", "examples/wordcount", "sdk/agent/testing", "sdk/embedded"].flatMap(
    (folder) => listFiles(folder),
  );
  const found = sources.filter(
    (path) => path.endsWith(".ts") && readText(path).includes("import.meta."),
  );
  expect(found).toEqual(["src/base/assets.ts"]);
});
