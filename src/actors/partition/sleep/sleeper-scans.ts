/**
 * Scans of the index that wake the sleepers which have something to do. A scan keeps no durable position: an actor that has woken is no longer in
 * the index, so the next owner finds only what is left.
 */
import type { ActorImages } from "../checkpoint/actor-images.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import type { AgentSleepers, Cohort } from "../state/agent-sleepers.ts";
import {
  addressIn,
  AFTER_ALL,
  BY_DUE_TIME,
  prefixOf,
  timeIn,
  timePrefixOf,
} from "../state/index/index-keys.ts";
import type { Unreadable } from "../state/index/reading.ts";
import type { Steps } from "./job.ts";
import { EXAMPLES_MAX } from "./sleep-batch.ts";
import { slicesOf } from "./sleeper-record.ts";
import { listSleepers, type SleeperPage } from "./stored-sleeper.ts";

/** Keys of one page, and the most actors of a scan that may be waiting for their turns. */
const PAGE_KEYS = 256;
/** Bytes of sleepers that a scan wakes between two checks of the memory. Estimated from their mean size. */
const WAKE_BYTES = 1024 * 1024;
/** Pause between the steps that empty packs while memory is scarce. At full speed, their garbage would fill the memory. */
const SCARCE_PAUSE_MS = 2000;

export interface ScanPorts {
  readonly images: ActorImages;
  /** False while the partition can't take more actors, or more work. */
  mayWake(): boolean;
  canStore(): boolean;
  damaged(damage: Unreadable): void;
}

/** The sleepers that a scan by key wakes. */
export interface Wanted {
  readonly cohorts: ReadonlySet<number>;
  /** Numbers of the packs from which the sleepers' data is moved. */
  readonly packs: ReadonlySet<number>;
}

export class SleeperScan {
  /** Set if the scan has skipped an actor, or a part of the index, that can't be read. */
  damage: Unreadable | undefined;
  readonly #host: PartitionProcessor;
  readonly #share: AgentShare;
  readonly #sleepers: AgentSleepers;
  readonly #ports: ScanPorts;
  /** Wakes and copies of snapshots in flight. */
  #pending = 0;
  /** Woken actors that may not have had a turn yet, with their counts of turns. */
  readonly #woken = new Map<Actor, number>();
  readonly #agentAtStart: Pick<AgentShare, "generation" | "suspended">;

  constructor(host: PartitionProcessor, share: AgentShare, ports: ScanPorts) {
    this.#host = host;
    this.#share = share;
    this.#sleepers = share.sleepers!;
    this.#ports = ports;
    this.#agentAtStart = { generation: share.generation, suspended: share.suspended };
  }

  /** Wakes the actors that are due by `untilMs()`, and returns when the next one is due. */
  *due(untilMs: () => number): Steps<number> {
    const { number, nextDueMs } = this.#sleepers;
    const { index } = this.#host.state.sleepers;
    const to = prefixOf(number, BY_DUE_TIME) + AFTER_ALL;
    for (let from = timePrefixOf(number, BY_DUE_TIME, nextDueMs); this.#isRunnable;) {
      const { entries, next } = yield* index.page(
        { from, to, skipDamage: this.#skipDamage },
        PAGE_KEYS,
      );
      const due = entries.filter(({ key }) => timeIn(key) <= untilMs());
      yield* this.#wake(due.map(({ key }) => addressIn(key, this.#share.name)));
      if (due.length < entries.length) return timeIn(entries[due.length]!.key);
      if (next === undefined) return Infinity;
      from = next;
    }
    return nextDueMs;
  }

  get #isRunnable(): boolean {
    return this.#share.sleepers === this.#sleepers && this.#share.suspended === undefined;
  }

