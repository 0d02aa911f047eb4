/**
 * Builds a trace from the log: which messages were sent, when they were handled, and what their handlers did.
 * Its job calls `add` with the frames of all partitions, in the order in which they were sealed.
 *
 * Owns the messages of the trace, and the keys of all messages that their handlers have caused.
 * 1. A message belongs to the trace if it matches `root`, or if the handler of another message in the trace caused it.
 *    A handler causes a message by sending it, by setting a timer that fires, or by an ask that gets no reply in time.
 * 2. Frames that were sealed in the same millisecond may come in the wrong order. A message can then come before the
 *    handler that caused it, and the trace misses this message. In this case `needsSecondPass` is true, and a second
 *    trace over the same log finds the message.
 */
import {
  ACCEPTED_DISCARDED,
  SOURCE_CLIENT,
  SOURCE_MASK,
  SOURCE_SYSTEM,
  SOURCE_TIMER,
} from "../../storage/frame-codec.ts";
import type { FailureFields, FrameHeader, TurnFields } from "../../storage/frame-codec.ts";
import { IGNORED_ENTRIES, visitEntries } from "../../storage/frame-entries.ts";
import type { EntryVisitor } from "../../storage/frame-entries.ts";
import type {
  AddressScope,
  TracedEffect,
  TraceEvent,
  TraceFailure,
  TraceRoot,
} from "../../actors/contract/index.ts";
import type { Deletions, ScannedFrame } from "../../actors/log/index.ts";
import {
  arrivesHere,
  AT_CORRELATION,
  contentBytesOf,
  decodeMessage,
  effectOffsets,
  envelopeFlags,
  envelopeParts,
  findExtension,
  findHeader,
  FLAG_REPLY,
  isCancellationNotice,
  NOTICE_CORRELATION,
  idOf,
  isPart,
  isStub,
  type Message,
  plainAddress,
  sentMessageAt,
  sentMessages,
  TAG_CONVERSATION_ID,
} from "../../actors/message/index.ts";
import { tracedEffect } from "../views/logged-effects.ts";
import { logPosition } from "../../actors/partition/index.ts";

const TRACE_ID_LENGTH = 32;
const EVENTS_MAX = 1000;
/** Total size of the message contents that a trace shows in full. Further ones are truncated, so that a trace fits gRPC's default limit of 4 MiB. */
const WHOLE_BYTES_MAX = 2 * 1024 * 1024;
const CUT_CONTENT_BYTES = 1024;
/** Once a trace has this many messages, it ignores further matches of `root` that the caller is not allowed to see. */
const HIDDEN_MESSAGES_MAX = 100_000;

export interface TraceOptions {
  readonly root: TraceRoot;
  readonly scopes: readonly AddressScope[];
  readonly partitions: number;
  readonly deletions: Deletions;
}

interface TracedMessage {
  readonly id: string;
  readonly receiver: string;
}

export class MessageTrace {
  readonly events: TraceEvent[] = [];
  private readonly options: TraceOptions;
  private readonly rootBytes: Buffer;
  /** For each partition, the messages of the trace, keyed by their position in the log. */
  private readonly messages: Map<number, TracedMessage>[];
  /**
   * Messages that handlers in the trace have caused. The key is the result of `idOf` or `ownKey` for the new
   * message. The value is the id of the message that was handled.
   */
  private readonly causes: Map<string, string>;
  /** Keys of the trace's messages that were found in the log. A key is the result of `idOf` or `ownKey`. */
  private readonly arrived = new Set<string>();
  /** The `identityOf` of each message in the trace. An id alone is not enough, because clients may give the same id to unrelated messages. */
  private readonly identities = new Set<string>();
  /** Message ids of asks, by `ownKey`. An HTTP response or a missed deadline carries only the number of its ask. */
  private readonly asks = new Map<string, string | undefined>();
  private header: FrameHeader | undefined;
  private wholeBytes = 0;

  constructor(options: TraceOptions, firstPass?: MessageTrace) {
    const { root, partitions } = options;
    this.options = options;
    this.rootBytes = Buffer.from(root.id, "utf8");
    this.messages = Array.from({ length: partitions }, () => new Map<number, TracedMessage>());
    this.causes = new Map(firstPass?.causes);
  }

