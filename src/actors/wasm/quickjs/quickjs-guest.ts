/**
 * A QuickJS instance that runs an agent's program.
 *
 * Owns the JSValues of rejected promises that were not reported to the program yet.
 * 1. All data that must outlast a turn is in the guest's memory, and the host finds this data without allocating
 *    memory. So an instance that is restored from an image continues exactly like the original.
 * 2. The host frees each JSValue in the turn in which it received the JSValue. After a failed turn it frees nothing,
 *    because the instance's memory is discarded.
 */
import { invariant } from "../../../base/assert.ts";
import { START_FUEL } from "../host/guest-adapter.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import type { GuestAdapter } from "../host/guest-adapter.ts";
import { OwnBudget } from "../host/own-budget.ts";
import { HostTrap } from "../host/turn-context.ts";
import type { GuestMemory } from "../host/turn-context.ts";
import { freePages } from "../heap/free-chunks.ts";
import { quickJsStack } from "../heap/quickjs-stack.ts";
import type { StackFrame } from "../../contract/stack-frame.ts";
import { forgetMarks, markAllUnwritten } from "../heap/write-marks.ts";
import { HOST_EXPORT } from "../rewrite/host-exports.ts";
import { describeFailure } from "./failure.ts";
import { fillGaps } from "./fill-gaps.ts";
import { HOST_FUNCTION_NAMES, HOST_OBJECT, nameOf } from "./host-function-names.ts";
import { STRIP_SOURCE } from "./quickjs-exports.ts";
import type { QuickJsExports } from "./quickjs-exports.ts";

/** The program's file name in stack traces. */
export const PROGRAM_FILE = "agent.js";

/**
 * Stack that programs may use, out of the module's 1 MiB. It is small enough that too deep recursion throws a
 * RangeError before it reaches the default call depth limit, which would end the turn.
 */
const STACK_BYTES = 640 * 1024;

/**
 * Offsets in a block of the guest's memory where the host keeps its own data. The QuickJS context stores the address of
 * this block in its opaque pointer.
 */
export const AT_DELIVER = 0;
export const AT_FINISH = 4;
const AT_EXPORT_STATE = 8;
const AT_IMPORT_STATE = 12;
const AT_REJECTED = 16;
/** The offsets in that block that differ between versions of the runtime. `arguments` is where the host writes the arguments of a call. */
const LAYOUT = { undefined: 20, arguments: 24, length: 32 };
/**
 * Offset of the reference to the function that runs the program's top level. The reference is 0 after the top level has
 * run.
 */
const AT_START = 36;
const NOTES_BYTES = 40;

/**
 * A promise that was rejected without a handler, or a promise that was rejected in an earlier turn and now has a
 * handler.
 */
interface Rejection {
  readonly promise: number;
  readonly reason: number;
  readonly isHandled: boolean;
}

const SURROGATE_LEAD = 0xed;
const SURROGATE_SECOND = 0xa0;
const REPLACEMENT = Buffer.from("\ufffd");

export class QuickJsGuest implements GuestAdapter {
  readonly calls: QuickJsExports;
  private readonly memory: GuestMemory;
  private readonly ownBudget: OwnBudget;
  /** Whether the program escapes the keys in addresses itself. */
  readonly escapesKeys: boolean = false;
  protected readonly layout = LAYOUT;
  protected readonly rejected = new Map<number, Rejection>();

  constructor(exports: WebAssembly.Exports, memory: GuestMemory) {
    this.calls = exports as unknown as QuickJsExports;
    this.ownBudget = new OwnBudget(exports);
    this.memory = memory;
  }

  deliver(bytes: Buffer, offset: number, length: number): number {
    this.rejected.clear();
    this.start();
    const message = this.bytesValue(bytes.subarray(offset, offset + length));
    const { calls } = this;
    calls.qjs_free_value(this.call(AT_DELIVER, message));
    for (;;) {
      this.runJobs();
      this.reportRejections();
      const finished = this.call(AT_FINISH);
      const result = this.numberOf(finished);
      calls.qjs_free_value(finished);
      // Repeats the loop while jobs are pending, because the end of one handler may let other handlers continue.
      if (calls.qjs_is_job_pending() === 0) return result;
    }
  }

  runJobs(): void {
    const { calls } = this;
    while (calls.qjs_is_job_pending() !== 0) {
      if (calls.qjs_execute_pending_job() < 0) this.failWith(calls.qjs_get_exception());
    }
  }

