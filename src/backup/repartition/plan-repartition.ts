/**
 * Prepares a larger number of partitions on storage that no node uses. It adds only blobs, which nothing references until the plan is carried out.
 */
import { hash } from "node:crypto";
import { asBuffer } from "../../base/bytes.ts";
import { sum } from "../../base/collections/long-lists.ts";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import { CaxtonError, type Finding, FINDINGS_MAX } from "../../base/errors.ts";
import { systemScheduler } from "../../base/scheduler.ts";
import { type FrameHeader, readFrameHeader } from "../../storage/frame-codec.ts";
import { LOSS_ACCEPTED_RECORD, type NodeIdentity, type Stores } from "../../storage/index.ts";
import type { StreamPosition } from "../../actors/contract/index.ts";
import {
  checkpointAsOf,
  ENCRYPTED_MAGIC,
  frameAt,
  missingNumbers,
  TombstoneStore,
} from "../../actors/log/index.ts";
import {
  EXCERPT_MAGIC,
  Inspector,
  storedSource,
  type Survey,
  type SurveyRequest,
} from "../../history/index.ts";
import { CHECKPOINT_MAGIC, PACK_MAGIC, PART_MAGIC } from "../../actors/partition/index.ts";
import { undefinedIfDamaged } from "../restore/partition-ends.ts";
import {
  FRAMES_MAGIC,
  MAGIC_BYTES,
  type HeirPlan,
  type RepartitionPlan,
  storedFrames,
} from "./finish-repartition.ts";
import { type PlannedHeir, recordPlans, recordsAfterSplit } from "./plan-records.ts";

export interface RepartitionRequest {
  readonly identity: NodeIdentity;
  /** The new number of partitions. */
  readonly partitions: number;
  /** The limits with the new number. */
  readonly limits: NodeLimits;
  /** The consumer of events. Undefined if the server publishes none. */
  readonly eventConsumer: string | undefined;
  /** Reads and checks everything, and stores nothing. */
  readonly isDryRun: boolean;
  /** Whether sends of NATS clients wait for a partition at this position. */
  hasWaitingSends(partition: number, position: StreamPosition): Promise<boolean>;
  /** Frames after this time are not in the archive, and would never get there. */
  archivedUntilMs(): Promise<number>;
  progress(done: number, of: number): void;
}

export interface PlannedRepartition {
  readonly plan: RepartitionPlan;
  /** The last frame of each old partition. */
  readonly ends: readonly number[];
  readonly actors: number;
  readonly messagesInFlight: number;
  readonly blobBytes: number;
}

const START_HINT = "Start the server with its present partitions.count, and stop it again.";

const FULL_SHARE_MAX = 0.8;
const NOT_ARCHIVED: Finding = {
  at: "backup.url",
  message: "the archive lacks the end of the log, so those times could never be restored",
  hint: "Run the server until 'caxton backup status' is up to date, or leave out backup.url to accept that.",
};
const NO_SPACE: Finding = {
  at: "storage.sizeBytesMax",
  message: "leaves the logs too little space for their undelivered events",
  hint: "Raise it, or run the server until it has published them.",
};
/** The first bytes of checkpoints, packs, parts of indexes, excerpts, and the frames of an earlier attempt. Code has none of them. */
const PARTITION_MAGICS = new Set([
  CHECKPOINT_MAGIC,
  PACK_MAGIC,
  PART_MAGIC,
  EXCERPT_MAGIC,
  ENCRYPTED_MAGIC.readUInt32LE(0),
  FRAMES_MAGIC,
]);

/** Rejects with REPARTITION_REFUSED if something would not survive. */
export async function planRepartition(
  stores: Stores,
  request: RepartitionRequest,
): Promise<PlannedRepartition> {
  const { identity, limits } = request;
  const inspector = new Inspector({
    start: { ...identity, limits, keepsUp: true },
    source: storedSource(stores),
    bounds: () => Promise.resolve({ position: 0, timeMs: 0 }),
    scheduler: systemScheduler,
  });
  try {
    return await new Planner(stores, request, inspector).plan();
  } finally {
    await inspector.stop();
  }
}

