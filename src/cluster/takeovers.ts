/** The requests to other nodes with which this node takes over a partition. */
import type { HostedPartitions, LogEndEvidence } from "../actors/index.ts";
import { pause } from "../base/scheduler.ts";
import { LOSS_ACCEPTED_RECORD } from "../storage/index.ts";
import type { ClusterOptions } from "./cluster-options.ts";
import type { Members } from "./membership/members.ts";
import type { NewestTable } from "./placement/newest-table.ts";
import type { Transport } from "./transport/node-messages.ts";

/** Time in which a living node must close a partition for its next owner. */
export const RELEASE_MS_MAX = 3000;
/** Time for which a partition waits until the others are recovered, when no node knows the end of its log. */
const LOG_ENDS_MS_MAX = 10_000;

export interface TakeoverParts {
  readonly partitions: HostedPartitions;
  readonly members: Members;
  readonly placement: NewestTable;
  readonly transport: Transport;
}

export class Takeovers {
  readonly #options: ClusterOptions;
  readonly #parts: TakeoverParts;
  /** The collection of log ends in flight. All partitions that need one meanwhile share it. */
  #collecting: Promise<LogEndEvidence> | undefined;

  constructor(options: ClusterOptions, parts: TakeoverParts) {
    this.#options = options;
    this.#parts = parts;
  }

  /** Asks the nodes on which the partition is open to close it. Resolves to false unless there are some, and all do. */
  async release(partition: number): Promise<boolean> {
    const { transport, placement } = this.#parts;
    const request = { partition, version: placement.version };
    const owners = this.#others().filter(({ open }) => open.some(([each]) => each === partition));
    const released = await Promise.allSettled(
      owners.map(({ id }) => transport.request(id, "release", request, RELEASE_MS_MAX)),
    );
    return owners.length > 0 && released.every(({ status }) => status === "fulfilled");
  }

  /**
   * Returns the newest frame that an owner of the partition has reported. After a start of all nodes there is none, and the log
   * is compared with those of the other partitions.
   */
  async evidence(partition: number): Promise<LogEndEvidence> {
    const frameNo = this.#parts.members.newestFrame(partition);
    if (frameNo !== undefined) return { others: [], frameNo, isLossAccepted: false };
    return (this.#collecting ??= this.#collect().finally(() => (this.#collecting = undefined)));
  }

  /** Ends the operator's acceptance of lost frames. The leader calls this when all partitions have been open. */
  async endAcceptedLoss(): Promise<void> {
    const { records } = this.#options.storage;
    const record = await records.get(LOSS_ACCEPTED_RECORD);
    if (record !== undefined) await records.delete(LOSS_ACCEPTED_RECORD, record.revision);
  }

  async #collect(): Promise<LogEndEvidence> {
    const { storage, scheduler } = this.#options;
    const { partitions, transport, placement } = this.#parts;
    const request = { version: placement.version };
    // Releases without a cluster version don't know the request.
    const asked = this.#others()
      .filter(({ clusterVersionMax }) => clusterVersionMax !== undefined)
      .map(({ id }) => transport.request(id, "log-ends", request, LOG_ENDS_MS_MAX).catch(() => []));
    const own = Promise.race([
      partitions.logEnds(),
      pause(scheduler, LOG_ENDS_MS_MAX).then(() => []),
    ]);
    const others = (await Promise.all([own, ...asked])).flat();
    const isLossAccepted = (await storage.records.get(LOSS_ACCEPTED_RECORD)) !== undefined;
    return { others, frameNo: 0, isLossAccepted };
  }

  #others(): ReturnType<Members["alive"]> {
    const { clock, config } = this.#options;
    return this.#parts.members.alive(clock.monotonicMs()).filter(({ id }) => id !== config.node.id);
  }
}
