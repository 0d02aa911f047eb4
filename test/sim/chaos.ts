/** Causes the faults of a run, at random times, until `end` is called. */
import type { SeededRandom } from "../../src/base/random.ts";
import type { Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import type { Operator } from "./operator.ts";
import type { Programs } from "./programs.ts";
import type { Reverter } from "./reverter.ts";
import type { SendStream } from "./send-stream.ts";
import type { SimCluster } from "./sim-cluster.ts";
import type { SimLog } from "./sim-log.ts";
import { FAULTS, pick } from "./swarm.ts";
import type { Fault, Swarm } from "./swarm.ts";
import type { Timeline } from "./timeline.ts";

/** Possible sizes of a clock jump: seconds, hours and years. */
const CLOCK_JUMPS_MS = [3000, 10_000_000, 1e12];
/** Faults that take a node away from the others. */
const ABSENCES = new Set<Fault>(["kills", "powerLosses", "takeovers", "cleanRestarts"]);
/** Maximum time after an election until no frame waits any more. */
const RESUMED_MS = 10_000;

export interface ChaosPorts {
  readonly swarm: Swarm;
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  readonly log: SimLog;
  readonly sends: SendStream;
  readonly cluster: SimCluster;
  readonly operator: Operator;
  readonly reverter: Reverter;
  readonly programs: Programs;
  /** Called when the servers have lost acknowledged frames. */
  tailLost(): void;
}

export class Chaos {
  private readonly ports: ChaosPorts;
  private hasEnded = false;
  private elections = 0;
  /** Number of elections for which a check is pending: service must resume after each election. */
  unresumed = 0;

  constructor(ports: ChaosPorts) {
    this.ports = ports;
  }

  start(): void {
    const { swarm, operator, reverter } = this.ports;
    this.scheduleFault();
    if (swarm.releaseEveryMs !== undefined)
      this.every(swarm.releaseEveryMs, () => operator.release());
    if (swarm.hasDeletions) this.every(swarm.loadMs / 30, () => operator.erase());
    if (swarm.hasNamespaces) this.every(swarm.loadMs / 10, () => operator.declare());
    if (swarm.hasReverts) this.every(swarm.loadMs / 60, () => reverter.step());
    if (swarm.hasCancels) this.every(swarm.loadMs / 100, () => operator.cancel());
    if (swarm.hasTasks) this.every(swarm.loadMs / 10, () => this.ports.programs.disturb());
  }

  private every(ms: number, step: () => void): void {
    this.ports.timeline.after(ms, () => {
      if (this.hasEnded) return;
      step();
      this.every(ms, step);
    });
  }

  private scheduleFault(): void {
    const { random, swarm, timeline } = this.ports;
    const kinds = FAULTS.filter((fault) => swarm.faults.has(fault));
    if (kinds.length === 0) return;
    timeline.after(random.nextFloat() * 2 * swarm.faultEveryMs, () => {
      if (this.hasEnded) return;
      this.strike(pick(random, kinds));
      this.scheduleFault();
    });
  }

  end(): void {
    this.hasEnded = true;
    this.ports.log.heal();
  }

  private strike(fault: Fault): void {
    const { coverage, random, cluster, log, sends, operator, timeline, swarm } = this.ports;
    const node = cluster.some(random);
    if (node === undefined) return;
    if (ABSENCES.has(fault) && cluster.absent >= swarm.absentMax) return;
    switch (fault) {
      case "kills":
        coverage.hit("process killed");
        cluster.down(node, false);
        return;
      case "powerLosses":
        coverage.hit("power lost");
        cluster.losePower();
        sends.loseEnd();
        return;
      case "workerKills":
        node.killWorker(random.below(swarm.workers));
        return;
      case "takeovers":
        coverage.hit("node cut off");
        cluster.cutOff(node);
        return;
      case "cleanRestarts":
        coverage.hit("clean restart");
        void cluster.stop(node);
        return;
      case "moves":
        if (!cluster.isAlone) cluster.move(node);
        return;
      case "clockJumps": {
        const jumpMs = (random.nextFloat() - 0.5) * pick(random, CLOCK_JUMPS_MS);
        coverage.hit(jumpMs < 0 ? "clock set back" : "clock set forward");
        timeline.jump(jumpMs);
        if (!cluster.isAlone) cluster.setClock(node.id);
        return;
      }
      case "stalls":
        coverage.hit("storage stalled");
        log.stall(random.nextFloat() * 500);
        return;
      case "tailLosses":
        // In a cluster, nothing notices the loss yet.
        if (!cluster.isAlone) return;
        cluster.losePower();
        log.loseTail();
        sends.tailLost();
        this.ports.tailLost();
        return;
      case "leaderLosses":
        this.loseLeader();
        return;
      case "operator":
        operator.meddle();
        return;
      case "messagesLost":
      case "acksLost":
      case "appendsUnknown":
      case "appendsRefused":
      case "poison":
    }
  }

  private loseLeader(): void {
    const { log, timeline, coverage, cluster } = this.ports;
    if (!log.hasLeader) return;
    log.loseLeader();
    const election = ++this.elections;
    this.unresumed++;
    const backAtMs = timeline.nowMs + log.leaderlessMs;
    timeline.after(log.leaderlessMs + RESUMED_MS, () => {
      this.unresumed--;
      if (election < this.elections) return;
      promise(
        [...cluster.running].every(({ requests }) => requests.unreachableSinceMs >= backAtMs),
        () => `a frame waits since before there was a leader again`,
      );
      coverage.hit("service resumed with a leader");
    });
  }
}
