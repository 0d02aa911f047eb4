/**
 * Host calls that send messages. The guest passes a draft: a message without the fields that the host adds, such as id and sender.
 * These calls convert the draft to a complete envelope in the ring buffer of effects.
 */
import { uint16At, uint32At } from "../../../base/bytes.ts";
import { ensureError } from "../../../base/errors.ts";
import { ADDRESS_BYTES_MAX, hashAddress, unescapeAddress } from "../../message/address.ts";
import { extendAskChain } from "../../message/ask-chain.ts";
import {
  EFFECT_ASK,
  EFFECT_ASK_AT_TIMEOUT,
  EFFECT_ASK_HEADER_BYTES,
  EFFECT_REPLY,
  EFFECT_SEND,
  EFFECT_SEND_HEADER_BYTES,
} from "../../message/effects.ts";
import {
  FLAG_CLIENT,
  FLAG_REPLY,
  FLAG_TIMER,
  FLAG_WANTS_REPLY,
  TAG_CHAIN,
  TAG_CONVERSATION_ID,
  TAG_IN_REPLY_TO,
  TAG_REPLY_WITH,
} from "../../message/envelope-codes.ts";
import {
  AT_CONTENT_BYTES,
  AT_CORRELATION,
  AT_EXTENSION_BYTES,
  AT_FLAGS,
  AT_ID_BYTES,
  AT_RECEIVER_BYTES,
  DRAFT_HEADER_BYTES,
  ENVELOPE_HEADER_BYTES,
  FIELDS_BYTES_MAX,
  envelopeParts,
  extension,
  extensionsAreValid,
  findExtension,
  isClientAsk,
} from "../../message/envelope.ts";
import { ACTOR_MESSAGE_ID_BYTES, writeMessageId } from "../../message/message-id.ts";
import { isHttpAddress } from "../../message/served-by-node.ts";
import { traceparentIn } from "../../partition/turns/message-trace.ts";
import { exceed, trap } from "./turn-context.ts";
import type { TurnContext } from "./turn-context.ts";
import { SOCKET_PREFIX } from "../../message/web-headers.ts";
import type { RootMessage } from "../../partition/state/actor.ts";

const SOCKET = /^socket:(\*|[\w-]+)$/;
/** Prefix of a receiver that is a client. Without a prefix, an agent's name whose namespace was forgotten would be mistaken for a client's name. */
const CLIENT_PREFIX = "client:";
const TOO_OLD =
  "this version of the agent can't send to clients and WebSockets, because an earlier release has deployed it: deploy a new version when the cluster has version 5";

/** Returns the envelope's receiver if the guest's address, `written`, names a WebSocket or a client. Such receivers read their messages from the log. */
function outsideReceiver(turn: TurnContext, written: Buffer): Buffer | undefined {
  const receiver = recognised(turn, written);
  if (receiver !== undefined && turn.revision.sendsOutside !== true)
    trap("INVALID_ADDRESS", TOO_OLD);
  return receiver;
}

function recognised(turn: TurnContext, written: Buffer): Buffer | undefined {
  const text = written.toString("latin1");
  if (text.startsWith(SOCKET_PREFIX)) return SOCKET.test(text) ? written : undefined;
  const roots = [turn.root, ...turn.openHandlers.values().map(({ root }) => root)];
  if (roots.some((root) => isFromClient(root, written))) return written;
  const name = text.startsWith(CLIENT_PREFIX) ? text.slice(CLIENT_PREFIX.length) : "";
  const isName = name !== "" && !name.includes("/") && !name.startsWith(SOCKET_PREFIX);
  return isName ? written.subarray(CLIENT_PREFIX.length) : undefined;
}

function isFromClient({ flags, envelope }: RootMessage, name: Buffer): boolean {
  const { sender, receiver } = envelopeParts(envelope, 0);
  return (flags & FLAG_CLIENT) !== 0 && envelope.subarray(sender, receiver).equals(name);
}

/** Space for the head of an HTTP request beyond `messageBytesMax`, so that its body can have the full size. */
const HTTP_HEAD_BYTES = 64 * 1024;

const NO_BYTES = Buffer.alloc(0);
/** Appended to an address that has no key. Messages from clients get the same default key. */
const DEFAULT_KEY = Buffer.from("/default");

export class HostMessages {
  private readonly turn: TurnContext;

  constructor(turn: TurnContext) {
    this.turn = turn;
  }

  send(bytes: Buffer, start: number, length: number): void {
    this.turn.requireMessage("send");
    this.sendDraft(EFFECT_SEND, EFFECT_SEND_HEADER_BYTES, bytes, start, length, NO_BYTES);
  }

