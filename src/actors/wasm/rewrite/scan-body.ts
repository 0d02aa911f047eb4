/**
 * Scans the body of a function. Returns the places where the rewriter has to insert or replace code to count fuel and
 * call depth.
 *
 * The module must have passed `WebAssembly.validate`, so that all indices are in range and all types fit.
 * 1. The scan is not recursive, so blocks may be nested to any depth without using the host's stack.
 * 2. The height of the operand stack is exact in reachable code. If the height is wrong at the end of a block, the scan
 *    throws an error instead of returning a wrong result.
 */
import { ByteReader, FormatError } from "./byte-reader.ts";
import { FeatureRefused } from "./features.ts";
import type { ModuleModel, ByteSpan } from "./module-model.ts";
import {
  BULK,
  BULK_NUMBERS,
  BULK_STACK_EFFECTS,
  IMMEDIATE,
  OP,
  VOID_BLOCK,
  featureOfOpcode,
  immediates,
  stackEffects,
} from "./opcodes.ts";
import { OperandStack } from "./operand-stack.ts";
import { readValueType } from "./parse-types.ts";
import { PathCost } from "./path-cost.ts";
import { ValueStores } from "./value-stores.ts";
import {
  VECTOR_IMMEDIATE,
  VECTOR_OPCODES,
  vectorImmediate,
  vectorStackEffects,
} from "./vector-opcodes.ts";

/** Fuel for a call. Other instructions cost 1, except for instructions like `block` and `end`, which cost nothing. */
const CALL_COST = 3;

/** Once the cost since the last fuel charge reaches this value, a charge is inserted at the next instruction where paths branch or join. */
const PATH_COST_MAX = 128;

/**
 * The functions of an interpreter charge nothing at their beginning, so each call costs more. With these values, programs use
 * about as much fuel in a second as compiled agents do.
 */
const INTERPRETER = { calleeCost: 24, pathCostMax: 160 };

/** A replacement for the bytes [at, end) of the body. */
export type Edit =
  | { readonly kind: "charge"; readonly at: number; readonly end: number; readonly cost: number }
  | { readonly kind: "loop"; readonly at: number; readonly end: number; readonly segment: number }
  | { readonly kind: "return"; readonly at: number; readonly end: number; readonly label: number }
  /** Only in an interpreter. An indirect call has no `callee`. */
  | {
      readonly kind: "call";
      readonly at: number;
      readonly end: number;
      readonly callee: number | undefined;
    }
  | { readonly kind: "meter-bytes"; readonly at: number; readonly end: number }
  | { readonly kind: "meter-elements"; readonly at: number; readonly end: number }
  | {
      readonly kind: "store-value";
      readonly at: number;
      readonly end: number;
      readonly offset: number;
    }
  | { readonly kind: "copy-memory"; readonly at: number; readonly end: number }
  | { readonly kind: "grow-memory"; readonly at: number; readonly end: number };

export interface BodyScan {
  /** Offset of the first instruction. */
  readonly codeStart: number;
  /** Number of parameters and locals. */
  readonly locals: number;
  /** The edits in the order of their offsets. They do not overlap. */
  readonly edits: readonly Edit[];
  /**
   * Fuel for each part of the function. The first part is the code outside of all loops. Each loop is a further part,
   * without the loops inside it.
   */
  readonly costs: readonly number[];
  readonly calls: boolean;
  /**
   * The largest number of parameters, locals and operands that exist at the same time. A stack frame may have to hold
   * all of them.
   */
  readonly slots: number;
  readonly blocks: number;
}

/** How one of the node's own interpreters is rewritten. */
export interface InterpreterOptions {
  /** Names of the exports to keep. The others are dropped, because each export costs memory in every instance. */
  readonly exports: readonly string[];
  /** True to add code that tracks which values were assigned after the top level. See write-marks.ts. */
  readonly marksWrites: boolean;
}