  private reportRejections(): void {
    if (this.rejected.size === 0) return;
    const rejections = [...this.rejected.values()];
    this.rejected.clear();
    for (const { promise, reason, isHandled } of rejections) {
      const result = isHandled
        ? this.call(AT_REJECTED, promise)
        : this.call(AT_REJECTED, promise, reason);
      this.calls.qjs_free_value(result);
    }
  }

  exportState(request?: Buffer): Buffer | undefined {
    // Operators' scripts reuse one instance and overwrite its memory. Rejections left by a failed script would point into the earlier memory.
    this.rejected.clear();
    return this.takeBytes(this.run(AT_EXPORT_STATE, request && this.bytesValue(request)));
  }

  importCarried(request: Buffer): Buffer {
    // The top level runs before the request is allocated, so that its objects get the same addresses as in a new actor.
    this.start();
    if (request.includes('"kind":"variables"')) forgetMarks(this.bytes());
    return this.takeBytes(this.run(AT_IMPORT_STATE, this.bytesValue(request))) ?? Buffer.alloc(0);
  }

  /** Returns the address of the JSValue of the program's function that imports state during an upgrade. */
  importFunction(): number {
    return this.readU32(this.notes() + AT_IMPORT_STATE);
  }

  /** Returns a copy of the bytes of a value, and frees the value. */
  private takeBytes(value: number): Buffer | undefined {
    const isThere = this.calls.qjs_is_undefined(value) === 0;
    const state = isThere ? Buffer.from(this.bytesOf(value)) : undefined;
    this.calls.qjs_free_value(value);
    return state;
  }

  importState(state: Buffer): boolean {
    this.start();
    const value = this.run(AT_IMPORT_STATE, this.bytesValue(state));
    const taken = this.calls.qjs_get_bool(value) !== 0;
    this.calls.qjs_free_value(value);
    return taken;
  }

  /**
   * Calls one of the program's functions, and then runs the jobs that this call has created, such as promise callbacks.
   * Frees the argument.
   */
  protected run(at: number, argument?: number): number {
    this.start();
    const result = argument === undefined ? this.call(at) : this.call(at, argument);
    this.runJobs();
    for (const { reason } of this.rejected.values()) this.failWith(reason, "Unhandled rejection: ");
    return result;
  }

  /** Calls the program's function that is stored at offset `at` of the host's data block. Frees the arguments. */
  protected call(at: number, ...args: readonly number[]): number {
    const { calls } = this;
    const notes = this.notes();
    for (const [i, value] of args.entries())
      this.writeU32(notes + this.layout.arguments + 4 * i, value);
    const callee = this.readU32(notes + at);
    const nothing = this.readU32(notes + this.layout.undefined);
    const result = calls.qjs_call(callee, nothing, args.length, notes + this.layout.arguments);
    for (const value of args) calls.qjs_free_value(value);
    if (calls.qjs_is_exception(result) !== 0) this.failWith(calls.qjs_get_exception());
    return result;
  }

  /** Compiles a program to bytecode. The instance can't be used afterwards. */
  compile(program: Uint8Array): Uint8Array {
    const { calls } = this;
    this.openContext();
    // The wrapper adds no line before the program, so that line numbers stay the same.
    const text = Buffer.concat([Buffer.from("(() => {"), program, Buffer.from("\n})")]);
    const code = this.copyIn(text, 1);
    const file = this.copyIn(Buffer.from(PROGRAM_FILE), 1);
    const length = this.notes() + this.layout.length;
    const at = calls.qjs_compile(code, text.length, file, 0, STRIP_SOURCE, length);
    if (at === 0) this.failWith(calls.qjs_get_exception());
    return Buffer.from(this.bytes().subarray(at, at + this.readU32(length)));
  }

  /** Loads a program's bytecode into a newly initialised instance. */
  prepare(bytecode: Uint8Array): void {
    this.openContext();
    this.offerHost();
    this.writeU32(this.notes() + AT_START, this.evaluate(bytecode));
  }

  /** Runs bytecode and returns its value. */
  evaluate(bytecode: Uint8Array): number {
    const { calls } = this;
    const at = this.copyIn(bytecode);
    const value = calls.qjs_eval_bytecode(at, bytecode.length);
    // Zeroes the bytecode before freeing it. Templates and snapshots omit pages of zeros, so these pages cost an actor no memory.
    this.bytes().fill(0, at, at + bytecode.length);
    calls.wasm_free(at);
    if (calls.qjs_is_exception(value) !== 0) this.failWith(calls.qjs_get_exception());
    return value;
  }

