/**
 * Knows the nodes of the cluster from the reports that each node sends several times a second.
 *
 * A node that has not reported for DEAD_MS counts as dead. Reports come from the node's main loop, so a node whose loop
 * stands still for that long counts as dead too, although its process lives. Such a node then gets more time for a while.
 * Otherwise the nodes of overloaded machines would take over partitions from each other again and again, which costs
 * still more time.
 */
import type { PartitionFrames } from "../../actors/pool/index.ts";
import type { PlacementMember } from "../placement/plan.ts";
import type { Electorate } from "./next-voters.ts";

export const REPORT_MS = 150;
const DEAD_MS = 900;
/** Silence after which a report is late, beyond the usual delays of timers and messages. */
const LATE_MS = 1.4 * REPORT_MS;
/** Silence after which standbys prepare to take over a node's partitions. */
const OVERDUE_MS = 2.5 * REPORT_MS;
/** Maximum silence of a living node that has been slow before. */
const SLOW_DEAD_MS_MAX = 4 * DEAD_MS;
/** Time after which a node that was slow counts as quick again. */
const SLOW_MS = 60_000;
/** Time after which a voter that does not report is replaced. */
const VOTER_ABSENCE_MS_MAX = 30_000;
/** Time after which a dead node is forgotten. */
const FORGOTTEN_MS = 24 * 3_600_000;

export interface NodeReport {
  readonly id: string;
  /** Random number of the node's process. */
  readonly processId: number;
  /**
   * Counts the reports of the process, and skips one after each reconnect. So a gap shows that messages from or to the node
   * may be lost. Earlier versions do not report it.
   */
  readonly number?: number;
  readonly version: string;
  /** The newest cluster version that the node supports and allows. Releases without one report none of the next five fields. */
  readonly clusterVersionMax?: number;
  /** Why the node's partitions accept no messages. */
  readonly trouble?: string | undefined;
  /** The longest time for which the node has stood still recently. */
  readonly stallMs?: number;
  /** The other nodes whose reports arrive directly. */
  readonly hears?: readonly string[];
  /** Name of the NATS server that the node is connected to. */
  readonly server?: string | undefined;
  /** Time of the node's wall clock. Earlier versions do not report it. */
  readonly wallMs?: number;
  readonly zone: string;
  /** True if the node gives up its partitions, because it is about to stop or an operator wants it empty. */
  readonly isDraining: boolean;
  /** Version of the list of voters that the node knows. */
  readonly votersVersion: number;
  /** Version of the placement table that the node follows. */
  readonly tableVersion: number;
  /** Partitions that are open on the node, with the numbers of their newest durable frames. */
  readonly open: PartitionFrames;
  /** Partitions that the node follows as a standby and has caught up with. */
  readonly caughtUp: readonly number[];
}

export interface MemberStatus extends NodeReport {
  readonly isAlive: boolean;
}

interface Member {
  readonly report: NodeReport;
  heardMs: number;
  /** How far the node's wall clock is ahead of the clock of this node. */
  readonly clockAheadMs: number;
  /** Silence after which the node counts as dead. */
  readonly deadMs: number;
  /** When the node last reported after it had counted as dead. */
  readonly slowAtMs: number;
}

/** Whether requests to a node, or their answers, may have got lost between two of its reports. */
export function mayHaveLostRequests(before: NodeReport, report: NodeReport): boolean {
  // A node that was started again knows nothing of earlier requests.
  if (before.processId !== report.processId) return true;
  return before.number !== undefined && report.number !== before.number + 1;
}

/** Whether a report says something on which the placement or the routes depend, and that the node's previous report did not. */
export function hasNews(before: NodeReport | undefined, report: NodeReport): boolean {
  return (
    before?.processId !== report.processId ||
    before.isDraining !== report.isDraining ||
    (before.trouble === undefined) !== (report.trouble === undefined) ||
    before.votersVersion !== report.votersVersion ||
    before.open.length !== report.open.length ||
    before.open.some(([id], i) => id !== report.open[i]![0]) ||
    differ(before.caughtUp, report.caughtUp) ||
    differ(before.hears, report.hears)
  );
}

