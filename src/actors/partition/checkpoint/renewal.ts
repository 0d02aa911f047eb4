/**
 * Detects when a partition's newest checkpoint no longer needs any frame from before a cutoff, nor any blob with data of a deleted actor. The older
 * frames and blobs can then expire. A pack that has ever held a snapshot of such an actor is replaced whole, because the others may use that
 * snapshot as their compression dictionary.
 *
 * Only the list of deleted names is durable: the next owner of the partition starts the renewal from scratch.
 */
import type { PartitionProcessor } from "../processor.ts";
import type { Query } from "../query-protocol.ts";
import { Job, type Steps } from "../sleep/job.ts";
import type { SleepUpkeep } from "../sleep/sleep-upkeep.ts";
import type { Pack } from "../state/image-packs.ts";
import { readOwners } from "../state/pack-owners.ts";
import { type ErasedSnapshot, sleeperPacksOf } from "../state/sleepers.ts";
import { sequenceOf } from "../state/turn-index.ts";
import type { ActorImages } from "./actor-images.ts";

/** Maximum number of actors that `obstacles` reports. */
const OBSTACLES_MAX = 20;
/** Time after which the index is cleaned again, if that has failed at a damaged block. */
const RETRY_MS = 60_000;

interface RenewalFacts {
  readonly stateFrameNo: number;
  readonly logFloor: number;
  readonly packs: Iterable<Pack>;
}

interface Moment {
  readonly name: string;
  readonly frameNo: number;
  /** Cleans the index, and finds `packs`. */
  readonly search: Job;
  /** Numbers of the packs that must be replaced. */
  readonly packs: Set<number>;
  /** Called once when the renewal is complete. */
  readonly complete: () => void;
  /** Whether a checkpoint has begun since the end of `search`. */
  hasBegun: boolean;
  renewedAt?: number;
}

export class Renewal {
  readonly #host: PartitionProcessor;
  readonly #upkeep: SleepUpkeep;
  readonly #images: ActorImages;
  #moment: Moment | undefined;
  /** Number of the listed deletions that are removed from the index. */
  #removed = 0;

  constructor(host: PartitionProcessor, upkeep: SleepUpkeep, images: ActorImages) {
    this.#host = host;
    this.#upkeep = upkeep;
    this.#images = images;
  }

  /** Returns the `stateFrameNo` of the first checkpoint that needs nothing from before the cutoff, or undefined if none yet. A new `name` sets the cutoff. */
  ask({ name, replacesPacks }: Query<"renew">): number | undefined {
    if (name === this.#moment?.name) return this.#moment.renewedAt;
    const { state, frames, waker } = this.#host;
    const [erased, packs] = [state.sleepers.erased.snapshot(), new Set<number>()];
    const newestPack = replacesPacks ? state.images.newest : 0;
    const search = new Job(this.#search(erased, newestPack, packs), waker.readings);
    const complete = (): void => {
      if (!replacesPacks) return;
      erased.forget();
      this.#removed = 0;
    };
    this.#moment = { name, frameNo: frames.stateFrameNo, search, packs, complete, hasBegun: false };
    search.step();
    return undefined;
  }

  /** Whether another checkpoint would bring the renewal further. That is not the case while sleepers are still being moved out of its packs. */
  get needsCheckpoint(): boolean {
    const moment = this.#moment;
    if (moment?.search.isDone !== true || moment.renewedAt !== undefined) return false;
    return moment.packs.isDisjointFrom(sleeperPacksOf(this.#host.state));
  }

  get hasWork(): boolean {
    return this.#moment?.search.hasWork === true;
  }

  /** Returns true if the step has ended the search, and a checkpoint can follow. */
  step(): boolean {
    if (!this.hasWork) return false;
    this.#moment!.search.step();
    return this.needsCheckpoint;
  }

  *#search(erased: ErasedSnapshot, newestPack: number, found: Set<number>): Steps {
    const { images, sleepers } = this.#host.state;
    // Cleans the index before the first stage ends, so that no later blob has a deleted actor's key. On NATS, such a blob may outlast the round.
    if (erased.count > this.#removed && sleepers.lastAgentNumber > 0)
      yield* this.#cleanIndex(erased);
    if (!images.isDurable(newestPack)) {
      this.#images.flush();
      yield () => images.isDurable(newestPack);
    }
    for (const pack of images.durable.filter(({ number }) => number <= newestPack)) {
      const owners = yield* readOwners(pack);
      if (owners !== undefined && !owners.some(erased.has)) continue;
      found.add(pack.number);
    }
    this.#upkeep.condemn(found);
  }

  *#cleanIndex(erased: ErasedSnapshot): Steps {
    const { clock } = this.#host;
    for (;;) {
      let isClean: boolean | undefined;
      this.#upkeep.rewriter.erase(erased, (damage) => (isClean = damage === undefined));
      yield () => isClean !== undefined;
      if (isClean === true) break;
      const retryMs = clock.elapsedMs() + RETRY_MS;
      yield () => clock.elapsedMs() >= retryMs;
    }
    this.#removed = erased.count;
  }

  /** Called when a checkpoint begins. */
  begin(): void {
    if (this.#moment?.search.isDone === true) this.#moment.hasBegun = true;
  }

  /** Called when a checkpoint is durable. */
  done({ stateFrameNo, logFloor, packs }: RenewalFacts): void {
    const moment = this.#moment;
    if (moment?.hasBegun !== true || moment.renewedAt !== undefined) return;
    if (logFloor <= moment.frameNo || [...packs].some(({ number }) => moment.packs.has(number)))
      return;
    moment.renewedAt = stateFrameNo;
    moment.complete();
  }

  /** Returns the addresses of some actors that still need an older frame or pack. Of sleepers, only the agents are known. */
  get obstacles(): string[] {
    const { state } = this.#host;
    const { frameNo = 0, packs = new Set() } = this.#moment ?? {};
    const found = new Set<string>();
    for (const { address, agent, image, turns, inbox } of state.actors.withSaved()) {
      if (agent.isEphemeral) continue;
      const [first] = turns.numbers();
      const hasOldTurn = first !== undefined && sequenceOf(turns.turn(first).message) <= frameNo;
      const hasOldPage = inbox.pages.some(({ pack }) => packs.has(pack));
      if (hasOldTurn || hasOldPage || packs.has(image?.ref.pack.number ?? 0)) found.add(address);
    }
    for (const { name, sleepers } of state.agents.values())
      if (sleepers !== undefined && !packs.isDisjointFrom(sleepers.packBytes)) found.add(name);
    return [...found].slice(0, OBSTACLES_MAX);
  }
}
