import { HOST_EXPORT } from "../rewrite/host-exports.ts";

/** Runs parts of a guest's code with a budget of their own instead of the turn's fuel. */
export class OwnBudget {
  private readonly setFuel: (fuel: bigint) => void;
  private readonly fuelLeft: () => number;
  isRunning = false;

  constructor(exports: WebAssembly.Exports) {
    this.setFuel = exports[HOST_EXPORT.begin] as (fuel: bigint) => void;
    this.fuelLeft = exports[HOST_EXPORT.fuel] as () => number;
  }

  /** Returns the fuel that `work` has used. */
  run(budget: number, work: () => void): number {
    const ofTurn = this.fuelLeft();
    this.setFuel(BigInt(budget));
    this.isRunning = true;
    try {
      work();
    } finally {
      this.isRunning = false;
    }
    const used = budget - this.fuelLeft();
    this.setFuel(BigInt(ofTurn));
    return used;
  }
}
