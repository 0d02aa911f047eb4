import { CaxtonError, invalidManifest } from "../../../base/errors.ts";
import {
  type AgentManifest,
  type AgentRecord,
  fullName,
  isRolling,
  type KeptVersion,
  type RollingRecord,
  rolloutFindings,
} from "../../../actors/agent/index.ts";
import type { RolloutInfo } from "../../../actors/contract/index.ts";
import type { PartitionAccess } from "../../../actors/pool/index.ts";
import type { AgentController } from "../agent-controller.ts";
import type { AgentRegistry } from "../agent-registry.ts";
import { resumedByNewCode, startRollout, switchTo } from "../record-changes.ts";
import { type Evidence, judge, sumEvidence, type Verdict } from "./rollout-verdict.ts";

const UPGRADE_KEYS = ["existingActors", "rename", "drop"] as const;
const CHECK_KEYS = ["dropOnce", "keep", "caches"] as const;

export interface RolloutsPorts {
  readonly registry: AgentRegistry;
  readonly controller: AgentController;
  readonly partitions: PartitionAccess;
  nowMs(): number;
  /** Whether the server is paused after a restore, until `caxton backup resume`. */
  isPaused(): boolean;
}

export interface Candidate {
  readonly version: string;
  readonly manifest: AgentManifest;
  readonly resetMemory: boolean;
  readonly again?: boolean | undefined;
}

export class Rollouts {
  readonly #ports: RolloutsPorts;

  constructor(ports: RolloutsPorts) {
    this.#ports = ports;
  }

  checkDeployment(before: AgentRecord, candidate: Candidate): void {
    const { registry, controller } = this.#ports;
    const { version, manifest, again } = candidate;
    if (isRolling(before)) throw inProgress(before);
    const known = before.earlier?.find((each) => this.#versionOf(each) === version);
    if (known?.rolledBack !== undefined && again !== true) {
      const text = `Version ${shortVersion(version)} of ${fullName(before)} was rolled back: ${known.rolledBack}.`;
      throw new CaxtonError("VERSION_ROLLED_BACK", text);
    }
    // Refuses these manifest keys while the cluster has nodes of earlier releases, because those nodes would ignore the keys when upgrading actors.
    const key = UPGRADE_KEYS.find((each) => manifest.upgrade[each] !== undefined);
    if (key !== undefined) controller.require(before, "rollouts", `spec.upgrade.${key}`);
    const later = CHECK_KEYS.find((each) => manifest.upgrade[each] !== undefined);
    if (later !== undefined) controller.require(before, "checkedUpgrades", `spec.upgrade.${later}`);
    if (stepsOf(candidate).length === 0) return;
    controller.require(before, "rollouts", "A rollout (spec.upgrade.steps)");
    const findings = rolloutFindings(manifest, registry.revision(before.revision).manifest);
    if (findings.length > 0) throw invalidManifest(findings);
  }

  deployedOver(record: AgentRecord, to: KeptVersion, candidate: Candidate): AgentRecord {
    const before = resumedByNewCode(record);
    const { version, resetMemory } = candidate;
    // Keeps no earlier versions while nodes of earlier releases run, because those nodes would delete the revisions.
    if (!this.#ports.controller.hasGenerations(before)) return { ...before, ...to, resetMemory };
    const earlier = (before.earlier ?? []).filter((each) => this.#versionOf(each) !== version);
    const steps = stepsOf(candidate);
    if (steps.length === 0) return { ...switchTo({ ...before, earlier }, to), resetMemory };
    const previousVersion = this.#versionOf(before);
    return startRollout({ ...before, earlier }, { to, version, previousVersion, steps });
  }

  /** Reads the counts of the current step from all partitions, and decides whether the step passes, waits or is rolled back. */
  async assess(record: RollingRecord): Promise<{ evidence: Evidence; verdict: Verdict }> {
    const { registry, partitions } = this.#ports;
    const { rollout, generation } = record;
    const { rollbackIf } = registry.revision(rollout.to.revision).manifest.upgrade;
    const answers = await Promise.allSettled(
      partitions.ids.map((partition) =>
        partitions.query({ kind: "agents", partition, isBrief: true, only: fullName(record) }),
      ),
    );
    const shares = answers
      .flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []))
      .filter((share) => share.name === fullName(record) && share.generation === generation);
    const counted = sumEvidence(shares.map(({ usage }) => usage!));
    const baseline = record.canary?.percent === 100 ? rollout.baseline : undefined;
    const evidence = { ...counted, stable: baseline ?? counted.stable };
    const verdict = judge(rollbackIf, evidence, this.#ports.nowMs() >= holdUntilMs(record));
    const reason = obstacle(record, partitions.count - shares.length, this.#ports.isPaused());
    if (verdict.kind === "roll-back" || reason === undefined) return { evidence, verdict };
    return { evidence, verdict: { kind: "wait", reason } };
  }

  async describe(record: AgentRecord): Promise<RolloutInfo | undefined> {
    const { namespace, name, rollout } = record;
    if (rollout === undefined) return undefined;
    const { state, version, previousVersion, step, steps, reason = "" } = rollout;
    const info = {
      namespace,
      name,
      state,
      version,
      previousVersion,
      step: step + 1,
      steps: steps.length,
      percent: steps[step]!.percent,
      startedAtMs: rollout.to.deployedAtMs,
    };
    if (!isRolling(record)) {
      return { ...info, holdUntilMs: 0, reason, stable: undefined, canary: undefined };
    }
    const { evidence, verdict } = await this.assess(record);
    const waits = verdict.kind === "pass" ? "the step has passed" : verdict.reason;
    return { ...info, ...evidence, holdUntilMs: holdUntilMs(record), reason: waits };
  }

  #versionOf({ revision }: KeptVersion): string {
    return this.#ports.registry.revision(revision).version;
  }
}

/** Returns the steps of a deployment's rollout. A deployment that resets memory gets no rollout, because a reset can't be rolled back. */
function stepsOf({ manifest, resetMemory }: Candidate): RollingRecord["rollout"]["steps"] {
  return resetMemory ? [] : (manifest.upgrade.steps ?? []);
}

function holdUntilMs({ rollout }: RollingRecord): number {
  return rollout.changedAtMs + rollout.steps[rollout.step]!.holdMs;
}

/** Returns a reason, independent of the counts, why the rollout can't pass its step. */
function obstacle(
  { rollout, status }: RollingRecord,
  partitionsMissing: number,
  isServerPaused: boolean,
): string | undefined {
  if (rollout.state === "paused") return "an operator has paused the rollout";
  if (isServerPaused) return "the server is paused until 'caxton backup resume'";
  if (status === "suspended") return "the agent is suspended";
  if (partitionsMissing === 0) return undefined;
  return `partitions that have not reported this step: ${partitionsMissing}`;
}

export function inProgress(record: RollingRecord): CaxtonError {
  const { version, step, steps } = record.rollout;
  const text = `Version ${shortVersion(version)} of ${fullName(record)} is at step ${step + 1} of ${steps.length} of its rollout.`;
  return new CaxtonError("ROLLOUT_IN_PROGRESS", text);
}

export function shortVersion(version: string): string {
  return version.slice(0, 12);
}