  /**
   * Sends an ask and returns its number. `timeoutMs` has no upper limit. An ask with a timeout of 0 or less fails at
   * once.
   */
  ask(bytes: Buffer, start: number, length: number, timeoutMs: number): bigint {
    const { turn } = this;
    turn.requireMessage("ask");
    const { limits } = turn.revision.manifest;
    const { actor } = turn;
    if (
      turn.replayState === undefined &&
      actor.asks.size + actor.asksDraft++ >= limits.asksPendingMax
    ) {
      const text = `the actor waits for ${String(limits.asksPendingMax)} replies already`;
      exceed("asksPendingMax", "OVERLOADED", text);
    }
    const number = turn.sendNo;
    const at = this.sendDraft(
      EFFECT_ASK,
      EFFECT_ASK_HEADER_BYTES,
      bytes,
      start,
      length,
      this.chain(),
    );
    const { view } = turn.ring;
    view.setFloat64(at + EFFECT_ASK_AT_TIMEOUT, Math.max(0, timeoutMs), true);
    const envelope = at + EFFECT_ASK_HEADER_BYTES;
    view.setUint16(envelope + AT_FLAGS, FLAG_WANTS_REPLY, true);
    view.setBigUint64(envelope + AT_CORRELATION, BigInt(number), true);
    return BigInt(number);
  }

  /** Returns an envelope extension with all handlers that wait for this ask, directly or indirectly. */
  private chain(): Buffer {
    const { turn } = this;
    const { root, actor } = turn;
    const { chain, links } = extendAskChain(root.envelope, {
      rootSeq: root.seq,
      address: actor.address,
    });
    // Ignores the limit in a replay, because the node's limit may have changed since the turn ran.
    if (turn.replayState === undefined && links > turn.askChainMax) {
      exceed("askChainMax", "ASK_CHAIN_TOO_LONG", `${String(links)} asks wait for each other`);
    }
    return extension(TAG_CHAIN, chain);
  }

  reply(bytes: Buffer, start: number, length: number): void {
    const { turn } = this;
    turn.requireMessage("reply");
    if (turn.replied) trap("HOST_CALL_INVALID", "reply: this handler has replied already");
    turn.replied = true;
    this.checkDraft(bytes, start, length, true);
    const { root } = this.turn;
    const toClient = (root.flags & FLAG_CLIENT) !== 0;
    const wanted = (root.flags & FLAG_WANTS_REPLY) !== 0;
    const parts = envelopeParts(root.envelope, 0);
    if ((root.flags & FLAG_TIMER) !== 0 || (toClient && !wanted)) return;
    const added = this.replyExtensions();
    const extensions = toClient ? added : this.withTrace(added, bytes, start);
    const receiver = root.envelope.subarray(parts.sender, parts.receiver);
    const hash = toClient ? 0 : hashAddress(receiver, 0, receiver.length);
    const at = this.writeMessage(
      EFFECT_REPLY,
      EFFECT_SEND_HEADER_BYTES,
      bytes,
      start,
      receiver,
      hash,
      extensions,
    );
    const envelope = at + EFFECT_SEND_HEADER_BYTES;
    const { view } = turn.ring;
    const flags = (wanted ? FLAG_REPLY : 0) | (toClient ? FLAG_CLIENT : 0);
    view.setUint16(envelope + AT_FLAGS, flags, true);
    if (wanted && !toClient) {
      const correlation = root.envelope.readBigUInt64LE(AT_CORRELATION);
      view.setBigUint64(envelope + AT_CORRELATION, correlation, true);
    }
  }

  /**
   * Sends a part of the reply to the client that waits for it. Subscribers get the part when its frame is durable. Does
   * nothing if an actor waits for the reply, because actors get only whole replies.
   */
  write(bytes: Buffer, start: number, length: number): void {
    const { turn } = this;
    turn.requireMessage("write");
    if (turn.replied) trap("HOST_CALL_INVALID", "write: this handler has replied already");
    this.checkDraft(bytes, start, length, true);
    const { root } = turn;
    if (!isClientAsk(root.flags)) return;
    const parts = envelopeParts(root.envelope, 0);
    const client = root.envelope.subarray(parts.sender, parts.receiver);
    this.sendToClient(bytes, start, client, this.replyExtensions());
  }

  /** Writes a message for a client or WebSocket. It is only logged, and not routed to an actor. Returns the offset of the effect in the ring buffer. */
  private sendToClient(bytes: Buffer, start: number, client: Buffer, added: Buffer): number {
    const [kind, headerBytes] = [EFFECT_SEND, EFFECT_SEND_HEADER_BYTES];
    const at = this.writeMessage(kind, headerBytes, bytes, start, client, 0, added);
    this.turn.ring.view.setUint16(at + headerBytes + AT_FLAGS, FLAG_CLIENT, true);
    return at;
  }

