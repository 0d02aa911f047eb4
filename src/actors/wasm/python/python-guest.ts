/** A CPython instance that runs an agent's program. All data that must outlast a turn is in the guest's memory. */
import { pythonStack } from "../heap/python-stack.ts";
import type { StackFrame } from "../../contract/stack-frame.ts";
import { START_FUEL, type GuestAdapter } from "../host/guest-adapter.ts";
import type { GuestMemory } from "../host/turn-context.ts";
import { OwnBudget } from "../host/own-budget.ts";

interface PythonExports {
  /** Returns the address of the inbox, the guest's buffer for a call's argument, after making it large enough for `bytes`. */
  readonly caxton_alloc: (bytes: number) => number;
  /**
   * Calls the function `number` (see CALL) with the first `length` bytes of the inbox. Returns a number, or -1 for None, or a byte
   * string with its address in the upper 32 bits and its length in the lower 32 bits.
   */
  readonly caxton_call: (number: number, length: number) => bigint;
}

export const PYTHON_EXPORT_NAMES: readonly (keyof PythonExports)[] = [
  "caxton_alloc",
  "caxton_call",
];

/**
 * Numbers of the functions that Python offers to the host. scripts/python/boot.py registers `compile` and `prepare`, and
 * sdk/python/runtime the others. Function 0 fails the turn after an exception, and only the interpreter calls it.
 */
const CALL = { compile: 1, prepare: 2, start: 3, deliver: 4, exportState: 5, importState: 6 };

const NONE = -1n;
const NOTHING = Buffer.alloc(0);

export class PythonGuest implements GuestAdapter {
  private readonly calls: PythonExports;
  private readonly memory: GuestMemory;
  private readonly ownBudget: OwnBudget;

  constructor(exports: WebAssembly.Exports, memory: GuestMemory) {
    this.calls = exports as unknown as PythonExports;
    this.memory = memory;
    this.ownBudget = new OwnBudget(exports);
  }

  compile(program: Uint8Array): Uint8Array {
    return this.bytesOf(this.call(CALL.compile, program));
  }

  prepare(compiled: Uint8Array): void {
    this.ownBudget.run(START_FUEL, () => this.call(CALL.prepare, compiled));
  }

  /** Runs the program's top level and returns the fuel that it used, or 0 if it has run already. */
  start(budget = START_FUEL): number {
    return this.ownBudget.run(budget, () => this.call(CALL.start, NOTHING));
  }

  get isStarting(): boolean {
    return this.ownBudget.isRunning;
  }

  deliver(bytes: Buffer, offset: number, length: number): number {
    this.start();
    return Number(this.call(CALL.deliver, bytes.subarray(offset, offset + length)));
  }

  exportState(request: Buffer = NOTHING): Buffer | undefined {
    this.start();
    const result = this.call(CALL.exportState, request);
    return result === NONE ? undefined : this.bytesOf(result);
  }

  importState(state: Buffer): boolean {
    this.start();
    return this.call(CALL.importState, state) !== 0n;
  }

  importCarried(request: Buffer): Buffer {
    this.start();
    return this.bytesOf(this.call(CALL.importState, request));
  }

  stack(): StackFrame[] {
    return pythonStack(this.bytes());
  }

  private call(number: number, argument: Uint8Array): bigint {
    const { calls } = this;
    const at = calls.caxton_alloc(argument.length) >>> 0;
    this.bytes().set(argument, at);
    return calls.caxton_call(number, argument.length);
  }

  private bytesOf(result: bigint): Buffer {
    const at = Number(BigInt.asUintN(32, result >> 32n));
    return Buffer.from(this.bytes().subarray(at, at + Number(BigInt.asUintN(32, result))));
  }

  private bytes(): Buffer {
    const { memory } = this;
    if (memory.bytes.length === 0) memory.refresh();
    return memory.bytes;
  }
}
