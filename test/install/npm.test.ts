/** The npm package, installed from a git URL. npm-packed.test.ts runs the same script after the other ways to install it. */
import { beforeAll, expect, test } from "vitest";
import { scratchFolder, sh } from "./support/installed.ts";
import { commitOrigin, expectQuickStart, NPM } from "./support/npm.ts";

const scratch = scratchFolder();

beforeAll(() => commitOrigin(scratch));

test("runs the quick start with a kill after installing from a git URL, globally", () => {
  expectQuickStart(scratch, "a git URL", "globally");
});

test("says how to mend an installation without optional packages", () => {
  const script = `mkdir bare; cd bare; echo {} > package.json
    npm install --omit=optional --ignore-scripts "$DIST/caxton-$VERSION.tgz"; node_modules/.bin/caxton version`;
  expect(sh(scratch, script, NPM, 5)).toMatch(/--omit=optional.*\n.*INSTALLATION_INCOMPLETE/);
});
