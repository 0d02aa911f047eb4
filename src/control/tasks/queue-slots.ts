/**
 * Reports to the home partition of a queue on one stream of a program, and gets slots from it if the queue has a limit.
 *
 * Statuses are sent one at a time, each with the counts of that moment, so an old one never replaces a newer one.
 */
import type { ProgramOffer } from "../../actors/contract/index.ts";
import { partitionOf, textHash } from "../../actors/message/index.ts";
import type { ProgramStatus } from "../../actors/partition/index.ts";
import { Mutex } from "../../base/mutex.ts";
import type { QueuePorts } from "./queue-ports.ts";

type Counts = Pick<ProgramStatus, "slots" | "used" | "leftMs">;

export class QueueSlots {
  /** Whether the queue has a limit. True until its home has answered. */
  isLimited = true;
  readonly #ports: QueuePorts;
  readonly #offer: ProgramOffer;
  readonly #counts: () => Counts;
  readonly #mutex = new Mutex();
  /** Slots that the home has granted, and that the program's counts don't include yet. */
  #granted = 0;

  constructor(ports: QueuePorts, offer: ProgramOffer, counts: () => Counts) {
    this.#ports = ports;
    this.#offer = offer;
    this.#counts = counts;
  }

  /** Returns how many of the wanted slots the program may use. The caller passes that number to `settle`. */
  acquire(wanted: number): Promise<number> {
    return this.#mutex.run(async () => {
      const granted = Math.max(0, Math.min(wanted, await this.#send(wanted)));
      this.#granted += granted;
      return granted;
    });
  }

  /** Called when the granted slots are in the program's counts, or are not needed. */
  settle(granted: number): void {
    this.#granted -= granted;
  }

  /** Sends the program's status. Returns the number of slots by which all programs exceed the limit. */
  update(): Promise<number> {
    return this.#mutex.run(async () => Math.max(0, -(await this.#send(0))));
  }

  /** Returns the number of free slots. */
  async #send(wanted: number, census?: ProgramStatus["census"]): Promise<number> {
    const { partitions } = this.#ports;
    const { queue, program, stream, queueSlots } = this.#offer;
    const counts = this.#counts();
    const status = { ...counts, used: counts.used + this.#granted, wanted, census };
    const answer = await partitions.query({
      ...{ kind: "task-program", partition: partitionOf(textHash(queue), partitions.count) },
      ...{ queue, program, stream, queueSlots, ...status },
    });
    this.isLimited = answer.kind !== "unlimited";
    if (answer.kind !== "needs-census") return answer.kind === "limited" ? answer.free : Infinity;
    const parts = await Promise.all(
      partitions.ids.map((partition) =>
        partitions.query({ kind: "task-census", partition, queue }),
      ),
    );
    return this.#send(wanted, parts.flat());
  }
}
