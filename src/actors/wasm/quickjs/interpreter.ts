import { readFileSync } from "node:fs";
import { packageFile } from "../../../base/assets.ts";

/** Reads the QuickJS module, which runs all agents in TypeScript and JavaScript. */
export function readQuickJs(): Uint8Array {
  return readFileSync(packageFile("quickjs-wasi/quickjs.wasm"));
}

/** Code that tests whether QuickJS shall print each instruction: i32.load, i32.load8_u offset=753, i32.const 128, i32.and. */
const TRACING_TEST = Buffer.from("2802002d00f10541800171", "hex");
/** Code of the same length that gives 0: drop, i32.const 0, and nops. */
const NO_TRACING = Buffer.from("1a41000101010101010101", "hex");

/** Returns the module without the test of a debugging flag that precedes each instruction of a program. The host never sets that flag. */
export function withoutTracing(quickJs: Uint8Array): Uint8Array {
  const bytes = Buffer.from(quickJs);
  for (let at = bytes.indexOf(TRACING_TEST); at >= 0; at = bytes.indexOf(TRACING_TEST, at))
    NO_TRACING.copy(bytes, at);
  return bytes;
}
