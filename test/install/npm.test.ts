/** The npm package, installed wrongly. npm-packed.test.ts has the right ways. */
import { expect, test } from "vitest";
import { scratchFolder, sh } from "./support/installed.ts";
import { NPM } from "./support/npm.ts";

const scratch = scratchFolder();

test("says how to mend an installation without optional packages", () => {
  const script = `mkdir bare; cd bare; echo {} > package.json
    npm install --omit=optional --ignore-scripts "$DIST/caxton-$VERSION.tgz"; node_modules/.bin/caxton version`;
  expect(sh(scratch, script, NPM, 5)).toMatch(/--omit=optional.*\n.*INSTALLATION_INCOMPLETE/);
});
