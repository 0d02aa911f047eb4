import { CaxtonError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import {
  type AgentRecord,
  type AgentRevision,
  fullName,
  groupPartitionFindings,
  isRolling,
  soonerExpiry,
} from "../../../actors/agent/index.ts";
import type {
  ActorInfo,
  ActorOperations,
  AgentName,
  PinResult,
  ReleaseOperations,
  RollbackRequest,
  RollbackResult,
  RolloutCommand,
  RolloutInfo,
  StayingActors,
  VersionInfo,
} from "../../../actors/contract/index.ts";
import type { AgentAnnouncer } from "../agent-announcer.ts";
import type { AgentController } from "../agent-controller.ts";
import type { AgentRegistry } from "../agent-registry.ts";
import {
  promote,
  restoring,
  resumedByNewCode,
  switchTo,
  rollBackRollout,
} from "../record-changes.ts";
import { inProgress, type Rollouts, shortVersion } from "./rollouts.ts";
import { formatAddress, parsePlainAddress } from "../../../actors/message/index.ts";
import type { PartitionAccess } from "../../../actors/pool/index.ts";
import { AgentVersions, whyNoWay } from "./agent-versions.ts";

export interface ReleaseAdminPorts {
  readonly registry: AgentRegistry;
  readonly controller: AgentController;
  readonly rollouts: Rollouts;
  readonly announcer: AgentAnnouncer;
  readonly partitions: PartitionAccess;
  readonly actors: Pick<ActorOperations, "get">;
  readonly log: Logger;
  nowMs(): number;
}

const STATE_AFTER = {
  pause: "paused",
  resume: "running",
  promote: "promoted",
  abort: "aborted",
} as const;

export class ReleaseAdmin implements ReleaseOperations {
  readonly #ports: ReleaseAdminPorts;

  constructor(ports: ReleaseAdminPorts) {
    this.#ports = ports;
  }

  async versions(agent: AgentName): Promise<VersionInfo[]> {
    const { registry, controller, announcer } = this.#ports;
    const shares = await controller.sharesOf(fullName(agent));
    await announcer.refresh();
    return new AgentVersions(registry, this.#recordOf(agent)).list(shares);
  }

  rollback(request: RollbackRequest): Promise<RollbackResult> {
    const { registry, controller, log } = this.#ports;
    return controller.exclusively(async () => {
      const before = this.#recordOf(request);
      const agent = fullName(before);
      controller.require(before, "rollouts", "A rollback");
      const next = this.#rolledBack(before, request);
      const changed = next !== before;
      // Doesn't await `sharesOf` first: a partition that does not answer must not keep the rollback from being written to the record.
      const [sharesBefore] = await Promise.all([
        controller.sharesOf(agent),
        changed ? controller.retarget(before, next, "rollback") : controller.reconcile(agent),
      ]);
      const shares = await controller.sharesOf(agent);
      const result = new AgentVersions(registry, next).outcome(sharesBefore, shares);
      const { version, previousVersion } = result;
      const facts = { agent, version, previousVersion, restore: request.restore };
      if (changed) log.info(facts, "rolled back an agent");
      return { ...result, changed };
    });
  }

  /** Returns the record after the rollback. Returns `before` if the rollback has already happened, so that a retry does not go back one more version. */
  #rolledBack(before: AgentRecord, { to, restore, allowExpiry }: RollbackRequest): AgentRecord {
    const { registry } = this.#ports;
    const nowMs = this.#ports.nowMs();
    const versions = new AgentVersions(registry, before);
    const target = to === undefined ? versions.lastGood() : versions.find(to);
    const reason = "an operator has rolled it back";
    let next = before;
    if (isRolling(before)) {
      if (target.revision === before.rollout.to.revision) throw inProgress(before);
      next = rollBackRollout(before, "aborted", reason, nowMs);
    }
    if (target.revision !== before.revision) {
      const [current, wanted] = [
        registry.revision(before.revision),
        registry.revision(target.revision),
      ];
      checkDurability(current, wanted);
      if (allowExpiry !== true) checkExpiry(current, wanted);
      checkGroups(wanted, this.#ports.partitions.count);
      const isBack = target.revision < before.revision;
      next = switchTo(next, { ...target, deployedAtMs: nowMs }, isBack ? reason : undefined);
    }
    if (next !== before) next = resumedByNewCode(next);
    return restore && next.restore !== true ? restoring(next, nowMs) : next;
  }

  async rollout(agent: AgentName): Promise<RolloutInfo> {
    await this.#ports.announcer.refresh();
    return this.#describe(this.#recordOf(agent));
  }

  async steer(agent: AgentName, command: RolloutCommand): Promise<RolloutInfo> {
    const { controller } = this.#ports;
    const record = await controller.exclusively(async () => {
      const before = this.#recordOf(agent);
      const [state, wanted] = [before.rollout?.state, STATE_AFTER[command]];
      if (state === wanted || (state === "rolled-back" && command === "abort")) {
        await controller.reconcile(fullName(before));
        return before;
      }
      if (!isRolling(before)) throw noRollout(before);
      if (wanted === "paused" || wanted === "running") {
        const rollout = { ...before.rollout, state: wanted };
        return controller.save(before, { ...before, rollout }, "rollout");
      }
      const [reason, nowMs] = [`an operator has ${wanted} it`, this.#ports.nowMs()];
      const next =
        wanted === "promoted"
          ? promote(before, reason, nowMs)
          : rollBackRollout(before, wanted, reason, nowMs);
      return controller.retarget(before, next, "rollout");
    });
    return this.#describe(record);
  }

  async staying(agent: AgentName): Promise<StayingActors[]> {
    const { registry, controller } = this.#ports;
    const shares = await controller.sharesOf(fullName(agent));
    return new AgentVersions(registry, this.#recordOf(agent)).staying(shares);
  }

  countTimeout(text: string): void {
    const { partitions, log } = this.#ports;
    const address = formatAddress(parsePlainAddress(text));
    partitions
      .query({ kind: "timed-out", partition: partitions.of(address), address, allowsStale: true })
      .catch((error: unknown) => log.debug({ err: error }, "failed to count a timeout"));
  }

  async #describe(record: AgentRecord): Promise<RolloutInfo> {
    const info = await this.#ports.rollouts.describe(record);
    if (info === undefined) throw noRollout(record);
    return info;
  }

  async pin(address: string, version: string | undefined): Promise<PinResult> {
    const { registry, partitions, actors } = this.#ports;
    const { actor, record } = await this.#actorOf(address);
    let revision: number | undefined;
    if (version !== undefined && !actor.version.startsWith(version)) {
      const versions = new AgentVersions(registry, record);
      revision = versions.find(version).revision;
      const [from, to] = [versions.revisionOf(actor.version), registry.revision(revision)];
      checkDurability(registry.revision(record.revision), to);
      const why = from && whyNoWay(from, to);
      if (why !== undefined) {
        const text = `${address} can't run version ${shortVersion(to.version)}: ${why}.`;
        throw new CaxtonError("VERSION_INCOMPATIBLE", text);
      }
    }
    await partitions.control(actor.partition, { kind: "pin", actor: actor.address, revision });
    return pinResult(actor, await actors.get(address));
  }

  async unpin(address: string): Promise<PinResult> {
    const { actor } = await this.#actorOf(address);
    await this.#ports.partitions.control(actor.partition, { kind: "unpin", actor: actor.address });
    return pinResult(actor, await this.#ports.actors.get(address));
  }

  async #actorOf(address: string): Promise<{ actor: ActorInfo; record: AgentRecord }> {
    const { controller, actors } = this.#ports;
    const actor = await actors.get(address);
    await controller.prepare();
    const { namespace, agent: name } = parsePlainAddress(address);
    const record = this.#recordOf({ namespace, name });
    controller.require(record, "rollouts", "A pin");
    return { actor, record };
  }

  #recordOf({ namespace, name }: AgentName): AgentRecord {
    return this.#ports.registry.get(namespace, name);
  }
}

function pinResult({ pendingRestore }: ActorInfo, actor: ActorInfo): PinResult {
  return { actor, restores: pendingRestore !== undefined && actor.pendingRestore !== "at-unpin" };
}

/** Throws if the versions differ in durability: an ephemeral version would drop the memory of durable actors. */
function checkDurability(current: AgentRevision, wanted: AgentRevision): void {
  const [now, then] = [current.manifest.durability, wanted.manifest.durability];
  if (now === then) return;
  const text = `Version ${shortVersion(wanted.version)} is ${then}, and ${current.agent} is ${now} now.`;
  throw new CaxtonError("VERSION_INCOMPATIBLE", text);
}

/** A rollback is meant to undo code, so the operator may not expect that it removes idle actors for good. */
function checkExpiry(current: AgentRevision, wanted: AgentRevision): void {
  const findings = soonerExpiry(current.manifest, wanted.manifest);
  if (findings.length === 0) return;
  const hint =
    "Add --allow-expiry to accept that, or deploy the wanted code with the current expireAfterIdleMs.";
  const text = `Version ${shortVersion(wanted.version)} lets actors expire sooner than the present one.`;
  throw new CaxtonError("VERSION_INCOMPATIBLE", text, { findings, hint });
}

/** The version may have been deployed before the partitions were split. */
function checkGroups({ manifest, version }: AgentRevision, partitions: number): void {
  const findings = groupPartitionFindings(manifest, partitions);
  if (findings.length === 0) return;
  const text = `Version ${shortVersion(version)} has a supervision group whose members are now in several partitions.`;
  throw new CaxtonError("VERSION_INCOMPATIBLE", text, { findings });
}

function noRollout(record: AgentRecord): CaxtonError {
  const { rollout } = record;
  const text =
    rollout === undefined
      ? `${fullName(record)} has no rollout.`
      : `The rollout of ${fullName(record)} has ended: version ${shortVersion(rollout.version)} is ${rollout.state}.`;
  return new CaxtonError("ROLLOUT_NOT_FOUND", text);
}
