/** Runs long work of a partition in steps, between the batches of turns. */
import type { BlobPart } from "../state/blob-ports.ts";
import { type Readings, Unreadable } from "../state/index/reading.ts";

/** A job continues once its condition holds. The worker's loop checks it in each round, and runs a round after each event. */
type Condition = () => boolean;

/** Yields what it waits for. A step ends at each `yield`. A `BlobReading` can be a part of it. */
export type Steps<T = void> = Generator<BlobPart | Condition, T, Buffer | undefined>;

const NEXT_STEP: Condition = () => true;

export class Job {
  isDone = false;
  readonly #steps: Steps;
  readonly #readings: Readings;
  #condition = NEXT_STEP;
  #bytes: Buffer | undefined;

  constructor(steps: Steps, readings: Readings) {
    this.#steps = steps;
    this.#readings = readings;
  }

  get hasWork(): boolean {
    return !this.isDone && this.#condition();
  }

  step(): void {
    if (!this.hasWork) return;
    const step = this.#steps.next(this.#bytes);
    this.#bytes = undefined;
    if (step.done === true) this.isDone = true;
    else if (typeof step.value === "function") this.#condition = step.value;
    else {
      this.#condition = () => false;
      this.#readings.request(step.value, (bytes) => {
        [this.#bytes, this.#condition] = [bytes, NEXT_STEP];
      });
    }
  }
}

/** Returns the result of the steps, or the damage that has ended them. */
export function* orDamage<Y, T>(
  steps: Generator<Y, T, Buffer | undefined>,
): Generator<Y, T | Unreadable, Buffer | undefined> {
  try {
    return yield* steps;
  } catch (error) {
    if (error instanceof Unreadable) return error;
    throw error;
  }
}