export class BodyScanner {
  readonly #model: ModuleModel;
  /** Names of the module's instructions that change state which a snapshot does not store, such as tables. Only a replay can restore that state. */
  readonly replayOnly: Set<string>;
  readonly #vectorsInTypes: boolean;
  readonly #isInterpreter: boolean;
  readonly #marksWrites: boolean;
  #reader: ByteReader;
  readonly #stack = new OperandStack();
  #edits: Edit[] = [];
  #costs: number[] = [];
  /**
   * Index of the entry in `#costs` to which the cost of the current instruction is added.
   * `#outerSegments` has, for each open block, the index that applies again after the block ends.
   */
  #segment = 0;
  #outerSegments: number[] = [];
  readonly #path = new PathCost();
  #stores: ValueStores | undefined;
  #calls = false;
  #vectors = false;
  #blocks = 0;

  constructor(model: ModuleModel, replayOnly: Set<string>, interpreter?: InterpreterOptions) {
    this.#isInterpreter = interpreter !== undefined;
    this.#marksWrites = interpreter?.marksWrites === true;
    this.#model = model;
    this.replayOnly = replayOnly;
    this.#vectorsInTypes =
      model.globals.some((global) => global.type === "v128") ||
      model.types.some((type) => type.params.includes("v128") || type.results.includes("v128"));
    this.#reader = new ByteReader(model.bytes);
  }

