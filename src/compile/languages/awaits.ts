/** Wraps `await` operands, so that the runtime knows which handler resumes. See sdk/agent/runtime/owners.ts. */
import type { Program } from "acorn";
import { simple } from "acorn-walk";
import { RUNTIME_VARIABLE } from "../../base/bundling/bundling.ts";
import type { Insertions } from "./insertions.ts";

/** Single letters that programs don't use as names. Longer names would shift the columns in stack traces further. */
const AWAITED = "\u01c1";
const ITERATED = "\u01c2";

/** Declares the functions that wrapped programs call. */
export const WRAPPERS = `var { awaited: ${AWAITED}, iterated: ${ITERATED} } = ${RUNTIME_VARIABLE};\n`;

/** Only wraps operands, so async functions stay native async functions, which some packages check for. */
export function wrapAwaits(program: Program, insertions: Insertions): void {
  simple(program, {
    AwaitExpression: ({ start, end }) => {
      const at = start + "await".length;
      if (insertions.code[at] === " ") insertions.add(at + 1, `${AWAITED}(`);
      else insertions.add(at, ` ${AWAITED}(`);
      insertions.add(end, ")");
    },
    ForOfStatement: ({ await: isAsync, right }) => {
      if (!isAsync) return;
      insertions.add(right.start, ` ${ITERATED}((`);
      insertions.add(right.end, "))");
    },
  });
}
