/**
 * Advances rollouts, and rolls back bad versions. Runs on the node that owns partition 0.
 *
 * The driver is stateless: the step is in the agent's record, and the counts are in the partitions. So any node can
 * continue after a crash, and if two nodes briefly both drive, only one can write the record.
 */
import type { Tasks } from "../../../base/tasks.ts";
import type { AgentController } from "../agent-controller.ts";
import {
  type AgentRecord,
  fullName,
  isRolling,
  type RollingRecord,
} from "../../../actors/agent/index.ts";
import type { AgentRegistry } from "../agent-registry.ts";
import { passStep, rollBackRollout } from "../record-changes.ts";
import type { Rollouts } from "./rollouts.ts";

const CHECK_MS = 500;
/** Interval while no rollout runs. */
const QUIET_CHECK_MS = 1000;

export interface RolloutDriverPorts {
  readonly registry: AgentRegistry;
  readonly controller: AgentController;
  readonly rollouts: Rollouts;
  readonly tasks: Tasks;
  nowMs(): number;
  faultPoint(name: string): void;
}

export class RolloutDriver {
  readonly #ports: RolloutDriverPorts;

  constructor(ports: RolloutDriverPorts) {
    this.#ports = ports;
  }

  start(): void {
    // Does not await the check, so that one slow agent does not delay the next check of the others.
    const begin = (): void => void this.check();
    const { registry, tasks } = this.#ports;
    const intervalMs = (): number => (registry.all().some(isRolling) ? CHECK_MS : QUIET_CHECK_MS);
    tasks.every("checking rollouts", intervalMs, begin, { singleton: true });
  }

  /** Never rejects. */
  async check(): Promise<void> {
    const { registry, tasks } = this.#ports;
    const drive = (record: RollingRecord): Promise<void> =>
      tasks.run(`checking the rollout of ${fullName(record)}`, () => this.#drive(record));
    await Promise.all(registry.all().filter(isRolling).map(drive));
  }

  async #drive(record: RollingRecord): Promise<void> {
    const { controller, rollouts } = this.#ports;
    const { verdict, evidence } = await rollouts.assess(record);
    if (verdict.kind === "wait") return;
    this.#ports.faultPoint("rollout.after-verdict");
    const next = (nowMs: number): AgentRecord =>
      verdict.kind === "pass"
        ? passStep(record, evidence.stable, nowMs)
        : rollBackRollout(record, "rolled-back", verdict.reason, nowMs);
    await controller.exclusively(() =>
      controller.retarget(record, next(this.#ports.nowMs()), "rollout"),
    );
  }
}
