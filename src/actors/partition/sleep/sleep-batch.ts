/**
 * Puts actors to sleep, as a part of a checkpoint. First their records are stored, in steps, while the actors stay in memory. Then `commit` removes
 * those that nothing has used meanwhile, just before the checkpoint captures the state.
 */
import { BinaryWriter } from "../../message/binary.ts";
import type { ActorImages } from "../checkpoint/actor-images.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor, ActorImage } from "../state/actor.ts";
import { AgentSleepers } from "../state/agent-sleepers.ts";
import { sliceOf } from "../state/image-packs.ts";
import type { IndexRun } from "../state/index/index-cursor.ts";
import { dropEndedWaits, releaseActor } from "../state/sleepers.ts";
import { type RunPorts, RunWriter } from "./run-writer.ts";
import type { Steps } from "./job.ts";
import { ACTOR_BYTES } from "../state/counters-and-settings.ts";
import { dataBytesOf, dueMsOf, hasNoWork, totalsOf, traitsOf } from "./sleep-rules.ts";
import {
  type SleeperHead,
  INLINE_BYTES_MAX,
  type Piece,
  writeChecked,
  writeHead,
  writeValues,
  writeWork,
} from "./sleeper-record.ts";
import { countSleeper, keysOf } from "./stored-sleeper.ts";

/** Actors whose records one step writes, which takes about a millisecond. */
const STEP_ACTORS = 128;
const STEP_BYTES = 1024 * 1024;
/** Examples that a cohort keeps. An upgrade dry run tries a few actors of each partition. */
export const EXAMPLES_MAX = 8;

interface Leaving {
  readonly actor: Actor;
  readonly sleepers: AgentSleepers;
  readonly head: SleeperHead;
  readonly keys: readonly string[];
  readonly images: readonly (ActorImage | undefined)[];
}

export interface BatchPorts extends RunPorts {
  readonly images: ActorImages;
  canStore(): boolean;
  /** Whether the actor may still sleep. */
  maySleep(actor: Actor): boolean;
}

export class SleepBatch {
  readonly #host: PartitionProcessor;
  readonly #ports: BatchPorts;
  readonly #writer: RunWriter;
  readonly #leaving: Leaving[] = [];
  readonly #actors: readonly Actor[];
  /** The deleted keys for which the new run has a tombstone, or a new entry. */
  #deleted: readonly string[] = [];
  #run: IndexRun = [];

  constructor(host: PartitionProcessor, ports: BatchPorts, actors: readonly Actor[]) {
    this.#host = host;
    this.#ports = ports;
    this.#writer = new RunWriter(ports);
    this.#actors = actors;
    for (const actor of actors) actor.isUsed = false;
  }

