/**
 * Recognises the repeats of webhooks whose answers had no space (see answered-webhooks.ts). A receipt has only a hash of the key,
 * the time and the status, so many more of them fit.
 *
 * Part of the partition's state. Each namespace has blocks of receipts, and each block is a hash table with linear probing.
 * Beyond the limit, the namespace that has the most forgets its oldest block.
 */
import { crc32 } from "node:zlib";
import { largestShare } from "../../../base/reserved-share.ts";
import { agentOf, namespaceOf } from "../../message/address.ts";
import { hashOfKey, receiverIn } from "./client-message.ts";

/** A slot begins with the hash of the key. A new id is taken for a repeat if that and the agent's checksum are equal. */
const AT_AGENT = 8;
const AT_SECONDS = 12;
/** A slot is free if its status is 0. */
const AT_STATUS = 16;
const SLOT_BYTES = 18;
const SLOTS = 1024;
const BLOCK_BYTES = SLOTS * SLOT_BYTES;
/** Fuller tables need long probes. */
const RECEIPTS_MAX = (SLOTS * 3) / 4;

export interface ReceiptBlock {
  readonly namespace: string;
  readonly slots: Buffer;
  count: number;
  newestSeconds: number;
}

export class WebhookReceipts {
  bytesMax = Infinity;
  /** The oldest first. */
  blocks: ReceiptBlock[] = [];
  /** Namespaces that have lost receipts within their window. The owner reports and removes them. */
  readonly forgotten = new Set<string>();
  /** Receipts up to this time have expired. */
  #expiredSeconds = 0;

  statusOf(key: string): number | undefined {
    const namespace = namespaceOf(key);
    let identity: Buffer | undefined;
    for (const block of this.blocks) {
      if (block.namespace !== namespace) continue;
      const at = slotOf(block.slots, (identity ??= identityOf(key)));
      if (block.slots.readUInt32LE(at + AT_SECONDS) > this.#expiredSeconds)
        return block.slots.readUInt16LE(at + AT_STATUS);
    }
    return undefined;
  }

  add(key: string, status: number, keptFromMs: number): void {
    const [namespace, identity] = [namespaceOf(key), identityOf(key)];
    let block = this.blocks.findLast((each) => each.namespace === namespace);
    if (block === undefined || block.count >= RECEIPTS_MAX) {
      block = { namespace, slots: Buffer.alloc(BLOCK_BYTES), count: 0, newestSeconds: 0 };
      this.blocks.push(block);
    }
    const at = slotOf(block.slots, identity);
    const seconds = Math.floor(keptFromMs / 1000) + 1;
    identity.copy(block.slots, at);
    block.slots.writeUInt32LE(seconds, at + AT_SECONDS);
    block.slots.writeUInt16LE(status, at + AT_STATUS);
    block.count++;
    block.newestSeconds = Math.max(block.newestSeconds, seconds);
    while (this.blocks.length > Math.max(1, this.bytesMax / BLOCK_BYTES)) this.#evict();
  }

  #evict(): void {
    const shares = Map.groupBy(this.blocks, ({ namespace }) => namespace);
    const oldest = largestShare(shares, (blocks) => blocks.length)[0]!;
    this.blocks.splice(this.blocks.indexOf(oldest), 1);
    this.forgotten.add(oldest.namespace);
  }

  expire(untilMs: number): void {
    const seconds = Math.max(0, Math.floor(untilMs / 1000));
    if (seconds === this.#expiredSeconds) return;
    this.#expiredSeconds = seconds;
    this.blocks = this.blocks.filter(({ newestSeconds }) => newestSeconds > seconds);
  }

  /** The slots stay in use, because a free one would end the probes for others. */
  forgetAgent(agent: string): void {
    const checksum = crc32(agent);
    for (const { namespace, slots } of this.blocks) {
      if (namespace !== namespaceOf(agent)) continue;
      for (let at = 0; at < BLOCK_BYTES; at += SLOT_BYTES) {
        if (slots.readUInt32LE(at + AT_AGENT) === checksum) slots.writeUInt32LE(0, at + AT_SECONDS);
      }
    }
  }
}

function identityOf(key: string): Buffer {
  const identity = hashOfKey(key).subarray(0, AT_SECONDS);
  identity.writeUInt32LE(crc32(agentOf(receiverIn(key))), AT_AGENT);
  return identity;
}

/** Returns the offset of the slot that has the identity, or of the free one that would take it. */
function slotOf(slots: Buffer, identity: Buffer): number {
  for (let slot = identity.readUInt16LE(0); ; slot++) {
    const at = (slot % SLOTS) * SLOT_BYTES;
    if (slots.readUInt16LE(at + AT_STATUS) === 0) return at;
    // One byte rules out most slots, without the cost of a call.
    if (slots[at + 2] === identity[2] && identity.compare(slots, at, at + AT_SECONDS) === 0)
      return at;
  }
}
