/** Makes `process` a global, for the few packages that use it without a check. src/base/bundling/node-modules.ts names them. */
import process from "node:process";

(globalThis as { process?: unknown }).process ??= process;
