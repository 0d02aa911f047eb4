/**
 * Moves rollouts on, and takes back bad versions. The node that has partition 0 does this.
 *
 * Keeps no state that matters: the step is in the agent's record, and the counts are in the partitions. So any node can continue
 * after a crash, and of two nodes that both drive for a moment, only one can write the record.
 */
import { ensureError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { PeriodicCheck } from "../../base/periodic-check.ts";
import type { AgentController } from "../deploy/agent-controller.ts";
import { type AgentRecord, fullName } from "../deploy/agent-records.ts";
import type { AgentRegistry } from "../deploy/agent-registry.ts";
import { isRolling, passStep, type RollingRecord, takeBack } from "../deploy/record-changes.ts";
import type { Rollouts } from "../deploy/rollouts.ts";

const CHECK_MS = 500;

export interface RolloutDriverPorts {
  readonly registry: AgentRegistry;
  readonly controller: AgentController;
  readonly rollouts: Rollouts;
  readonly log: Logger;
  isDriver(): boolean;
  nowMs(): number;
  faultPoint(name: string): void;
}

export class RolloutDriver extends PeriodicCheck {
  readonly #ports: RolloutDriverPorts;
  /** Agents whose check is in flight. */
  readonly #checking = new Set<string>();

  constructor(ports: RolloutDriverPorts) {
    super(CHECK_MS);
    this.#ports = ports;
  }

  async check(): Promise<void> {
    const { registry, log } = this.#ports;
    if (!this.#ports.isDriver()) return;
    const checks = registry.all().map(async (record) => {
      const agent = fullName(record);
      if (!isRolling(record) || this.#checking.has(agent)) return;
      this.#checking.add(agent);
      await this.#drive(record).catch((error: unknown) => {
        log.debug({ err: ensureError(error), agent }, "delayed the check of a rollout");
      });
      this.#checking.delete(agent);
    });
    await Promise.all(checks);
  }

  async #drive(record: RollingRecord): Promise<void> {
    const { controller, rollouts } = this.#ports;
    const { verdict, evidence } = await rollouts.assess(record);
    if (verdict.kind === "wait") return;
    this.#ports.faultPoint("rollout.after-verdict");
    const next = (nowMs: number): AgentRecord =>
      verdict.kind === "pass"
        ? passStep(record, evidence.stable, nowMs)
        : takeBack(record, "rolled-back", verdict.reason, nowMs);
    await controller.alone(() => controller.retarget(record, next(this.#ports.nowMs()), "rollout"));
  }
}
