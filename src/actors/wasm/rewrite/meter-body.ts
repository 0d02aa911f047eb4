import { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";
import type { FunctionType, ByteSpan } from "./module-model.ts";
import { VALUE_TYPE_BYTES } from "./module-model.ts";
import { OP, VOID_BLOCK } from "./opcodes.ts";
import type { BodyScan, Edit } from "./scan-body.ts";
import { markedStore, STORE_LOCALS } from "./write-marks.ts";

/**
 * Maximum fuel that is charged at the beginning of a loop, or of an upload's function. Charging its whole cost would be too much, because a turn may run only
 * a few of its instructions, as in an interpreter's main loop. The rest of the cost is charged along the path that the turn takes.
 */
const SEGMENT_COST_MAX = 32;

/** Makes a recursion use fuel even if its functions are too short to charge for their paths. */
const COUNTED_CALL_COST = 8;

/**
 * A frame that counts adds 1 to the call depth, and 1 more for every SLOTS_PER_DEPTH parameters, locals and operands of its function.
 * The call depth thus grows with the size of the stack frames, so its limit keeps deep recursion from overflowing the thread's stack.
 */
const SLOTS_PER_DEPTH = 32;

/** Indices of the globals and functions that the rewriter appended, and the call depth limit. */
export interface Appended {
  readonly fuelGlobal: number;
  readonly depthGlobal: number;
  readonly meterBytes: number;
  readonly meterElements: number;
  readonly growMemory: number;
  readonly callDepthMax: number;
  /** Undefined if the module keeps no write marks. */
  readonly copyWithMarks: number | undefined;
}

/**
 * Writes one function with code that counts fuel and call depth.
 *
 * A function that calls nothing can't recurse, so only its fuel is counted. The body of any other function is wrapped
 * in a block, and the call depth is reduced after this block. Branches to the end of the function then lead to the end
 * of this block, and each `return` becomes such a branch. So they do not skip the code after the block.
 *
 * The functions of an interpreter count nothing at their beginning, but only around `countedCalls`.
 */
export function writeMeteredBody(
  writer: ByteWriter,
  bytes: Uint8Array,
  body: ByteSpan,
  scan: BodyScan,
  blockType: number,
  appended: Appended,
  countedCalls?: ReadonlySet<Edit>,
): void {
  if (scan.edits.some(({ kind }) => kind === "store-value")) {
    const locals = new ByteReader(bytes, body.start, scan.codeStart);
    writer.u32(locals.u32() + STORE_LOCALS.length / 2);
    writer.copy(bytes, locals.offset, scan.codeStart);
    writer.copy(Uint8Array.from(STORE_LOCALS));
  } else writer.copy(bytes, body.start, scan.codeStart);
  if (countedCalls === undefined) writeCharge(writer, segmentCost(scan, 0), appended);
  const depth = depthOf(scan);
  const isWrapped = scan.calls && countedCalls === undefined;
  if (isWrapped) {
    writeEnter(writer, depth, appended);
    writer.byte(OP.block);
    writer.s32(blockType);
  }
  let position = scan.codeStart;
  for (const edit of scan.edits) {
    writer.copy(bytes, position, edit.at);
    const isCounted = countedCalls?.has(edit) === true;
    if (isCounted) {
      writeCharge(writer, COUNTED_CALL_COST, appended);
      writeEnter(writer, depth, appended);
    }
    writeEdit(writer, edit, bytes, scan, appended);
    if (isCounted) writeDepthChange(writer, OP.i32Sub, depth, appended);
    position = edit.end;
  }
  writer.copy(bytes, position, body.end);
  if (isWrapped) {
    writeDepthChange(writer, OP.i32Sub, depth, appended);
    writer.byte(OP.end);
  }
}

/** Returns the units of call depth of a function's frame. */
export function depthOf({ slots }: BodyScan): number {
  return 1 + Math.floor(slots / SLOTS_PER_DEPTH);
}

/** Returns the type of a block with these results. For several results `typeIndexOf` finds or appends a type. */
export function blockTypeOf(
  results: FunctionType["results"],
  typeIndexOf: (type: FunctionType) => number,
): number {
  const [only] = results;
  if (only === undefined) return VOID_BLOCK - 0x80;
  if (results.length === 1) return VALUE_TYPE_BYTES[only] - 0x80;
  return typeIndexOf({ params: [], results });
}

function segmentCost({ costs }: BodyScan, segment: number): number {
  return Math.min(Math.max(costs[segment]!, 1), SEGMENT_COST_MAX);
}

function writeEdit(
  writer: ByteWriter,
  edit: Edit,
  bytes: Uint8Array,
  scan: BodyScan,
  appended: Appended,
): void {
  switch (edit.kind) {
    case "loop":
      writeCharge(writer, segmentCost(scan, edit.segment), appended);
      return;
    case "charge":
      writeCharge(writer, edit.cost, appended);
      return;
    case "return":
      writer.instruction(OP.br, edit.label);
      return;
    case "call":
      writer.copy(bytes, edit.at, edit.end);
      return;
    case "meter-bytes":
      writer.instruction(OP.call, appended.meterBytes);
      return;
    case "meter-elements":
      writer.instruction(OP.call, appended.meterElements);
      return;
    case "store-value": {
      const store = bytes.subarray(edit.at, edit.end);
      writer.copy(Uint8Array.from(markedStore(store, edit.offset, scan.locals)));
      return;
    }
    case "copy-memory":
      writer.instruction(OP.call, appended.copyWithMarks!);
      return;
    case "grow-memory":
      writer.instruction(OP.call, appended.growMemory);
      return;
  }
}

/** Writes code that subtracts the cost from the fuel and traps if no fuel is left. */
function writeCharge(writer: ByteWriter, cost: number, { fuelGlobal }: Appended): void {
  writer.instruction(OP.globalGet, fuelGlobal);
  writer.byte(OP.i64Const);
  writer.s32(cost);
  writer.byte(OP.i64Sub);
  writer.instruction(OP.globalSet, fuelGlobal);
  writeFuelCheck(writer, fuelGlobal);
}

export function writeFuelCheck(writer: ByteWriter, fuelGlobal: number): void {
  writer.instruction(OP.globalGet, fuelGlobal);
  writer.byte(OP.i64Const);
  writer.s32(0);
  writer.byte(OP.i64LtS);
  writeTrapIf(writer);
}

function writeEnter(writer: ByteWriter, depth: number, appended: Appended): void {
  writeDepthChange(writer, OP.i32Add, depth, appended);
  writer.instruction(OP.globalGet, appended.depthGlobal);
  writer.byte(OP.i32Const);
  writer.s32(appended.callDepthMax);
  writer.byte(OP.i32GtS);
  writeTrapIf(writer);
}

function writeDepthChange(
  writer: ByteWriter,
  operation: number,
  depth: number,
  { depthGlobal }: Appended,
): void {
  writer.instruction(OP.globalGet, depthGlobal);
  writer.byte(OP.i32Const);
  writer.s32(depth);
  writer.byte(operation);
  writer.instruction(OP.globalSet, depthGlobal);
}

function writeTrapIf(writer: ByteWriter): void {
  writer.byte(OP.if);
  writer.byte(VOID_BLOCK);
  writer.byte(OP.unreachable);
  writer.byte(OP.end);
}
