/**
 * Credit-based flow control: divides the free space of mailboxes that are filling up among the workers, whose actors
 * may then send only that much (src/actors/partition/turns/credit-waits.ts). Does no I/O.
 */
import type { Backlog, MailGrant, WorkerReport } from "../../actors/partition/index.ts";
import type { QuotaBook } from "./quota-book.ts";

/** Fraction of `mailboxBytesMax` above which sends need credit. The rest absorbs sends until the credits arrive. */
const RATIONED_FROM = 0.25;
/** Fraction up to which credit is given. The rest absorbs each worker's last turn, which may exceed its credit. */
const CREDIT_UP_TO = 0.75;
/** Time for which rationing continues after a backlog has shrunk, so that waiting sends don't all arrive at once. */
const RATIONED_MS = 10_000;

export class CreditBook {
  /** The time up to which the mailboxes of an agent in a partition are rationed. */
  readonly #untilMs = new Map<string, number>();
  /** The worker reports on which the last round's credits were based. */
  #divided = new Set<WorkerReport>();

  /** Returns the credits for one round. Each worker gets the same ones. A partition stays rationed while it moves. */
  divide({ reports, reportsByPartition }: QuotaBook, nowMs: number): MailGrant {
    const divided = this.#divided;
    this.#divided = new Set(reportsByPartition.values());
    const backlogs = [...this.#divided].flatMap((report) =>
      (report.backlogs ?? []).filter(
        ({ partition }) => reportsByPartition.get(partition) === report,
      ),
    );
    for (const [key, untilMs] of this.#untilMs) if (untilMs < nowMs) this.#untilMs.delete(key);
    for (const backlog of backlogs) {
      if (backlog.bytes >= RATIONED_FROM * backlog.bytesMax)
        this.#untilMs.set(keyOf(backlog), nowMs + RATIONED_MS);
    }
    const rationed = backlogs.filter((backlog) => this.#untilMs.has(keyOf(backlog)));
    const reaches = reachedFrom(new Set(rationed.map(({ agent }) => agent)), reports);
    const credits = rationed.map(({ agent, partition, bytes, bytesMax }) => {
      // Grants nothing on a report already used, which would hand out the same space twice. Grants only half on a fresh
      // one, because it misses the sends made with the last credit.
      const share = divided.has(reportsByPartition.get(partition)!) ? 0 : 0.5 / reports.length;
      const free = CREDIT_UP_TO * bytesMax - bytes;
      return {
        agent,
        partition,
        bytes: free * share,
        isFull: free <= 0,
        reaches: reaches.get(agent)!,
      };
    });
    return { partitions: [...reportsByPartition.keys()], credits };
  }
}

/** Returns the transitive closure of the wait-for graph: each agent, plus all agents that it may be waiting for. */
function reachedFrom(
  agents: ReadonlySet<string>,
  reports: readonly WorkerReport[],
): Map<string, string[]> {
  const waits = Map.groupBy(
    reports.flatMap((report) => report.waits ?? []),
    ([sender]) => sender,
  );
  const reached = (agent: string): string[] => {
    const found = new Set([agent]);
    for (const each of found) for (const [, to] of waits.get(each) ?? []) found.add(to);
    return [...found];
  };
  return new Map(agents.values().map((agent) => [agent, reached(agent)]));
}

function keyOf({ agent, partition }: Backlog): string {
  return `${partition} ${agent}`;
}