  get isFull(): boolean {
    return this.events.length >= EVENTS_MAX;
  }

  get needsSecondPass(): boolean {
    for (const key of this.causes.keys()) if (!this.arrived.has(key)) return true;
    return false;
  }

  add({ header, frame }: ScannedFrame): void {
    this.header = header;
    visitEntries(frame, header, this.visitor);
  }

  private readonly visitor: EntryVisitor = {
    ...IGNORED_ENTRIES,
    accepted: (flags, _source, _incarnation, _n, frame, offset) => {
      if ((flags & ACCEPTED_DISCARDED) !== 0) return;
      const source = flags & SOURCE_MASK;
      const isOwn = source === SOURCE_TIMER || source === SOURCE_SYSTEM;
      // A client's reply answers a `ctx.event` wait. Like a timer, it is matched by the number of that wait, not by a message id.
      const settlesEvent =
        source === SOURCE_CLIENT && (envelopeFlags(frame, offset) & FLAG_REPLY) !== 0;
      const key = isOwn || settlesEvent ? ownKey(frame, offset) : idOf(frame, offset);
      const isNotice = isCancellationNotice(frame, offset);
      // The id of a notice is the number of its handler.
      this.arrive(frame, offset, isNotice ? `${key} ${idOf(frame, offset)}` : key);
    },
    turn: (turn, frame, from, to) => {
      this.turn(turn, frame, from, to);
    },
    systemSend: (_sendNo, frame, offset) => {
      if (isPart(frame, offset)) return;
      const { inReplyTo = "", id, sender, receiver } = decodeMessage(frame, offset);
      const answered = identityOf({ id: inReplyTo, sender: receiver, receiver: sender });
      if (this.identities.has(answered)) this.causes.set(id, inReplyTo);
      this.arriveIfHere(frame, offset);
    },
    moved: (_seq, frame, offset) => {
      if (!this.arrived.has(idOf(frame, offset))) return;
      const message = decodeMessage(frame, offset);
      if (this.identities.has(identityOf(message))) this.remember(frame, offset, message.id);
    },
    turnFailed: (failed) => {
      const base = this.eventBaseAt(failed.messagePosition);
      if (base === undefined) return;
      const failure = failureOf(failed);
      this.record({ kind: "failed", ...base, failure, retryAtMs: failed.atMs });
    },
    deadLetter: (letter) => {
      const base = this.eventBaseAt(letter.messagePosition);
      if (base === undefined) return;
      this.record({ kind: "dead-lettered", ...base, failure: failureOf(letter) });
    },
  };

  private turn(turn: TurnFields, frame: Buffer, from: number, to: number): void {
    const base = this.eventBaseAt(turn.messagePosition);
    if (base !== undefined) this.handled(base, turn, frame, from, to);
    for (const message of sentMessages(frame, from, to)) this.arriveIfHere(frame, message);
  }

  private record(event: TraceEvent): void {
    if (this.shows(event.receiver)) this.events.push(event);
  }

  private shows(party: string): boolean {
    const plain = plainAddress(party);
    return this.options.scopes.some(({ address, isPrefix }) =>
      isPrefix ? plain.startsWith(address) : plain === address,
    );
  }

  private handled(
    base: ReturnType<MessageTrace["eventBase"]>,
    { open, rootSeq, consumedSeq }: TurnFields,
    frame: Buffer,
    from: number,
    to: number,
  ): void {
    const { messageId: cause, receiver } = base;
    if (open && rootSeq === 0)
      this.causes.set(`${receiver} ${NOTICE_CORRELATION} ${consumedSeq}`, cause);
    const effects: TracedEffect[] = [];
    for (const at of effectOffsets(frame, from, to)) {
      const effect = tracedEffect(frame, at);
      if (effect === undefined) continue;
      effects.push(effect);
      if (effect.messageId !== undefined) this.causes.set(effect.messageId, cause);
      if (effect.kind === "timer-set") this.causes.set(`${receiver} ${effect.name}`, cause);
      if (effect.kind === "ask") {
        const number = frame.readBigUInt64LE(sentMessageAt(frame, at)! + AT_CORRELATION);
        this.causes.set(`${receiver} ${number}`, cause);
        this.asks.set(`${receiver} ${number}`, effect.messageId);
      }
    }
    this.record({
      kind: "handled",
      ...base,
      effects,
      open,
      position: logPosition(base.frame, to),
    });
  }

