/** The form of a patch to QuickJS. Code is hexadecimal, with a space between instructions. `wasm-dis` shows each function under the number in its comment. */
import { invariant } from "../../../base/assert.ts";

/** The code after `at` is `from`, and becomes `to`. It occurs once, or `count` times. */
export interface Patch {
  readonly at: string;
  readonly from?: string;
  readonly to: string;
  readonly count?: number;
}

const bytesOf = (code: string): Buffer => Buffer.from(code.replaceAll(" ", ""), "hex");

export function applied(
  bodies: readonly Buffer[],
  { at, from = "", to, count = 1 }: Patch,
): Buffer[] {
  const [before, after] = [bytesOf(at + from), bytesOf(at + to)];
  let found = 0;
  const patched = bodies.map((body) => {
    const parts = [];
    let rest = body;
    for (let index; (index = rest.indexOf(before)) >= 0; found++) {
      parts.push(rest.subarray(0, index), after);
      rest = rest.subarray(index + before.length);
    }
    return parts.length === 0 ? body : Buffer.concat([...parts, rest]);
  });
  invariant(found === count, `QuickJS has the code ${at} ${from} ${count} times, not ${found}`);
  return patched;
}