  /**
   * Runs the program's top level if it has not run yet. The top level has its own budget of fuel. Returns the fuel that
   * the top level has used.
   */
  start(budget = START_FUEL): number {
    const notes = this.notes();
    const topLevel = this.readU32(notes + AT_START);
    if (topLevel === 0) return 0;
    this.writeU32(notes + AT_START, 0);
    return this.ownBudget.run(budget, () => {
      const { calls } = this;
      const result = calls.qjs_call(topLevel, this.readU32(notes + this.layout.undefined), 0, 0);
      if (calls.qjs_is_exception(result) !== 0) this.failWith(calls.qjs_get_exception());
      calls.qjs_free_value(result);
      calls.qjs_free_value(topLevel);
      if (this.readU32(notes + AT_DELIVER) === 0) {
        throw new HostTrap("AGENT_FAILED", "the program does not serve");
      }
      if (HOST_EXPORT.marks in calls) markAllUnwritten(this.bytes());
    });
  }

  get isStarting(): boolean {
    return this.ownBudget.isRunning;
  }

  stack(): StackFrame[] {
    return quickJsStack(this.bytes());
  }

  freePages(): Iterable<[from: number, to: number]> {
    let notes = 0;
    // The turn must not pay for this call: its fuel would differ from that in earlier releases.
    this.ownBudget.run(START_FUEL, () => (notes = this.notes()));
    return freePages(this.bytes(), notes);
  }

  finishTemplate(): void {
    fillGaps(this.calls, this.bytes().length);
  }

  /** Returns the names that the program exports. The runtime stores them in a property of its function that receives messages. */
  exports(): readonly string[] {
    return this.property(this.readU32(this.notes() + AT_DELIVER), "exports")?.split(",") ?? [];
  }

  private openContext(): void {
    const { calls } = this;
    invariant(calls.qjs_init() === 0, "QuickJS starts");
    calls.qjs_set_max_stack_size(STACK_BYTES);
    calls.qjs_set_promise_rejection_handler(1);
    const notes = this.allocate(NOTES_BYTES);
    this.bytes().fill(0, notes, notes + NOTES_BYTES);
    calls.JS_SetContextOpaque(calls.qjs_get_context_ptr(), notes);
    this.writeU32(notes + this.layout.undefined, calls.qjs_get_undefined());
  }

  private offerHost(): void {
    const { calls } = this;
    const object = calls.qjs_new_object();
    const set = (target: number, key: string, value: number): void => {
      const at = this.copyIn(Buffer.from(key), 1);
      calls.qjs_set_prop_string(target, at, value);
      calls.wasm_free(at);
      calls.qjs_free_value(value);
    };
    for (const [index, name] of HOST_FUNCTION_NAMES.entries()) {
      const at = this.copyIn(nameOf(index));
      set(object, name, calls.qjs_new_host_function(at, 1, 0));
      calls.wasm_free(at);
    }
    const global = calls.qjs_get_global();
    set(global, HOST_OBJECT, object);
    calls.qjs_free_value(global);
  }

  /** Stores the functions that the program offers to the host. */
  serve(functions: readonly number[]): void {
    const notes = this.notes();
    for (const [i, value] of functions.entries()) {
      this.writeU32(notes + AT_DELIVER + 4 * i, this.calls.qjs_dup_value(value));
    }
  }

  /** Records that a promise was rejected without a handler, or that a rejected promise got a handler later. */
  noteRejection(promise: number, reason: number, isHandled: boolean): void {
    const { calls, rejected } = this;
    const key = calls.qjs_get_value_ptr(promise);
    const before = rejected.get(key);
    if (before === undefined) {
      rejected.set(key, { promise, reason, isHandled });
      return;
    }
    rejected.delete(key);
    for (const box of [promise, reason, before.promise, before.reason]) calls.qjs_free_value(box);
  }

  failWith(value: number, prefix = ""): never {
    const { code, reason } = this.failureOf(value);
    throw new HostTrap(code, code === "AGENT_FAILED" ? prefix + reason : reason);
  }

