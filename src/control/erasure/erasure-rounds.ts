/**
 * Removes the bytes of deleted actors and agents from the storage. That means rewriting the blobs that held them, and waiting for the whole log to
 * expire, so deletions are batched into rounds, which run one at a time. The stages of a round:
 *
 * - `flush`: each partition cleans its index of sleeping actors, and writes a checkpoint. Nothing that is written afterwards contains deleted data.
 * - `renew`: each partition rewrites the packs (blobs of snapshots) that held deleted data, and writes a checkpoint that needs no older frame.
 * - `expire`: retention deletes older checkpoints, packs, frames and history excerpts. Then the storage overwrites their bytes.
 *
 * The owner of partition 0 calls `step`. The progress is in a record and steps are idempotent, so any node can resume.
 */
import type { BackupConfig } from "../../base/config/config-backup.ts";
import type { EgressConfig } from "../../base/config/config-egress.ts";
import { supports } from "../../base/cluster-version.ts";
import type { Logger } from "../../base/log/log.ts";
import type { Storage } from "../../storage/index.ts";
import {
  type Tombstone,
  type TombstoneStore,
  type Deletions,
  type ErasureProgress,
  type Excerpt,
  historyRecord,
  isKeptId,
  isUnfinished,
  NO_ROUND,
  PROGRESS,
  type Stage,
  storeRoundKey,
} from "../../actors/log/index.ts";
import { sequenceOf } from "../../actors/partition/index.ts";
import type { PartitionAccess } from "../../actors/pool/index.ts";
import { oldestArchived } from "./archive-reach.ts";

export interface ErasureRoundsPorts {
  readonly storage: Pick<Storage, "log" | "blobs" | "records" | "scrubber">;
  readonly tombstones: TombstoneStore;
  readonly partitions: Pick<PartitionAccess, "ids" | "query">;
  readonly log: Logger;
  /** Identifies this copy of the data. Changes when the data is restored or copied to another engine. The new copy may still contain erased bytes. */
  readonly dataId: string;
  /** Minimum time between the beginnings of two rounds. */
  readonly spacingMs: number;
  readonly nowMs: () => number;
  readonly clusterVersion: () => number;
  readonly faultPoint: (name: string) => void;
  readonly backup: BackupConfig;
  readonly egress: EgressConfig;
  /** Removes deleted data from streams outside the storage. */
  readonly eraseStreams: (deletions: Deletions) => Promise<void>;
}

export class ErasureRounds {
  readonly #ports: ErasureRoundsPorts;
  /** The number of the current round if the previous `step` found that all history from before the round has expired. Otherwise 0. */
  #expiredRound = 0;

  constructor(ports: ErasureRoundsPorts) {
    this.#ports = ports;
  }

  /** Advances the round as far as possible, and returns the progress. `deletions` must be read before the call. */
  async step(deletions: Deletions): Promise<ErasureProgress> {
    const { storage, faultPoint } = this.#ports;
    let { value: progress = NO_ROUND, revision } = await PROGRESS.read(storage);
    const save = async (next: ErasureProgress | undefined): Promise<boolean> => {
      const written = next && (await PROGRESS.write(storage, next, revision));
      if (written === undefined) return false;
      [progress, revision] = [next!, written];
      return true;
    };
    const isCopy = progress.round > 0 && progress.dataId !== this.#ports.dataId;
    if (!isCopy) await this.#dropTombstones(deletions, progress, save);
    // A restored or copied storage may contain erased bytes again, and may lack the encryption key of the round in progress. So a new round
    // begins at once, for all tombstones.
    const next = await (isCopy
      ? this.#begin(deletions, { ...progress, beganMs: 0 }, 0)
      : this.#advance(deletions, progress));
    if (next !== undefined) faultPoint(`erasure.before-${next.stage.kind}`);
    await save(next);
    return progress;
  }

  async #advance(deletions: Deletions, now: ErasureProgress): Promise<ErasureProgress | undefined> {
    const { storage, partitions, log } = this.#ports;
    const { round, stage } = now;
    switch (stage.kind) {
      case "done":
        return this.#begin(deletions, now, round);
      case "flush": {
        if ((await this.#renew(now, false)) === undefined) return undefined;
        const begun = (await storage.scrubber?.begin()) ?? 0;
        const frames = await Promise.all(partitions.ids.map((id) => storage.log.lastSequence(id)));
        return { ...now, stage: { kind: "renew", begun, frames } };
      }
      case "renew": {
        const starts = await this.#renew(now, true);
        return starts && { ...now, stage: { ...stage, kind: "expire", starts } };
      }
      case "expire": {
        // Continues only when two calls in a row have found the history expired. Retention deletes a checkpoint's blobs after its frames, so the blobs may
        // still exist at the first call.
        const hadExpired = this.#expiredRound === round;
        this.#expiredRound = (await this.#hasExpired(stage)) ? round : 0;
        if (!hadExpired || this.#expiredRound === 0) return undefined;
        await this.#ports.eraseStreams(deletions);
        if (now.key !== undefined) {
          await storage.blobs.delete(now.key, stage.begun);
          // The key encrypts the history excerpts made during this round. A running backup defers the key's deletion. `scrubber.finish` would then rewrite the
          // key and the old excerpts as live data, so the round waits until the key is gone.
          if ((await storage.blobs.get(now.key)) !== undefined) {
            this.#expiredRound = 0;
            return undefined;
          }
        }
        await storage.scrubber?.finish(stage.begun);
        log.info({ round }, "erased the data of deleted actors");
        return { ...now, key: undefined, stage: { kind: "done" } };
      }
    }
  }

  /** Begins a round for the deletions that rounds up to `doneRound` have not erased. Returns undefined if no round is needed, or it is too early. */
  async #begin(
    { tombstones }: Deletions,
    last: ErasureProgress,
    doneRound: number,
  ): Promise<ErasureProgress | undefined> {
    const { storage, nowMs, spacingMs, dataId, clusterVersion } = this.#ports;
    const waiting = [...tombstones].filter(
      ([id, { atMs, round = Infinity }]) => !isKeptId(id) && atMs > 0 && round > doneRound,
    );
    // Repeats an unfinished round even without tombstones, because a restore may have dropped them.
    if (waiting.length === 0 && !isUnfinished(last)) return undefined;
    if (Math.abs(nowMs() - last.beganMs) < spacingMs) return undefined;
    const round = last.round + 1;
    await this.#changeUnchanged(waiting, (tombstone) => ({ ...tombstone, round }));
    const needsKey =
      storage.scrubber?.leavesLaterBlobs && supports(clusterVersion(), "historyExcerpts");
    const key = needsKey ? await storeRoundKey(storage, last.key) : last.key;
    return { ...last, key, dataId, round, beganMs: nowMs(), stage: { kind: "flush" } };
  }

  /** Applies `change` to the tombstones in `seen`. Skips a tombstone if its actor or agent was deleted again since `seen` was read. */
  async #changeUnchanged(
    seen: readonly (readonly [string, Tombstone])[],
    change: (tombstone: Tombstone) => Tombstone | undefined,
  ): Promise<void> {
    const times = new Map(seen.map(([id, { atMs }]) => [id, atMs]));
    await this.#ports.tombstones.change([...times.keys()], (tombstone, id) =>
      tombstone !== undefined && tombstone.atMs === times.get(id) ? change(tombstone) : tombstone,
    );
  }