function differ<T>(one: readonly T[] = [], other: readonly T[] = []): boolean {
  return one.length !== other.length || one.some((each, i) => each !== other[i]);
}

export class Members {
  private readonly members = new Map<string, Member>();
  /** By partition: the newest frame that an owner has reported. It stays while the partition moves. */
  private readonly newestFrames = new Map<number, number>();
  private readonly firstFrames = new Map<number, number>();

  private stall = { durationMs: 0, atMs: -Infinity };

  /** Whether the report is a copy of a known one, or older. Reports take two ways while a link fails or returns. */
  isKnown({ id, processId, number }: NodeReport): boolean {
    const known = this.members.get(id)?.report;
    return known?.processId === processId && number !== undefined && number <= (known.number ?? 0);
  }

  /** Takes a report. Returns the previous one of the same node. `wallMs` is the time of this node's wall clock. */
  heard(report: NodeReport, nowMs: number, wallMs: number): NodeReport | undefined {
    for (const [partition, frame] of report.open) {
      if (!this.firstFrames.has(partition)) this.firstFrames.set(partition, frame);
      this.newestFrames.set(partition, Math.max(frame, this.newestFrames.get(partition) ?? 0));
    }
    const before = this.members.get(report.id);
    const patience = patienceFor(report, before, nowMs);
    const clockAheadMs = (report.wallMs ?? wallMs) - wallMs;
    this.members.set(report.id, { report, heardMs: nowMs, clockAheadMs, ...patience });
    return before?.report;
  }

  forget(id: string): void {
    this.members.delete(id);
  }

  /** Called when this node has stood still, and so could not hear the others. */
  stoodStill(durationMs: number, nowMs: number): void {
    for (const member of this.members.values())
      member.heardMs = Math.min(nowMs, member.heardMs + durationMs);
    if (2 * durationMs < this.ownStallMs(nowMs)) return;
    this.stall = { durationMs: Math.max(durationMs, this.ownStallMs(nowMs)), atMs: nowMs };
  }

  ownStallMs(nowMs: number): number {
    return nowMs - this.stall.atMs > SLOW_MS ? 0 : Math.round(this.stall.durationMs);
  }

  /** Returns how much longer than usual the slowest node may be silent. All nodes get about the same result. */
  slownessMs(nowMs: number): number {
    let slownessMs = stallAllowanceMs(this.ownStallMs(nowMs));
    for (const { report, heardMs } of this.members.values()) {
      if (nowMs - heardMs > SLOW_DEAD_MS_MAX) continue;
      slownessMs = Math.max(slownessMs, stallAllowanceMs(report.stallMs));
    }
    return slownessMs;
  }

