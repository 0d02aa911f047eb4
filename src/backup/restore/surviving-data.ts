/**
 * Reads the data of a cluster's only surviving node. Its logs, blobs and records were replicated separately, so each
 * may be ahead of the others. The log determines which checkpoints a partition has had. A checkpoint or a revision is
 * usable only if all its blobs exist.
 */
import type { BackupEntry } from "../../base/backup-format.ts";
import { maxOf } from "../../base/collections/long-lists.ts";
import { type CaxtonError, hasCode } from "../../base/errors.ts";
import type { Stores } from "../../storage/index.ts";
import { AGENT_PREFIX, blobsOfRevision, DEPLOYING_PREFIX } from "../../actors/agent/index.ts";
import { checkpointAsOf, oldestFrame } from "../../actors/log/index.ts";
import type { PartitionState } from "../../actors/partition/index.ts";
import { type HistoryStart, PastCode, type PastSource, storedSource } from "../../history/index.ts";
import { cutEntries } from "./cut-entries.ts";
import { type Cut, type CutPartition, findCut } from "./find-cut.ts";
import type { RecordValues } from "./fit-records.ts";
import {
  type EndsRequest,
  isDamage,
  missing,
  readEnds,
  undefinedIfDamaged,
} from "./partition-ends.ts";
import { unlistedAgents } from "./unlisted-agents.ts";

export type StoresLayout = Pick<EndsRequest, "partitions" | "incarnation">;

export class SurvivingData {
  readonly source: PastSource;
  readonly #stores: Stores;
  readonly #request: EndsRequest;

  constructor(stores: Stores, layout: StoresLayout) {
    this.#stores = stores;
    const stored = storedSource(stores);
    this.source = {
      ...stored,
      starts: async (partition) => {
        const end = await stores.log.lastSequence(partition);
        const starts = await Array.fromAsync(this.#starts(partition, end));
        return starts.reverse();
      },
      revision: async (id) => {
        const revision = await stored.revision(id);
        const lacking = revision && (await this.#firstMissing(blobsOfRevision(revision)));
        return lacking === undefined ? revision : undefined;
      },
    };
    const { source } = this;
    const times = { fromMs: Infinity, untilMs: Infinity };
    this.#request = { ...layout, ...times, source, code: new PastCode(source) };
  }

  /** Recovers a partition at least up to frame `last`, from the newest usable checkpoint. If none is usable, throws the first error. */
  async recover(partition: number, last: number): Promise<[CutPartition, PartitionState]> {
    let damage: CaxtonError | undefined;
    for await (const start of this.#starts(partition, last)) {
      const [log, state] = await readEnds(this.#request, partition, start);
      const end = log.ends.at(-1);
      const isShort = end !== undefined && end.frameNo < last;
      // Fails without trying older checkpoints, whose replays would stop at the same frame. But each has its own index of sleeping actors.
      if (isShort && !hasCode(log.damage?.cause, "ACTOR_UNREADABLE"))
        throw log.damage ?? missing(`Frame ${end.frameNo + 1}`);
      const pack = end && (await this.#firstMissing(end.dependencies.packs));
      if (end !== undefined && !isShort && pack === undefined) return [{ ...log, end }, state];
      damage ??= log.damage ?? missing(`The image pack ${pack}`);
    }
    throw damage ?? missing("The frame that references its checkpoint");
  }

  /** Returns the latest log ends at which all partitions are consistent and can be recovered. */
  cut(unusable: ReadonlyMap<string, CaxtonError>): Promise<Cut> {
    return findCut({ ...this.#request, toMs: Infinity, nearMs: 0 }, unusable);
  }

  /**
   * Adds a record for each agent that the logs have but the records lack, if its deployment is still marked as in flight: the surviving
   * records are then older than the logs. Without that marker, the records are newer, and the agent was deleted.
   */
  async withLateAgents(
    values: RecordValues,
    partitions: readonly CutPartition[],
  ): Promise<RecordValues> {
    const marked = partitions
      .flatMap(({ end }) => [...end.dependencies.agents])
      .filter(([, { revision }]) => values.has(DEPLOYING_PREFIX + revision))
      .map(([name]) => AGENT_PREFIX + name);
    const unlisted = await unlistedAgents(this.source, { partitions }, [values]);
    return new Map([...values, ...[...unlisted].filter(([key]) => marked.includes(key))]);
  }

  /** Yields the checkpoints that the log references up to the frame `last`, newest first. */
  async *#starts(partition: number, last: number): AsyncGenerator<HistoryStart> {
    const { log } = this.#stores;
    for (let sequence = last; ;) {
      const checkpoint = await checkpointAsOf(log, partition, sequence).catch(undefinedIfDamaged);
      if (checkpoint === undefined) break;
      yield { stateFrameNo: checkpoint.stateFrameNo, sha256: checkpoint.sha256, timeMs: 0 };
      sequence = checkpoint.frameNo - 1;
    }
    const isUntrimmed = ((await oldestFrame(log, partition))?.sequence ?? 1) === 1;
    if (isUntrimmed) yield { stateFrameNo: 0, sha256: undefined, timeMs: 0 };
  }

  async #firstMissing(hashes: readonly string[]): Promise<string | undefined> {
    for (const sha256 of hashes) {
      if ((await this.#stores.blobs.readRange(sha256, 0, 0)) === undefined) return sha256;
    }
    return undefined;
  }
}

/** Reads the latest consistent state as backup entries. Calls `chosen` with the state's time, and calls it again if corruption forces another choice. */
export function survivingEntries(
  stores: Stores,
  layout: StoresLayout,
  chosen: (atMs: number) => void,
): AsyncGenerator<BackupEntry> {
  const data = new SurvivingData(stores, layout);
  return cutEntries({
    source: data.source,
    find: async (unusable) => {
      const cut = await data.cut(unusable);
      const newestMs = maxOf([0, ...cut.partitions.map(({ end }) => end.wallMs)]);
      chosen(Math.min(cut.reachedMs, newestMs));
      return cut;
    },
    listings: async ({ partitions }) => {
      const records = await stores.records.list("");
      const values = new Map(records.map(({ key, value }) => [key, value]));
      return [await data.withLateAgents(values, partitions)];
    },
  });
}

/** Returns the time of the state that `survivingEntries` yields. Undefined if it fails because of damage. */
export async function survivingTimeMs(
  stores: Stores,
  layout: StoresLayout,
): Promise<number | undefined> {
  let timeMs: number | undefined;
  const entries = survivingEntries(stores, layout, (atMs) => (timeMs = atMs));
  try {
    while ((await entries.next()).done !== true);
    return timeMs;
  } catch (error) {
    if (!isDamage(error)) throw error;
    return undefined;
  }
}