  /** Stores the actors' records, and the index's deleted keys. */
  *store(): Steps {
    const { index, images, packs } = this.#ports;
    const scratch = new BinaryWriter();
    const entries = new Map<string, Buffer | undefined>();
    this.#deleted = [...index.deleted];
    for (const key of this.#deleted) entries.set(key, undefined);
    let bytes = 0;
    for (const [i, actor] of this.#actors.entries()) {
      if (i % STEP_ACTORS === 0 || bytes > STEP_BYTES) {
        bytes = 0;
        yield () => this.#ports.canStore();
      }
      if (this.#isUnused(actor)) bytes += this.#add(actor, scratch, entries);
    }
    images.flush();
    const { newest } = packs;
    const sorted = [...entries.keys()].sort().map((key) => ({ key, value: entries.get(key) }));
    this.#run = yield* this.#writer.write(sorted);
    yield () => packs.isDurable(newest);
  }

  #isUnused(actor: Actor): boolean {
    return !actor.isUsed && actor.agent.actors.has(actor) && this.#ports.maySleep(actor);
  }

  /** Returns the size of the record. */
  #add(actor: Actor, scratch: BinaryWriter, entries: Map<string, Buffer | undefined>): number {
    const { state } = this.#host;
    const { agent, address, restorePoint } = actor;
    const sleepers = (agent.sleepers ??= new AgentSleepers(++state.sleepers.lastAgentNumber, [
      agent.deployment,
    ]));
    let bytes = 0;
    const encode = (write: () => void): Buffer => {
      scratch.truncate(0);
      write();
      bytes += scratch.length;
      return scratch.view(0, scratch.length);
    };
    const piece = (content: Buffer): Piece =>
      content.length <= INLINE_BYTES_MAX
        ? Buffer.from(content)
        : sliceOf(this.#ports.images.addData(actor, (pack) => writeChecked(pack, content)));
    const images = imagesOf(actor);
    const [image, savedImage] = images.map((each) => each && sliceOf(each.ref));
    const cohort = sleepers.cohortFor(traitsOf(actor, sleepers.newestDeployment));
    cohort.pointUntilMs = Math.max(cohort.pointUntilMs, restorePoint?.untilMs ?? 0);
    const head: SleeperHead = {
      cohort: cohort.id,
      activeMs: actor.activeMs,
      dueMs: dueMsOf(this.#host, actor),
      handlers: actor.handlers.size,
      totals: totalsOf(actor),
      image,
      savedImage,
      work: piece(encode(() => writeWork(scratch, actor, sleepers))),
      values: piece(encode(() => writeValues(scratch, actor))),
      pages: actor.inbox.pages,
    };
    const isTimerDue = actor.timers.values().some(({ dueMs }) => dueMs === head.dueMs);
    const keys = keysOf(agent, address, head);
    const record = Buffer.from(encode(() => writeHead(scratch, head)));
    const values = [
      record,
      hasNoWork(state, actor) ? NO_VALUE : HAS_WORK,
      isTimerDue ? TIMER_DUE : NO_VALUE,
    ];
    for (const [i, key] of keys.entries()) entries.set(key, values[i]);
    this.#leaving.push({ actor, sleepers, head, keys, images });
    return bytes;
  }

  /** Called when the records are durable, and no entry waits for space. Returns the estimated memory that was freed. */
  commit(): number {
    const { state, waker } = this.#host;
    const { index } = this.#ports;
    this.#writer.release();
    if (this.#run.length > 0) index.runs = [this.#run, ...index.runs];
    for (const key of this.#deleted) index.deleted.delete(key);
    // The most used actors come first, so that they become the examples.
    this.#leaving.sort((a, b) => b.actor.turnsTotal - a.actor.turnsTotal);
    let freedBytes = 0;
    for (const leaving of this.#leaving) {
      const isSame = this.#isSame(leaving);
      for (const key of leaving.keys) {
        if (isSame) index.deleted.delete(key);
        else index.deleted.add(key);
      }
      if (!isSame) continue;
      freedBytes += ACTOR_BYTES + dataBytesOf(leaving.actor);
      this.#remove(leaving);
    }
    dropEndedWaits(state);
    waker.forgetAbsent();
    return freedBytes;
  }

  /** Whether the stored record is still true. Deployments and copies of snapshots reach an actor without finding it in the table. */
  #isSame({ actor, head, images, sleepers }: Leaving): boolean {
    if (!this.#isUnused(actor) || actor.agent.sleepers !== sleepers) return false;
    const cohort = sleepers.cohortFor(traitsOf(actor, sleepers.newestDeployment));
    return cohort.id === head.cohort && imagesOf(actor).every((each, i) => each === images[i]);
  }

  #remove({ actor, head, sleepers }: Leaving): void {
    const { state, ports } = this.#host;
    const { examples } = countSleeper(state, actor.agent, head, 1);
    if (examples.length < EXAMPLES_MAX) examples.push(actor.address);
    sleepers.nextDueMs = Math.min(sleepers.nextDueMs, Math.floor(head.dueMs));
    sleepers.addedDueMs = Math.min(sleepers.addedDueMs, Math.floor(head.dueMs));
    if (hasNoWork(state, actor))
      sleepers.expiryFromMs = Math.min(sleepers.expiryFromMs, head.activeMs);
    state.sleepers.newestSeq = Math.max(state.sleepers.newestSeq, actor.newestSeq);
    ports.executor.drop(actor);
    if (actor.restorePoint !== undefined) ports.executor.drop(actor.restorePoint.saved);
    releaseActor(state, actor);
  }
}

const NO_VALUE = Buffer.alloc(0);
/** Value of an entry by due time, if a timer is what is due. */
export const TIMER_DUE = Buffer.of(1);
/** Value of an entry by activity, if the actor can't expire. */
export const HAS_WORK = Buffer.of(1);

function imagesOf({ image, restorePoint }: Actor): (ActorImage | undefined)[] {
  return [image, restorePoint?.saved.image];
}
