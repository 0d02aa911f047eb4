/**
 * Loaded by Node.js with --import. Lets the tests of an agent import `caxton/test` without installing a package, and makes a test
 * of each file that `caxton actor export` has written.
 */
import { registerHooks } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import { entryFile } from "../../../src/base/assets.ts";
import { RECORDING_SUFFIX } from "../../../src/base/rehearsal-text.ts";

registerHooks({
  resolve: (specifier, context, next) =>
    specifier === "caxton/test"
      ? { url: pathToFileURL(entryFile("test-kit")).href, shortCircuit: true }
      : next(specifier, context),
  load: (url, context, next) => {
    if (!url.endsWith(RECORDING_SUFFIX)) return next(url, context);
    const file = JSON.stringify(fileURLToPath(url));
    const source = `import { recordingTest } from "caxton/test"; recordingTest(${file});`;
    return { format: "module", source, shortCircuit: true };
  },
});
