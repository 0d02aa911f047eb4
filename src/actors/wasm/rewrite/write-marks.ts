/**
 * Adds code to QuickJS that tracks which values of a program's top level were assigned again, even with an equal value. Each 8-byte slot of memory has
 * a one-bit mark. The host sets all marks at the end of the top level, and storing a value clears the mark of its slot. memory.copy also copies the marks,
 * so they stay with the values when a growing object is moved. None of this costs fuel.
 *
 * The marks are stored at the low end of the interpreter's stack, which programs can't reach. They cover only a window of WINDOW_BYTES of the memory.
 */
import type { AppendedFunction } from "./appended-functions.ts";
import { ByteWriter } from "./byte-writer.ts";
import { BULK, OP, VOID_BLOCK } from "./opcodes.ts";

/** Address of a u32 that holds the first address of the window, or 0 if no marks were set. */
export const AT_WINDOW = 32;
export const AT_MARKS = 4096;
export const WINDOW_BYTES = 16 * 1024 * 1024;
/** The interpreter's stack lies below this address. Only values above it have marks. */
export const HEAP_START = 1024 * 1024;

const SLOT_SHIFT = 3;
const SLOTS = WINDOW_BYTES >>> SLOT_SHIFT;
const I32 = 0x7f;
/** Declares two further locals, for the address and the value of a store. */
export const STORE_LOCALS = [1, I32, 1, 0x7e];

type Code = readonly number[];

function number(value: number, isSigned = true): Code {
  const writer = new ByteWriter();
  if (isSigned) writer.s32(value);
  else writer.u32(value);
  return [...writer.written];
}

const constant = (value: number): Code => [OP.i32Const, ...number(value)];
const get = (local: number): Code => [OP.localGet, ...number(local, false)];
const set = (local: number, value: Code): Code => [...value, OP.localSet, ...number(local, false)];
const binary =
  (opcode: number) =>
  (a: Code, b: Code): Code => [...a, ...b, opcode];
const [add, sub, and, xor] = [
  binary(OP.i32Add),
  binary(OP.i32Sub),
  binary(OP.i32And),
  binary(OP.i32Xor),
];
const [or, left, right, isBelow] = [
  binary(OP.i32Or),
  binary(OP.i32Shl),
  binary(OP.i32ShrU),
  binary(OP.i32LtU),
];
const when = (condition: Code, ...body: Code[]): Code => [
  ...condition,
  OP.if,
  VOID_BLOCK,
  ...body.flat(),
  OP.end,
];

const slotAt = (address: Code): Code =>
  right(sub(address, [...constant(0), OP.i32Load, 2, AT_WINDOW]), constant(SLOT_SHIFT));
const bitOf = (slot: Code): Code => and(slot, constant(7));
/** Returns code that loads or stores, depending on `opcode`, the byte with the mark of a slot. Two bytes also have the marks of the next seven slots. */
const marksAt = (opcode: number, slot: Code, value: Code = []): Code => [
  ...right(slot, constant(3)),
  ...value,
  opcode,
  0,
  ...number(AT_MARKS, false),
];

/** Returns code that inverts the marks in `bits`. It writes nothing if `bits` is 0, so most actors keep sharing the marks' pages with their template. */
const flip = (slot: Code, bits: Code, local: number): Code => [
  ...set(local, bits),
  ...when(get(local), marksAt(OP.i32Store16, slot, xor(marksAt(OP.i32Load16U, slot), get(local)))),
];

/** Returns a function that replaces the instruction memory.copy. It copies the bytes, and also their marks if both addresses are aligned to 8 bytes. */
export function copyWithMarks(): AppendedFunction {
  const [TO, FROM, COUNT, MASK, BITS] = [0, 1, 2, 3, 4];
  const [to, from, count, mask] = [get(TO), get(FROM), get(COUNT), get(MASK)];
  const isAligned = [...and(or(to, from), constant(7)), OP.i32Eqz];
  const source = and(right(marksAt(OP.i32Load16U, from), bitOf(from)), mask);
  const eightMarks = [
    ...set(MASK, constant(0xff)),
    ...when(isBelow(count, constant(8)), set(MASK, sub(left(constant(1), count), constant(1)))),
    ...set(BITS, constant(0)),
    ...when(isBelow(from, constant(SLOTS)), set(BITS, source)),
    ...flip(
      to,
      and(xor(marksAt(OP.i32Load16U, to), left(get(BITS), bitOf(to))), left(mask, bitOf(to))),
      BITS,
    ),
  ];
  const loop = [
    ...[OP.loop, VOID_BLOCK, ...when(isBelow(to, constant(SLOTS)), eightMarks)],
    ...[TO, FROM].flatMap((local) => set(local, add(get(local), constant(8)))),
    ...[...isBelow(constant(8), count), ...set(COUNT, sub(count, constant(8))), OP.brIf, 0, OP.end],
  ];
  const body = [
    ...[1, 2, I32, ...to, ...from, ...count, OP.prefixBulk, BULK.memoryCopy, 0, 0],
    ...when(
      and(isAligned, and(isBelow(constant(7), count), isBelow(constant(HEAP_START), to))),
      set(TO, slotAt(to)),
      set(FROM, slotAt(from)),
      set(COUNT, right(count, constant(SLOT_SHIFT))),
      loop,
    ),
    OP.end,
  ];
  return { type: { params: ["i32", "i32", "i32"], results: [] }, body: Uint8Array.from(body) };
}

/**
 * Returns code for an i64.store that also clears the mark of its slot. `local` is the index of the first of `STORE_LOCALS`. The code calls
 * no function, because V8 would then keep fewer values in registers, even where the call never happens.
 */
export function markedStore(instruction: Uint8Array, offset: number, local: number): Code {
  const [address, value, slot] = [get(local), get(local + 1), get(local)];
  const marks = marksAt(OP.i32Load8U, slot);
  const clear = marksAt(OP.i32Store8, slot, xor(marks, left(constant(1), bitOf(slot))));
  return [
    ...set(local + 1, []),
    ...set(local, []),
    ...address,
    ...value,
    ...instruction,
    ...when(
      isBelow(constant(HEAP_START), address),
      set(local, slotAt(offset === 0 ? address : add(address, constant(offset)))),
      when(
        isBelow(slot, constant(SLOTS)),
        when(and(right(marks, bitOf(slot)), constant(1)), clear),
      ),
    ),
  ];
}
