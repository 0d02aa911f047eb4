/**
 * The counts that a partition keeps in memory for the sleeping actors of one agent. They grow with the agent's versions, not with its actors.
 *
 * 1. Each sleeper belongs to one cohort, and is counted in `totals` and `packBytes`.
 * 2. `deployments` reaches back to the one under which the oldest cohort fell asleep.
 */
import { minOf } from "../../../base/collections/long-lists.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import type { Actor } from "./actor.ts";
import type { AgentShare } from "./agent-share.ts";
import { ACTOR_BYTES } from "./counters-and-settings.ts";
import type { FlagTest } from "./flags/flag-test.ts";

/** The values of an agent that a deployment sets, and that decide what it does to an actor. */
export interface Deployment extends Pick<AgentShare, "revision" | "canary" | "restoreAtMs"> {
  readonly resetsMemory: boolean;
}

/** Bits of `Traits.flags`. They are stored. */
export const TRAIT = {
  memory: 1,
  values: 2,
  failedUpgrade: 4,
  handlers: 8,
  asks: 16,
  /** Promises that wait for an ask or a sleep. */
  promises: 32,
  /** Timers that belong to no handler. */
  timers: 64,
  mail: 128,
  /** A sender waits for a reply, and was not notified of a suspension. */
  awaited: 256,
  nearMemoryLimit: 512,
} as const;

/** The properties of an actor that deployments, and counts of versions, depend on. */
export interface Traits extends Pick<Actor, "revision" | "pin"> {
  readonly flags: number;
  readonly point: { readonly revision: AgentRevision; readonly replacedBy: number } | undefined;
  /** The actors are in a canary whose percentage is above a value in this range. Narrower than 0 to 100 if they fell asleep during a rollout. */
  readonly percents: readonly [from: number, to: number];
  /** Number of the deployment under which the actors fell asleep. */
  readonly deployment: number;
}

export interface Cohort extends Traits {
  readonly id: number;
  actors: number;
  handlers: number;
  /** Latest expiry of a member's restore point. */
  pointUntilMs: number;
  /** Addresses of some members, which reports name and upgrade dry runs try. */
  examples: string[];
}

/** The part of an agent's totals that belongs to sleeping actors. */
export const TOTALS = ["messages", "pendingBytes", "openBytes", "dataBytes"] as const;
export type SleeperTotals = Record<(typeof TOTALS)[number], number>;

export class AgentSleepers {
  /** Begins the agent's keys in the index. Never used again, so a deleted agent's entries are garbage at once. */
  readonly number: number;
  count = 0;
  readonly totals: SleeperTotals = { messages: 0, pendingBytes: 0, openBytes: 0, dataBytes: 0 };
  /** Bytes that the sleepers use in each pack, by the pack's number. */
  readonly packBytes = new Map<number, number>();
  /** No sleeper has a timer, a deadline or an expiring restore point before this time on the `elapsedMs` clock. */
  nextDueMs = Infinity;
  /** Like `nextDueMs`, for the actors that have fallen asleep since the newest scan for due ones began. Not stored. */
  addedDueMs = Infinity;
  /** No sleeper that can expire was last active before this time, except those that a running scan will find. Not stored. */
  expiryFromMs = 0;
  readonly cohorts = new Map<number, Cohort>();
  /** The oldest first. The last one is the agent's present deployment. */
  deployments: Deployment[];
  /** Number of `deployments[0]`. */
  firstDeployment = 0;
  /** Numbers by which records reference the agent's flag tests, whose positions change. */
  readonly testNumbers = new WeakMap<FlagTest, number>();
  lastTestNumber = 0;
  readonly #byTraits = new Map<string, Cohort>();
  #lastCohort = 0;

  constructor(number: number, deployments: Deployment[]) {
    this.number = number;
    this.deployments = deployments;
  }

  /** Estimated memory that the sleepers would take if they were awake, with their snapshots. */
  get loadedBytes(): number {
    const { pendingBytes, openBytes, dataBytes } = this.totals;
    return this.count * ACTOR_BYTES + pendingBytes + openBytes + dataBytes;
  }

  get newestDeployment(): number {
    return this.firstDeployment + this.deployments.length - 1;
  }

  /** Returns the deployment with this number, and all later ones. */
  deploymentsFrom(number: number): Deployment[] {
    return this.deployments.slice(number - this.firstDeployment);
  }

  /** Whether a sleeper has one of the traits. */
  has(flags: number): boolean {
    return this.cohorts.values().some((each) => each.actors > 0 && (each.flags & flags) !== 0);
  }

  cohortFor(traits: Traits): Cohort {
    const counts = { actors: 0, handlers: 0, pointUntilMs: 0, examples: [] };
    return (
      this.#byTraits.get(keyOf(traits)) ??
      this.addCohort({ ...traits, ...counts, id: this.#lastCohort + 1 })
    );
  }

  addCohort(cohort: Cohort): Cohort {
    this.cohorts.set(cohort.id, cohort);
    this.#byTraits.set(keyOf(cohort), cohort);
    this.#lastCohort = Math.max(this.#lastCohort, cohort.id);
    return cohort;
  }

  clearCounts(): void {
    this.count = 0;
    for (const name of TOTALS) this.totals[name] = 0;
    this.packBytes.clear();
    for (const cohort of this.cohorts.values())
      Object.assign(cohort, { actors: 0, handlers: 0, examples: [] });
  }

  /** Removes the empty cohorts, and the deployments that no sleeper has missed. Not called while records are being written. */
  prune(): void {
    for (const [key, { id, actors }] of this.#byTraits) {
      if (actors > 0) continue;
      this.#byTraits.delete(key);
      this.cohorts.delete(id);
    }
    const numbers = this.cohorts.values().map(({ deployment }) => deployment);
    const first = minOf(numbers, this.newestDeployment);
    this.deployments = this.deploymentsFrom(first);
    this.firstDeployment = first;
  }
}

function keyOf({ revision, pin, flags, point, percents, deployment }: Traits): string {
  const pinned = pin && [pin.revision.id, pin.isByManifest];
  const restorable = point && [point.revision.id, point.replacedBy];
  return [deployment, revision.id, flags, percents, pinned, restorable].join(" ");
}

/** A made-up actor that stands for some of a cohort's members. */
export interface StandIn {
  readonly cohort: Cohort;
  readonly actor: Actor;
  /** Exact, unless a rollout has treated the members differently. Then it is the share that the rollout's percentage gives. */
  readonly actors: number;
}