  /** Requests a new checkpoint from each partition. Returns their frame numbers, or undefined until all are written. */
  async #renew(
    { round, stage }: ErasureProgress,
    replacesPacks: boolean,
  ): Promise<number[] | undefined> {
    const { partitions } = this.#ports;
    const name = `${round} ${stage.kind}`;
    const answers = await Promise.all(
      partitions.ids.map((partition) =>
        partitions.query({ kind: "renew", partition, name, replacesPacks }),
      ),
    );
    return answers.every((each) => typeof each === "number") ? answers : undefined;
  }

  async #hasExpired({ frames, starts }: Extract<Stage, { kind: "expire" }>): Promise<boolean> {
    const { storage, partitions } = this.#ports;
    for (const id of partitions.ids) {
      const { value: kept } = await historyRecord(id).read(storage);
      if ((kept?.starts[0]?.stateFrameNo ?? Infinity) < starts[id]!) return false;
      const isOld = (each: Excerpt): boolean => each.isEncrypted ?? each.stateFrameNo < starts[id]!;
      if (kept?.excerpts?.some(isOld)) return false;
      if ((await storage.scrubber?.isTrimmed(id, frames[id]!)) === false) return false;
    }
    return true;
  }

  /** Drops the tombstones whose data is gone from both the storage and the archive. */
  async #dropTombstones(
    { tombstones }: Deletions,
    progress: ErasureProgress,
    save: (next: ErasureProgress) => Promise<boolean>,
  ): Promise<void> {
    const doneRound = progress.round - (progress.stage.kind === "done" ? 0 : 1);
    const erased = [...tombstones].filter(
      ([, { round = Infinity, isUnsure }]) => round <= doneRound && !isUnsure,
    );
    if (erased.length === 0) return;
    const { partitions } = this.#ports;
    // If the archive is unreachable, assumes that it still has checkpoints from before the deletions. That keeps the tombstones without failing the step.
    const oldest = await oldestArchived(this.#ports, partitions.ids).catch(() => [0]);
    // Keeps a tombstone while the archive has a checkpoint from before the deletion, because a history query could rebuild the actor from it. Such queries read
    // only the actor's own partition, so only that partition is checked, although others may have the actor's messages.
    const spent = erased.filter(
      ([, { positions, pending }]) =>
        pending === undefined &&
        Object.entries(positions).every(([id, at]) => sequenceOf(at) <= (oldest[Number(id)] ?? 0)),
    );
    if (spent.length === 0) return;
    let { round, atMs } = progress.dropped;
    for (const [, tombstone] of spent)
      [round, atMs] = [Math.max(round, tombstone.round!), Math.max(atMs, tombstone.atMs)];
    if (!(await save({ ...progress, dropped: { round, atMs } }))) return;
    await this.#changeUnchanged(spent, (tombstone) =>
      tombstone.pending === undefined && !tombstone.isUnsure ? undefined : tombstone,
    );
  }
}
