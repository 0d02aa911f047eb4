/** Reports to a periodic task whether any log has grown since its last run, so that it can rest while the cluster is idle. Each task needs its own instance. */
export class LogGrowth {
  readonly #durable: () => readonly number[] | undefined;
  #frames: string | undefined;

  /** `durable` returns the numbers of the newest durable frames of all partitions, or undefined if one is unknown. */
  constructor(durable: () => readonly number[] | undefined) {
    this.#durable = durable;
  }

  /** Also returns true while the end of a log is unknown. */
  grewSinceLastCall(): boolean {
    const before = this.#frames;
    this.#frames = this.#durable()?.join();
    return this.#frames === undefined || this.#frames !== before;
  }
}