  private replyExtensions(): Buffer {
    const { turn } = this;
    const { envelope } = turn.root;
    const parts = envelopeParts(envelope, 0);
    const find = (tag: number) => findExtension(envelope, parts.extensions, parts.content, tag);
    const inReplyTo = find(TAG_REPLY_WITH) ?? envelope.subarray(parts.id, parts.sender);
    const conversation = find(TAG_CONVERSATION_ID);
    const added = [extension(TAG_IN_REPLY_TO, inReplyTo)];
    if (conversation !== undefined) added.push(extension(TAG_CONVERSATION_ID, conversation));
    return Buffer.concat(added);
  }

  /** Traps if a draft is malformed or too large. */
  private checkDraft(bytes: Buffer, start: number, length: number, isReply: boolean): void {
    if (length < DRAFT_HEADER_BYTES)
      trap("HOST_CALL_INVALID", "the draft is shorter than its header");
    const receiverBytes = uint16At(bytes, start + 4);
    const extensionBytes = uint32At(bytes, start + 8);
    const contentBytes = uint32At(bytes, start + 12);
    if (DRAFT_HEADER_BYTES + receiverBytes + extensionBytes + contentBytes !== length) {
      trap("HOST_CALL_INVALID", "the draft's length is not the sum of its parts");
    }
    if (receiverBytes > ADDRESS_BYTES_MAX || (isReply && receiverBytes !== 0)) {
      trap("INVALID_ADDRESS", "the draft's receiver is too long, or stands in a reply");
    }
    const extensionsAt = start + DRAFT_HEADER_BYTES + receiverBytes;
    if (
      extensionBytes !== 0 &&
      !extensionsAreValid(bytes, extensionsAt, extensionsAt + extensionBytes)
    ) {
      trap("HOST_CALL_INVALID", "the draft's extensions are malformed");
    }
    // The same limits apply to messages of clients, so an agent can pass on everything that it receives.
    const { messageBytesMax: max, sentBytesMax } = this.turn.revision.manifest.limits;
    const receiverAt = start + DRAFT_HEADER_BYTES;
    const hasHttpHead = (): boolean =>
      sentBytesMax !== undefined && isHttpAddress(bytes, receiverAt, receiverAt + receiverBytes);
    if (contentBytes > max && (contentBytes > max + HTTP_HEAD_BYTES || !hasHttpHead())) {
      // Don't change this text: programs can read it, so the replay of an existing log would then differ from the original turn.
      exceed("messageBytesMax", "MESSAGE_TOO_LARGE", `a message of ${length} bytes passes ${max}`);
    }
    if (length - contentBytes > FIELDS_BYTES_MAX) {
      trap(
        "MESSAGE_TOO_LARGE",
        `the fields besides the content have ${length - contentBytes} bytes, more than ${FIELDS_BYTES_MAX}`,
      );
    }
  }

  private sendDraft(
    kind: number,
    headerBytes: number,
    bytes: Buffer,
    start: number,
    length: number,
    extensions: Buffer,
  ): number {
    const { turn } = this;
    this.checkDraft(bytes, start, length, false);
    const at = start + DRAFT_HEADER_BYTES;
    const receiverBytes = uint16At(bytes, start + 4);
    let receiver: Buffer | undefined;
    let hash = hashAddress(bytes, at, receiverBytes);
    if (hash < 0) {
      const written = bytes.subarray(at, at + receiverBytes);
      receiver = Buffer.concat([written, DEFAULT_KEY]);
      hash = hashAddress(receiver, 0, receiver.length);
      if (hash < 0) {
        const outside = kind === EFFECT_SEND ? outsideReceiver(turn, written) : undefined;
        if (outside === undefined) trap("INVALID_ADDRESS", whyInvalid(written.toString()));
        return this.sendToClient(bytes, start, outside, NO_BYTES);
      }
    }
    if (turn.replayState === undefined) this.checkBacklog(kind, hash, bytes, start);
    const added = this.withTrace(extensions, bytes, start);
    return this.writeMessage(kind, headerBytes, bytes, start, receiver, hash, added);
  }

  /** Adds the turn's trace to the extensions, unless the turn has no trace or the draft already has one. */
  private withTrace(added: Buffer, bytes: Buffer, draft: number): Buffer {
    const { trace } = this.turn;
    if (trace === null) return added;
    const from = draft + DRAFT_HEADER_BYTES + uint16At(bytes, draft + 4);
    const own = traceparentIn(bytes, from, from + uint32At(bytes, draft + 8));
    return own === undefined ? Buffer.concat([added, trace]) : added;
  }

