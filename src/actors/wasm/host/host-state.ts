/**
 * Host calls that read and change the actor's key-value state. A turn reads its own changes at once. The changes become
 * permanent when the turn's frame is written.
 */
import { copyOf } from "../../../base/bytes.ts";
import {
  EFFECT_KEYED_HEADER_BYTES,
  EFFECT_STATE_DELETE,
  EFFECT_STATE_PUT,
} from "../../message/effects.ts";
import { exceed, HOST_FUEL } from "./turn-context.ts";
import type { TurnContext } from "./turn-context.ts";

export class HostState {
  private readonly turn: TurnContext;

  constructor(turn: TurnContext) {
    this.turn = turn;
  }

  private stateValue(key: string): Buffer | undefined {
    const { turn } = this;
    if (turn.replayState !== undefined) return turn.replayState.get(key);
    const draft = turn.actor.stateDraft?.get(key);
    if (draft !== undefined) return draft ?? undefined;
    return turn.actor.state.get(key);
  }

  get(key: number, keyLen: number): Buffer | undefined {
    this.turn.requireMessage("state_get");
    return this.stateValue(this.turn.key(key, keyLen, "state_get"));
  }

  stateGet(key: number, keyLen: number, buf: number, bufLen: number): number {
    return this.turn.give(this.get(key, keyLen), buf, bufLen, "state_get");
  }

  statePut(key: number, keyLen: number, value: number, valueLen: number): void {
    const { turn } = this;
    turn.requireMessage("state_put");
    const name = turn.key(key, keyLen, "state_put");
    const start = turn.range(value, valueLen, "state_put");
    const length = valueLen >>> 0;
    this.countDraft(name, name.length + length);
    const valueAt = EFFECT_KEYED_HEADER_BYTES + name.length;
    const at = turn.reserve(EFFECT_STATE_PUT, name.length, length, valueAt + length);
    const out = turn.ring.bytes;
    out.write(name, at + EFFECT_KEYED_HEADER_BYTES, "latin1");
    turn.memory.bytes.copy(out, at + valueAt, start, start + length);
    // `stateDraft` needs no copy of the value: the ring buffer keeps these bytes until the batch's effects are applied and `stateDraft` is dropped.
    const stored = out.subarray(at + valueAt, at + valueAt + length);
    this.draftState(name, turn.replayState === undefined ? stored : copyOf(stored, 0, length));
  }

  stateDelete(key: number, keyLen: number): void {
    const { turn } = this;
    turn.requireMessage("state_delete");
    const name = turn.key(key, keyLen, "state_delete");
    this.countDraft(name, 0);
    const bytes = EFFECT_KEYED_HEADER_BYTES + name.length;
    const at = turn.reserve(EFFECT_STATE_DELETE, name.length, 0, bytes);
    this.draftState(name, null);
    turn.ring.bytes.write(name, at + EFFECT_KEYED_HEADER_BYTES, "latin1");
  }

  /** Updates the state's pending size for an entry that will have `bytes` bytes (0 if deleted). Traps if the state would grow above its limit. */
  private countDraft(key: string, bytes: number): void {
    const { actor, replayState, revision } = this.turn;
    if (replayState !== undefined) return;
    const before = this.stateValue(key);
    const bytesBefore = before === undefined ? 0 : key.length + before.length;
    const draftBytes = actor.stateDraftBytes + bytes - bytesBefore;
    const max = revision.manifest.limits.stateBytesMax;
    if (bytes > bytesBefore && actor.stateBytes + draftBytes > max) {
      exceed(
        "stateBytesMax",
        "STATE_TOO_LARGE",
        `the actor's state would pass ${String(max)} bytes`,
      );
    }
    actor.stateDraftBytes = draftBytes;
  }

  private draftState(key: string, value: Buffer | null): void {
    const { actor, replayState } = this.turn;
    if (replayState !== undefined) {
      if (value === null) replayState.delete(key);
      else replayState.set(key, value);
      return;
    }
    actor.stateDraft ??= new Map();
    actor.stateDraft.set(key, value);
  }

  /** Returns the keys with this prefix in byte order, as latin1. */
  keys(prefix: number, prefixLen: number): string[] {
    const { turn } = this;
    turn.requireMessage("state_list");
    const start = turn.range(prefix, prefixLen, "state_list");
    const text = turn.memory.bytes.toString("latin1", start, start + (prefixLen >>> 0));
    const keys = new Set<string>();
    turn.charge((turn.actor.state.size + (turn.actor.stateDraft?.size ?? 0)) * HOST_FUEL.keySeen);
    for (const key of (turn.replayState ?? turn.actor.state).keys())
      if (key.startsWith(text)) keys.add(key);
    for (const [key, value] of turn.actor.stateDraft ?? []) {
      if (!key.startsWith(text)) continue;
      if (value === null) keys.delete(key);
      else keys.add(key);
    }
    turn.charge(keys.size * HOST_FUEL.keyListed);
    return [...keys].sort();
  }

  stateList(prefix: number, prefixLen: number, buf: number, bufLen: number): number {
    const parts = this.keys(prefix, prefixLen).map((key) => {
      const part = Buffer.allocUnsafe(2 + key.length);
      part.writeUInt16LE(key.length, 0);
      part.write(key, 2, "latin1");
      return part;
    });
    return this.turn.give(Buffer.concat(parts), buf, bufLen, "state_list");
  }
}
