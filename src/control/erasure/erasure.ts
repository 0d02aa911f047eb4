/**
 * Deletes actors, and triggers the removal of the bytes of deleted actors and agents (docs/security/erasure.md). Each deletion gets a
 * tombstone, a record that hides the deleted history until a round of erasure-rounds.ts has removed it. Every node erases its own files.
 * The owner of partition 0 also runs the rounds, and completes the tombstones of interrupted deletions.
 */
import { requireFeature, supports } from "../../base/cluster-version.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import type { Tasks } from "../../base/tasks.ts";
import {
  type ActorOperations,
  type DeadLetter,
  deadLetterSeqOf,
  type DeletedActor,
  type DeletedActors,
  type ErasureOperations,
  type ErasureTimes,
  type IsDeleted,
  type PageRequest,
  type PastDeletions,
  type PrefixDeletion,
} from "../../actors/contract/index.ts";
import { agentOf, escapeAddress, escapeKey, plainAddress } from "../../actors/message/index.ts";
import type { PartitionAccess } from "../../actors/pool/index.ts";
import {
  type Tombstone,
  type Deletions,
  type ErasureProgress,
  isKeptId,
  isUnfinished,
  keptIdOf,
  tombstoneIdOf,
  readProgress,
} from "../../actors/log/index.ts";
import { ErasureRounds, type ErasureRoundsPorts } from "./erasure-rounds.ts";
import { beginTombstones, completeTombstones, type TombstonePorts } from "./tombstoned-deletion.ts";
import { archiveDelayMs } from "./archive-reach.ts";
import { ErasureDelays } from "./erasure-delays.ts";
import { eraseNodeFiles, type NodeFilesPorts } from "./node-files.ts";

const CHECK_MS = 3000;
const LETTERS_PER_PAGE = 1000;
const LETTER_BYTES_PER_PAGE = 4 * 1024 * 1024;
/** Bounds deletions by prefix. Each page rewrites almost all records of tombstones, so its cost grows with their number. */
const TOMBSTONES_MAX = 200_000;
/** Each deletion scans its partition's message ids and dead letters, and no turn runs meanwhile. */
const DELETIONS_AT_ONCE = 32;
/** If a tombstone is still pending after this time, the node that wrote it is presumed dead, and the driver completes the tombstone. */
const PENDING_MS_MAX = 60_000;
/** The time allowed for an erasure round is the history retention time, plus this many checkpoint intervals, plus WORK_MS. */
const WORK_CHECKPOINTS = 10;
/** The fixed part of the time allowed for a round. Includes three minutes for NATS servers to compact their Raft logs. */
const WORK_MS = 300_000;

export interface ErasurePorts
  extends Omit<ErasureRoundsPorts, "spacingMs" | "eraseStreams">, NodeFilesPorts {
  readonly partitions: PartitionAccess;
  readonly actors: Pick<ActorOperations, "get">;
  readonly checkpointMs: number;
  /** Whether `eraseWith` will be called. If so, no round can finish before that call. */
  readonly hasStreams: boolean;
  readonly isClustered: boolean;
  readonly keepMs: () => number;
  readonly isDriver: () => boolean;
}

export class Erasure implements ErasureOperations {
  readonly #ports: ErasurePorts;
  readonly #tombstonePorts: TombstonePorts;
  readonly #rounds: ErasureRounds;
  readonly #delays: ErasureDelays;
  readonly #startedMs: number;
  #eraseStreams: ((isDeleted: IsDeleted) => Promise<void>) | undefined;
  #nextStepMs = 0;
  /** The latest erasure round for which this node has erased its own files. */
  #erasedRound = 0;