  /**
   * Fails the turn if the agent's mailboxes in this partition exceed `mailboxBytesMax`, and this is an ask (its reply would add to them) or a send
   * to the same agent. Also fails the turn if the actor sends to itself and its mailbox is full. The message of the failed turn is retried after a delay.
   */
  private checkBacklog(kind: number, hash: number, bytes: Buffer, draft: number): void {
    const { actor } = this.turn;
    const { limits } = this.turn.revision.manifest;
    const { name, pendingBytes } = actor.agent;
    if (pendingBytes > actor.mailboxBytesMax + actor.mailboxReserveBytes) {
      const at = draft + DRAFT_HEADER_BYTES;
      const receiver = bytes.toString("latin1", at, at + uint16At(bytes, draft + 4));
      // Appends "/" to the receiver, so that an address without a key also matches the agent's name.
      if (kind !== EFFECT_SEND || `${receiver}/`.startsWith(`${name}/`))
        exceed(
          "mailboxBytesMax",
          "QUOTA_EXHAUSTED",
          `${name} holds ${String(pendingBytes)} unhandled bytes here`,
        );
    }
    if (hash === actor.hash && actor.inbox.length >= limits.mailboxMessagesMax) {
      exceed(
        "mailboxMessagesMax",
        "MAILBOX_FULL",
        "the actor sends to itself, and its mailbox is full",
      );
    }
  }

  /**
   * Writes a complete envelope to the ring buffer of effects, with 0 for flags and correlation. Returns the offset of
   * the effect.
   */
  private writeMessage(
    kind: number,
    headerBytes: number,
    bytes: Buffer,
    draft: number,
    receiver: Buffer | undefined,
    hash: number,
    added: Buffer,
  ): number {
    const { turn } = this;
    const { ring, actor } = this.turn;
    const draftReceiver = uint16At(bytes, draft + 4);
    const draftExtensions = uint32At(bytes, draft + 8);
    const contentBytes = uint32At(bytes, draft + 12);
    const receiverBytes = receiver === undefined ? draftReceiver : receiver.length;
    const sender = actor.address;
    const bodyBytes = draftExtensions + contentBytes;
    const total =
      ENVELOPE_HEADER_BYTES +
      ACTOR_MESSAGE_ID_BYTES +
      sender.length +
      receiverBytes +
      added.length +
      bodyBytes;
    const entry = turn.reserve(kind, 0, hash, headerBytes + total, contentBytes);
    let at = entry + headerBytes;
    const { view, bytes: out } = ring;
    view.setUint32(at, total, true);
    view.setUint32(at + AT_FLAGS, uint16At(bytes, draft + 2) << 16, true);
    view.setUint32(at + AT_ID_BYTES, ACTOR_MESSAGE_ID_BYTES | (sender.length << 16), true);
    view.setUint32(at + AT_RECEIVER_BYTES, receiverBytes, true);
    view.setUint32(at + AT_EXTENSION_BYTES, draftExtensions + added.length, true);
    view.setUint32(at + AT_CONTENT_BYTES, contentBytes, true);
    view.setUint32(at + AT_CORRELATION, 0, true);
    view.setUint32(at + AT_CORRELATION + 4, 0, true);
    at += ENVELOPE_HEADER_BYTES;
    writeMessageId(out, at, turn.idPrefix, turn.sendNo++);
    at += ACTOR_MESSAGE_ID_BYTES;
    for (let i = 0; i < sender.length; i++) out[at + i] = sender.charCodeAt(i);
    at += sender.length;
    const body = draft + DRAFT_HEADER_BYTES;
    if (receiver === undefined && added.length === 0) {
      bytes.copy(out, at, body, body + receiverBytes + bodyBytes);
      return entry;
    }
    if (receiver === undefined) bytes.copy(out, at, body, body + receiverBytes);
    else receiver.copy(out, at);
    at += receiverBytes;
    bytes.copy(out, at, body + draftReceiver, body + draftReceiver + draftExtensions);
    at += draftExtensions;
    added.copy(out, at);
    at += added.length;
    const content = body + draftReceiver + draftExtensions;
    bytes.copy(out, at, content, content + contentBytes);
    return entry;
  }
}

/** Says what is wrong with an address. If only its key is not escaped, says how to write it. */
function whyInvalid(address: string): string {
  try {
    return `"${unescapeAddress(address)}" is not an address`;
  } catch (error) {
    const { message } = ensureError(error);
    if (address.includes("/")) return message;
    return `${message} (An actor is "namespace/agent/key". A client whose message is not being handled is "client:NAME". Clients and sockets can't be asked.)`;
  }
}
