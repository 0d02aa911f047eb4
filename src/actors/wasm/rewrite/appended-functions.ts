/**
 * The functions that the rewriter appends to a module. Some charge fuel for bulk instructions, such as memory.copy, by the number of bytes or elements.
 * The others are exported for the host to call.
 */
import { ByteWriter } from "./byte-writer.ts";
import { writeFuelCheck } from "./meter-body.ts";
import type { FunctionType } from "./module-model.ts";
import { OP, VOID_BLOCK } from "./opcodes.ts";

export interface AppendedFunction {
  readonly type: FunctionType;
  /** The function's locals and instructions, without the length prefix that a module puts before them. */
  readonly body: Uint8Array;
}

/**
 * Number of bytes that an instruction such as memory.fill may process for one unit of fuel, as an exponent of 2. The
 * number is based on a measurement that compared filling uncached memory with running plain code.
 */
const BYTES_PER_FUEL_SHIFT = 3;
/** Fuel for growing the memory by one page, as an exponent of 2. It is equal to the fuel for filling the page. */
const FUEL_PER_PAGE_SHIFT = 13;
const FUEL_PER_GROW = 1_000;

/** Stored as the call depth before a trap, to tell the host that the operating system refused to grow the memory. No real call depth has this value. */
export const GROWTH_REFUSED_DEPTH = -(2 ** 30);

const MINUS_ONE = 0x7f;
/** Index of the local variable in which `growMemory` keeps the result of memory.grow: the previous number of pages, or -1. */
const PREVIOUS_PAGES = 1;
const NO_LOCALS = [0];
const ONE_LOCAL_I32 = [1, 1, 0x7f];
const UNARY: FunctionType = { params: ["i32"], results: ["i32"] };

/**
 * Returns a function that charges fuel for an instruction such as memory.copy. The function takes the number of bytes,
 * unsigned, and returns the same number.
 */
export function meterBytes(fuel: number, memoryPagesMax: number): AppendedFunction {
  return meter(fuel, BYTES_PER_FUEL_SHIFT, memoryPagesMax << FUEL_PER_PAGE_SHIFT);
}

/**
 * Returns a function like that of `meterBytes`, but for instructions on table elements. Each element costs one unit of
 * fuel.
 */
export function meterElements(fuel: number, tableElementsMax: number): AppendedFunction {
  return meter(fuel, 0, tableElementsMax);
}

/**
 * Returns a function that charges fuel for a number of units. The function charges nothing for more than `unitsMax`
 * units, because the instruction will then trap or be refused.
 */
function meter(fuel: number, shift: number, unitsMax: number): AppendedFunction {
  const UNITS = 1;
  const body = write((writer) => {
    writeAll(writer, ONE_LOCAL_I32);
    const max = write((inner) => inner.s32(unitsMax));
    writeSpend(writer, fuel, [
      ...[OP.localGet, 0, OP.i32Const, shift, OP.i32ShrU, OP.localSet, UNITS],
      ...[OP.localGet, UNITS, OP.localGet, UNITS, OP.i32Const, ...max, OP.i32LeU],
      ...[OP.i32Mul, OP.i64ExtendI32U],
    ]);
    writeAll(writer, [OP.localGet, 0, OP.end]);
  });
  return { type: UNARY, body };
}

/**
 * Returns a function that replaces the instruction memory.grow. If the memory can't grow, the program pays only FUEL_PER_GROW and nothing for the pages,
 * so that it can try large sizes without running out of fuel.
 */
export function growMemory(fuel: number): AppendedFunction {
  const body = write((writer) => {
    writer.copy(growthAttempt(fuel));
    writeAll(writer, [OP.i32Const, MINUS_ONE, OP.return, OP.end]);
    const pages = [OP.localGet, 0, OP.i64ExtendI32U];
    writeSpend(writer, fuel, [...pages, OP.i64Const, FUEL_PER_PAGE_SHIFT, OP.i64Shl]);
    writeAll(writer, [OP.localGet, PREVIOUS_PAGES, OP.end]);
  });
  return { type: UNARY, body };
}

/**
 * Returns the first part of the code of `growMemory`, which ends with the `if` that tests whether memory.grow has failed.
 * `withStrictGrowth` finds the function in stored modules by these bytes, so they must never change.
 */
export function growthAttempt(fuel: number): Uint8Array {
  return write((writer) => {
    writeAll(writer, ONE_LOCAL_I32);
    const constant = write((inner) => inner.s32(FUEL_PER_GROW));
    writeSpend(writer, fuel, [OP.i64Const, ...constant]);
    writeAll(writer, [OP.localGet, 0, OP.memoryGrow, 0, OP.localSet, PREVIOUS_PAGES]);
    writeAll(writer, [OP.localGet, PREVIOUS_PAGES, OP.i32Const, MINUS_ONE, OP.i32Eq]);
    writeAll(writer, [OP.if, VOID_BLOCK]);
  });
}