  scan(body: ByteSpan, typeIndex: number): BodyScan {
    const type = this.#model.types[typeIndex]!;
    this.#reader = new ByteReader(this.#model.bytes, body.start, body.end);
    this.#edits = [];
    this.#stores = this.#marksWrites ? new ValueStores(body.end - body.start) : undefined;
    this.#costs = [0];
    this.#segment = 0;
    this.#outerSegments = [0];
    this.#path.reset();
    this.#stack.reset(type.results.length);
    this.#calls = false;
    this.#blocks = 0;
    this.#vectors = this.#vectorsInTypes;
    const locals = type.params.length + this.#readLocals();
    const codeStart = this.#reader.offset;
    while (this.#stack.blocks > 0) this.#instruction();
    if (!this.#reader.done) throw new FormatError(this.#reader.offset, "goes on after its end");
    return {
      codeStart,
      locals,
      edits: this.#edits,
      costs: this.#costs,
      calls: this.#calls,
      slots: (locals + this.#stack.highest) * (this.#vectors ? 2 : 1),
      blocks: this.#blocks,
    };
  }

  #readLocals(): number {
    let locals = 0;
    const runs = this.#reader.u32();
    for (let i = 0; i < runs; i += 1) {
      locals += this.#reader.u32();
      if (readValueType(this.#reader) === "v128") this.#vectors = true;
    }
    return locals;
  }

  #instruction(): void {
    const reader = this.#reader;
    const at = reader.offset;
    const opcode = reader.byte();
    let immediate = 0;
    switch (immediates[opcode]) {
      case IMMEDIATE.none:
        break;
      case IMMEDIATE.number:
        if (opcode >= OP.localGet && opcode <= OP.localTee) immediate = reader.u32();
        else reader.skipNumber();
        break;
      case IMMEDIATE.memory:
        immediate = this.#readMemoryOffset();
        break;
      case IMMEDIATE.fourBytes:
        reader.skip(4);
        break;
      case IMMEDIATE.eightBytes:
        reader.skip(8);
        break;
      case IMMEDIATE.special:
        this.#special(opcode, at);
        return;
      default:
        refuse(opcode, at);
    }
    this.#charge(1);
    if (this.#stores?.follow(opcode, immediate, this.#stack.height, stackEffects[opcode]!) === true)
      this.#edits.push({ kind: "store-value", at, end: reader.offset, offset: immediate });
    this.#stack.change(stackEffects[opcode]!);
  }

  #charge(cost: number): void {
    this.#costs[this.#segment]! += cost;
    this.#path.add(cost);
  }

  /** Inserts a fuel charge if the cost since the last charge has reached PATH_COST_MAX. Called at each instruction where paths branch or join. */
  #settlePath(at: number): void {
    if (this.#path.value < (this.#isInterpreter ? INTERPRETER.pathCostMax : PATH_COST_MAX)) return;
    this.#edits.push({ kind: "charge", at, end: at, cost: this.#path.value });
    this.#path.settle();
  }

  /** Marks the code after this instruction as unreachable. */
  #leave(): void {
    this.#stack.leave();
    this.#path.leave();
  }

  #special(opcode: number, at: number): void {
    switch (opcode) {
      case OP.block:
      case OP.loop:
      case OP.if:
        this.#settlePath(at);
        // The cost before the main loop would otherwise be charged in each round.
        if (opcode === OP.loop && this.#isInterpreter) this.#path.settle();
        this.#open(opcode);
        return;
      case OP.else:
        this.#settlePath(at);
        if (!this.#stack.else()) throw unbalanced(at);
        this.#path.else();
        return;
      case OP.end:
        this.#end(at);
        return;
      case OP.call: {
        const callee = this.#reader.u32();
        this.#call(this.#model.functions[callee]!, at, callee);
        return;
      }
      case OP.callIndirect: {
        const typeIndex = this.#reader.u32();
        this.#reader.skipNumber();
        this.#stack.change(-1);
        this.#call(typeIndex, at);
        return;
      }
      case OP.prefixBulk:
        this.#bulk(at);
        return;
      case OP.prefixVector:
        this.#vector();
        return;
      default:
        this.#charge(1);
        this.#plainSpecial(opcode, at);
        return;
    }
  }

  #plainSpecial(opcode: number, at: number): void {
    const reader = this.#reader;
    switch (opcode) {
      case OP.unreachable:
        this.#leave();
        return;
      case OP.brIf:
        this.#settlePath(at);
        this.#path.branch(reader.u32());
        this.#stack.change(-1);
        return;
      case OP.br:
        this.#settlePath(at);
        this.#path.branch(reader.u32());
        this.#leave();
        return;
      case OP.brTable: {
        this.#settlePath(at);
        const count = reader.u32();
        for (let i = 0; i <= count; i += 1) this.#path.branch(reader.u32());
        this.#leave();
        return;
      }
      case OP.return:
        this.#settlePath(at);
        // Replaces `return` by a branch to the end of the function's body. The same label stays correct if the rewriter
        // wraps the body in a block.
        this.#edits.push({ kind: "return", at, end: at + 1, label: this.#stack.blocks - 1 });
        this.#leave();
        return;
      case OP.selectTyped: {
        const count = reader.u32();
        for (let i = 0; i < count; i += 1) readValueType(reader);
        this.#stack.change(-2);
        return;
      }
      case OP.tableSet:
        reader.skipNumber();
        this.replayOnly.add("table.set");
        this.#stack.change(-2);
        return;
      case OP.memoryGrow:
        reader.skipNumber();
        this.#edits.push({ kind: "grow-memory", at, end: reader.offset });
        return;
      default:
        refuse(opcode, at);
    }
  }

  #open(opcode: number): void {
    const { params, results } = this.#blockType();
    this.#blocks += 1;
    if (opcode === OP.if) {
      this.#charge(1);
      this.#stack.change(-1);
    }
    this.#stack.open(params, results);
    this.#outerSegments.push(this.#segment);
    this.#path.open(opcode === OP.if ? "if" : "block");
    if (opcode !== OP.loop) return;
    this.#segment = this.#costs.push(0) - 1;
    const end = this.#reader.offset;
    this.#edits.push({ kind: "loop", at: end, end, segment: this.#segment });
  }

  #blockType(): { params: number; results: number } {
    const reader = this.#reader;
    const at = reader.offset;
    const code = reader.s33();
    if (code >= 0) {
      const type = this.#model.types[code];
      if (type === undefined) throw new FormatError(at, "has a block of an unknown type");
      return { params: type.params.length, results: type.results.length };
    }
    if (reader.bytes[at] === VOID_BLOCK) return { params: 0, results: 0 };
    reader.offset = at;
    if (readValueType(reader) === "v128") this.#vectors = true;
    return { params: 0, results: 1 };
  }

