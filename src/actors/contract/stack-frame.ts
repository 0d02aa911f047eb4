/** A call on an interpreter's stack. Plain data, because the thread that reads it may lack the source map. */
export interface StackFrame {
  readonly name: string;
  readonly file: string;
  readonly line: number;
  /** Undefined in Python. */
  readonly column?: number;
}

/** A frame whose position is in a source file. */
export interface SourceFrame extends StackFrame {
  readonly isInPackage: boolean;
}

/** Only the innermost frames are read. A recursion may have thousands. */
export const FRAMES_MAX = 200;
/** Limits the work of reading a stack, which costs the guest no fuel (see `BoundedMemory`). */
export const STACK_WORK_MAX = 2_000_000;
const NAME_LENGTH_MAX = 60;
const FILE_LENGTH_MAX = 1024;

/** A program can give its functions and files names of any length. */
export function withShortNames({ name, file, ...position }: StackFrame): StackFrame {
  return {
    name: name.slice(0, NAME_LENGTH_MAX),
    file: file.slice(0, FILE_LENGTH_MAX),
    ...position,
  };
}