/** Returns code to insert after `growthAttempt`. The code traps if memory.grow failed although the new size is within `pagesMax`. It costs no fuel. */
export function refusalCheck(depth: number, pagesMax: number): Uint8Array {
  return write((writer) => {
    writeAll(writer, [OP.localGet, 0, OP.i32Const]);
    writer.s32(pagesMax);
    writeAll(writer, [OP.memorySize, 0, OP.i32Sub, OP.i32LeU, OP.if, VOID_BLOCK, OP.i32Const]);
    writer.s32(GROWTH_REFUSED_DEPTH);
    writer.instruction(OP.globalSet, depth);
    writeAll(writer, [OP.unreachable, OP.end]);
  });
}

/** A module tells the host that it has reached its memory limit by closing this file. A new import would renumber all functions of stored modules. */
export const REFUSED_GROWTH_FD = -0x4d454d;

/** Returns code to insert after `refusalCheck`. `close` is the index of the module's import `fd_close`. It costs no fuel. */
export function refusalReport(close: number): Uint8Array {
  return write((writer) => {
    writer.byte(OP.i32Const);
    writer.s32(REFUSED_GROWTH_FD);
    writer.instruction(OP.call, close);
    writer.byte(OP.drop);
  });
}

/**
 * Returns a function that sets the fuel, sets the call depth to 0, and then calls `callees` in order.
 * The call depth must be reset because a trap skips the code that would have lowered it.
 */
export function begin(
  fuel: number,
  depth: number,
  callees: readonly number[] = [],
): AppendedFunction {
  const body = write((writer) => {
    writeAll(writer, NO_LOCALS);
    writeBegin(writer, fuel, depth, 0);
    for (const callee of callees) writer.instruction(OP.call, callee);
    writer.byte(OP.end);
  });
  return { type: { params: ["i64"], results: [] }, body };
}

/**
 * Returns a function that does the same as `begin` and then calls the message handler. Its parameters are the message's
 * address and length, and the fuel.
 */
export function handle(fuel: number, depth: number, callee: number): AppendedFunction {
  const body = write((writer) => {
    writeAll(writer, NO_LOCALS);
    writeBegin(writer, fuel, depth, 2);
    writeAll(writer, [OP.localGet, 0, OP.localGet, 1]);
    writer.instruction(OP.call, callee);
    writer.byte(OP.end);
  });
  return { type: { params: ["i32", "i32", "i64"], results: ["i32"] }, body };
}

/** Returns a function that gives the remaining fuel as a float, so that the host need not convert a bigint. */
export function readFuel(fuel: number): AppendedFunction {
  const body = write((writer) => {
    writeAll(writer, NO_LOCALS);
    writer.instruction(OP.globalGet, fuel);
    writeAll(writer, [OP.f64ConvertI64S, OP.end]);
  });
  return { type: { params: [], results: ["f64"] }, body };
}

export function spendFuel(fuel: number): AppendedFunction {
  const body = write((writer) => {
    writeAll(writer, NO_LOCALS);
    writeSpend(writer, fuel, [OP.localGet, 0, OP.i64TruncF64S]);
    writer.byte(OP.end);
  });
  return { type: { params: ["f64"], results: [] }, body };
}

export function readDepth(depth: number): AppendedFunction {
  const body = write((writer) => {
    writeAll(writer, NO_LOCALS);
    writer.instruction(OP.globalGet, depth);
    writer.byte(OP.end);
  });
  return { type: { params: [], results: ["i32"] }, body };
}

const FLOAT_BITS = {
  f32: { type: "i32", read: OP.i32ReinterpretF32, write: OP.f32ReinterpretI32 },
  f64: { type: "i64", read: OP.i64ReinterpretF64, write: OP.f64ReinterpretI64 },
} as const;

export function readFloat(global: number, type: "f32" | "f64"): AppendedFunction {
  const bits = FLOAT_BITS[type];
  const body = write((writer) => {
    writeAll(writer, NO_LOCALS);
    writer.instruction(OP.globalGet, global);
    writeAll(writer, [bits.read, OP.end]);
  });
  return { type: { params: [], results: [bits.type] }, body };
}

export function writeFloat(global: number, type: "f32" | "f64"): AppendedFunction {
  const bits = FLOAT_BITS[type];
  const body = write((writer) => {
    writeAll(writer, [...NO_LOCALS, OP.localGet, 0, bits.write]);
    writer.instruction(OP.globalSet, global);
    writer.byte(OP.end);
  });
  return { type: { params: [bits.type], results: [] }, body };
}

function writeBegin(writer: ByteWriter, fuel: number, depth: number, fuelLocal: number): void {
  writeAll(writer, [OP.localGet, fuelLocal]);
  writer.instruction(OP.globalSet, fuel);
  writeAll(writer, [OP.i32Const, 0]);
  writer.instruction(OP.globalSet, depth);
}

/**
 * Writes code that subtracts a cost from the fuel and traps if no fuel is left. `cost` is code that leaves the cost on
 * the stack as an i64, which must not be negative.
 */
function writeSpend(writer: ByteWriter, fuel: number, cost: readonly number[]): void {
  writer.instruction(OP.globalGet, fuel);
  writeAll(writer, [...cost, OP.i64Sub]);
  writer.instruction(OP.globalSet, fuel);
  writeFuelCheck(writer, fuel);
}

function writeAll(writer: ByteWriter, bytes: readonly number[]): void {
  for (const byte of bytes) writer.byte(byte);
}

function write(compose: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter(64);
  compose(writer);
  return writer.written.slice();
}
