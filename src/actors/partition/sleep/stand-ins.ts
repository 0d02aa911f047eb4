/**
 * Answers questions about sleeping actors without waking them. A **copy** is one sleeper, read from the blobs. A **stand-in** is a made-up actor
 * with the traits of a cohort. Both live in a scratch state, and have gone through the deployments that the sleepers have missed.
 */
import { SLEEP_TIMER_ID_MIN } from "../../message/envelope-codes.ts";
import { encodeEnvelope } from "../../message/envelope.ts";
import { emptyFollowUp } from "../control-follow-up.ts";
import { catchUp } from "../deploy-to-actor.ts";
import { type Actor, Handler } from "../state/actor.ts";
import { AgentShare } from "../state/agent-share.ts";
import {
  type AgentSleepers,
  type Cohort,
  type Deployment,
  type StandIn,
  TRAIT,
} from "../state/agent-sleepers.ts";
import { PartitionState } from "../state/partition-state.ts";
import { fateOf, type RestoreFate, type RestoreOutcome } from "../state/restore-outcome.ts";
import { NO_TURN } from "../state/turn-index.ts";
import type { BlobReading } from "../state/index/reading.ts";
import type { ValueCounts } from "./sleeper-record.ts";
import { actorOfCohort, ALL_PIECES, buildActor, readSleeper } from "./stored-sleeper.ts";

export interface FoundActor extends ValueCounts {
  readonly actor: Actor;
}

/** Returns the actor if it is in memory, and otherwise a copy. Without `needsValues`, a copy has no key-value state. */
export function* findActor(
  state: PartitionState,
  address: string,
  needsValues = false,
): BlobReading<FoundActor | undefined> {
  const stored = state.actorByAddress(address)
    ? undefined
    : yield* readSleeper(state, address, needsValues ? ALL_PIECES : ["work"]);
  if (stored !== undefined) {
    const share = scratchShare(stored.share, stored.share.deployment);
    return buildActor(scratchState(state), share, state.images, stored);
  }
  const actor = state.actorByAddress(address);
  return actor && { actor, stateKeys: actor.state.size, stateBytes: actor.stateBytes };
}

function scratchState({ id, partitions, clusterVersion }: PartitionState): PartitionState {
  const state = new PartitionState({ id, partitions, incarnation: 0 });
  state.clusterVersion = clusterVersion;
  return state;
}

function scratchShare({ name, flags, suspended }: AgentShare, deployment: Deployment): AgentShare {
  const share = Object.assign(new AgentShare(name, deployment.revision), { flags, suspended });
  share.take(deployment);
  return share;
}

/** The stand-ins of an agent, kept so that each goes through each deployment once. */
interface StandInCache {
  readonly state: PartitionState;
  /** The percentages of all canaries, ascending. All keys between two of them were treated alike. */
  readonly steps: readonly number[];
  /** One for each of `steps`: that of the keys just below it. */
  readonly shares: readonly AgentShare[];
  readonly members: WeakMap<Cohort, { deployment: number; readonly actors: (Actor | undefined)[] }>;
}

const CACHES = new WeakMap<AgentSleepers, StandInCache>();

/** Returns the stand-ins of all the agent's sleepers, including those for a share of a cohort that rounds to 0 actors. */
export function standInsOf(state: PartitionState, share: AgentShare): StandIn[] {
  const { sleepers } = share;
  if (sleepers === undefined || sleepers.count === 0) return [];
  const steps = stepsOf(sleepers);
  if (CACHES.get(sleepers)?.steps.join() !== steps.join())
    CACHES.set(sleepers, newCache(state, share, steps));
  return update(CACHES.get(sleepers)!, share);
}

/** Counts the sleepers for the report of a rollback, which is the agent's newest deployment. */
export function countRestores(
  state: PartitionState,
  share: AgentShare,
  outcome: RestoreOutcome,
): void {
  if (share.sleepers === undefined) return;
  const fates = new Map<Actor, RestoreFate>();
  const cache = newCache(state, share, stepsOf(share.sleepers));
  for (const { actor, actors, cohort } of update(cache, share, (each) =>
    fates.set(each, fateOf(each)),
  ))
    outcome.add(fates.get(actor), actors, actors === cohort.actors ? cohort.examples : []);
}

