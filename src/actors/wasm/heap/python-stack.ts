/** Reads the call stack of a CPython guest that has trapped or is in a host call. Runs no guest code, so a replay need not repeat it. */
import { BoundedMemory } from "./bounded-memory.ts";
import { CODE, PythonValues } from "./python-layout.ts";
import { FRAMES_MAX, STACK_WORK_MAX, type StackFrame } from "../../contract/stack-frame.ts";

const FRAME = { code: 0, previous: 4, position: 28, owner: 38 };
/** The owner of a frame that only marks a call from C. */
const OWNED_BY_C = 3;
const INSTRUCTION_BYTES = 2;
const NUMBER_BYTES_MAX = 5;
/** Forms of the entries of a line table, which CPython's Objects/locations.md describes. Lower ones stay on their line. */
const FORM = { sameLine: 10, noColumns: 13, long: 14 };

/** Returns the running functions, innermost first. A coroutine's frame is followed by those that await it in its task. */
export function pythonStack(bytes: Buffer): StackFrame[] {
  const memory = new BoundedMemory(bytes, STACK_WORK_MAX);
  const values = new PythonValues(memory);
  return memory
    .links(values.runningFrame(), FRAME.previous)
    .filter((frame) => memory.u8(frame + FRAME.owner) !== OWNED_BY_C)
    .slice(0, FRAMES_MAX)
    .map((frame) => {
      const code = memory.u32(frame + FRAME.code);
      const offset = memory.u32(frame + FRAME.position) - code - CODE.instructions;
      const table = Buffer.from(values.bytes(memory.u32(code + CODE.lines)), "latin1");
      return {
        name: values.string(memory.u32(code + CODE.qualifiedName)),
        file: values.string(memory.u32(code + CODE.file)),
        line: memory.u32(code + CODE.firstLine) + linesUpTo(table, offset / INSTRUCTION_BYTES),
      };
    });
}

/** Returns how many lines an instruction is below the first line of its function. Only the first byte of an entry has the top bit. */
function linesUpTo(table: Buffer, instruction: number): number {
  let lines = 0;
  for (let at = 0, reached = 0; at < table.length && reached <= instruction; at++) {
    const head = table[at]!;
    if (head < 0x80) continue;
    const form = (head >> 3) & 15;
    reached += (head & 7) + 1;
    if (form === FORM.noColumns || form === FORM.long) lines += signedAt(table, at + 1);
    else if (form > FORM.sameLine && form < FORM.noColumns) lines += form - FORM.sameLine;
  }
  return lines;
}

/** Decodes a number with six bits in each byte, whose lowest bit is its sign. */
function signedAt(table: Buffer, from: number): number {
  let value = 0;
  for (let at = from, byte = 0x40; byte & 0x40 && at < from + NUMBER_BYTES_MAX; at++)
    value |= ((byte = table[at] ?? 0) & 0x3f) << (6 * (at - from));
  return value & 1 ? -(value >>> 1) : value >>> 1;
}
