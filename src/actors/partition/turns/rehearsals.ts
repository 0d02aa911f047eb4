/**
 * Upgrades copies of some actors to a revision that is not deployed yet, so that the deployment knows what would happen.
 * A rehearsal changes no actor, but wakes those that it tries. It upgrades one copy in each step, so that turns run in between.
 */
import { type AgentRevision, hasSameMemory, memoryKeyOf } from "../../agent/agent-revision.ts";
import type { Actor } from "../state/actor.ts";
import type { StandIn } from "../state/agent-sleepers.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { HostFailure, orHostFailure } from "./host-failures.ts";
import type { MissingCode, RehearsalOutcome, ReplayResult } from "./turn-batch.ts";
import type { TurnHost } from "./turn-host.ts";

/** Groups of actors that all partitions together try, so that a deployment's time does not grow with the versions on which actors sleep. */
const GROUPS_MAX = 48;
const GROUPS_MIN = 3;

export interface RehearsedActor {
  readonly address: string;
  /** Whether the actor has unfinished work. Its real upgrade happens later, with other values in its variables. */
  readonly isBusy: boolean;
  /** Whether the actor's upgrade to the present version has failed too. */
  readonly hasFailedBefore: boolean;
  readonly outcome: RehearsalOutcome;
}

interface Rehearsal {
  readonly revision: AgentRevision;
  readonly left: Actor[];
  readonly results: RehearsedActor[];
  readonly done: (results: readonly RehearsedActor[]) => void;
}

export class Rehearsals {
  private readonly host: TurnHost;
  private readonly running: Rehearsal[] = [];
  /** Number of rehearsals that wait until their sleeping actors are awake. */
  private waking = 0;
  /** The replay that a rehearsal has requested for its next copy. */
  private replay: { readonly actor: Actor; failure?: RehearsalOutcome } | undefined;
  private awaitsCode = false;

  constructor(host: TurnHost) {
    this.host = host;
  }

  /** Whether a rehearsal may need the actor, which must then stay in memory. */
  keepsAwake({ agent }: Actor): boolean {
    return this.waking > 0 || this.running.some(({ revision }) => revision.agent === agent.name);
  }

  /** Starts a rehearsal. Groups the agent's actors by the code that they run, and samples up to `actorsMax` actors from each of some groups. */
  start(revision: AgentRevision, actorsMax: number, done: Rehearsal["done"]): void {
    const { state, waker } = this.host;
    const share = state.agents.get(revision.agent);
    const awake = (): Actor[] =>
      [...(share?.actors ?? [])].filter((each) => needsUpgrade(each, revision));
    const standIns = (share ? this.host.standInsOf(share) : []).filter(({ actor }) =>
      needsUpgrade(actor, revision),
    );
    const groups = chooseGroups([...awake(), ...standIns.map(({ actor }) => actor)], state);
    const sleepers = groups.flatMap((group) =>
      examplesOf(
        standIns.filter(({ actor }) => groupOf(actor) === group),
        actorsMax,
      ),
    );
    let left = sleepers.length + 1;
    const goOn = (): void => {
      if (--left > 0) return;
      const actors = Map.groupBy(awake(), groupOf);
      const sample = groups.flatMap((group) => sampleOf(actors.get(group) ?? [], actorsMax));
      this.running.push({ revision, left: sample, results: [], done });
      this.waking--;
    };
    this.waking++;
    for (const address of sleepers) waker.whenKnown(address, goOn);
    goOn();
  }

  /** Does a bounded amount of work. Returns true if the next call can continue without waiting. */
  step(): boolean {
    const [rehearsal] = this.running;
    if (rehearsal === undefined || this.awaitsCode) return false;
    const { revision, left, results } = rehearsal;
    const actor = left.at(-1);
    if (actor === undefined) {
      this.running.shift();
      rehearsal.done(results);
      return true;
    }
    if (needsUpgrade(actor, revision)) {
      const source = sourceOf(actor);
      const failure = this.replay?.actor === source ? this.replay.failure : undefined;
      if (failure === undefined && this.mayReplay(source)) {
        this.replay = { actor: source };
        this.host.ports.memory.withdraw(source);
        this.host.turns.requestReplay(source);
      }
      if (source.phase.kind === "recovering" || source.unwritten > 0) return false;
      const outcome = failure ?? this.rehearse(source, revision);
      if (outcome === "awaits-code") return false;
      if (outcome !== undefined) {
        const { address, failedUpgrade } = source;
        const isBusy = source.isBusy || (outcome.kind === "done" && outcome.waits === true);
        results.push({ address, isBusy, hasFailedBefore: failedUpgrade !== undefined, outcome });
        // Ends the rehearsal: the other actors would probably exhaust their fuel too, and each attempt delays the worker's turns.
        if (outcome.kind === "failed" && outcome.code === "FUEL_EXHAUSTED") left.length = 0;
      }
    }
    left.pop();
    this.replay = undefined;
    return true;
  }

