/**
 * Confirms that this node still owns a partition. A node of a cluster that was paused or cut off notices a new owner when
 * it appends a frame, but a query appends none.
 *
 * Owns the checks in flight, at most one for each partition. Callers share a check only if it begins after their call.
 */
import { coalesce } from "../../../base/coalesce.ts";
import type { Log } from "../../../storage/index.ts";
import type { LogAppender } from "../../log/log-appender.ts";

export class OwnershipCheck {
  private readonly checks: readonly (() => Promise<void>)[];

  constructor(appender: LogAppender, log: Pick<Log, "scan">, partitions: number) {
    this.checks = Array.from({ length: partitions }, (_, partition) =>
      coalesce(async () => {
        const takeover = await appender.findTakeover(log, partition);
        if (takeover !== undefined) throw takeover;
      }),
    );
  }

  /**
   * Asks the storage about an open partition. Resolves if no other node had taken it over at the time of the call, and
   * rejects with PARTITION_FENCED otherwise.
   */
  confirm(partition: number): Promise<void> {
    return this.checks[partition]!();
  }
}
