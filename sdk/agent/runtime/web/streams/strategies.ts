/** The two queuing strategies of the standard. Their fields have stored names: an upgrade carries the objects of earlier releases by them. */
import { optionsOf, publish } from "./interfaces.ts";

// The standard names both functions `size`.
const BY_COUNT = { size: (): number => 1 };
const BY_BYTES = { size: (chunk: ArrayBufferView): number => chunk.byteLength };

function highWaterMarkIn(options: unknown): number {
  const { highWaterMark } = optionsOf(options);
  if (highWaterMark === undefined) throw new TypeError("A queuing strategy needs a highWaterMark");
  return Number(highWaterMark);
}

export class CountQueuingStrategy {
  readonly _countQueuingStrategyHighWaterMark: number;

  constructor(options: unknown) {
    this._countQueuingStrategyHighWaterMark = highWaterMarkIn(options);
  }

  get highWaterMark(): number {
    return this._countQueuingStrategyHighWaterMark;
  }

  get size(): () => number {
    return BY_COUNT.size;
  }
}

export class ByteLengthQueuingStrategy {
  readonly _byteLengthQueuingStrategyHighWaterMark: number;

  constructor(options: unknown) {
    this._byteLengthQueuingStrategyHighWaterMark = highWaterMarkIn(options);
  }

  get highWaterMark(): number {
    return this._byteLengthQueuingStrategyHighWaterMark;
  }

  get size(): (chunk: ArrayBufferView) => number {
    return BY_BYTES.size;
  }
}

publish({ CountQueuingStrategy, ByteLengthQueuingStrategy });
