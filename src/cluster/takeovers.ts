/** The requests to other nodes with which this node takes over a partition. */
import type { HostedPartitions } from "../actors/pool/index.ts";
import type { LogEndEvidence } from "../actors/log/index.ts";
import { pause } from "../base/scheduler.ts";
import { LOSS_ACCEPTED_RECORD, type StoredRecord } from "../storage/index.ts";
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

interface Collected extends Pick<LogEndEvidence, "others"> {
  /** The record of an accepted loss, if there is one. */
  readonly accepted: StoredRecord | undefined;
}

/** Returns the partitions that have been open since the loss was accepted. */
function openedIn({ value }: StoredRecord): number[] {
  return (/^opened (.+)$/.exec(Buffer.from(value).toString())?.[1]?.split(",") ?? []).map(Number);
}

export class Takeovers {
  readonly #options: ClusterOptions;
  readonly #parts: TakeoverParts;
  /** The collection of log ends in flight. All partitions that need one meanwhile share it. */
  #collecting: Promise<Collected> | undefined;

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
    const collected = (this.#collecting ??= this.#collect().finally(
      () => (this.#collecting = undefined),
    ));
    const { others, accepted } = await collected;
    const isLossAccepted = accepted !== undefined && !openedIn(accepted).includes(partition);
    return { others, frameNo: 0, isLossAccepted };
  }

  /**
   * Ends the operator's acceptance of lost frames for the partitions that have been open since. A damaged partition must not
   * extend it for the others. The leader calls this regularly.
   */
  async endAcceptedLoss(count: number): Promise<void> {
    const { records } = this.#options.storage;
    const record = await records.get(LOSS_ACCEPTED_RECORD);
    if (record === undefined) return;
    const before = openedIn(record);
    const opened = Array.from({ length: count }, (_, partition) => partition).filter(
      (each) => before.includes(each) || this.#parts.members.newestFrame(each) !== undefined,
    );
    if (opened.length === count) await records.delete(LOSS_ACCEPTED_RECORD, record.revision);
    else if (opened.length > before.length)
      await records.put(
        LOSS_ACCEPTED_RECORD,
        Buffer.from(`opened ${opened.join()}`),
        record.revision,
      );
  }

  async #collect(): Promise<Collected> {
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
    return { others, accepted: await storage.records.get(LOSS_ACCEPTED_RECORD) };
  }

  #others(): ReturnType<Members["alive"]> {
    const { clock, config } = this.#options;
    return this.#parts.members.alive(clock.monotonicMs()).filter(({ id }) => id !== config.node.id);
  }
}