  /** Wakes the wanted actors. Also finds examples for the cohorts that have none. */
  *byKey({ cohorts, packs }: Wanted): Steps {
    // Emptying packs may pause, so the actors that have work come first.
    if (cohorts.size > 0 && packs.size > 0) yield* this.byKey({ cohorts, packs: new Set() });
    const sleepers = this.#sleepers;
    const { state } = this.#host;
    const hasMore = (): boolean =>
      sleepers.cohorts.values().some((each) => isWanted(each, cohorts)) ||
      packs.values().some((pack) => sleepers.packBytes.has(pack));
    for (
      let from: string | undefined = "";
      from !== undefined && hasMore() && !this.#givesWay(packs);
    ) {
      const listing = { from, keysMax: PAGE_KEYS, skipDamage: this.#skipDamage };
      const page: SleeperPage = yield* listSleepers(state, this.#share, listing);
      const wanted = page.sleepers.flatMap(({ address, head }) => {
        // After damage, an entry may be the hidden one of a deleted actor.
        if (this.damage === undefined) addExample(sleepers.cohorts.get(head.cohort), address);
        const isInPack = slicesOf(head).some(({ pack }) => packs.has(pack));
        return cohorts.has(head.cohort) || isInPack ? address : [];
      });
      yield* this.#wake(wanted, packs);
      from = page.next;
    }
  }

  /** Whether a scan that empties packs must end, because a change of the agent may have given sleepers work. The next scan does both. */
  #givesWay(packs: Wanted["packs"] | undefined): boolean {
    const { generation, suspended } = this.#agentAtStart;
    const share = this.#share;
    return !!packs?.size && (share.generation !== generation || share.suspended !== suspended);
  }

  readonly #skipDamage = (damage: Unreadable): void => {
    this.damage = damage;
    this.#ports.damaged(damage);
  };

  *#wake(addresses: readonly string[], packs?: Wanted["packs"]): Steps {
    const { count, loadedBytes } = this.#sleepers;
    const atOnce = Math.max(1, Math.floor((WAKE_BYTES * count) / Math.max(1, loadedBytes)));
    for (let at = 0; at < addresses.length; at += atOnce)
      yield* this.#wakeAtOnce(addresses.slice(at, at + atOnce), packs);
    // Yields even if the page has no wanted actors, so that other work can run.
    if (addresses.length === 0) yield () => true;
  }

  *#wakeAtOnce(addresses: readonly string[], packs?: Wanted["packs"]): Steps {
    const { state, waker, ports, clock } = this.#host;
    const pausedUntilMs = packs?.size ? clock.servedMs() + SCARCE_PAUSE_MS : 0;
    yield () =>
      clock.servedMs() >= pausedUntilMs || !ports.isMemoryScarce() || this.#givesWay(packs);
    if (this.#givesWay(packs)) return;
    yield () => this.#ports.mayWake() && this.#hasSpace();
    for (const address of addresses) {
      this.#pending++;
      waker.whenKnown(address, () => {
        this.#pending--;
        this.damage ??= waker.damageOf(address);
        const actor = state.actorByAddress(address);
        if (actor === undefined) return;
        if (!this.#share.keepsAwake) this.#woken.set(actor, actor.turnsTotal);
        for (const each of [actor, actor.restorePoint?.saved]) this.#moveImage(each, packs);
      });
    }
    yield () => this.#pending === 0;
  }

  #hasSpace(): boolean {
    for (const [actor, turns] of this.#woken) {
      const { kind } = actor.phase;
      const waits = kind === "ready" || kind === "recovering";
      if (!waits || actor.turnsTotal > turns) this.#woken.delete(actor);
    }
    return this.#woken.size <= PAGE_KEYS && this.#ports.canStore();
  }

  #moveImage(actor: Actor | undefined, packs: Wanted["packs"] | undefined): void {
    if (actor?.image === undefined || packs?.has(actor.image.ref.pack.number) !== true) return;
    this.#pending++;
    this.#ports.images.copy(actor, actor.image, () => this.#pending--);
  }
}

export function lacksExamples({ actors, examples }: Cohort): boolean {
  return actors > 0 && examples.length === 0;
}

function isWanted(cohort: Cohort, wanted: Wanted["cohorts"]): boolean {
  return cohort.actors > 0 && (wanted.has(cohort.id) || lacksExamples(cohort));
}

function addExample(cohort: Cohort | undefined, address: string): void {
  if (cohort === undefined || cohort.examples.length >= EXAMPLES_MAX) return;
  if (!cohort.examples.includes(address)) cohort.examples.push(address);
}
