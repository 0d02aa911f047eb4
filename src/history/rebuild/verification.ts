/**
 * Verifies stored history: each retained checkpoint and its packs must be readable, and the frames after it must
 * reproduce the partition owner's state. On request, also checks that replaying each turn gives the logged effects.
 */
import type { VerifyItem, VerifyRequest } from "../../base/backup-verification.ts";
import { supports } from "../../base/cluster-version.ts";
import { type ErrorCode, CaxtonError } from "../../base/errors.ts";
import { ENTRY_CHECKPOINT, ENTRY_CONTROL, ENTRY_UPGRADE } from "../../storage/frame-codec.ts";
import { IGNORED_ENTRIES, visitEntryAt } from "../../storage/frame-entries.ts";
import { type Actor, decodeControl, logPosition } from "../../actors/partition/index.ts";
import { PartitionCursor } from "./partition-cursor.ts";
import type { Past } from "./past.ts";
import { Snapshots } from "./snapshots.ts";
import type { HistoryStart } from "./source.ts";

/** Turns are replayed after this many bytes of frames, while the cursor still has those frames in memory. */
const ROUND_BYTES = 32 * 1024 * 1024;
/** Verification reports these errors as corruption, and then continues at the next checkpoint. */
const CORRUPTION_CODES = new Set<ErrorCode>([
  "ARCHIVE_DAMAGED",
  "STORAGE_CORRUPT",
  "HISTORY_UNAVAILABLE",
]);

export async function* verify(past: Past, request: VerifyRequest): AsyncGenerator<VerifyItem> {
  const checkedPacks = new Set<string>();
  for (let partition = 0; partition < past.ports.partitions; partition++) {
    const all = await past.ports.source.starts(partition);
    const starts = all.slice(
      Math.max(
        0,
        all.findLastIndex(({ timeMs }) => timeMs <= request.sinceMs),
      ),
    );
    for (const [i, start] of starts.entries()) {
      const check = new SpanCheck(past, partition, request.replay);
      try {
        await check.begin(start, checkedPacks);
        const next = starts[i + 1];
        yield* check.run(logPosition((next?.stateFrameNo ?? Infinity) + 1, 0));
        if (next !== undefined) await check.reachDigest();
      } catch (thrown) {
        if (!(thrown instanceof CaxtonError) || !CORRUPTION_CODES.has(thrown.code)) throw thrown;
        yield { kind: "fault", partition, code: thrown.code, reason: thrown.message };
      } finally {
        await check.cursor.close();
      }
    }
  }
}

class SpanCheck {
  readonly cursor: PartitionCursor;
  readonly #past: Past;
  readonly #replay: boolean;
  /** Taken after replays, so that no turn runs twice. */
  readonly #snapshots: Snapshots;
  readonly #diverged = new Set<Actor>();

  constructor(past: Past, partition: number, replay: boolean) {
    this.cursor = new PartitionCursor(past.ports, partition, []);
    this.cursor.onDivergence = (reason) => {
      throw new CaxtonError("STORAGE_CORRUPT", reason);
    };
    this.#past = past;
    this.#snapshots = new Snapshots(past, this.cursor);
    this.#replay = replay;
  }

  async begin(start: HistoryStart, checkedPacks: Set<string>): Promise<void> {
    await this.cursor.begin(start);
    const { state } = this.cursor;
    for (const { sha256 } of state.images.durable) {
      if (checkedPacks.has(sha256!)) continue;
      if ((await this.#past.ports.source.blobs.get(sha256!)) === undefined) {
        throw new CaxtonError("STORAGE_CORRUPT", `The blob ${sha256} with images is missing.`);
      }
      checkedPacks.add(sha256!);
    }
  }

  async *run(position: number): AsyncGenerator<VerifyItem> {
    const { cursor } = this;
    const { state, partition } = cursor;
    for (let isMore = true; isMore;) {
      const [turnsBefore, bytesMax] = [state.counters.turns, cursor.walkedBytes + ROUND_BYTES];
      let losing: Actor[];
      do {
        losing = [];
        isMore = false;
        const stopsBefore = (frame: Buffer, offset: number): boolean => {
          isMore = cursor.walkedBytes > bytesMax;
          if (!isMore && this.#replay) losing = this.#losingTurns(frame, offset);
          return isMore || losing.length > 0;
        };
        await cursor.advance({ position, stopsBefore });
        yield* this.#runTurns(losing);
      } while (losing.length > 0);
      if (this.#replay) yield* this.#runTurns([...state.actors].filter(this.#hasTurns));
      this.#forget();
      for (const id of state.revisions.ids) await this.#past.code.load(id);
      yield { kind: "checked", partition, turns: state.counters.turns - turnsBefore };
    }
  }

  /**
   * Reads on to the next checkpoint's entry, to check the state against the hash that is logged a few frames after a checkpoint is taken. The
   * next `SpanCheck` loads that checkpoint instead of computing it, so only this check can detect that the frames lead to a different state.
   */
  async reachDigest(): Promise<void> {
    if (!supports(this.cursor.state.clusterVersion, "stateDigests")) return;
    await this.cursor.advance({ stopsBefore: (frame, at) => frame[at] === ENTRY_CHECKPOINT });
  }

  /** Whether the actor has turns left to replay. `isDirty` alone stays true for an actor that can't be snapshotted. */
  readonly #hasTurns = (actor: Actor): boolean =>
    actor.isDirty && this.#ranUntil.get(actor) !== actor.turns.newest && !this.#diverged.has(actor);
  readonly #ranUntil = new WeakMap<Actor, number>();

  /** Returns the actors whose turns must be replayed first, because the entry at `offset` may discard them, as an upgrade, reset or deletion does. */
  #losingTurns(frame: Buffer, offset: number): Actor[] {
    if (frame[offset] !== ENTRY_CONTROL && frame[offset] !== ENTRY_UPGRADE) return [];
    const { state } = this.cursor;
    let actors: (Actor | undefined)[] = [];
    visitEntryAt(frame, offset, {
      ...IGNORED_ENTRIES,
      upgrade: (_, address) => (actors = [state.actorByAddress(address)]),
      control: (json) => {
        const control = decodeControl(json);
        if ("actor" in control) actors = [state.actorByAddress(control.actor)];
        else if (control.kind === "deploy" || control.kind === "remove") {
          actors = [...(state.agents.get(control.agent)?.actors ?? [])];
        }
      },
    });
    return actors.filter((actor) => actor !== undefined).filter(this.#hasTurns);
  }

  async *#runTurns(actors: readonly Actor[]): AsyncGenerator<VerifyItem> {
    for (const actor of actors) this.#ranUntil.set(actor, actor.turns.newest);
    for await (const { actor, error } of this.#snapshots.take(actors)) {
      this.#diverged.add(actor);
      const { partition } = this.cursor;
      yield { kind: "fault", partition, code: error.code, reason: error.message };
    }
  }

  /** Frees the packs and the positions of turns that no replay needs any more. */
  #forget(): void {
    const { actors } = this.cursor.state;
    const used = new Set<string | undefined>();
    let oldestTurn = Infinity;
    for (const { image, turns } of this.#replay ? actors.withSaved() : []) {
      used.add(image?.ref.pack.sha256);
      oldestTurn = Math.min(oldestTurn, turns.numbers()[0] ?? Infinity);
    }
    this.#snapshots.keepOnly(used);
    if (this.#replay) actors.forgetTurns(oldestTurn);
  }
}
