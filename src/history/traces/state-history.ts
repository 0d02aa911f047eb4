/**
 * Collects the changes of one actor's key-value state from its partition's log. Its job calls `add` with each frame in
 * order.
 *
 * Owns the actor's messages that are not handled yet. A turn in the log references its message, not its actor. So a
 * turn is skipped if its message was trimmed from the log.
 */
import type { FrameHeader } from "../../storage/frame-codec.ts";
import { IGNORED_ENTRIES, visitEntries } from "../../storage/frame-entries.ts";
import type { EntryVisitor } from "../../storage/frame-entries.ts";
import type { StateChange } from "../../actors/contract/index.ts";
import type { ScannedFrame } from "../../actors/log/index.ts";
import {
  decodeMessage,
  EFFECT_AT_KIND,
  EFFECT_STATE_DELETE,
  EFFECT_STATE_PUT,
  effectOffsets,
  envelopeParts,
  isPart,
  keyedEffect,
  sentMessages,
} from "../../actors/message/index.ts";
import {
  decodeControl,
  logPosition,
  type Replacement,
  ReplacementParts,
} from "../../actors/partition/index.ts";

type Cause = Pick<StateChange, "messageId" | "sender" | "performative">;

/** A log entry that rolls an actor back to its restore point. It contains no state, so the changes are found by rebuilding the actor. */
export interface LoggedRestore {
  readonly position: number;
  readonly atMs: number;
  readonly frame: number;
}

/** The end of an actor, which is reported as the deletion of its keys. */
export interface LoggedEnd extends LoggedRestore {
  readonly sender: "expire" | "destroy";
  readonly keys: readonly string[];
  /** False if the actor may have had more keys than the scanned frames have set. */
  readonly hasAllKeys: boolean;
}

export type Logged = StateChange | LoggedRestore | LoggedEnd;

type Listener = (change: Logged) => void;

export class StateHistory {
  private readonly address: Buffer;
  private readonly prefix: string;
  private readonly from: number;
  private readonly onChange: Listener;
  /** Messages to the actor that are not handled yet, keyed by their position in the log. */
  private readonly messages = new Map<number, Cause>();
  /** The keys whose newest reported change has set a value. */
  private readonly keys = new Set<string>();
  private hasAllKeys = false;
  private readonly replacements = new ReplacementParts();
  private header: FrameHeader | undefined;

  /** `onChange` is called for each change to a key that starts with `prefix`, if the message that caused it is at or after position `from`. */
  constructor(address: string, prefix: string, from: number, onChange: Listener) {
    this.from = from;
    this.address = Buffer.from(address, "utf8");
    this.prefix = prefix;
    this.onChange = onChange;
  }

  add({ header, frame }: ScannedFrame): void {
    this.header = header;
    visitEntries(frame, header, this.visitor);
  }

  private readonly visitor: EntryVisitor = {
    ...IGNORED_ENTRIES,
    accepted: (_flags, _source, _incarnation, _n, frame, offset) => {
      this.addMessage(frame, offset);
    },
    systemSend: (_sendNo, frame, offset) => {
      this.addMessage(frame, offset);
    },
    moved: (_seq, frame, offset) => {
      this.addMessage(frame, offset);
    },
    control: (json, entry) => {
      const { frameNo: frame, timeMs: atMs } = this.header!;
      const [control, position] = [decodeControl(json), logPosition(frame, entry)];
      if (
        !("actor" in control) ||
        control.actor !== this.address.toString() ||
        position < this.from
      )
        return;
      if (control.kind === "restore") {
        this.onChange({ position, atMs, frame });
        this.hasAllKeys = false;
      } else if (control.kind === "expire" || control.kind === "destroy") {
        const { keys, hasAllKeys } = this;
        this.onChange({ position, atMs, frame, sender: control.kind, keys: [...keys], hasAllKeys });
        keys.clear();
        this.hasAllKeys = true;
      }
    },
    upgrade: (fields, address, frame, entry, from, to) => {
      if (fields.isReplacement !== true || address !== this.address.toString()) return;
      if (logPosition(this.header!.frameNo, entry) < this.from) return;
      const replacement = this.replacements.add(fields, frame.subarray(from, to));
      if (replacement !== undefined) this.readReplacement(replacement, fields.nowMs);
    },
    turn: (turn, frame, from, to) => {
      const cause = this.messages.get(turn.messagePosition);
      if (cause !== undefined) {
        this.messages.delete(turn.messagePosition);
        this.readChanges(cause, turn.nowMs, frame, from, to);
      }
      for (const message of sentMessages(frame, from, to)) this.addMessage(frame, message);
    },
  };

  private changed(change: StateChange): void {
    if (change.value === undefined) this.keys.delete(change.key);
    else this.keys.add(change.key);
    this.onChange(change);
  }

  private addMessage(frame: Buffer, offset: number): void {
    const { receiver, extensions } = envelopeParts(frame, offset);
    const { address } = this;
    if (extensions - receiver !== address.length || isPart(frame, offset)) return;
    if (address.compare(frame, receiver, extensions) !== 0) return;
    const { id: messageId, sender, performative } = decodeMessage(frame, offset);
    const position = logPosition(this.header!.frameNo, offset);
    if (position >= this.from) this.messages.set(position, { messageId, sender, performative });
  }

  private readReplacement({ origin, state, changedKeys }: Replacement, atMs: number): void {
    const cause = { messageId: "", sender: origin.kind, performative: "" };
    for (const storedKey of changedKeys) {
      const key = Buffer.from(storedKey, "latin1").toString();
      if (!key.startsWith(this.prefix)) continue;
      const value = state.get(storedKey);
      const frame = this.header!.frameNo;
      this.changed({ key, value: value && Uint8Array.from(value), atMs, frame, ...cause });
    }
  }

  private readChanges(cause: Cause, atMs: number, frame: Buffer, from: number, to: number): void {
    for (const at of effectOffsets(frame, from, to)) {
      const kind = frame[at + EFFECT_AT_KIND];
      if (kind !== EFFECT_STATE_PUT && kind !== EFFECT_STATE_DELETE) continue;
      const { key, value } = keyedEffect(frame, at);
      if (!key.startsWith(this.prefix)) continue;
      const newValue = kind === EFFECT_STATE_PUT ? Uint8Array.from(value) : undefined;
      this.changed({ key, value: newValue, atMs, frame: this.header!.frameNo, ...cause });
    }
  }
}
