/** The jobs that examine a stopped partition, and divide it among its heirs. They run here because they replay the turns that no snapshot has. */
import { hash } from "node:crypto";
import { CaxtonError, type Finding, hasCode } from "../../base/errors.ts";
import { groupPartitionFindings } from "../../actors/agent/index.ts";
import type { StreamPosition } from "../../actors/contract/index.ts";
import { readWhole } from "../../actors/log/index.ts";
import { plainAddress, shortenRequests } from "../../actors/message/index.ts";
import {
  type Actor,
  type BlobReading,
  durableCheckpoint,
  type DurableCheckpoint,
  type LogEnd,
  type PartitionLogEnd,
  type PartitionState,
  sentOf,
  rangeAt,
  splitState,
  writeCheckpoint,
} from "../../actors/partition/index.ts";
import { asBuffer } from "../../base/bytes.ts";
import { PartitionCursor } from "../rebuild/partition-cursor.ts";
import type { Past } from "../rebuild/past.ts";
import { Snapshots } from "../rebuild/snapshots.ts";
import type { HistoryStart } from "../rebuild/source.ts";
import { heirFrames, type HeirMail } from "./heir-frames.ts";

export interface SurveyRequest {
  readonly partition: number;
  /** The partition's newest checkpoint. */
  readonly start: HistoryStart;
  /** The new number of partitions. */
  readonly partitions: number;
}

export interface Survey extends LogEnd {
  readonly actors: number;
  readonly stream: StreamPosition;
  readonly obstacles: readonly Finding[];
}

export interface SplitJobRequest extends SurveyRequest {
  /** The end of the partition's log. */
  readonly log: PartitionLogEnd;
  /** For each partition, the number of the newest message that it has accepted from this one. */
  readonly accepted: readonly number[];
}

export type SplitItem =
  | { readonly kind: "blob"; readonly content: Uint8Array }
  | { readonly kind: "moved"; readonly actors: number }
  | { readonly kind: "obstacle"; readonly finding: Finding }
  | {
      readonly kind: "heir";
      readonly partition: number;
      readonly checkpoint: DurableCheckpoint;
      /** The frames that follow the old log's end. */
      readonly frames: readonly Uint8Array[];
      readonly messages: number;
    };

const RESET_HINT = "Reset the actor, which keeps its key-value state, or delete it.";

export async function* survey(past: Past, request: SurveyRequest): AsyncGenerator<Survey> {
  const { state } = await cursorAtEnd(past, request);
  const { incarnation, upTo, upToS, floor } = state.stream;
  const shares = [...state.agents.values()].filter(({ isEphemeral }) => !isEphemeral);
  const withoutSnapshots = dirtyActorsOf(state).filter(({ revision }) => revision.replayOnly);
  yield {
    partition: state.id,
    cursors: [...state.cursors],
    sent: sentOf(state),
    actors: shares.reduce((sum, { actorCount }) => sum + actorCount, 0),
    stream: { incarnation, upTo, upToS, floor },
    obstacles: [
      ...groupObstacles(state, request.partitions),
      ...receiptObstacles(state, past.ports.limits.clientIdBytesMax),
      ...withoutSnapshots.map(({ address }) =>
        obstacleOf(address, "has no snapshot, because its module is replay only"),
      ),
    ],
  };
}

function groupObstacles({ agents }: PartitionState, partitions: number): Finding[] {
  return [...agents.values()].flatMap(({ name, revision, newest }) =>
    [revision, newest].flatMap(({ manifest }) => {
      const findings = groupPartitionFindings(manifest, partitions);
      return findings.map((finding) => ({ ...finding, at: `${name}: ${finding.at}` }));
    }),
  );
}

/** A receipt does not name its actor, so each heir gets all. The default limit shrinks with more partitions. */
function receiptObstacles({ clients }: PartitionState, clientIdBytesMax: number): Finding[] {
  if (clients.webhooks.fitsReceipts(clientIdBytesMax)) return [];
  const message =
    "is too low for the receipts of webhooks, so repeated ones would be handled again";
  return [{ at: "limits.clientIdBytesMax", message, hint: "Set it to its present value." }];
}