function stepsOf({ deployments }: AgentSleepers): number[] {
  const percents = deployments.map(({ canary }) => canary?.percent ?? 100);
  return [...new Set([...percents, 100])].sort((a, b) => a - b);
}

function newCache(
  state: PartitionState,
  share: AgentShare,
  steps: readonly number[],
): StandInCache {
  const shares = steps.map(() => scratchShare(share, share.deployment));
  return { state: scratchState(state), steps, shares, members: new WeakMap() };
}

function update(
  cache: StandInCache,
  share: AgentShare,
  countLast?: (actor: Actor) => void,
): StandIn[] {
  const { state, steps, shares } = cache;
  const sleepers = share.sleepers!;
  const found: StandIn[] = [];
  for (const cohort of sleepers.cohorts.values()) {
    if (cohort.actors === 0) continue;
    const [from, to] = cohort.percents;
    const member = cache.members.get(cohort) ?? { deployment: cohort.deployment, actors: [] };
    const missed = sleepers.deploymentsFrom(member.deployment);
    let counted = 0;
    for (const [i, step] of steps.entries()) {
      if (step <= from || (steps[i - 1] ?? 0) >= to) continue;
      const actor = (member.actors[i] ??= standIn(state, shares[i]!, cohort));
      const deployments = missed.map((each) => forKeysBelow(step, each));
      catchUp(state, actor, deployments, emptyFollowUp(0), countLast);
      const upTo = Math.round((cohort.actors * (Math.min(step, to) - from)) / (to - from));
      found.push({ cohort, actor, actors: upTo - counted });
      counted = upTo;
    }
    // A cohort of the present deployment still gets members, which may have later restore points.
    if (cohort.deployment < sleepers.newestDeployment)
      cache.members.set(cohort, { ...member, deployment: sleepers.newestDeployment });
  }
  for (const [i, each] of shares.entries()) {
    each.take(forKeysBelow(steps[i]!, share.deployment));
    each.suspended = share.suspended;
  }
  return found;
}

/** Returns the deployment as it is for the keys just below a percentage: its canary has all of them, or none. */
function forKeysBelow(step: number, deployment: Deployment): Deployment {
  const { canary } = deployment;
  if (canary === undefined) return deployment;
  return { ...deployment, canary: { ...canary, percent: step <= canary.percent ? 100 : 0 } };
}

const NOTHING = Buffer.alloc(0);

function standIn(state: PartitionState, share: AgentShare, cohort: Cohort): Actor {
  const has = (trait: number): boolean => (cohort.flags & trait) !== 0;
  const actor = actorOfCohort(state, share, cohort, `${share.name}/${cohort.id}`);
  // Nothing finds a stand-in by its address, and it must not outlive its cohort.
  state.actors.remove(actor);
  const timer = { actor, dueMs: Infinity, everyMs: 0, payload: NOTHING };
  if (has(TRAIT.memory)) {
    const pack = { number: 0, length: 0, sha256: undefined };
    actor.image = { ref: { pack, offset: 0, length: 0 }, newestTurn: NO_TURN };
  }
  if (has(TRAIT.values)) actor.state.set("", NOTHING);
  if (has(TRAIT.failedUpgrade)) actor.failedUpgrade = "";
  if (has(TRAIT.timers)) state.setTimer({ ...timer, id: 1n, rootSeq: 0 });
  if (has(TRAIT.promises)) state.setTimer({ ...timer, id: BigInt(SLEEP_TIMER_ID_MIN), rootSeq: 1 });
  if (has(TRAIT.handlers)) {
    const { address: sender, address: receiver } = actor;
    const envelope = encodeEnvelope({ flags: 0, id: "", sender, receiver, content: NOTHING });
    actor.open(Handler.restored({ seq: 1, flags: 0, logPosition: 0, envelope }, true));
  }
  return actor;
}