  /** Called when a replay has failed. Returns true if a rehearsal has requested the replay. The failure then becomes part of the rehearsal's results. */
  takeFailure(actor: Actor, { code, reason }: Extract<ReplayResult, { kind: "failed" }>): boolean {
    if (this.replay?.actor !== actor || this.replay.failure !== undefined) return false;
    const text = `its memory can't be restored: ${code}: ${reason}`;
    this.replay.failure = { kind: "failed", code, reason: text, isInExport: true };
    return true;
  }

  /** A ready actor is replayed too, because a backlog or a quota may delay its turn for long. */
  private mayReplay({ phase, live, revision }: Actor): boolean {
    if (live !== undefined || phase.kind !== "ready")
      return live === undefined && phase.kind === "idle";
    return this.host.ports.executor.missingCode(revision) === undefined;
  }

  /** Returns undefined if the actor can't be tried now. */
  private rehearse(
    actor: Actor,
    revision: AgentRevision,
  ): RehearsalOutcome | "awaits-code" | undefined {
    const { upgrades, ports, turns } = this.host;
    if (actor.live === undefined) {
      const reason = turns.hostFailures.replayFailureOf(actor);
      if (reason !== undefined) return failedInHost(reason);
      const missing = ports.executor.missingCode(actor.revision);
      return missing && this.awaitCode(actor, missing);
    }
    const request = upgrades.requestFor(actor, revision);
    const outcome = orHostFailure(() => ports.executor.rehearse(actor, request));
    return outcome instanceof HostFailure ? this.awaitCode(actor, outcome) : outcome;
  }

  private awaitCode(
    actor: Actor,
    { reason, whenLoaded }: MissingCode,
  ): RehearsalOutcome | "awaits-code" {
    if (whenLoaded === undefined) return failedInHost(reason);
    this.awaitsCode = true;
    whenLoaded((failure) => {
      this.awaitsCode = false;
      if (failure !== undefined) this.replay = { actor, failure: failedInHost(failure) };
    });
    return "awaits-code";
  }
}

function failedInHost(reason: string): RehearsalOutcome {
  return { kind: "failed", code: "OVERLOADED", reason, isOfHost: true };
}

/** Returns the actor whose memory a deployment would upgrade: the saved one if a restore is announced as due, because a deployment does not cancel that. */
function sourceOf(actor: Actor): Actor {
  return actor.restorePoint?.announced === "due" ? actor.restorePoint.saved : actor;
}

function needsUpgrade(actor: Actor, revision: AgentRevision): boolean {
  if (actor.pin !== undefined || actor.phase.kind === "quarantined") return false;
  const source = sourceOf(actor);
  return source.hasMemory && !hasSameMemory(source.revision, revision);
}

/** Samples evenly by number of turns, starting with the highest. Prefers actors without unfinished work, and adds one whose upgrade has failed. */
function sampleOf(actors: readonly Actor[], max: number): Actor[] {
  const calm = actors.filter((actor) => !actor.isBusy && actor.failedUpgrade === undefined);
  const sorted = (calm.length > 0 ? calm : actors).toSorted((a, b) => b.turnsTotal - a.turnsTotal);
  const length = Math.min(max, sorted.length);
  const sample = Array.from(
    { length },
    (_, i) => sorted[Math.floor((i * sorted.length) / length)]!,
  );
  const failed = actors.find(({ failedUpgrade }) => failedUpgrade !== undefined);
  return [...new Set(failed === undefined ? sample : [...sample, failed])];
}

function groupOf(actor: Actor): string {
  return memoryKeyOf(sourceOf(actor).revision);
}

/** Returns the groups that the partition tries: that of the newest code, and some others. Each partition begins at other ones. */
function chooseGroups(actors: readonly Actor[], { id, partitions }: PartitionState): string[] {
  const revisions = [...new Set(actors.map((actor) => sourceOf(actor).revision))];
  const groups = [...new Set(revisions.sort((a, b) => b.id - a.id).map(memoryKeyOf))];
  const others = Math.max(GROUPS_MIN, Math.floor(GROUPS_MAX / partitions)) - 1;
  const [count, first] = [groups.length - 1, id * others];
  return groups.filter((_, i) => i === 0 || (i - 1 + count - (first % count)) % count < others);
}

/** Returns the addresses of the sleepers that `sampleOf` would prefer. */
function examplesOf(standIns: readonly StandIn[], max: number): string[] {
  const failed = standIns.filter(({ actor }) => actor.failedUpgrade !== undefined);
  const calm = standIns.filter(({ actor }) => !actor.isBusy && actor.failedUpgrade === undefined);
  const first = (some: readonly StandIn[], count: number): string[] =>
    some.flatMap(({ cohort }) => cohort.examples).slice(0, count);
  return [...first(calm.length > 0 ? calm : standIns, max), ...first(failed, 1)];
}