/** Yields the heirs after all their blobs, unless it has yielded an obstacle. */
export async function* split(past: Past, request: SplitJobRequest): AsyncGenerator<SplitItem> {
  const cursor = await cursorAtEnd(past, request);
  const { state } = cursor;
  const snapshots = new Snapshots(past, cursor);
  const obstacles = await takeSnapshots(snapshots, state);
  await state.clients.loadReplies((stub) => readWhole(past.ports.source.log, state.id, stub));
  const items: SplitItem[] = [];
  const store = (content: Buffer): string => {
    items.push({ kind: "blob", content });
    return hash("sha256", content);
  };
  const { incarnation } = past.ports;
  // The inverted checksum keeps a recovery from an older checkpoint, which has all heirs' actors, from applying the heir's frames.
  const log = { ...request.log, lastCrc: ~request.log.lastCrc >>> 0 };
  const reading = splitState(state, {
    partitions: request.partitions,
    incarnation,
    log,
    revision: past.code.revision,
    store,
    moved: (actors) => items.push({ kind: "moved", actors }),
    unreadable: (address) => obstacles.push(obstacleOf(address, "has missing or damaged data")),
  });
  const heirs = obstacles.length > 0 ? [] : yield* drive(reading, snapshots, items);
  for (const finding of obstacles) yield { kind: "obstacle", finding };
  if (obstacles.length > 0) return;
  const mail: HeirMail = {
    parent: state,
    incarnation,
    log,
    envelopes: await inFlight(cursor, request),
  };
  for (const heir of heirs) {
    const { content, packs, revisions, logFloor } = writeCheckpoint(heir, log);
    const bytes = content.copy(Infinity)!;
    const timeMs = Math.max(state.time.wallMs, state.time.lastNowMs);
    const fields = { sha256: store(bytes), length: bytes.length, timeMs, logFloor };
    const stateFrameNo = log.lastFrameNo;
    const checkpoint = durableCheckpoint({ ...fields, stateFrameNo }, packs.keys(), revisions);
    yield* items.splice(0);
    yield { kind: "heir", partition: heir.id, checkpoint, ...heirFrames(mail, heir, checkpoint) };
  }
}

/** Runs a reading, and passes on the items that it adds, so that its blobs don't pile up. */
async function* drive<T>(
  reading: BlobReading<T>,
  { readPack }: Snapshots,
  items: SplitItem[],
): AsyncGenerator<SplitItem, T> {
  let step = reading.next();
  while (step.done !== true) {
    yield* items.splice(0);
    const bytes = await readPack(step.value.sha256, step.value.offset, step.value.length);
    step = reading.next(bytes && asBuffer(bytes));
  }
  return step.value;
}

async function cursorAtEnd(past: Past, request: SurveyRequest): Promise<PartitionCursor> {
  const ports = { ...past.ports, keepsClientIds: true };
  const cursor = new PartitionCursor(ports, request.partition, []);
  try {
    await cursor.begin(request.start);
    await cursor.advance({});
  } catch (cause) {
    if (!hasCode(cause, "HISTORY_UNAVAILABLE")) throw cause;
    const text = `Partition ${request.partition} can't be recovered. ${cause.message}`;
    throw new CaxtonError("STORAGE_CORRUPT", text, { cause });
  } finally {
    await cursor.close();
  }
  return cursor;
}

function dirtyActorsOf({ actors }: PartitionState): Actor[] {
  return [...actors.withSaved()].filter(({ agent, isDirty }) => isDirty && !agent.isEphemeral);
}

/** A turn can't be replayed in another partition, because the ids of its messages name the partition. */
async function takeSnapshots(snapshots: Snapshots, state: PartitionState): Promise<Finding[]> {
  // The log has only the start of a long HTTP request, and no replay can rebuild the rest later.
  const completeRequests = (effects: Buffer): void => {
    for (const [ask, request] of shortenRequests(effects, 0, effects.length)?.requests ?? [])
      state.completeRequest(ask, request);
  };
  const failures = await Array.fromAsync(snapshots.take(dirtyActorsOf(state), completeRequests));
  return failures.map(({ actor, error }) => obstacleOf(actor.address, `fails with ${error.code}`));
}

function obstacleOf(address: string, message: string): Finding {
  return { at: plainAddress(address), message, hint: RESET_HINT };
}

/** Reads the messages that the partition has sent and their receivers' partitions have not accepted, in order. */
async function inFlight(
  { state, frames }: PartitionCursor,
  { accepted }: SplitJobRequest,
): Promise<Buffer[]> {
  const entries = [...state.outboxes].flatMap(([destination, outbox]) =>
    outbox.from(accepted[destination]! + 1, Infinity),
  );
  return frames.read(entries.map(({ position, length }) => rangeAt(position, length)));
}
