/** The port between the host and its guests. Each ABI has an adapter that implements this port. */
import type { SourceFrame, StackFrame } from "../../contract/stack-frame.ts";
import type { GuestMemory, TurnContext } from "./turn-context.ts";

/** Fuel for a program's top level, if the top level runs in the turn of an actor's first message. The message gets its own fuel in addition. */
export const START_FUEL = 5_000_000_000;

export interface GuestAdapter {
  /**
   * Delivers a message to the guest. Returns 0 if the message is handled, or 1 if the message's handler stays open. Any
   * other result fails the turn.
   */
  deliver(bytes: Buffer, offset: number, length: number): number;
  /**
   * Exports the actor's state for an upgrade to another version. Returns undefined if the guest has no function that exports the state.
   * Only runtimes that can carry the program's variables into a new version accept a `request` (see ../upgrade/upgrade-form.ts).
   */
  exportState(request?: Buffer): Buffer | undefined;
  /**
   * Imports the actor's state from another version. Returns false if the guest has no function that imports the state.
   */
  importState(state: Buffer): boolean;
  /** Makes the guest's runtime import the state in `TurnContext.carried`, and returns the runtime's report. Only for runtimes that can carry variables. */
  importCarried?(request: Buffer): Buffer;
  /** Compiles a program for `prepare`. Only interpreters have this method. The instance can't be used afterwards. */
  compile?(program: Uint8Array): Uint8Array;
  /** Loads a compiled program into a newly initialised instance. */
  prepare?(compiled: Uint8Array): void;
  /**
   * Runs the program's top level if it has not run yet. Returns the fuel that the top level used. `deliver`,
   * `exportState` and `importState` also run the top level first, with START_FUEL.
   */
  start?(fuel: number): number;
  /** True while the top level runs. */
  readonly isStarting?: boolean;
  /**
   * Prepares the memory to become the template, the initial memory that the agent's actors share.
   * Called at deployment, after `start`, if the memory's size is at most half of its limit.
   */
  finishTemplate?(): void;
  /** Returns the names that the program exports. Called at deployment, after `start`. */
  exports?(): readonly string[];
  /** Runs the guest's health check and returns the problem it reports. Called at deployment, before any message. */
  complaint?(): string | undefined;
  /** Returns ranges of whole pages that the guest's allocator has freed, so that their content does not matter. Called after `deliver`. */
  freePages?(): Iterable<readonly [from: number, to: number]>;
  /** Returns the program's call stack during a host call or after a trap. Throws UnreadableMemory if the interpreter's memory is damaged. */
  stack?(): StackFrame[];
}

export interface AdapterKind {
  /** The host functions for modules of this kind. All instances of a worker share them. */
  imports(turn: TurnContext): WebAssembly.Imports;
  /** The exports that the host calls, if the module is the node's own interpreter; undefined for uploaded modules. */
  readonly ownExports?: readonly string[];
  /** Maps a stack trace to the source files. Returns other texts unchanged. */
  mapTrace?(text: string, sourceMap: string): string;
  /** Finds the frames of `GuestAdapter.stack` in the source files, and leaves out those of the runtime. */
  locate?(stack: readonly StackFrame[], sourceMap: string): SourceFrame[];
  /** Creates the adapter of one instance. */
  open(exports: WebAssembly.Exports, memory: GuestMemory): GuestAdapter;
}
