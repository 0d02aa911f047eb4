/**
 * One run: nodes with their storage, clients, operators, and the checks. The first phase has faults. Then everything is
 * repaired, and all work has to be completed.
 */
import { namespaceOf } from "../../src/actors/message/address.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import { RestartRecovery } from "../../src/actors/log/restart-recovery.ts";
import type { PartitionProcessor } from "../../src/actors/partition/processor.ts";
import { copiesOfSleepers } from "../support/sleepers.ts";
import { EPHEMERAL, FOREIGN, WORK } from "./agents.ts";
import { Chaos } from "./chaos.ts";
import { Checks } from "./checks.ts";
import { Clients } from "./clients.ts";
import { Coverage } from "./coverage.ts";
import { checkKeptHistory } from "./kept-history.ts";
import { EXIT_LIVENESS, SimFailure, promise } from "./failure.ts";
import { describe, isIdle } from "./idle.ts";
import { Operator } from "./operator.ts";
import { Outside } from "./outside.ts";
import { Programs } from "./programs.ts";
import { Reverter } from "./reverter.ts";
import type { ReadsAt } from "./sim-blobs.ts";
import { SimCluster } from "./sim-cluster.ts";
import { SimLog } from "./sim-log.ts";
import { SimNode } from "./sim-node.ts";
import { SendStream, SimStreamReader } from "./send-stream.ts";
import { fork } from "./swarm.ts";
import type { Swarm } from "./swarm.ts";
import { Timeline } from "./timeline.ts";

const INCARNATION = 0xc0ffee;
const MEND_EVERY_MS = 150;
/** Limits for completing all work, in virtual time and in steps. */
const PROGRESS_MS = 600_000;
/** An idle cluster of five takes 900,000 steps for the five minutes that a rollback waits for a handler. */
const STEPS_MAX = 1_500_000;

export class World {
  readonly coverage = new Coverage();
  readonly checks: Checks;
  private readonly swarm: Swarm;
  private readonly readsAt: ReadsAt;
  private readonly timeline: Timeline;
  private readonly log: SimLog;
  private readonly clients: Clients;
  private readonly sends: SendStream;
  private readonly readers = new Map<SimNode, SimStreamReader>();
  private readonly operator: Operator;
  private readonly cluster: SimCluster;
  private readonly outside: Outside;
  private readonly programs: Programs;
  private readonly chaos: Chaos;
  private processes = 0;
  private isHealing = false;
  private isClosed = false;
  private failure: Error | undefined;

