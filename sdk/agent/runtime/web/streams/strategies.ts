/** The two queuing strategies of the standard. */
import { optionsOf, publish } from "./interfaces.ts";
import { STATE } from "./keys.ts";

// The standard names both functions `size`.
const BY_COUNT = { size: (): number => 1 };
const BY_BYTES = { size: (chunk: ArrayBufferView): number => chunk.byteLength };

function highWaterMarkIn(options: unknown): number {
  const { highWaterMark } = optionsOf(options);
  if (highWaterMark === undefined) throw new TypeError("A queuing strategy needs a highWaterMark");
  return Number(highWaterMark);
}

export class CountQueuingStrategy {
  declare readonly [STATE]: number;

  constructor(options: unknown) {
    this[STATE] = highWaterMarkIn(options);
  }

  get highWaterMark(): number {
    return this[STATE];
  }

  get size(): () => number {
    return BY_COUNT.size;
  }
}

export class ByteLengthQueuingStrategy {
  declare readonly [STATE]: number;

  constructor(options: unknown) {
    this[STATE] = highWaterMarkIn(options);
  }

  get highWaterMark(): number {
    return this[STATE];
  }

  get size(): (chunk: ArrayBufferView) => number {
    return BY_BYTES.size;
  }
}

publish({ CountQueuingStrategy, ByteLengthQueuingStrategy });
