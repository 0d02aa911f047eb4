/**
 * The control plane: the operations with which operators manage agents, actors, namespaces and quotas. It owns the records of agents and
 * namespaces, and writes their changes to the logs of the partitions.
 *
 * - version, revision: a version is a hash of code and manifest. Each deployment of it stores a revision, with a new id.
 * - stable, canary: the revision that most actors run, and the one that a rollout gives to a share of the keys.
 * - generation: a rising number in a record, by which partitions ignore a change that arrives after a later one.
 * - control: a log entry for an operator's change. To reconcile a partition is to write the controls that it lacks.
 * - share: an agent's state in one partition.
 * - succession: how existing actors get to a new revision. Its lineage lists the renames and drops of all earlier deployments, and its
 *   waypoints are the revisions that an old actor must be upgraded through.
 * - tombstone: the record of a deletion. It hides the deleted history until an erasure round, a batch of deletions, removes the bytes.
 * - grant, credit: a worker's part of a quota, and the bytes that it may send to a mailbox that is filling up.
 * - driver: the node that owns partition 0, and so runs the cluster's background tasks.
 *
 * May use backup, history, compile, actors and storage.
 */
export { ActorAdmin } from "./actors/actor-admin.ts";
export { cancelMessage } from "./actors/cancel-message.ts";
export { DeadLetterAdmin } from "./actors/dead-letter-admin.ts";
export { RevertAdmin } from "./actors/revert-admin.ts";
export { AgentAdmin } from "./agents/agent-admin.ts";
export { AgentAnnouncer } from "./agents/agent-announcer.ts";
export { ModuleSupply } from "./agents/module-supply.ts";
export { AgentController } from "./agents/agent-controller.ts";
export { AgentReconciler } from "./agents/agent-reconciler.ts";
export { AgentRegistry } from "./agents/agent-registry.ts";
export { Deployer } from "./agents/deploy/deployer.ts";
export { shadowReplayWarnings } from "./agents/deploy/shadow-replay-gate.ts";
export { FlagAdmin } from "./agents/flags/flag-admin.ts";
export { keepMsByNamespace, keepMsOf, longestKeepMs } from "./agents/history-retention.ts";
export { reconcile } from "./agents/reconcile.ts";
export { ReleaseAdmin } from "./agents/rollouts/release-admin.ts";
export { RolloutDriver } from "./agents/rollouts/rollout-driver.ts";
export { Rollouts } from "./agents/rollouts/rollouts.ts";
export { ScheduleAdmin } from "./agents/schedule-admin.ts";
export { BlobSweep } from "./blob-sweep.ts";
export { Erasure } from "./erasure/erasure.ts";
export { restoreTombstones } from "./erasure/tombstoned-deletion.ts";
export { ShadowReplayAdmin } from "./history/shadow-replay-admin.ts";
export { TimeTravelAdmin } from "./history/time-travel-admin.ts";
export { TraceAdmin } from "./history/trace-admin.ts";
export { NamespaceAdmin } from "./namespaces/namespace-admin.ts";
export { NamespaceRegistry } from "./namespaces/namespace-registry.ts";
export { QuotaAdmin } from "./quotas/quota-admin.ts";
export { AgentLog, openAgentLog } from "./status/agent-log.ts";
export { NodeAdmin } from "./status/node-admin.ts";
export { SlowTurns } from "./status/slow-turns.ts";
export { QueueAdmin } from "./tasks/queue-admin.ts";