  constructor(swarm: Swarm, readsAt: ReadsAt = "leader") {
    const { seed } = swarm;
    this.swarm = swarm;
    this.readsAt = readsAt;
    this.timeline = new Timeline(fork(seed, "ties"));
    const { timeline, coverage } = this;
    const parts = (purpose: string) => {
      return { swarm, timeline, coverage, random: fork(seed, purpose) };
    };
    const at = (partition: number): SimNode | undefined => this.cluster.at(partition);
    const blob = (sha256: string) => this.log.referencedBlob(sha256);
    const actorsIn = (state: PartitionState) => [...state.actors, ...copiesOfSleepers(state, blob)];
    this.operator = new Operator({ ...parts("operator"), at, actorsIn });
    const { retried, revisions } = this.operator;
    this.clients = new Clients({
      ...parts("clients"),
      at,
      entrance: () => this.cluster.entrance(),
      actorsIn,
      isRetried: (token) => retried.has(token),
    });
    this.sends = new SendStream(parts("sends"));
    const { clients, sends } = this;
    this.checks = new Checks({
      ...parts("checks"),
      incarnation: INCARNATION,
      blob,
      partitions: swarm.partitions,
      dedupWindowMs: swarm.limits.dedupWindowMs,
      revision: (id) => revisions.get(id)!,
      firstSentMs: (token) => clients.firstSentMs(token) || sends.firstSentMs(token),
      nowMs: () => timeline.nowMs,
      isEphemeral: (address) => address.startsWith(`${EPHEMERAL}/`),
      frame: (partition, sequence) => this.log.frames.frame(partition, sequence)!,
      isOutOfOrder: (token) =>
        clients.isOutOfOrder(token) || sends.isOutOfOrder(token) || retried.has(token),
    });
    this.log = new SimLog({
      ...parts("store"),
      durable: (partition, sequence, frame) => {
        // The nodes write their last frames when they are ended, also if the run has ended because frames were lost.
        if (!this.isClosed) this.checks.durable({ partition, sequence, frame });
      },
    });
    const { log, operator } = this;
    this.outside = new Outside({
      ...parts("outside"),
      hasLostTail: () => log.hasLostTail,
      failed: (error) => {
        this.failure ??= error;
      },
    });
    this.cluster = new SimCluster({ ...parts("cluster"), log, create: (id) => this.create(id) });
    const { cluster } = this;
    this.programs = new Programs({
      ...parts("programs"),
      namespaces: (swarm.hasNamespaces ? [WORK, FOREIGN] : [WORK]).map(namespaceOf),
      entrance: () => (swarm.nodes === 1 ? at(0) : cluster.entrance()),
      isOpen: (partition, ask) => this.checks.hasAsk(partition, ask),
      hasLostTail: () => log.hasLostTail,
    });
    this.chaos = new Chaos({
      ...{ ...parts("chaos"), log, sends, cluster, operator, programs: this.programs },
      reverter: new Reverter({ ...parts("reverter"), at }),
      tailLost: () => {
        clients.tailLost(this.checks.tailLost());
      },
    });
  }

  /** Creates a process. */
  private create(id: string): SimNode {
    const { swarm, timeline, coverage, log, readsAt, operator, cluster, checks } = this;
    const node: SimNode = new SimNode(id, {
      ...{ swarm, timeline, coverage, log, readsAt, revisions: operator.revisions },
      random: fork(swarm.seed, `node ${this.processes++}`),
      incarnation: INCARNATION,
      wallMs: () => cluster.wallMs(id),
      outside: this.outside,
      ephemeralAgents: () => [EPHEMERAL],
      opened: () => {
        this.opened(node);
      },
      reconcile: (_, partition) => operator.reconcile(node, partition),
      crashed: () => {
        coverage.hit("process crashed by a message");
        cluster.down(node, false);
      },
      failed: (_, error) => {
        this.failed(node, error);
      },
      escalate: (agent, reason) => {
        coverage.hit("agent suspended for its crashes");
        operator.suspend(agent, reason);
      },
      diverged: (actor) => {
        checks.replayDiverged(actor);
      },
      streamed: (_, message) => {
        this.readers.get(node)?.streamed(message);
      },
      recovered: (processor) => {
        checks.compare(processor, "state compared in recovery");
      },
      committed: (processor) => {
        checks.committed(processor);
      },
      leaving: (result, reply) => {
        checks.leaving(result, reply);
      },
    });
    const reader = new SimStreamReader(this.sends, node);
    this.readers.set(node, reader);
    reader.start();
    return node;
  }

  private opened(node: SimNode): void {
    promise(
      !this.checks.ledger.isTorn,
      () => "no node noticed that the log of a partition was cut short",
    );
    for (let p = 0; p < this.swarm.partitions; p++) node.attempt(this.operator.reconcile(node, p));
  }

  private failed(node: SimNode, error: Error): void {
    const { cluster, coverage } = this;
    if (!node.alive) return;
    if (error instanceof RestartRecovery) {
      // The node has given up after several attempts, and its service manager starts it again.
      cluster.down(node, false);
    } else if (
      error instanceof CaxtonError &&
      (!cluster.isCurrent(node) || this.isTakenBack(error))
    ) {
      coverage.hitNamed(`replaced node stopped ${error.code}`);
      cluster.down(node, false);
    } else this.failure ??= error.cause instanceof SimFailure ? error.cause : error;
  }

