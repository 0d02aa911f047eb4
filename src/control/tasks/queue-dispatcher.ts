/**
 * Shares the tasks of one queue among the programs that are connected to this node.
 *
 * Owns the long polls of the partitions. Each partition is polled, has tasks that wait for a free slot, or has one claim in flight.
 */
import type { TaskPoll } from "../../actors/partition/index.ts";
import { pause } from "../../base/scheduler.ts";
import type { LinkOwner, ProgramLink } from "./program-link.ts";
import { type QueuePorts, RETRY_MS } from "./queue-ports.ts";

export class QueueDispatcher implements LinkOwner {
  readonly #ports: QueuePorts;
  readonly #queue: string;
  readonly #ended: () => void;
  readonly #links = new Set<ProgramLink>();
  /** The number of tasks that could start, by partition. The first partition is next. */
  readonly #ready = new Map<number, number>();
  /** Partitions that are polled for attempts that have stopped. */
  readonly #stopsPolled = new Set<number>();
  #isDispatching = false;

  /** Calls `ended` when its last program has left. It takes no further one then. */
  constructor(ports: QueuePorts, queue: string, ended: () => void) {
    this.#ports = ports;
    this.#queue = queue;
    this.#ended = ended;
  }

  add(link: ProgramLink): void {
    if (this.#links.add(link).size > 1) return;
    for (const partition of this.#ports.partitions.ids) void this.#pollReady(partition);
  }

  remove(link: ProgramLink): void {
    if (this.#links.delete(link) && this.#links.size === 0) this.#ended();
  }

  /** Waits for the other reports of the same request, so that one claim fills all their slots. */
  dispatch(): void {
    if (this.#isDispatching || this.#ready.size === 0) return;
    this.#isDispatching = true;
    queueMicrotask(() => {
      this.#isDispatching = false;
      for (const [partition, ready] of this.#ready) {
        const [link, free] = this.#freest();
        if (link === undefined) return;
        this.#ready.delete(partition);
        // More tasks may have come since the partition has counted them.
        void link.claim(partition, Math.min(free, 2 * ready)).then((more) => {
          if (more > 0) this.#ready.set(partition, more);
          else void this.#pollReady(partition);
          this.dispatch();
        });
      }
    });
  }

  /** Returns the program with the most free slots. Equal ones take turns. */
  #freest(): [link: ProgramLink | undefined, free: number] {
    let [best, most]: [ProgramLink | undefined, number] = [undefined, 0];
    for (const link of this.#links) {
      const { free } = link;
      if (free > most) [best, most] = [link, free];
    }
    if (best !== undefined && this.#links.delete(best)) this.#links.add(best);
    return [best, most];
  }

  async #pollReady(partition: number): Promise<void> {
    while (this.#links.size > 0) {
      const ready = await this.#poll(partition, "ready");
      if (ready === 0) continue;
      this.#ready.set(partition, ready);
      this.dispatch();
      return;
    }
  }

  pollStops(partition: number): void {
    if (this.#stopsPolled.has(partition)) return;
    this.#stopsPolled.add(partition);
    void this.#poll(partition, "stopped").then((stopped) => {
      this.#stopsPolled.delete(partition);
      const holders = [...this.#links].filter((link) => link.hasLeaseIn(partition));
      // Polls before it checks, so that no stop falls between the two. A heartbeat finds any other.
      if (holders.length > 0) this.pollStops(partition);
      if (stopped > 0) for (const link of holders) link.check(partition);
    });
  }

  async #poll(partition: number, until: TaskPoll["until"]): Promise<number> {
    const { partitions, scheduler } = this.#ports;
    const query = { partition, queue: this.#queue, until, allowsStale: true };
    try {
      return await partitions.query({ kind: "task-poll", ...query });
    } catch {
      await pause(scheduler, RETRY_MS);
      return 0;
    }
  }
}
