/** Holds back the actions of a process while it is paused. Afterwards, they run in the order in which they were due. */
import type { Timeline } from "./timeline.ts";

export class Standstill {
  private readonly timeline: Timeline;
  /** Undefined while the process runs, and nothing is held back any more. */
  private held: (() => void)[] | undefined;

  constructor(timeline: Timeline) {
    this.timeline = timeline;
  }

  get isOver(): boolean {
    return this.held === undefined;
  }

  /** Does nothing if the process is paused already. */
  begin(forMs: number): void {
    if (!this.isOver) return;
    this.held = [];
    this.runNext(forMs);
  }

  /** Runs the action at once, or after the pause. */
  run(action: () => void): void {
    if (this.held === undefined) action();
    else this.held.push(action);
  }

  /** Gives each action a step of its own, so that its promises continue before the next action. */
  private runNext(delayMs: number): void {
    this.timeline.after(delayMs, () => {
      const action = this.held!.shift();
      if (action === undefined) this.held = undefined;
      else {
        this.runNext(0);
        action();
      }
    });
  }
}
