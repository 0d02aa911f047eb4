/** Reports the state of this node to all nodes, itself included, and to its metrics. */
import type { PartitionHost } from "../../actors/pool/index.ts";
import { CLUSTER_VERSION } from "../../base/cluster-version.ts";
import { VERSION } from "../../base/version.ts";
import type { ClusterOptions } from "../cluster-options.ts";
import type { Leadership } from "../leadership.ts";
import type { NewestTable } from "../placement/newest-table.ts";
import { EVERYONE } from "../raft/messages.ts";
import { shortfallOf } from "../status.ts";
import type { Ticker } from "../ticker.ts";
import type { Pulse } from "../transport/beats.ts";
import type { NatsTransport } from "../transport/nats-transport.ts";
import { hasNews, type Members, type NodeReport, REPORT_MS } from "./members.ts";

export interface OwnReportParts {
  readonly host: PartitionHost;
  readonly members: Members;
  readonly placement: NewestTable;
  readonly transport: NatsTransport;
  readonly processId: number;
  readonly ticker: Pick<Ticker, "isQuiet">;
}

export class OwnReport {
  /** True if the node is about to stop, or if an operator wants it empty. */
  isDraining = false;
  /** Whether the disk of this node's own nats-server is full. This node can't write then, but other nodes can. */
  isDiskFull = false;
  /** When the next report is due. 0 before the first one. */
  dueMs = 0;
  /** A message of the election that goes with the next report. */
  pulse: { readonly to: string; readonly message: Pulse } | undefined;
  readonly #options: ClusterOptions;
  readonly #parts: OwnReportParts;
  #number = 0;

  constructor(options: ClusterOptions, parts: OwnReportParts) {
    this.#options = options;
    this.#parts = parts;
  }

  get givesUpPartitions(): boolean {
    return this.isDraining || this.isDiskFull;
  }

  /** Leaves a gap in the numbers of the reports. The other nodes then repeat their requests to this one. */
  skipNumber(): void {
    this.#number++;
  }

  /** Returns whether the report has news. */
  send(leadership: Leadership): boolean {
    const { config, clock, connection } = this.#options;
    const { host, members, placement, transport, processId, ticker } = this.#parts;
    const nowMs = clock.monotonicMs();
    const { open, caughtUp } = host.partitions.summary();
    const report: NodeReport = {
      id: config.node.id,
      processId,
      number: ++this.#number,
      version: VERSION,
      clusterVersionMax: config.cluster.versionMax ?? CLUSTER_VERSION,
      wallMs: clock.wallMs(),
      zone: config.cluster.zone,
      isDraining: this.givesUpPartitions,
      trouble: this.isDiskFull ? "its disk is full" : host.trouble(),
      stallMs: members.ownStallMs(nowMs),
      hears: transport.links.hears(nowMs),
      server: connection.info?.server_name,
      votersVersion: leadership.votersVersion,
      tableVersion: placement.version,
      open,
      caughtUp,
    };
    const before = members.heard(report, nowMs, clock.wallMs());
    const { pulse } = this;
    this.pulse = undefined;
    this.dueMs = nowMs + REPORT_MS;
    if (ticker.isQuiet() && transport.postBeat(report, pulse?.message)) return false;
    transport.post(EVERYONE, { kind: "report", report });
    if (pulse !== undefined) transport.post(pulse.to, { kind: "election", message: pulse.message });
    return hasNews(before, report);
  }

  updateMetrics(leadership: Leadership): void {
    const { config, clock, watcher } = this.#options;
    const { host, members, placement } = this.#parts;
    const { open, caughtUp, opened, standbyLagMs } = host.partitions.summary();
    const alive = members.alive(clock.monotonicMs());
    watcher.clusterSeen({
      nodes: alive.length,
      isLeader: leadership.isLeader,
      term: leadership.term,
      partitionsOpen: open.length,
      partitionsOpened: opened,
      standbys: caughtUp.length,
      standbyLagMs,
      placementVersion: placement.version,
      ...shortfallOf(alive, config),
    });
  }
}
