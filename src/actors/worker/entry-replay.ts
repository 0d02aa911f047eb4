/** Runs the log entries in an actor's turn index again, one after the other. */
import {
  isDeadLetter,
  readTurnEntry,
  readUpgradeEntry,
  REPLAYED_ENTRY_BYTES,
} from "../../storage/frame-entries.ts";
import type { FrameRange } from "../../storage/index.ts";
import { replayReplacement } from "../partition/replacement/replacement.ts";
import type { Actor } from "../partition/state/actor.ts";
import { type IndexedTurn, offsetOf, sequenceOf } from "../partition/state/turn-index.ts";
import type { ReplayResult, TurnExecutor } from "../partition/turns/turn-batch.ts";

const OK: ReplayResult = { kind: "ok" };

export class EntryReplay {
  readonly #executor: TurnExecutor;
  readonly #actor: Actor;
  readonly #idPrefix: Buffer;
  /** Parts of an exported state that were read, until the last one follows. */
  #stateParts: Buffer[] = [];

  /** The caller calls `startReplay` of the executor before the first entry. */
  constructor(executor: TurnExecutor, actor: Actor, idPrefix: Buffer) {
    this.#executor = executor;
    this.#actor = actor;
    this.#idPrefix = idPrefix;
  }

  /** `entry` and `content` are the bytes of the two ranges of `rangesOfTurn`. `position` is that of the entry. */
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
      const { revision, nowMs, seed, sendNoBase, digest, open, consumedSeq, rootSeq } =
        readTurnEntry(entry);
      const [seq, message] = [consumedSeq, content];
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

/** Returns where the log has the entry of a turn, and its message or its part of an exported state. */
export function rangesOfTurn({ turn, message, messageBytes }: IndexedTurn): FrameRange[] {
  return [rangeAt(turn, REPLAYED_ENTRY_BYTES), rangeAt(message, messageBytes)];
}

function rangeAt(position: number, length: number): FrameRange {
  return { sequence: sequenceOf(position), offset: offsetOf(position), length };
}