  #end(at: number): void {
    this.#settlePath(at);
    this.#path.end();
    this.#segment = this.#outerSegments.pop()!;
    if (!this.#stack.close()) throw unbalanced(at);
  }

  #call(typeIndex: number, at: number, callee?: number): void {
    const type = this.#model.types[typeIndex]!;
    this.#calls = true;
    this.#charge(CALL_COST);
    this.#stack.change(type.results.length - type.params.length);
    if (!this.#isInterpreter) return;
    this.#charge(INTERPRETER.calleeCost);
    this.#edits.push({ kind: "call", at, end: this.#reader.offset, callee });
  }

  #bulk(at: number): void {
    const reader = this.#reader;
    const operation = reader.u32();
    if (operation > BULK.last) {
      throw new FormatError(at, `has an unknown instruction 0xfc ${operation}`);
    }
    for (let i = BULK_NUMBERS[operation]!; i > 0; i -= 1) reader.skipNumber();
    this.#charge(1);
    this.#stack.change(BULK_STACK_EFFECTS[operation]!);
    switch (operation) {
      case BULK.memoryInit:
      case BULK.memoryCopy:
      case BULK.memoryFill:
        this.#edits.push({ kind: "meter-bytes", at, end: at });
        if (this.#marksWrites && operation === BULK.memoryCopy)
          this.#edits.push({ kind: "copy-memory", at, end: reader.offset });
        return;
      case BULK.tableInit:
      case BULK.tableCopy:
      case BULK.tableGrow:
      case BULK.tableFill:
        this.#edits.push({ kind: "meter-elements", at, end: at });
        this.replayOnly.add(TABLE_OPERATIONS[operation]);
        return;
      case BULK.dataDrop:
        this.replayOnly.add("data.drop");
        return;
      case BULK.elemDrop:
        this.replayOnly.add("elem.drop");
    }
  }

  #vector(): void {
    const reader = this.#reader;
    const operation = reader.u32();
    if (operation >= VECTOR_OPCODES) throw new FeatureRefused("relaxedSimd");
    switch (vectorImmediate(operation)) {
      case VECTOR_IMMEDIATE.none:
        break;
      case VECTOR_IMMEDIATE.memory:
        this.#readMemoryOffset();
        break;
      case VECTOR_IMMEDIATE.memoryAndLane:
        this.#readMemoryOffset();
        reader.skip(1);
        break;
      case VECTOR_IMMEDIATE.lane:
        reader.skip(1);
        break;
      case VECTOR_IMMEDIATE.sixteenBytes:
        reader.skip(16);
        break;
    }
    this.#vectors = true;
    this.#charge(1);
    this.#stack.change(vectorStackEffects[operation]!);
  }

  #readMemoryOffset(): number {
    const MEMORY_INDEX_FOLLOWS = 0x40;
    if (this.#reader.u32() & MEMORY_INDEX_FOLLOWS) this.#reader.skipNumber();
    return this.#reader.u32();
  }
}

const TABLE_OPERATIONS = {
  [BULK.tableInit]: "table.init",
  [BULK.tableCopy]: "table.copy",
  [BULK.tableGrow]: "table.grow",
  [BULK.tableFill]: "table.fill",
} as const;

function unbalanced(at: number): FormatError {
  return new FormatError(at, "leaves a number of operands that can't be followed");
}

function refuse(opcode: number, at: number): never {
  const feature = featureOfOpcode(opcode);
  if (feature !== undefined) throw new FeatureRefused(feature);
  throw new FormatError(at, `has an unknown instruction 0x${opcode.toString(16)}`);
}