  constructor(ports: ErasurePorts) {
    this.#ports = ports;
    this.#startedMs = ports.nowMs();
    this.#tombstonePorts = { ...ports, log: ports.storage.log };
    this.#delays = new ErasureDelays(ports);
    this.#rounds = new ErasureRounds({
      ...ports,
      spacingMs: WORK_CHECKPOINTS * ports.checkpointMs,
      eraseStreams: async (deletions) => {
        if (ports.hasStreams && this.#eraseStreams === undefined)
          throw new CaxtonError("NOT_READY");
        await this.#eraseStreams?.((address, timeMs) => deletions.covers(address, timeMs));
      },
    });
  }

  /** The status warning about a delayed erasure round. Only the node that drives the rounds has one. */
  get warning(): string | undefined {
    return this.#delays.warning;
  }

  async readDeletions(): Promise<PastDeletions> {
    const { tombstones, storage } = this.#ports;
    const deletions = await tombstones.read();
    // Reads `dropped` second: a round records a tombstone in `dropped` before deleting it, so in the other order both reads could miss it.
    const { dropped } = await readProgress(storage);
    let newestMs = dropped.atMs;
    for (const [, { atMs }] of deletions.tombstones) newestMs = Math.max(newestMs, atMs);
    return {
      newestMs,
      covers: (address, timeMs) => timeMs <= dropped.atMs || deletions.covers(address, timeMs),
    };
  }

  eraseWith(erase: (isDeleted: IsDeleted) => Promise<void>): void {
    this.#eraseStreams = erase;
  }

  async deleteActor(written: string): Promise<DeletedActor> {
    const { partitions, clusterVersion } = this.#ports;
    const actor = escapeAddress(written);
    requireFeature(clusterVersion(), "erasure", "Deleting an actor");
    const partition = partitions.of(actor);
    const existed = await this.#ports.actors.get(written).then(
      () => true,
      async (error: unknown) => {
        // The partition deletes an actor whose data is lost, unless its index is damaged too.
        if (hasCode(error, "ACTOR_UNREADABLE")) return true;
        const isMissing = hasCode(error, "ACTOR_NOT_FOUND") || hasCode(error, "AGENT_NOT_FOUND");
        if (isMissing && (await this.#hasRemains(actor, partition))) return false;
        if (hasCode(error, "ACTOR_NOT_FOUND") && (await this.#mayHaveEnded(actor, partition)))
          return false;
        throw error;
      },
    );
    await this.#delete(partition, [actor]);
    return { existed, ...this.#times };
  }

  async deleteActors(
    { namespace, agent, keyPrefix, isDryRun }: PrefixDeletion,
    page: PageRequest,
  ): Promise<DeletedActors> {
    const { partitions, clusterVersion, tombstones } = this.#ports;
    requireFeature(clusterVersion(), "actorEnds", "Deleting by key prefix");
    const prefix = `${namespace}/${agent}/${escapeKey(keyPrefix)}`;
    const listed = await partitions.page(
      page,
      (partition, after, max) =>
        partitions.query({ kind: "addresses", partition, prefix, after, max }),
      (address) => address,
    );
    const { items } = listed;
    if (isDryRun) return { ...listed, erasedByMs: 0, archiveErasedByMs: 0 };
    const { size } = (await tombstones.read()).tombstones;
    if (items.length > 0 && size + items.length > TOMBSTONES_MAX) {
      const text = `${size} deleted actors wait for their erasure, and at most ${TOMBSTONES_MAX} may.`;
      throw new CaxtonError("TOO_MANY_DELETIONS", text);
    }
    for (const [partition, some] of Map.groupBy(items, (actor) => partitions.of(actor)))
      await this.#delete(partition, some);
    return { ...listed, ...this.#times };
  }

  async #delete(partition: number, actors: readonly string[]): Promise<void> {
    const { partitions } = this.#ports;
    const ids = actors.map(tombstoneIdOf);
    const pending = await beginTombstones(this.#tombstonePorts, ids, [partition]);
    for (let at = 0; at < actors.length; at += DELETIONS_AT_ONCE) {
      const some = actors.slice(at, at + DELETIONS_AT_ONCE);
      await Promise.all(
        some.map((actor) => partitions.control(partition, { kind: "delete", actor })),
      );
    }
    this.#ports.faultPoint("erasure.before-mark");
    if (await completeTombstones(this.#tombstonePorts, ids, pending)) return;
    const { tombstones } = await this.#ports.tombstones.read();
    const unsure = actors.filter((_, i) => tombstones.get(ids[i]!)?.isUnsure === true);
    throw trimmedTooEarly(unsure.map(plainAddress).join(", "));
  }

  /**
   * Runs `remove`, which logs the agent's deletion, and writes a tombstone for the agent. Without `erases`, the agent's
   * dead letters, traces, log lines and events are kept.
   */
  async deleteAgent(
    agent: string,
    erases: boolean,
    remove: () => Promise<void>,
  ): Promise<ErasureTimes> {
    const { partitions, clusterVersion, log } = this.#ports;
    if (erases) requireFeature(clusterVersion(), "erasure", "Erasing an agent");
    const id = erases ? tombstoneIdOf(agent) : keptIdOf(agent);
    // Skips the tombstone if the storage is full: deleting an agent is a way to free space, so it must still work.
    const unlessFull = (error: unknown): undefined => {
      if (!hasCode(error, "STORAGE_FULL")) throw error;
      log.warn({ agent }, "kept the history of a deleted agent: the storage is full");
    };
    const pending = supports(clusterVersion(), "erasure")
      ? await beginTombstones(this.#tombstonePorts, [id], partitions.ids).catch(unlessFull)
      : undefined;
    await remove();
    if (erases) await partitions.controlAll({ kind: "dead-letters-drop", deletedAgent: agent });
    const isSure =
      pending && (await completeTombstones(this.#tombstonePorts, [id], pending).catch(unlessFull));
    if (erases && isSure === false) throw trimmedTooEarly(agent);
    return erases && pending ? this.#times : { erasedByMs: 0, archiveErasedByMs: 0 };
  }

  /** Whether the server still has the history or dead letters of a deleted agent. Dead letters can outlast the history. */
  async hasRemainsOfAgent(agent: string): Promise<boolean> {
    const { tombstones } = await this.#ports.tombstones.read();
    if (tombstones.has(tombstoneIdOf(agent)) || tombstones.has(keptIdOf(agent))) return true;
    const letters = this.#ports.partitions.ids.map((each) => this.#letters(each, `${agent}/`, 1));
    return (await Promise.all(letters)).flat().length > 0;
  }

  /** The deadlines for erasing data that is deleted now. Allows time for two rounds, because a round without this deletion may have just begun. */
  get #times(): ErasureTimes {
    const erasedByMs = Math.ceil(this.#ports.nowMs() + 2 * this.#roundMs);
    const delayMs = archiveDelayMs(this.#ports.backup);
    return { erasedByMs, archiveErasedByMs: delayMs === 0 ? 0 : erasedByMs + delayMs };
  }

  /** Whether actors of the agent have expired or destroyed themselves. The history may then have data of any key. */
  async #mayHaveEnded(address: string, partition: number): Promise<boolean> {
    const shares = await this.#ports.partitions.query({
      kind: "agents",
      partition,
      isBrief: true,
      only: agentOf(address),
    });
    return shares.some(
      ({ name, hasEndedActors }) => name === agentOf(address) && hasEndedActors === true,
    );
  }

  async #hasRemains(address: string, partition: number): Promise<boolean> {
    const deletions = await this.#ports.tombstones.read();
    // Checks the agent's tombstones too: a deletion without erasure leaves the traces and log lines of its actors.
    const ofAgent = [tombstoneIdOf, keptIdOf].map((idOf) =>
      deletions.tombstones.get(idOf(agentOf(address))),
    );
    const isOfDeleted = ofAgent.some(
      (tombstone) => tombstone && (tombstone.atMs > 0 || tombstone.pending),
    );
    if (isOfDeleted || deletions.tombstones.has(tombstoneIdOf(address))) return true;
    // The query matches by prefix, so other actors' dead letters may come first.
    for (let after = 0; ;) {
      const letters = await this.#letters(partition, address, LETTERS_PER_PAGE, after);
      if (letters.some(({ message }) => message.receiver === address)) return true;
      if (letters.length === 0) return false;
      after = deadLetterSeqOf(letters.at(-1)!.id);
    }
  }

  #letters(partition: number, prefix: string, max: number, after = 0): Promise<DeadLetter[]> {
    const page = { after, max, bytesMax: LETTER_BYTES_PER_PAGE };
    return this.#ports.partitions.query({ kind: "dead-letters", partition, prefix, ...page });
  }

  get #roundMs(): number {
    return this.#ports.keepMs() + WORK_CHECKPOINTS * this.#ports.checkpointMs + WORK_MS;
  }

  start(tasks: Tasks): void {
    const intervalMs = Math.min(CHECK_MS, this.#ports.checkpointMs);
    tasks.every("erasing deleted actors", intervalMs, () => this.check());
  }

  async check(): Promise<void> {
    const { storage, tombstones } = this.#ports;
    const progress = await readProgress(storage);
    const deletions = await tombstones.read();
    if (progress.round !== this.#erasedRound)
      await eraseNodeFiles(this.#ports, deletions, progress);
    this.#erasedRound = progress.round;
    const hasWork = deletions.tombstones.size > 0 || isUnfinished(progress);
    if (hasWork && this.#ports.isDriver()) await this.#drive(deletions, progress);
    else this.#delays.warning = undefined;
  }

  async #drive(deletions: Deletions, before: ErasureProgress): Promise<void> {
    const { nowMs, checkpointMs, isClustered, log } = this.#ports;
    const unfinished = Iterator.from(deletions.tombstones).filter(
      ([, { pending }]) => pending !== undefined,
    );
    // The actors of a deletion by prefix are completed together, with one scan of the log.
    for (const group of Map.groupBy(unfinished, ([, { pending }]) =>
      JSON.stringify(pending),
    ).values()) {
      const [ids, pending] = [group.map(([id]) => id), group[0]![1].pending!];
      if (nowMs() - pending.sinceMs < Math.min(PENDING_MS_MAX, WORK_CHECKPOINTS * checkpointMs))
        continue;
      // If this node is not in a cluster and has restarted since the deletion began, data written after the restart belongs to a new actor at that address.
      const hasRestarted = !isClustered && pending.sinceMs < this.#startedMs;
      const quietFromMs = hasRestarted ? this.#startedMs : nowMs();
      if (
        !(await completeTombstones(this.#tombstonePorts, ids, pending, quietFromMs)) &&
        !ids.every(isKeptId)
      )
        log.warn(
          { sinceMs: pending.sinceMs },
          "left an interrupted deletion unfinished: repeat it",
        );
    }
    await this.#dropKeptTombstones(deletions);
    const { round, beganMs } = before;
    if (nowMs() < this.#nextStepMs && this.#nextStepMs - nowMs() <= checkpointMs) return;
    // The pause between calls of `step` grows with the round's age, because each call may cause checkpoints or reads of the archive.
    const nextStepMs =
      nowMs() + (round === 0 ? 0 : Math.min(checkpointMs, (nowMs() - beganMs) / 20));
    const times = { snapshotsMs: WORK_CHECKPOINTS * checkpointMs, roundMs: this.#roundMs };
    await this.#delays.review(before, times);
    await this.#rounds.step(deletions);
    // Not reached if the step throws. A failing step is thus retried at every check, and the repeated failure becomes a status warning.
    this.#nextStepMs = nextStepMs;
  }

  /** Drops the tombstones of agents that were deleted without erasure, once all history from before the deletion has expired. */
  async #dropKeptTombstones(deletions: Deletions): Promise<void> {
    const { tombstones, nowMs, backup } = this.#ports;
    const expiredMs = nowMs() - this.#roundMs - archiveDelayMs(backup);
    const isSpent = (tombstone: Tombstone | undefined): boolean =>
      tombstone !== undefined && tombstone.pending === undefined && tombstone.atMs < expiredMs;
    const ids = [...deletions.tombstones].flatMap(([id, tombstone]) =>
      isKeptId(id) && isSpent(tombstone) ? id : [],
    );
    await tombstones.change(ids, (tombstone) => (isSpent(tombstone) ? undefined : tombstone));
  }
}

function trimmedTooEarly(name: string): CaxtonError {
  const text = `${name} was deleted, but not erased: the log was trimmed before that was recorded. Repeat the deletion with this name.`;
  return new CaxtonError("OVERLOADED", text, { isAfterEffect: true });
}
