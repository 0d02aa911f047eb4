/**
 * Refuses messages from agents and schedules if creating their receiver would exceed a quota, or if the receiver can't be read. Neither is logged, so
 * the entry of such a message gets a flag, from which recovery learns the decision.
 */
import { supports } from "../../../base/cluster-version.ts";
import {
  ACCEPTED_OVER_ACTORS,
  ACCEPTED_OVER_STORAGE,
  ACCEPTED_UNREADABLE,
} from "../../../storage/frame-codec.ts";
import { agentOf } from "../../message/address.ts";
import { envelopeParts, receiverHash, receiverOf } from "../../message/envelope.ts";
import type { LoggedRefusal, PartitionState } from "../state/partition-state.ts";
import { growthRefusal, newActorRefusal } from "../state/quota-use.ts";
import type { QuotaRefusal } from "../state/quota-use.ts";

/** Returns the flags that record a refusal in the message's log entry or effect, or 0 if the message is not refused. */
export function refusalFlags(state: PartitionState, bytes: Buffer, offset: number): number {
  if (damageAt(state, bytes, offset) !== undefined) return ACCEPTED_UNREADABLE;
  const isLimited = state.local.limitsNewActors || state.local.checkpointRefusal !== undefined;
  if (!isLimited || !supports(state.clusterVersion, "quotas")) return 0;
  const { actor, share } = receiverAt(state, bytes, offset);
  const refusal = actor === undefined ? share && newActorRefusal(share, state) : undefined;
  if (refusal === undefined) return 0;
  return refusal.code === "ACTOR_QUOTA_EXCEEDED" ? ACCEPTED_OVER_ACTORS : ACCEPTED_OVER_STORAGE;
}

/** Returns the refusal that the flags of an entry or an effect record. */
export function loggedRefusal(flags: number): LoggedRefusal | undefined {
  if ((flags & ACCEPTED_UNREADABLE) === ACCEPTED_UNREADABLE) return "ACTOR_UNREADABLE";
  if ((flags & ACCEPTED_OVER_ACTORS) !== 0) return "ACTOR_QUOTA_EXCEEDED";
  return (flags & ACCEPTED_OVER_STORAGE) !== 0 ? "STORAGE_QUOTA_EXCEEDED" : undefined;
}

/** Returns a refusal if a quota keeps a dead letter from being retried. */
export function retryRefusal(state: PartitionState, envelope: Buffer): QuotaRefusal | undefined {
  const { actor, share } = receiverAt(state, envelope, 0);
  return (
    share && (actor === undefined ? newActorRefusal(share, state) : growthRefusal(share, state))
  );
}

/** Returns the damage if the message's receiver sleeps, or may sleep, and can't be read. */
export function damageAt(
  { local }: PartitionState,
  bytes: Buffer,
  offset: number,
): Error | undefined {
  if (local.lookUps?.hasDamage !== true) return undefined;
  return local.lookUps.damageOf(receiverOf(bytes, offset));
}

/** Returns the receiver of a message if it exists, and its agent if that is deployed. */
export function receiverAt(state: PartitionState, bytes: Buffer, offset: number) {
  const { receiver, extensions } = envelopeParts(bytes, offset);
  const hash = receiverHash(bytes, offset);
  const actor = state.actors.find(hash, bytes, receiver, extensions - receiver);
  if (actor !== undefined) return { actor, share: actor.agent };
  const agent = agentOf(bytes.toString("latin1", receiver, extensions));
  return { actor, share: state.agents.get(agent) };
}
