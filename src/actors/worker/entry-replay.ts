/** Replays the log entries that an actor's turn index lists, one after the other. */
import { invariant } from "../../base/assert.ts";
import {
  isDeadLetter,
  readTurnEntry,
  readUpgradeEntry,
  REPLAYED_ENTRY_BYTES,
} from "../../storage/frame-entries.ts";
import type { FrameRange } from "../../storage/index.ts";
import { Assembly, isPart, isStub } from "../message/content-parts.ts";
import { replayReplacement } from "../partition/replacement/replacement.ts";
import type { Actor } from "../partition/state/actor.ts";
import { type IndexedTurn, rangeAt, type TurnIndex } from "../partition/state/turn-index.ts";
import type { ReplayResult, TurnExecutor } from "../partition/turns/turn-batch.ts";

const OK: ReplayResult = { kind: "ok" };
/** Maximum number of turns of one actor that are read at once, and the approximate maximum of their total size. */
const CHUNK_TURNS = 2048;
const CHUNK_BYTES = 4 * 1024 * 1024;

export class EntryReplay {
  readonly #executor: TurnExecutor;
  readonly #actor: Actor;
  readonly #idPrefix: Buffer;
  /** The parts of an upgrade's exported state that were read so far. A large state spans several log entries. */
  #stateParts: Buffer[] = [];
  /** The parts so far of the next turn's large message. */
  #assembly: Assembly | undefined;

  /** The caller must call the executor's `startReplay` before it passes the first entry to `run`. */
  constructor(executor: TurnExecutor, actor: Actor, idPrefix: Buffer) {
    this.#executor = executor;
    this.#actor = actor;
    this.#idPrefix = idPrefix;
  }

  /** Replays the log entry at `position`. `entry` and `content` are the bytes of the two ranges that `nextChunk` returns for this entry. */
  run(position: number, entry: Buffer, content: Buffer): ReplayResult {
    const actor = this.#actor;
    const executor = this.#executor;
    if (actor.flags !== undefined) actor.flags.replayedPosition = position;
    if (isDeadLetter(entry)) {
      executor.replayCancel(actor, content);
      return OK;
    }
    const upgrade = readUpgradeEntry(entry);
    if (upgrade === undefined) {
      if (isPart(content, 0)) {
        (this.#assembly ??= Assembly.for(content, 0)).add(content, 0);
        return OK;
      }
      const message = isStub(content, 0) ? this.#assembly?.finish(content, 0) : content;
      invariant(message !== undefined, "the index has all parts of a turn's message");
      this.#assembly = undefined;
      const { revision, nowMs, seed, sendNoBase, digest, open, consumedSeq, rootSeq } =
        readTurnEntry(entry);
      const seq = consumedSeq;
      const turn = { revision, nowMs, seed, sendNoBase, digest, open, seq, rootSeq, message };
      return executor.replay(actor, turn);
    }
    if (upgrade.offset === 0) this.#stateParts = [];
    // Copies the part, because its frame may be dropped before the next part is read.
    this.#stateParts.push(Buffer.from(content));
    if (upgrade.bytesLeft > 0) return OK;
    const logged = { ...upgrade, state: Buffer.concat(this.#stateParts.splice(0)) };
    return upgrade.isReplacement === true
      ? replayReplacement(executor, actor, this.#idPrefix, logged)
      : executor.replayImport(actor, logged);
  }
}

/** Returns the id of the revision whose code the entry runs. */
export function revisionOfEntry(entry: Buffer): number | undefined {
  if (isDeadLetter(entry)) return undefined;
  return (readUpgradeEntry(entry) ?? readTurnEntry(entry)).revision;
}

/**
 * Returns the log ranges for the next turns to replay, from index `from` of `numbers` on. Each turn has two ranges: its entry, and its message (for
 * an upgrade, a part of the exported state). All turns of a chunk have the same `groupOf` value. `to` is the index after the chunk.
 */
export function nextChunk(
  turns: TurnIndex,
  numbers: ArrayLike<number>,
  from: number,
  groupOf: (turn: IndexedTurn) => number = () => 0,
): { ranges: FrameRange[]; to: number } {
  const ranges: FrameRange[] = [];
  const most = Math.min(numbers.length, from + CHUNK_TURNS);
  let group: number | undefined;
  let to = from;
  for (let bytes = 0; to < most && bytes < CHUNK_BYTES; to++) {
    const indexed = turns.turn(numbers[to]!);
    const own = groupOf(indexed);
    if (own !== (group ??= own)) break;
    const { turn, message, messageBytes } = indexed;
    ranges.push(rangeAt(turn, REPLAYED_ENTRY_BYTES), rangeAt(message, messageBytes));
    bytes += messageBytes;
  }
  return { ranges, to };
}
