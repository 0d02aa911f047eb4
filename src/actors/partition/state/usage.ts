/** Counts that a rollout compares between two versions. They are not logged. */
export class Usage {
  /** Messages that have begun a handler. Further attempts at a message don't count. */
  messages = 0;
  /** Messages whose first attempt or whose handler has failed. A refusal by the agent is no failure. */
  failures = 0;
  fuel = 0;
  /** Sum of the squares of each turn's fuel. It shows how much of `fuel` may be chance. */
  fuelSquares = 0;

  /** An actor that can't be upgraded counts like a message that has failed. */
  countFailedUpgrade(): void {
    this.messages++;
    this.failures++;
  }
}

export type UsageCounts = Readonly<Pick<Usage, "messages" | "failures" | "fuel" | "fuelSquares">>;
