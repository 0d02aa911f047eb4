/** Patches to the bytecode that QuickJS's parser emits. */
import type { Patch } from "./code-patch.ts";

/** Opcodes of QuickJS's bytecode, as operands of `i32.const`. */
const OP = {
  undefined: "06",
  true: "0a",
  drop: "0e",
  dup1: "12",
  dup3: "14",
  perm4: "19",
  rot3r: "1e",
  rot4l: "1f",
  rot5l: "20",
  throw: "30",
  getLocal: "d700",
  putLocal: "d800",
  ifTrue: "e900",
  goto: "ea00",
  catch: "eb00",
  toPropertyKey: "f100",
  leaveScope: "ba01",
} as const;

/** Calls `emit_op` in the parser. */
const emit = (...ops: (keyof typeof OP)[]): string =>
  ops.map((op) => `2000 280260 41${OP[op]} 10a705`).join(" ");
/** Emits an instruction whose 16-bit operand is the result of `code`. */
const emitWith = (op: keyof typeof OP, code: string): string =>
  `${emit(op)} 2000 280260 41f001 6a ${code} 10a805`;
/** Emits a jump to a new label. `LABEL` places that label. */
const forward = (op: keyof typeof OP): string => `2000 41${OP[op]} 417f 10f007 2102`;
const LABEL = "2000 2002 10ab05";
/** `for (scope = first; scope < scope_count; scope++) emit leave_scope(scope)`. It closes only variables that a closure captures. */
const LEAVE_TRY = [
  "2008 2109 0340 2009 2000 280260 28028801 48 0440",
  emitWith("leaveScope", "2009"),
  "2009 4101 6a 2109 0c01 0b 0b",
].join(" ");

export const PARSER_PATCHES: readonly Patch[] = [
  // If the body of a `for await` throws, the interpreter calls the iterator's `return` while it unwinds the stack, so it can't wait.
  // js_parse_for_in_of (in $987) now gives the loop a real `catch`. The comments show the program's stack after each line.
  {
    at: "41ff00 41fe00 2006 1b 2102 0b 2005 280200 2002 10a705",
    to: [
      "2006 0440", // if (is_async): iterator next mark
      `${emit("drop")} ${forward("catch")}`, // iterator next catch
      `2000 41${OP.goto} 2007 10f007 1a`, // Jumps into the loop.
      `${LABEL} ${emit("rot3r")}`, // error iterator next
      `${forward("catch")} ${emit("dup3")}`, // error iterator next catch iterator next catch
      "2000 4101 4100 10ef07", // emit_iterator_close awaits, as for `break`: error iterator next catch
      `${emit("drop", "undefined")} ${LABEL}`, // error iterator next ignored_error
      `${emit("drop", "drop", "drop", "throw")} 0b`,
    ].join(" "),
  },

  // The loop must not close an iterator whose `next` has failed: after a timeout, `return` may wait for the same stalled source.
  // So the iterator leaves its slot during the call: undefined next catch iterator iterator next
  {
    at: "",
    from: "2004 4114 10a705 2002 280200 410e 10a705",
    to: emit("undefined", "rot4l", "perm4", "dup3", "drop", "drop", "dup1"),
  },
  // It returns only if the result has a value.
  {
    at: "418a01 10a705 2002 280200 418201 10a705",
    to: [
      forward("ifTrue"), // undefined next catch iterator value
      emit("rot5l", "drop", "perm4"), // iterator next catch value
      `2000 41${OP.goto} 2014 10f007 1a`, // Jumps to the body.
      `${LABEL} ${emit("drop", "true")}`, // undefined next catch iterator done
    ].join(" "),
  },

  // Closures of different iterations share a block's variable unless it is closed when the block is left. A throw doesn't close it.
  // The parser of `try` (in $987) now notes the number of the first scope in the statement: `first = scope_count`.
  { at: "109208 2104 2000 109208 2106", to: "2000 280260 28028801 2108" },
  // It closes these scopes where `catch` begins.
  { at: "10a105 1a 2000 2002 10ab05", to: LEAVE_TRY },
  // It does the same for `finally`, which can continue a loop after a throw or a `return`.
  { at: "2000 280218 4144 47 0440 2001 280200 2104 0c01 0b", to: LEAVE_TRY },
  // `continue` doesn't close the variables of a `for (let …; …; …)`. Adds `break_entry.scope_level = block_scope_level`.
  { at: "2204 28027c 360230", to: "2003 200a 360230" },

  // `finally` is skipped if the pattern of a catch parameter throws. The pattern now gets the same handler as the catch block. The
  // handler must be lowest on the stack, so the error waits in a hidden variable.
  {
    at: "",
    from: "2000 4152 4100 4101 417f 4101 4100 10a108 4100 4e 0d0e",
    to: [
      "2000 280200 2000 280260 41d500 10a405 2202 4100 48 0d21", // add_var
      emitWith("putLocal", "2002"),
      `2000 41${OP.catch} 2001 10f007 1a`,
      emitWith("getLocal", "2002"),
      "2000 280260 2003 41f000 6a 36029802", // push_break_entry, for a `yield` in the pattern that is told to return
      "2000 4152 4100 4101 417f 4101 4100 10a108",
      "2000 280260 2003 280270 36029802", // pop_break_entry
      `${emit("drop")} 4100 4e 0d0e`,
    ].join(" "),
  },

  // A template converts its values only after it has evaluated all of them, so a later one can change the text of an earlier object.
  // js_parse_template ($1076) now converts each object at once, unless the template has a tag.
  { at: "2000 10a205 0d00 2000 10ad08 0d00", to: `2001 45 0440 ${emit("toPropertyKey")} 0b` },
  // That instruction (in $80) now converts only objects. If it flattened ropes, a loop that appends with a template would take quadratic
  // time. All instructions that take a key convert other values themselves.
  {
    at: "4101 6a 2106 0cd701 0b 2009 4108 6b 2208 290300 222d 4220 88 a7",
    from: "4108 6a 220a 4108 4d 4100 4101 200a 74 418302 71 1b 45",
    to: "417f 46",
  },
];
