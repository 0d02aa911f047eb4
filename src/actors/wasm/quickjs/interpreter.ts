import { readFileSync } from "node:fs";
import { packageFile } from "../../../base/assets.ts";

/** Reads the QuickJS module, which runs all agents in TypeScript and JavaScript. */
export function readQuickJs(): Uint8Array {
  return readFileSync(packageFile("quickjs-wasi/quickjs.wasm"));
}

/** Replaces code by code of the same length. Both are hexadecimal. */
type Patch = readonly [before: string, after: string];

/** Removes the test of a debugging flag that precedes each instruction of a program. The host never sets that flag. */
const NO_TRACING: Patch = [
  // i32.load, i32.load8_u offset=753, i32.const 128, i32.and
  "2802002d00f10541800171",
  // drop, i32.const 0, and nops
  "1a41000101010101010101",
];

const TAGS = "20012007";
/** `if` the condition holds: compares as `===` does, and leaves. Then `end`, and the result is 1 for now. */
const STRICTLY = "044020042003410010e20121080c050b41012108";

/**
 * `==` compares two values as `===` does if their tags (the locals 1 and 7) are equal. But a long concatenation is a rope, with the
 * tag -6, and other strings have -7, so they would never be equal. The next test, for null (2) and undefined (3), gives up the space.
 */
const EQUAL_ROPES: Patch = [
  // a == b; (a == 2 & b == 3) | (b == 2 & a == 3)
  `${TAGS}46${STRICTLY}2001410246200741034671200741024620014103467172`,
  // a == b | a + b == -13; (a ^ 2 | b ^ 2) < 2, unsigned
  `${TAGS}46${TAGS}6a41734672${STRICTLY}2001410273200741027372410249`,
];

/** Returns the module with our changes to its code. They don't affect the layout of its memory. */
export function patchQuickJs(quickJs: Uint8Array): Uint8Array {
  const bytes = Buffer.from(quickJs);
  for (const patch of [NO_TRACING, EQUAL_ROPES]) {
    const before = Buffer.from(patch[0], "hex");
    for (let at = bytes.indexOf(before); at >= 0; at = bytes.indexOf(before, at))
      bytes.write(patch[1], at, "hex");
  }
  return bytes;
}
