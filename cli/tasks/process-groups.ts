/** Owns the process groups of the running commands. A watchdog in /bin/sh kills them if this process dies. */
import { spawn } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";

const POLL_MS = 20;
/** Each line lists all groups. The input ends when this process does, even by SIGKILL. */
const WATCHDOG = `trap '' HUP INT TERM
while read -r line; do all=$line; done
for group in $all; do kill -s KILL -- "-$group"; done`;

export class ProcessGroups {
  readonly #groups = new Set<number>();
  readonly #graceMs: number;
  readonly #watchdog = spawn("/bin/sh", ["-c", WATCHDOG], {
    detached: true,
    env: {},
    stdio: ["pipe", "ignore", "ignore"],
  });

  constructor(graceMs: number) {
    this.#graceMs = graceMs;
    // Commands also work without the watchdog, such as in a container without a shell.
    for (const part of [this.#watchdog, this.#watchdog.stdin]) part.on("error", () => undefined);
  }

  get size(): number {
    return this.#groups.size;
  }

  /** Resolves when each group has ended. */
  async ended(): Promise<void> {
    while (this.size > 0) await delay(POLL_MS);
  }

  add(group: number): void {
    this.#groups.add(group);
    this.#report();
  }

  /** Sends SIGTERM, and SIGKILL after the grace time. Resolves when the group is empty or killed. */
  async end(group: number): Promise<void> {
    const killAtMs = performance.now() + this.#graceMs;
    for (let isThere = send(group, "SIGTERM"); isThere; isThere = send(group, 0)) {
      if (performance.now() >= killAtMs) {
        send(group, "SIGKILL");
        break;
      }
      await delay(POLL_MS);
    }
    this.#groups.delete(group);
    this.#report();
  }

  #report(): void {
    this.#watchdog.stdin.write(`${[...this.#groups].join(" ")}\n`);
  }
}

/** Returns false if the group has no process left that this user may signal. */
function send(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, signal);
  } catch {
    return false;
  }
}
