/**
 * Reports jumps of the wall clock to operators. Such a jump changes only the time that agents read, not their timers
 * and deadlines.
 */
import type { Clock } from "../../../base/clock.ts";
import type { Logger } from "../../../base/log/log.ts";
import type { Tasks } from "../../../base/tasks.ts";

const CHECK_MS = 1000;
/** The smallest jump that is reported. Time synchronisation corrects the clock in smaller steps. */
const JUMP_MS_MIN = 1000;

export interface ClockWatchPorts {
  readonly clock: Clock;
  readonly log: Logger;
  jumped(): void;
}

export class ClockWatch {
  private readonly ports: ClockWatchPorts;
  private offsetMs: number;

  constructor(ports: ClockWatchPorts) {
    this.ports = ports;
    this.offsetMs = this.measure();
  }

  start(tasks: Tasks): void {
    tasks.every("watching the wall clock", CHECK_MS, () => this.check());
  }

  check(): void {
    const before = this.offsetMs;
    this.offsetMs = this.measure();
    const jumpMs = Math.round(this.offsetMs - before);
    if (Math.abs(jumpMs) < JUMP_MS_MIN) return;
    this.ports.log.warn({ jumpMs }, "wall clock jumped: it was set, or the machine slept");
    this.ports.jumped();
  }

  private measure(): number {
    const { clock } = this.ports;
    return clock.wallMs() - clock.monotonicMs();
  }
}
