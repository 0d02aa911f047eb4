/**
 * Remembers the replies to webhooks for longer than the ids of other clients are kept, because a service that has received no answer
 * may send its webhook again for days.
 *
 * Part of the partition's state. The number and the size of the replies are limited, because anonymous callers may send webhooks. Beyond a limit,
 * the namespace that uses the most has its oldest reply replaced by a small receipt (see webhook-receipts.ts).
 * Failures are not remembered, so that a webhook is handled when it is repeated. A reply whose status asks the sender to try
 * again is a failure too.
 */
import { randomUUID } from "node:crypto";
import { crc32 } from "node:zlib";
import { ERRORS } from "../../../base/errors.ts";
import { largestShare } from "../../../base/reserved-share.ts";
import { escapeAddress, namespaceOf } from "../../message/address.ts";
import { isStub } from "../../message/content-parts.ts";
import { FLAG_REPLY } from "../../message/envelope-codes.ts";
import { encodeEnvelope, findHeader } from "../../message/envelope.ts";
import { HTTP_STATUS, STATUS_HEADER, STREAM_STATUS_HEADER } from "../../message/web-headers.ts";
import type { ClientEntry } from "./client-ids.ts";
import {
  clientIn,
  idIn,
  isErased,
  isKeyOfAgent,
  receiverIn,
  UNKNOWN_DIGEST,
} from "./client-message.ts";
import type { StateSettings } from "./state-settings.ts";
import { bytesOf as bytesOfBlocks, WebhookReceipts } from "./webhook-receipts.ts";

/** Client name of all callers that use the HTTP route of an agent without a token. */
export const WEBHOOK_CLIENT = "http";
const TRY_AGAIN = /^(408|429|5\d\d)$/;
/** Header that marks an answer built from a receipt. Such an answer lacks the body and the headers of the original answer. */
const STATUS_ONLY_HEADER = "caxton-status-only";

/** Share of `limits.clientIdBytesMax` for the replies, and again for the receipts. */
const BYTES_SHARE = 1 / 4;

const UUID_LENGTH = 36;
const CHECKSUM_LENGTH = 8;

/**
 * Returns the message id for an HTTP request. A request without an id, such as a page view, can't be retried, so its reply must not displace
 * the stored replies to webhooks. It therefore gets a recognisable one-time id: a UUID that ends with a checksum of the receiver and the UUID's start.
 */
export function requestIdOf({
  id,
  receiver,
}: {
  readonly id?: string;
  readonly receiver: string;
}): string {
  const address = escapeAddress(receiver);
  if (id === undefined) return withChecksum(randomUUID(), address);
  // An agent may have passed a one-time id to a service, which now calls back with it. The added dot turns it into an ordinary id.
  return isOneTime(id, address) ? `${id}.` : id;
}

function isOneTime(id: string, receiver: string): boolean {
  return id.length === UUID_LENGTH && id === withChecksum(id, receiver);
}

function withChecksum(id: string, receiver: string): string {
  const start = id.slice(0, UUID_LENGTH - CHECKSUM_LENGTH);
  return (
    start +
    crc32(receiver + start)
      .toString(16)
      .padStart(CHECKSUM_LENGTH, "0")
  );
}

/** Whether the key belongs to a webhook whose sender chose the id, and so may retry it for days. */
function mayBeRetried(key: string): boolean {
  return isKeyOfWebhook(key) && !isOneTime(idIn(key), receiverIn(key));
}

export function isKeyOfWebhook(key: string): boolean {
  return clientIn(key) === WEBHOOK_CLIENT;
}

interface NamespaceShare {
  /** The oldest first. */
  readonly entries: Set<ClientEntry>;
  bytes: number;
}

export class AnsweredWebhooks {
  readonly receipts = new WebhookReceipts();
  private readonly entries = new Map<string, ClientEntry>();
  private readonly shares = new Map<string, NamespaceShare>();
  private bytes = 0;
  private countMax = Infinity;
  private bytesMax = Infinity;
  private windowMs = Infinity;

  configure({ webhookIdsMax, clientIdBytesMax, webhookWindowMs }: StateSettings): void {
    this.countMax = webhookIdsMax;
    this.bytesMax = this.receipts.bytesMax = clientIdBytesMax * BYTES_SHARE;
    this.windowMs = webhookWindowMs;
  }

