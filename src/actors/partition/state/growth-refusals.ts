/**
 * The messages of clients that a partition does not accept while its node is short of storage or memory.
 *
 * Only the intake applies these refusals. A shortage never fails a turn or a delivery, because the dead letter could be evicted.
 */

export interface GrowthRefusal {
  /** Both codes are retryable, so a client tries again, and a send that NATS has stored waits. */
  readonly code: "STORAGE_FULL" | "MEMORY_FULL";
  readonly reason: string;
}

export interface GrowthRefusals {
  /** Applies to each message that would create an actor. */
  readonly newActor?: GrowthRefusal | undefined;
  readonly newDurableActor?: GrowthRefusal | undefined;
  /** Applies to each send to a durable actor. */
  readonly durableSend?: GrowthRefusal | undefined;
  /** Set while the node refuses all messages before they reach a partition, because its memory is full, or its storage is full or unreachable. */
  readonly refusesAll?: "memory" | "storage" | undefined;
}

export function shortageRefusal(
  { newActor, newDurableActor, durableSend }: GrowthRefusals,
  message: Readonly<Record<"createsActor" | "isDurable" | "isSend", boolean>>,
): GrowthRefusal | undefined {
  if (message.createsActor && newActor !== undefined) return newActor;
  if (!message.isDurable) return undefined;
  if (message.createsActor) return newDurableActor;
  return message.isSend ? durableSend : undefined;
}
