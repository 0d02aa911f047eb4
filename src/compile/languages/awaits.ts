/** Wraps the operands of `await`, so that the runtime knows for which handler code continues (sdk/agent/runtime/owners.ts). */
import type { Program } from "acorn";
import { simple } from "acorn-walk";
import { RUNTIME_VARIABLE } from "../../base/bundling/bundling.ts";
import type { Insertions } from "./insertions.ts";

/** Letters that programs don't use as names. Longer names would shift the columns in stack traces further. */
const AWAITED = "\u01c1";
const ITERATED = "\u01c2";

/** Declares the functions that wrapped programs call. */
export const WRAPPERS = `var { awaited: ${AWAITED}, iterated: ${ITERATED} } = ${RUNTIME_VARIABLE};\n`;

/** Async functions stay async functions, which some packages check. */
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