  /**
   * Returns true if an old process may have taken a partition back. This happens when both processes open it at the same
   * time. The newer one then stops too, and is started again.
   */
  private isTakenBack({ code }: CaxtonError): boolean {
    const { nodes, faults } = this.swarm;
    return nodes === 1 && faults.has("takeovers") && code === "PARTITION_FENCED";
  }

  // --- The run ------------------------------------------------------------------------------------------

  async run(): Promise<void> {
    const { timeline, swarm } = this;
    this.cluster.start();
    const faultsMs = swarm.loadMs * 1.5;
    const begin = (): void => {
      this.clients.start();
      this.sends.start();
      if (swarm.hasTasks) this.programs.start();
      this.chaos.start();
      timeline.after(faultsMs, () => {
        this.isHealing = true;
        this.chaos.end();
        this.mend();
      });
    };
    if (swarm.loadAtMs === 0) begin();
    else timeline.after(swarm.loadAtMs, begin);
    while (!this.isDone()) {
      if (timeline.nowMs > faultsMs + PROGRESS_MS || timeline.steps > STEPS_MAX) {
        throw new SimFailure(
          EXIT_LIVENESS,
          `not done after ${timeline.steps} steps: ${this.stuck()}`,
        );
      }
      if (!(await this.step())) return;
    }
    this.checks.end(this.processors(), this.clients, this.sends);
    this.checks.checkCancelled(this.operator);
    for (const processor of this.processors()) {
      await checkKeptHistory(processor, {
        ...{ log: this.log, coverage: this.coverage },
        ...{ partitions: swarm.partitions, incarnation: INCARNATION },
        revision: (id) => this.operator.revisions.get(id)!,
      });
    }
  }

  /**
   * Runs one action. Returns false if a node has noticed that acknowledged frames are lost. The run then ends, because
   * only a backup would help.
   */
  private async step(): Promise<boolean> {
    try {
      if (!this.timeline.step()) {
        throw new SimFailure(EXIT_LIVENESS, `nothing moves: ${this.stuck()}`);
      }
      await settled();
      if (this.failure === undefined) return true;
      throw this.failure;
    } catch (error) {
      const isNoticed = error instanceof CaxtonError && error.code === "STORAGE_CORRUPT";
      if (!isNoticed || !this.log.hasLostTail) throw error;
      this.coverage.hit("lost tail noticed");
      return false;
    }
  }

  close(): void {
    this.isClosed = true;
    this.cluster.close();
  }

  private mend(): void {
    this.operator.mend();
    this.timeline.after(MEND_EVERY_MS, () => {
      this.mend();
    });
  }

  /** Returns the partitions that are open at their owners. */
  private processors(): PartitionProcessor[] {
    return Array.from(
      { length: this.swarm.partitions },
      (_, p) => this.cluster.owner(p)?.processor(p) ?? [],
    ).flat();
  }

  private isDone(): boolean {
    const { clients, sends, chaos, cluster, swarm } = this;
    if (!this.isHealing || clients.active + chaos.unresumed > 0 || !sends.isDone) return false;
    const processors = this.processors();
    return (
      processors.length === swarm.partitions &&
      processors.every((processor) => isIdle(processor) && this.checks.isAtEnd(processor)) &&
      [...cluster.running].every((node) => node.isQuiet && cluster.isCurrent(node)) &&
      cluster.isSettled
    );
  }

  private stuck(): string {
    const processors = this.processors();
    const busy = processors.filter((processor) => !isIdle(processor));
    const states = [...busy.map(describe), ...this.cluster.describe()];
    const open = processors.filter((each) => this.checks.isAtEnd(each)).map(({ id }) => id);
    return `${this.clients.active} requests open, unsettled: ${this.sends.unsettled}; partitions at the end of their logs: ${open.join()}\n${states.join("\n")}`;
  }
}

/** Resolves when all promises that can go on have done so. */
function settled(): Promise<void> {
  return new Promise((resolve) => {
    process.nextTick(resolve);
  });
}