  fitsReceipts(clientIdBytesMax: number): boolean {
    return bytesOfBlocks(this.receipts.blocks) <= clientIdBytesMax * BYTES_SHARE;
  }

  get(key: string): ClientEntry | undefined {
    return this.entries.size === 0 ? undefined : this.entries.get(key);
  }

  /** Returns a stand-in for the entry of a webhook that has only a receipt. */
  fromReceipt(key: string): ClientEntry | undefined {
    if (this.receipts.blocks.length === 0 || !mayBeRetried(key)) return undefined;
    const status = this.receipts.statusOf(key);
    if (status === undefined) return undefined;
    const envelope = encodeEnvelope(
      { flags: FLAG_REPLY, id: "receipt", sender: receiverIn(key), receiver: WEBHOOK_CLIENT },
      {
        content: new Uint8Array(),
        headers: { [STATUS_HEADER]: String(status), [STATUS_ONLY_HEADER]: "true" },
      },
    );
    const outcome = { kind: "reply", envelope } as const;
    return { key, digest: UNKNOWN_DIGEST, wantsReply: true, keptFromMs: 0, frame: 0, outcome };
  }

  values(): IterableIterator<ClientEntry> {
    return this.entries.values();
  }

  /** Called when the id of a client's message expires. Keeps the entry if it is the reply to a webhook. */
  keep(entry: ClientEntry): void {
    if (this.countMax === 0 || !mayBeRetried(entry.key) || !isFinal(entry)) return;
    this.forget(entry);
    // The log does not keep the parts of a large reply for days.
    if (entry.outcome?.kind === "reply" && isStub(entry.outcome.envelope, 0)) {
      this.receipts.add(entry.key, statusOf(entry), entry.keptFromMs);
      return;
    }
    this.entries.set(entry.key, entry);
    const namespace = namespaceOf(entry.key);
    const share = this.shares.get(namespace) ?? { entries: new Set(), bytes: 0 };
    this.shares.set(namespace, share);
    share.entries.add(entry);
    share.bytes += bytesOf(entry);
    this.bytes += bytesOf(entry);
    while (this.bytes > this.bytesMax) this.evict(({ bytes }) => bytes);
    while (this.entries.size > this.countMax) this.evict(({ entries }) => entries.size);
  }

  private evict(measure: (share: NamespaceShare) => number): void {
    const oldest = largestShare(this.shares, measure).entries.values().next().value!;
    this.forget(oldest);
    this.receipts.add(oldest.key, statusOf(oldest), oldest.keptFromMs);
  }

  forget({ key }: ClientEntry): void {
    const entry = this.entries.get(key);
    if (entry === undefined) return;
    this.entries.delete(key);
    const share = this.shares.get(namespaceOf(key))!;
    share.entries.delete(entry);
    share.bytes -= bytesOf(entry);
    this.bytes -= bytesOf(entry);
    if (share.entries.size === 0) this.shares.delete(namespaceOf(key));
  }

  expire(nowMs: number): void {
    this.receipts.expire(nowMs - this.windowMs);
    if (this.entries.size === 0) return;
    for (const entry of this.entries.values()) {
      if (entry.keptFromMs + this.windowMs > nowMs) return;
      this.forget(entry);
    }
  }

  forgetAgent(agent: string): void {
    this.receipts.forgetAgent(agent);
    for (const entry of this.entries.values())
      if (isKeyOfAgent(entry.key, agent)) this.forget(entry);
  }
}

/** Whether to keep the outcome: a reply that asks for no retry, or a failure from a deleted actor, because a retry would bring the actor's data back. */
function isFinal(entry: ClientEntry): boolean {
  if (entry.outcome?.kind !== "reply") return isErased(entry.key);
  return !TRY_AGAIN.test(statusIn(entry.outcome.envelope));
}

export function statusIn(reply: Buffer): string {
  return findHeader(reply, 0, STATUS_HEADER) ?? findHeader(reply, 0, STREAM_STATUS_HEADER) ?? "200";
}

/** Returns the status with which the sender was answered. */
function statusOf({ outcome }: ClientEntry): number {
  if (outcome?.kind !== "reply") return ERRORS.ACTOR_DELETED.http;
  const status = statusIn(outcome.envelope);
  return HTTP_STATUS.test(status) ? Number(status) : ERRORS.AGENT_FAILED.http;
}

function bytesOf({ key, outcome }: ClientEntry): number {
  return key.length + (outcome?.kind === "reply" ? outcome.envelope.length : 0);
}
