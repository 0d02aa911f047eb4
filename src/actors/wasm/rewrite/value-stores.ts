/**
 * Chooses the stores that have to clear a mark (see write-marks.ts). Most stores in the interpreter's main loop go to its operand
 * stack and to local variables, and checking them would slow a loop down by a third. The others have an address that was loaded just
 * before. A test has each way in which a program can assign a value.
 */
import { OP } from "./opcodes.ts";

/** Only the main loop's function is larger. */
const BODY_BYTES_MAX = 30_000;
/** Number of instructions for which an address counts as just loaded. */
const RECENT = 64;

export class ValueStores {
  readonly #isMainLoop: boolean;
  #count = RECENT + 1;
  /** For each operand and each local: the number of the newest instruction that has loaded a part of it. */
  readonly #operands: number[] = [];
  readonly #locals: number[] = [];

  constructor(bodyBytes: number) {
    this.#isMainLoop = bodyBytes > BODY_BYTES_MAX;
  }

  /** Follows an instruction that neither branches nor calls. Returns true if it is a store that needs the check. */
  follow(opcode: number, immediate: number, height: number, change: number): boolean {
    const [operands, top] = [this.#operands, height - 1];
    this.#count++;
    if (opcode === OP.i64Store)
      return !this.#isMainLoop || this.#count - (operands[top - 1] ?? 0) <= RECENT;
    if (opcode === OP.localSet || opcode === OP.localTee)
      this.#locals[immediate] = operands[top] ?? 0;
    else if (opcode === OP.i32Load) operands[top] = this.#count;
    else if (opcode === OP.i32Add)
      operands[top - 1] = Math.max(operands[top - 1] ?? 0, operands[top] ?? 0);
    else if (change > 0)
      operands[height] = opcode === OP.localGet ? (this.#locals[immediate] ?? 0) : 0;
    return false;
  }
}
