/**
 * One flag in one partition: it gives variants to actors, and adds up what the actors of each variant do.
 *
 * 1. The choice of a variant must never change, because recovery makes it again.
 * 2. Only actors that got their variants by chance, under the same weights, can be compared. They form a cohort.
 * 3. When a variant's weight drops to 0, its actors move to other variants. The comparison of the existing cohorts ends there (see `Group.final`).
 */
import { hash } from "node:crypto";
import { FLAG_NAME, OUTCOMES_MAX, partsOf, SPLIT_PARTS } from "../../../agent/flags.ts";
import type { FlagRule } from "../../../agent/flags.ts";
import { escapeKey } from "../../../message/address.ts";

/** The things that are counted for each actor, in the order of `Sums.totals`. */
export const MEASURES = ["messages", "failures", "fuel", "modelTokens"] as const;
/** After this many changes of the weights, new actors join no cohort, and so are no longer compared. */
const COHORTS_MAX = 50;
/** Cohort of the actors that are not compared, such as those whose keys the rule lists, or whose first variant's weight has dropped to 0. */
export const NO_COHORT = "";

export interface Sums {
  actors: number;
  readonly totals: number[];
  /** Sums of the squares of each actor's own totals. */
  readonly squares: number[];
  /** By the index in `FlagCounts.outcomes`: how often the outcome was reported, and by how many actors. */
  readonly outcomes: { count: number; actors: number }[];
}

/** The actors of one variant and one cohort. */
export interface Group extends Sums {
  readonly variant: string;
  readonly cohort: string;
  /** The sums when the comparison of the cohort ended. */
  final?: Sums;
}

/** The state of a flag in a partition, in the form that checkpoints store and queries return. */
export interface FlagCounts {
  rule: FlagRule;
  /** Highest `restart` of the rules so far. */
  readonly restart: number;
  /** Number of changes of the weights. */
  changes: number;
  readonly groups: Group[];
  readonly outcomes: string[];
  /** Number of reported outcomes that were ignored, because the name was invalid or there were already OUTCOMES_MAX names. */
  outcomesIgnored: number;
}

export class FlagTest {
  readonly counts: FlagCounts;
  /** Variants that the rule assigns to specific actors, by the actor's escaped key. */
  #named: ReadonlyMap<string, string>;

  constructor(counts: FlagCounts) {
    this.counts = counts;
    this.#named = namedOf(counts.rule);
  }

  static begin(rule: FlagRule): FlagTest {
    const { restart = 0 } = rule;
    return new FlagTest({
      rule,
      restart,
      changes: 0,
      groups: [],
      outcomes: [],
      outcomesIgnored: 0,
    });
  }

  get name(): string {
    return this.counts.rule.name;
  }

  change(rule: FlagRule): void {
    const { counts } = this;
    const before = counts.rule;
    counts.rule = rule;
    this.#named = namedOf(rule);
    if (splitText(rule) !== splitText(before)) counts.changes++;
    if (before.split.every(({ name, weight }) => weight === 0 || this.#hasWeight(name))) return;
    for (const group of counts.groups) {
      const { actors, totals, squares, outcomes } = group;
      group.final ??= structuredClone({ actors, totals, squares, outcomes });
    }
  }

  #hasWeight(variant: string): boolean {
    return this.counts.rule.split.some(({ name, weight }) => name === variant && weight > 0);
  }

  #namedVariant(address: string): string | undefined {
    return this.#named.get(address.slice(address.lastIndexOf("/") + 1));
  }

  /** Returns the variant for an actor. `before` is its previous variant, or undefined if it had none. */
  variantFor(address: string, before: string | undefined): string {
    const named = this.#namedVariant(address);
    if (named !== undefined) return named;
    if (before !== undefined && this.#hasWeight(before)) return before;
    // Hashes `before` too, so that the actors of an ended variant spread over the others by weight.
    const digest = hash("sha256", `${address} ${before ?? ""} ${this.name}`, "buffer");
    let part = digest.readUIntBE(0, 6) % SPLIT_PARTS;
    return this.counts.rule.split.find((variant) => (part -= partsOf(variant)) < 0)!.name;
  }

  /** Counts an actor that gets a variant. `isFirst` says that it had none before. */
  join(address: string, variant: string, isFirst: boolean): Group {
    const { groups, changes, rule } = this.counts;
    const isCompared =
      isFirst && changes < COHORTS_MAX && this.#namedVariant(address) === undefined;
    // The cohort's name includes the weights, because a partition can miss a change, so `changes` alone may mean different weights in two partitions.
    const cohort = isCompared ? `${changes} ${splitText(rule)}` : NO_COHORT;
    let group = groups.findLast((one) => one.variant === variant && one.cohort === cohort);
    if (group === undefined) {
      const zeros = (): number[] => MEASURES.map(() => 0);
      group = { variant, cohort, actors: 0, totals: zeros(), squares: zeros(), outcomes: [] };
      groups.push(group);
    }
    group.actors++;
    return group;
  }

  /** Keeps the groups and the outcomes, because actors reference them. */
  clearCounts(): void {
    this.counts.outcomesIgnored = 0;
    for (const sums of this.counts.groups.flatMap((group) => [group, group.final ?? group])) {
      sums.actors = sums.outcomes.length = 0;
      sums.totals.fill(0);
      sums.squares.fill(0);
    }
  }

  /** Returns the index of an outcome, or -1 if it is not counted. */
  outcomeIndex(name: string): number {
    const { outcomes } = this.counts;
    const index = outcomes.indexOf(name);
    if (index >= 0) return index;
    if (outcomes.length < OUTCOMES_MAX && FLAG_NAME.test(name)) return outcomes.push(name) - 1;
    this.counts.outcomesIgnored++;
    return -1;
  }
}

function namedOf({ keys }: FlagRule): Map<string, string> {
  return new Map(keys.map(([key, variant]) => [escapeKey(key), variant]));
}

function splitText({ split }: FlagRule): string {
  return split.flatMap(({ name, weight }) => (weight > 0 ? [`${name}=${weight}`] : [])).join();
}