  /** Returns the newest reports of all nodes, sorted by id. */
  all(nowMs: number): MemberStatus[] {
    const found: MemberStatus[] = [];
    for (const [id, { report, heardMs, deadMs }] of this.members) {
      if (nowMs - heardMs > FORGOTTEN_MS) this.members.delete(id);
      else {
        const silenceMsMax = Math.max(deadMs, DEAD_MS + stallAllowanceMs(report.stallMs));
        found.push({ ...report, isAlive: nowMs - heardMs <= silenceMsMax });
      }
    }
    return found.sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  alive(nowMs: number): NodeReport[] {
    return this.all(nowMs).filter(({ isAlive }) => isAlive);
  }

  /** Whether a node has missed a report, and may soon count as dead. */
  isAnyLate(nowMs: number): boolean {
    for (const { heardMs } of this.members.values())
      if (nowMs - heardMs > LATE_MS && nowMs - heardMs <= SLOW_DEAD_MS_MAX) return true;
    return false;
  }

  /** Returns the partitions that are open on nodes that are draining, or whose reports are overdue. */
  likelyToMove(nowMs: number): number[] {
    return [...this.members.values()].flatMap(({ report, heardMs }) => {
      const silenceMs = nowMs - heardMs;
      if (silenceMs > SLOW_DEAD_MS_MAX) return [];
      return report.isDraining || silenceMs > OVERDUE_MS ? report.open.map(([id]) => id) : [];
    });
  }

  electorate(nowMs: number): Electorate {
    const heard = this.all(nowMs).filter(
      ({ id }) => nowMs - this.members.get(id)!.heardMs <= VOTER_ABSENCE_MS_MAX,
    );
    const stays = ({ isAlive, isDraining }: MemberStatus): boolean => isAlive && !isDraining;
    const idsOf = (nodes: readonly MemberStatus[]): string[] => nodes.map(({ id }) => id);
    return {
      staying: idsOf(heard.filter(stays)),
      leaving: idsOf(heard.filter((member) => !stays(member))),
    };
  }

  /**
   * Returns the numbers of the newest durable frames of the partitions 0 to `count` - 1, as far as the nodes have reported
   * them. Undefined if one is missing.
   */
  durable(count: number): number[] | undefined {
    const frames = Array.from({ length: count }, (_, partition) =>
      this.newestFrames.get(partition),
    );
    return frames.every((frame) => frame !== undefined) ? frames : undefined;
  }

  /** See `Cluster.durableAsOfNow`. */
  durableAsOfNow(): (partition: number) => number | undefined {
    const known = new Map(this.newestFrames);
    return (partition) => known.get(partition) ?? this.firstFrames.get(partition);
  }

  /** Returns the number of the newest durable frame that an owner of the partition has reported. */
  newestFrame(partition: number): number | undefined {
    return this.newestFrames.get(partition);
  }

  /** Like `newestFrame`, but undefined unless an owner reports on time. Otherwise the log may have newer frames that no report names. */
  logEnd(partition: number, nowMs: number): number | undefined {
    for (const { report, heardMs } of this.members.values()) {
      if (nowMs - heardMs <= LATE_MS && report.open.some(([id]) => id === partition))
        return this.newestFrame(partition);
    }
    return undefined;
  }

  /** Returns how far the wall clock of each node, dead or alive, is ahead of the clock of this node. */
  clocksAheadMs(): number[] {
    return [...this.members.values()].map(({ clockAheadMs }) => clockAheadMs);
  }

  /** Returns the members as the placement of partitions needs them. */
  forPlacement(nowMs: number): PlacementMember[] {
    return this.all(nowMs).map(({ id, zone, isAlive, isDraining, trouble, caughtUp }) => ({
      id,
      ...(zone !== "" && { zone }),
      state: !isAlive ? "dead" : isDraining ? "draining" : "alive",
      ...(trouble !== undefined && { hasTrouble: true }),
      caughtUp: new Set(caughtUp),
    }));
  }
}

/** Returns the additional time for a node that has stood still. Its next stall may well be longer. */
function stallAllowanceMs(stallMs = 0): number {
  return Math.min(2 * stallMs, SLOW_DEAD_MS_MAX - DEAD_MS);
}

/** Returns how long the node may be silent from now on. */
function patienceFor(
  { processId }: NodeReport,
  before: Member | undefined,
  nowMs: number,
): Pick<Member, "deadMs" | "slowAtMs"> {
  const quick = { deadMs: DEAD_MS, slowAtMs: -Infinity };
  if (before?.report.processId !== processId) return quick;
  const { heardMs, deadMs, slowAtMs } = before;
  if (nowMs - heardMs > deadMs) {
    return { deadMs: Math.min(SLOW_DEAD_MS_MAX, 2 * deadMs), slowAtMs: nowMs };
  }
  return nowMs - slowAtMs > SLOW_MS ? quick : { deadMs, slowAtMs };
}
