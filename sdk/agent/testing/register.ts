/** Loaded by Node.js with --import. Lets the tests of an agent import `caxton/test` without installing a package. */
import { registerHooks } from "node:module";
import { pathToFileURL } from "node:url";
import { entryFile } from "../../../src/base/assets.ts";

registerHooks({
  resolve: (specifier, context, next) =>
    specifier === "caxton/test"
      ? { url: pathToFileURL(entryFile("test-kit")).href, shortCircuit: true }
      : next(specifier, context),
});