  private arriveIfHere(frame: Buffer, offset: number): void {
    if (arrivesHere(frame, offset, this.header!.partition, this.options.partitions)) {
      this.arrive(frame, offset, idOf(frame, offset));
    }
  }

  private arrive(frame: Buffer, offset: number, key: string): void {
    if (isPart(frame, offset)) return;
    const causeId = this.causes.get(key);
    if (causeId === undefined && !this.isRoot(frame, offset, key)) return;
    const decoded = decodeMessage(frame, offset);
    const isShown = this.shows(decoded.receiver) || this.shows(decoded.sender);
    if (!isShown && causeId === undefined && this.arrived.size >= HIDDEN_MESSAGES_MAX) return;
    this.arrived.add(key);
    const position = logPosition(this.header!.frameNo, offset);
    if (this.options.deletions.hides(decoded, this.header!, position)) return;
    const { id } = decoded;
    this.identities.add(identityOf(decoded));
    this.remember(frame, offset, id);
    if (!isShown) return;
    const contentBytes = contentBytesOf(frame, offset);
    const isWhole = !isStub(frame, offset) && this.wholeBytes + contentBytes <= WHOLE_BYTES_MAX;
    if (isWhole) this.wholeBytes += contentBytes;
    // Copies the bytes, because posting a view to another thread would clone the whole frame behind it.
    const content = new Uint8Array(
      decoded.content.subarray(0, isWhole ? contentBytes : CUT_CONTENT_BYTES),
    );
    const inReplyTo = this.asks.get(key);
    const message: Message = { ...(inReplyTo !== undefined && { inReplyTo }), ...decoded, content };
    const base = this.eventBase({ id, receiver: message.receiver });
    this.events.push({ kind: "arrived", ...base, message, contentBytes, causeId });
  }

  private isRoot(frame: Buffer, offset: number, key: string): boolean {
    const { kind, id } = this.options.root;
    if (kind === "message") return key === id;
    if (kind === "any" && (key === id || this.isOfTrace(frame, offset))) return true;
    const { extensions, content } = envelopeParts(frame, offset);
    const conversation = findExtension(frame, extensions, content, TAG_CONVERSATION_ID);
    return conversation?.equals(this.rootBytes) ?? false;
  }

  private isOfTrace(frame: Buffer, offset: number): boolean {
    const { id } = this.options.root;
    return (
      id.length === TRACE_ID_LENGTH &&
      findHeader(frame, offset, "traceparent")?.split("-")[1] === id
    );
  }

  private remember(frame: Buffer, offset: number, id: string): void {
    const { partition, frameNo } = this.header!;
    const parts = envelopeParts(frame, offset);
    const receiver = frame.toString("utf8", parts.receiver, parts.extensions);
    this.messages[partition]!.set(logPosition(frameNo, offset), { id, receiver });
  }

  /**
   * Returns the common fields of a trace event for the message at this log position. Returns undefined if the message
   * does not belong to the trace.
   */
  private eventBaseAt(position: number): ReturnType<MessageTrace["eventBase"]> | undefined {
    const message = this.messages[this.header!.partition]!.get(position);
    return message === undefined ? undefined : this.eventBase(message);
  }

  private eventBase({ id, receiver }: TracedMessage) {
    const { partition, frameNo, timeMs } = this.header!;
    return { atMs: timeMs, partition, frame: frameNo, messageId: id, receiver };
  }
}

function identityOf({ id, sender, receiver }: Pick<Message, "id" | "sender" | "receiver">): string {
  return [id, sender, receiver].join("\0");
}

/**
 * Returns the key of a message that fires a timer or settles an ask of its receiver. The key uses the number of the
 * timer or ask, because the receiver does not know the message's id.
 */
function ownKey(frame: Buffer, offset: number): string {
  const { receiver, extensions } = envelopeParts(frame, offset);
  const number = frame.readBigUInt64LE(offset + AT_CORRELATION);
  return `${frame.toString("utf8", receiver, extensions)} ${number}`;
}

function failureOf({ code, reason, attempts }: FailureFields): TraceFailure {
  return { code, reason, attempts };
}