  /** Converts an exception to the failure of the handler that threw it. */
  failureOf(value: number): { readonly code: ErrorCode; readonly reason: string } {
    if (this.property(value, "isTerminal") === "true") {
      return { code: "AGENT_REFUSED", reason: this.property(value, "message") ?? "" };
    }
    const stack = this.property(value, "stack");
    return { code: "AGENT_FAILED", reason: describeFailure(this.textOf(value), stack) };
  }

  private property(value: number, name: string): string | undefined {
    const at = this.copyIn(Buffer.from(name), 1);
    return this.textOf(this.calls.qjs_get_prop_string(value, at));
  }

  textOf(value: number): string | undefined {
    if (this.calls.qjs_is_undefined(value) !== 0) return undefined;
    const { at, length } = this.utf8Of(value);
    if (at === 0) return undefined;
    const text = this.bytes().toString("utf8", at, at + length);
    this.calls.qjs_free_cstring(at);
    return text;
  }

  /**
   * Converts a value to UTF-8 text in guest memory, with U+FFFD for lone surrogates. The caller frees the text with
   * qjs_free_cstring.
   */
  utf8Of(value: number): { at: number; length: number } {
    const lengthAt = this.notes() + this.layout.length;
    const at = this.calls.qjs_get_string_len(value, lengthAt);
    const length = at === 0 ? 0 : this.readU32(lengthAt);
    this.repairText(this.bytes().subarray(at, at + length));
    return { at, length };
  }

  /** Replaces lone surrogates with U+FFFD. QuickJS encodes a lone surrogate like a character, which is not valid UTF-8. */
  protected repairText(utf8: Buffer): void {
    for (
      let at = utf8.indexOf(SURROGATE_LEAD);
      at >= 0;
      at = utf8.indexOf(SURROGATE_LEAD, at + 1)
    ) {
      if (utf8[at + 1]! >= SURROGATE_SECOND) REPLACEMENT.copy(utf8, at);
    }
  }

  /** Returns the timeout of an ask in milliseconds. */
  timeoutOf(value: number): number {
    return this.numberOf(value);
  }

  numberOf(value: number): number {
    return this.calls.qjs_get_float64(value);
  }

  /** Returns the address and length of a Uint8Array's bytes. */
  rangeOf(value: number): { at: number; length: number } {
    const { calls } = this;
    const lengthAt = this.notes() + this.layout.length;
    const bits = this.bytes().readBigInt64LE(value);
    // Sets the length to 0 first, because QuickJS does not set it if the value is not a Uint8Array.
    this.writeU32(lengthAt, 0);
    const at = calls.JS_GetUint8Array(calls.qjs_get_context_ptr(), lengthAt, bits);
    return { at, length: this.readU32(lengthAt) };
  }

  bytesOf(value: number): Buffer {
    const { at, length } = this.rangeOf(value);
    return this.bytes().subarray(at, at + length);
  }

  bytesValue(bytes: Uint8Array): number {
    const at = this.copyIn(bytes);
    const value = this.calls.qjs_new_uint8_array(at, bytes.length);
    this.calls.wasm_free(at);
    return value;
  }

  stringValue(utf8: Uint8Array): number {
    const at = this.copyIn(utf8);
    const value = this.calls.qjs_new_string(at, utf8.length);
    this.calls.wasm_free(at);
    return value;
  }

  /** Copies bytes to newly allocated guest memory and adds `zeros` zero bytes. The caller frees the memory. */
  private copyIn(bytes: Uint8Array, zeros = 0): number {
    const at = this.allocate(bytes.length + zeros || 1);
    const memory = this.bytes();
    memory.set(bytes, at);
    memory.fill(0, at + bytes.length, at + bytes.length + zeros);
    return at;
  }

  allocate(bytes: number): number {
    const at = this.calls.wasm_malloc(bytes);
    if (at === 0) throw new HostTrap("AGENT_FAILED", "out of memory: see limits.memoryPagesMax");
    return at;
  }

  private notes(): number {
    return this.calls.JS_GetContextOpaque(this.calls.qjs_get_context_ptr());
  }

  bytes(): Buffer {
    const { memory } = this;
    if (memory.bytes.length === 0) memory.refresh();
    return memory.bytes;
  }

  readU32(at: number): number {
    return this.bytes().readUInt32LE(at);
  }

  private writeU32(at: number, value: number): void {
    this.bytes().writeUInt32LE(value, at);
  }
}