interface Surveyed extends Survey {
  readonly request: SurveyRequest;
  /** Undefined if the partition was never opened. */
  readonly last: FrameHeader | undefined;
  readonly lastFrameNo: number;
}

class Planner {
  readonly #stores: Stores;
  readonly #request: RepartitionRequest;
  readonly #inspector: Inspector;
  readonly #heirs: (HeirPlan & PlannedHeir)[] = [];
  readonly #added = new Set<string>();
  readonly #totals = { actors: 0, messagesInFlight: 0, blobBytes: 0 };

  constructor(stores: Stores, request: RepartitionRequest, inspector: Inspector) {
    this.#stores = stores;
    this.#request = request;
    this.#inspector = inspector;
  }

  async plan(): Promise<PlannedRepartition> {
    const { identity, partitions, eventConsumer } = this.#request;
    const surveys: Surveyed[] = [];
    for (let partition = 0; partition < identity.partitions; partition++)
      surveys.push(await this.#survey(partition));
    const ends = surveys.map(({ lastFrameNo }) => lastFrameNo);
    const wish = { identity, partitions, eventConsumer, ends };
    const { wanted, floors } = await recordsAfterSplit(this.#stores, wish);
    const hasUndelivered = floors.some((floor, i) => floor <= ends[i]!);
    refuse([
      ...(hasUndelivered && !this.#fitsSmallerLogs() ? [NO_SPACE] : []),
      ...(await this.#obstacles(surveys)),
      ...surveys.flatMap((each) => each.obstacles),
    ]);
    const old = new Set(await this.#stores.blobs.list());
    const obstacles: Finding[] = [];
    for (const survey of surveys)
      for await (const each of this.#split(survey, surveys)) obstacles.push(each);
    if (obstacles.length > 0) await this.#deleteAdded(old);
    refuse(obstacles);
    const heirs = this.#heirs;
    const records = await recordPlans(this.#stores, wanted, heirs);
    const kept = new Set(
      heirs.flatMap(({ frames, checkpoint }) => [
        frames,
        ...checkpoint.blobs.map(([sha256]) => sha256),
      ]),
    );
    const garbage = await partitionBlobs(this.#stores, [...old.difference(kept)]);
    const planned = heirs.map(({ checkpoint: _, ...heir }) => heir);
    return { plan: { heirs: planned, records, floors, garbage }, ends, ...this.#totals };
  }

  /** Assumes the worst: that no frame can be trimmed, and that each log's space shrinks in proportion. */
  #fitsSmallerLogs(): boolean {
    const { identity, partitions } = this.#request;
    return (this.#stores.log.usage().fullShare * partitions) / identity.partitions < FULL_SHARE_MAX;
  }

  async #deleteAdded(old: ReadonlySet<string>): Promise<void> {
    const { blobs } = this.#stores;
    const position = await blobs.position();
    for (const sha256 of this.#added.difference(old)) await blobs.delete(sha256, position);
  }

  async #survey(partition: number): Promise<Surveyed> {
    const { log } = this.#stores;
    const lastFrameNo = await log.lastSequence(partition);
    const { stateFrameNo = 0, sha256 } = (await checkpointAsOf(log, partition, lastFrameNo)) ?? {};
    const start = { stateFrameNo, sha256, timeMs: 0 };
    const request = { partition, start, partitions: this.#request.partitions };
    const frame = await frameAt(log, partition, lastFrameNo);
    const last = frame && readFrameHeader(frame);
    return { ...(await this.#inspector.first("survey", request)), request, lastFrameNo, last };
  }

  /** Finds work that only a running server can finish. */
  async #obstacles(surveys: readonly Surveyed[]): Promise<Finding[]> {
    const found: Finding[] = [];
    const hasLostFrames = surveys.some((each) => {
      const { received, sent } = missingNumbers(each, surveys);
      return received.length + sent.length > 0;
    });
    if (hasLostFrames || (await this.#stores.records.get(LOSS_ACCEPTED_RECORD)))
      found.push({ at: "log", message: "has lost its newest frames", hint: START_HINT });
    const { tombstones } = await new TombstoneStore(this.#stores).read();
    if ([...tombstones].some(([, { pending }]) => pending !== undefined))
      found.push({ at: "erasure", message: "a deletion was interrupted", hint: START_HINT });
    const untilMs = await this.#request.archivedUntilMs().catch((error: unknown) => {
      if (!(error instanceof CaxtonError)) throw error;
      found.push({
        at: "backup.url",
        message: `the archive can't be read (${error.code}): ${error.message}`,
        hint: "Check that the archive is reachable and that the command has the server's settings and key, and try again. Or leave out backup.url to accept a gap in the archive.",
      });
      return Infinity;
    });
    if (surveys.some(({ last }) => last !== undefined && last.wallMs > untilMs))
      found.push(NOT_ARCHIVED);
    for (const { partition, stream } of surveys) {
      if (!(await this.#request.hasWaitingSends(partition, stream))) continue;
      found.push({
        at: "NATS",
        message: "sends of NATS clients wait for their receivers",
        hint: "Stop these clients. Then start the server with its present partitions.count, and stop it when it has accepted the sends.",
      });
      break;
    }
    return found;
  }

  /** Yields the obstacles that only show while the actors are read. */
  async *#split(survey: Surveyed, all: readonly Surveyed[]): AsyncGenerator<Finding> {
    const { partition, request, lastFrameNo, last } = survey;
    // The heirs of a partition that was never opened begin empty.
    if (last === undefined) return;
    const { epoch, payloadCrc } = last;
    const log = { lastFrameNo, lastCrc: payloadCrc, epoch };
    const accepted = all.map(({ cursors }) => new Map(cursors).get(partition) ?? 0);
    const totals = this.#totals;
    const actors = sum(all.map((each) => each.actors));
    for await (const item of this.#inspector.run("split", { ...request, log, accepted })) {
      if (item.kind === "obstacle") yield item.finding;
      else if (item.kind === "blob") await this.#store(item.content);
      else if (item.kind === "moved")
        this.#request.progress((totals.actors += item.actors), actors);
      else {
        totals.messagesInFlight += item.messages;
        const frames = await this.#store(storedFrames(item.frames.map((frame) => asBuffer(frame))));
        const { checkpoint } = item;
        this.#heirs.push({
          partition: item.partition,
          firstFrameNo: lastFrameNo + 1,
          lastFrameNo: lastFrameNo + item.frames.length,
          frames,
          sha256: checkpoint.sha256,
          checkpoint,
        });
      }
    }
  }

  async #store(content: Uint8Array): Promise<string> {
    this.#totals.blobBytes += content.length;
    if (this.#request.isDryRun) return hash("sha256", content);
    const sha256 = await this.#stores.blobs.put(content);
    this.#added.add(sha256);
    return sha256;
  }
}

async function partitionBlobs({ blobs }: Stores, hashes: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const sha256 of hashes) {
    const start = await blobs.readRange(sha256, 0, MAGIC_BYTES).catch(undefinedIfDamaged);
    if (start !== undefined && PARTITION_MAGICS.has(asBuffer(start).readUInt32LE(0)))
      found.push(sha256);
  }
  return found;
}

function refuse(obstacles: readonly Finding[]): void {
  // All partitions report the same supervision groups.
  const distinct = new Map(obstacles.map((each) => [`${each.at} ${each.message}`, each]));
  if (distinct.size === 0) return;
  const findings = [...distinct.values()].slice(0, FINDINGS_MAX);
  throw new CaxtonError("REPARTITION_REFUSED", undefined, { findings });
}
