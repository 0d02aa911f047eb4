import { readFileSync } from "node:fs";
import { packageFile } from "../../../base/assets.ts";

/** Reads the QuickJS module, which runs all agents in TypeScript and JavaScript. */
export function readQuickJs(): Uint8Array {
  return readFileSync(packageFile("quickjs-wasi/quickjs.wasm"));
}
