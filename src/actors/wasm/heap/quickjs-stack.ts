/** Reads the call stack of a QuickJS guest that has trapped or is in a host call. Runs no guest code, so a replay need not repeat it. */
import { BoundedMemory } from "./bounded-memory.ts";
import {
  BYTECODE,
  CELL,
  CLASS,
  FUNCTION,
  hasClass,
  OBJECT,
  PROMISE,
  QuickJsValues,
  TAG,
  VALUE_BYTES,
} from "./quickjs-layout.ts";
import { FRAMES_MAX, STACK_WORK_MAX, type StackFrame } from "../../contract/stack-frame.ts";

const FRAME = { previous: 0, function: 8, position: 28 };
/** The state of a call of an async function. */
const ASYNC_CALL = { resolve: 8, frame: 48 };
const REACTION = { resolve: 8, handler: 24 };
/** A byte of a position table holds small steps of the offset and the line. After a zero, they follow as two numbers. */
const STEP = { first: 1, lines: 5, lineMin: -1 };
/** A function's first two properties are `length` and `name`. */
const NAME_SLOT = 1;
const NATIVE_CLOSURE = { count: 5, values: 8 };
/** The runtime wraps each callback of `then` in a closure, and the callback may have captured the function that resolves another promise. */
const CLOSURE_DEPTH = 2;
const CELLS_MAX = 16;
const PROMISES_MAX = 1000;

/** Returns the running functions, innermost first, and then the async functions that await them. */
export function quickJsStack(bytes: Buffer): StackFrame[] {
  return new QuickJsStack(new BoundedMemory(bytes, STACK_WORK_MAX)).read();
}

class QuickJsStack {
  readonly #memory: BoundedMemory;
  readonly #values: QuickJsValues;

  constructor(memory: BoundedMemory) {
    this.#memory = memory;
    this.#values = new QuickJsValues(memory);
  }

  read(): StackFrame[] {
    const running = this.#memory.links(this.#values.runningFrame, FRAME.previous);
    const outermost = running.findLast(
      (frame) => this.#objectAt(frame + FRAME.function, [CLASS.asyncFunction]) !== undefined,
    );
    const awaiting = outermost === undefined ? [] : this.#awaiting(outermost - ASYNC_CALL.frame);
    return [...running.slice(0, FRAMES_MAX), ...awaiting].flatMap(
      (frame) => this.#describe(frame) ?? [],
    );
  }

  /** Returns the frames of the async functions that wait for this call, directly or through other promises. */
  #awaiting(call: number): number[] {
    const frames: number[] = [];
    const promises = new Set<number>();
    const follow = (at: number, depth = 0): void => {
      const resolve = this.#dataAt(at, CLASS.resolvesPromise);
      const promise = resolve && this.#dataAt(resolve, CLASS.promise);
      if (promise && promises.size < PROMISES_MAX) promises.add(promise);
      if (depth > 0) for (const captured of this.#capturedBy(at)) follow(captured, depth - 1);
    };
    follow(call + ASYNC_CALL.resolve);
    for (const promise of promises) {
      for (const reaction of this.#values.links(promise + PROMISE.reactions)) {
        const resumed = this.#dataAt(reaction + REACTION.handler, CLASS.resumesCall);
        if (resumed && frames.length < FRAMES_MAX) frames.push(resumed + ASYNC_CALL.frame);
        if (resumed) follow(resumed + ASYNC_CALL.resolve);
        else follow(reaction + REACTION.handler, CLOSURE_DEPTH);
        follow(reaction + REACTION.resolve);
      }
    }
    return frames;
  }

  /** Returns the addresses of the values that a closure has captured, or a callback of the interpreter, such as that of `Promise.all`. */
  #capturedBy(at: number): number[] {
    const memory = this.#memory;
    const native = this.#dataAt(at, CLASS.nativeClosure);
    if (native !== undefined) {
      const length = memory.u8(native + NATIVE_CLOSURE.count);
      return Array.from({ length }, (_, i) => native + NATIVE_CLOSURE.values + VALUE_BYTES * i);
    }
    const closure = this.#objectAt(at, CLASS.functions);
    if (closure === undefined) return [];
    const count = memory.u16(memory.u32(closure + OBJECT.data) + BYTECODE.cellCount);
    const cells = memory.u32(closure + FUNCTION.cells);
    return Array.from({ length: Math.min(count, CELLS_MAX) }, (_, i) =>
      memory.u32(memory.u32(cells + 4 * i) + CELL.value),
    );
  }

  #objectAt(at: number, classes: readonly number[]): number | undefined {
    const memory = this.#memory;
    if (memory.i32(at + 4) !== TAG.object) return undefined;
    const object = memory.u32(at);
    return hasClass(classes, memory.u16(object + OBJECT.class)) ? object : undefined;
  }

  #dataAt(at: number, id: number): number | undefined {
    const object = this.#objectAt(at, [id]);
    return object && this.#memory.u32(object + OBJECT.data);
  }

  /** Returns undefined for a function of the interpreter itself. */
  #describe(frame: number): StackFrame | undefined {
    const memory = this.#memory;
    const callee = this.#objectAt(frame + FRAME.function, CLASS.functions);
    if (callee === undefined) return undefined;
    const bytecode = memory.u32(callee + OBJECT.data);
    // The interpreter stores its position only before calls and other steps that may throw, and it points behind that step.
    const offset = memory.u32(frame + FRAME.position) - memory.u32(bytecode + BYTECODE.code) - 1;
    const name = memory.u32(callee + OBJECT.slots) + NAME_SLOT * VALUE_BYTES;
    return {
      name: memory.i32(name + 4) === TAG.string ? this.#values.string(memory.u32(name)) : "",
      file: this.#values.atom(memory.u32(bytecode + BYTECODE.file)),
      ...this.#positionOf(bytecode, offset),
    };
  }

  #positionOf(bytecode: number, offset: number): Pick<StackFrame, "line" | "column"> {
    const memory = this.#memory;
    let at = memory.u32(bytecode + BYTECODE.positions);
    const end = at + memory.u32(bytecode + BYTECODE.positionBytes);
    const unsigned = (): number => {
      let value = 0;
      for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7)
        value |= ((byte = memory.u8(at++)) & 0x7f) << shift;
      return value;
    };
    const signed = (zigzag = unsigned()): number => (zigzag >>> 1) ^ -(zigzag & 1);
    let line = memory.u32(bytecode + BYTECODE.line);
    let column = memory.u32(bytecode + BYTECODE.column);
    for (let reached = 0; at < end;) {
      const step = memory.u8(at++) - STEP.first;
      reached += step < 0 ? unsigned() : Math.floor(step / STEP.lines);
      if (reached > offset) break;
      line += step < 0 ? signed() : (step % STEP.lines) + STEP.lineMin;
      column += signed();
    }
    return { line, column };
  }
}
