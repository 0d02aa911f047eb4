/** Counts what actors use against the quotas of their agent and their namespace, and says what these quotas refuse. */
import type { Actor } from "./actor.ts";
import type { AgentShare } from "./agent-share.ts";
import type { Meter } from "./meter.ts";

export type QuotaCode = "ACTOR_QUOTA_EXCEEDED" | "STORAGE_QUOTA_EXCEEDED";

export interface QuotaRefusal {
  readonly code: QuotaCode;
  readonly reason: string;
  /** Whether the quota has space again when the mailboxes are empty. */
  readonly endsWithBacklog?: boolean;
}

/** The part of a partition's state that says whether its checkpoint has reached the size limit. If so, no durable agent may add to it. */
export interface PartitionSize {
  readonly local: { readonly checkpointRefusal: QuotaRefusal | undefined };
}

export function isQuotaCode(code: string): code is QuotaCode {
  return code === "ACTOR_QUOTA_EXCEEDED" || code === "STORAGE_QUOTA_EXCEEDED";
}

/** Whether the code says that a mailbox, or the mailboxes of an agent, have no space for now. */
export function isMailboxCode(code: string): boolean {
  return code === "MAILBOX_FULL" || code === "QUOTA_EXHAUSTED";
}

export function chargeFuel({ meters }: AgentShare, fuel: number): void {
  for (const meter of meters) {
    meter.fuel += fuel;
    meter.fuelLeft -= fuel;
  }
}

/** Returns whether the agent's turns may start. Called when it has ready actors, so each meter without fuel is marked as making actors wait. */
export function hasFuel({ meters }: AgentShare): boolean {
  let has = true;
  for (const meter of meters) {
    if (meter.fuelLeft > 0) continue;
    meter.lacksFuel = true;
    has = false;
  }
  return has;
}

/** Called by the executor when the size of the actor's live memory may have changed. `bytes` is 0 if it has none. */
export function countMemory(actor: Actor, bytes: number): void {
  const grown = bytes - actor.countedBytes;
  if (grown === 0) return;
  actor.countedBytes = bytes;
  actor.agent.memoryBytes += grown;
  for (const meter of actor.agent.meters) {
    meter.memoryBytes += grown;
    if (bytes === 0) meter.live.delete(actor);
    else {
      meter.live.add(actor);
      meter.actorBytes = bytes;
    }
  }
}

/** Returns a refusal if the agent may not get one more actor. */
export function newActorRefusal(
  agent: AgentShare,
  partition: PartitionSize,
): QuotaRefusal | undefined {
  for (const meter of agent.meters) {
    const { actorsMax = Infinity } = meter.quota;
    if (meter.actorCount < actorsMax) continue;
    const reason = `${subjectOf(meter)} has ${meter.actorCount} actors, and its quota actorsMax is ${actorsMax}.`;
    return { code: "ACTOR_QUOTA_EXCEEDED", reason };
  }
  return growthRefusal(agent, partition);
}

/** Returns a refusal if the key-value state of the agent's actors may not grow. */
export function growthRefusal(
  agent: AgentShare,
  partition: PartitionSize,
): QuotaRefusal | undefined {
  return dataRefusal(agent) ?? checkpointRefusal(agent, partition);
}

/** Returns a refusal if the agent may add nothing to the checkpoints of the partition. */
export function checkpointRefusal(
  agent: AgentShare,
  partition: PartitionSize,
): QuotaRefusal | undefined {
  return agent.isEphemeral ? undefined : partition.local.checkpointRefusal;
}

/** Returns a refusal if images and key-value state fill a quota of the agent. */
export function dataRefusal(agent: AgentShare): QuotaRefusal | undefined {
  for (const meter of agent.meters) if (meter.isFullOfData) return storageRefusal(agent, meter);
  return undefined;
}

/** Returns a refusal if there is no storage space for a client's send to the agent. Such a message would be stored until it is handled. */
export function sendRefusal(agent: AgentShare, partition: PartitionSize): QuotaRefusal | undefined {
  const meter = fullMeterOf(agent);
  if (meter === undefined) return checkpointRefusal(agent, partition);
  const refusal = storageRefusal(agent, meter);
  return refusal && { ...refusal, endsWithBacklog: backlogIn(meter) !== undefined };
}

/** Returns the bytes in mailboxes and open handlers, if the storage quota is full only because of these bytes. */
export function backlogOf(agent: AgentShare): number | undefined {
  const meter = agent.isEphemeral ? undefined : fullMeterOf(agent);
  return meter && backlogIn(meter);
}

function backlogIn({ grant, quota }: Meter<Actor>): number | undefined {
  const { storedBytes, heldBytes = 0 } = grant;
  return storedBytes - heldBytes < quota.storedBytesMax! ? heldBytes : undefined;
}

/** Returns the first meter of the agent whose `storedBytesMax` is reached. */
function fullMeterOf({ meters }: AgentShare): Meter<Actor> | undefined {
  for (const meter of meters) {
    if (meter.grant.storedBytes >= (meter.quota.storedBytesMax ?? Infinity)) return meter;
  }
  return undefined;
}

function storageRefusal(agent: AgentShare, meter: Meter<Actor>): QuotaRefusal | undefined {
  if (agent.isEphemeral) return undefined;
  const reason = `${subjectOf(meter)} stores ${meter.grant.storedBytes} bytes, and its quota storedBytesMax is ${meter.quota.storedBytesMax}.`;
  return { code: "STORAGE_QUOTA_EXCEEDED", reason };
}

function subjectOf({ name }: Meter<Actor>): string {
  return `The ${name.includes("/") ? "agent" : "namespace"} ${name}`;
}
