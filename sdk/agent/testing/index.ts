/** The module that tests import as `caxton/test`. Its types for editors are in sdk/agent/caxton-test.d.ts. */
export { strict as assert } from "node:assert";
export { test } from "node:test";
export { TaskRejection } from "../../client-ts/index.ts";
export { recordingTest } from "./recordings.ts";
export { startNode } from "./test-node.ts";
