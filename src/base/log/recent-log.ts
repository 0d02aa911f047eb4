/** Keeps the newest log lines in memory, for diagnostic reports. */
import { Queue } from "../collections/queue.ts";

const RECENT_LOG_BYTES_MAX = 1024 * 1024;

/** Destination to which pino writes its log lines. */
export interface LogTarget {
  write(line: string): void;
  flush?(done?: (error?: Error) => void): void;
}

/**
 * Owns the newest log lines, as JSON. They have at most RECENT_LOG_BYTES_MAX bytes together. The oldest lines are
 * dropped first.
 */
export class RecentLog {
  readonly #lines = new Queue<string>();
  #bytes = 0;

  get lines(): string[] {
    return [...this.#lines];
  }

  /** Returns a destination that keeps each line in memory and then passes it to `target`. */
  before(target: LogTarget): LogTarget {
    return {
      write: (line) => {
        this.#keep(line);
        target.write(line);
      },
      flush: (done) => target.flush?.(done),
    };
  }

  #keep(line: string): void {
    this.#lines.push(line.trimEnd());
    this.#bytes += line.length;
    while (this.#bytes > RECENT_LOG_BYTES_MAX) this.#bytes -= this.#lines.shift()!.length + 1;
  }
}
