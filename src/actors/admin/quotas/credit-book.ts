/**
 * Divides the free space of mailboxes that are filling up among the workers, whose actors may then send only so much
 * (../../partition/turns/held-turns.ts). Does no I/O.
 */
import type { MailCredit, WorkerReport } from "../../partition/quota-reports.ts";

/** Share of `mailboxBytesMax` from which sends need credit. The rest is for what they send until the first credits arrive. */
const RATIONED_FROM = 0.25;
/** Share up to which there is credit. The rest is for the last turn of each worker, which may exceed its credit. */
const CREDIT_UP_TO = 0.75;
/** Time for which sends still need credit, so that all that have waited don't arrive at once. */
const RATIONED_MS = 10_000;

export class CreditBook {
  /** The time up to which the mailboxes of an agent in a partition are rationed. */
  readonly #untilMs = new Map<string, number>();

  /** Returns the credits of each worker. */
  divide(reports: readonly WorkerReport[], nowMs: number): MailCredit[] {
    const backlogs = reports.flatMap((report) => report.backlogs ?? []);
    const keyOf = ({ agent, partition }: Pick<MailCredit, "agent" | "partition">): string =>
      `${partition} ${agent}`;
    for (const [key, untilMs] of this.#untilMs) if (untilMs < nowMs) this.#untilMs.delete(key);
    for (const backlog of backlogs) {
      if (backlog.bytes >= RATIONED_FROM * backlog.bytesMax)
        this.#untilMs.set(keyOf(backlog), nowMs + RATIONED_MS);
    }
    const sends = Map.groupBy(
      reports.flatMap((report) => report.sends ?? []),
      ([sender]) => sender,
    );
    const reachedFrom = (agent: string): string[] => {
      const found = new Set([agent]);
      for (const each of found) for (const [, to] of sends.get(each) ?? []) found.add(to);
      return [...found];
    };
    return backlogs
      .filter((backlog) => this.#untilMs.has(keyOf(backlog)))
      .map(({ agent, partition, bytes, bytesMax }) => ({
        agent,
        partition,
        // Half of it, because the report lacks what was sent with the last credit.
        bytes: (CREDIT_UP_TO * bytesMax - bytes) / 2 / reports.length,
        reaches: reachedFrom(agent),
      }));
  }
}
