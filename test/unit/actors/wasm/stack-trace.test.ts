/** The advice for a missing global depends on whose code has used it. */
import { expect, test } from "vitest";
import { describeFailure } from "../../../../src/actors/wasm/quickjs/failure.ts";
import { PROGRAM_FILE } from "../../../../src/actors/wasm/quickjs/quickjs-guest.ts";
import { mapTrace } from "../../../../src/actors/wasm/quickjs/stack-trace.ts";

test.each([
  ["index.ts", "process is not there: use ctx.config"],
  ["../node_modules/pg/lib/defaults.js", "the package pg needs sockets"],
  ["node_modules/a/node_modules/@redis/client/index.js", "the package @redis/client needs sockets"],
  ["node_modules/other/index.js", "the package other needs process"],
])("a use of process in %s is explained", (file, advice) => {
  const stack = `    at read (${PROGRAM_FILE}:1:1)`;
  const failure = describeFailure("ReferenceError: process is not defined", stack);
  const map = JSON.stringify({ version: 3, sources: [file], names: [], mappings: "AAAA" });
  expect(mapTrace(failure, map)).toContain(advice);
});
