/**
 * Deduplicates webhooks whose replies were evicted for lack of space (see answered-webhooks.ts). A receipt has only a hash of the key,
 * the time and the HTTP status, so many more receipts than replies fit.
 *
 * Part of the partition's state. Each namespace has blocks of receipts, and each block is a hash table with linear probing.
 * Beyond `bytesMax`, the namespace that uses the most bytes loses its oldest block.
 */
import { crc32 } from "node:zlib";
import { sum } from "../../../base/collections/long-lists.ts";
import { largestShare } from "../../../base/reserved-share.ts";
import { agentOf, namespaceOf } from "../../message/address.ts";
import { hashOfKey, receiverIn } from "./client-message.ts";

/** The first 12 bytes of a slot identify a webhook: a hash of its key, and a checksum of its agent. */
const AT_AGENT = 8;
const AT_SECONDS = 12;
/** A slot is free if its status is 0. */
const AT_STATUS = 16;
const SLOT_BYTES = 18;
/** A namespace's blocks begin with this many slots and then double, so that a namespace with few receipts takes little space from the others. */
const SLOTS_MIN = 16;
/** A block grows to at most `bytesMax / BLOCKS_MAX`. This keeps the blocks few at any limit, because a search reads each block of its namespace. */
const BLOCKS_MAX = 256;
/** Maximum load factor of a block. Fuller hash tables need long probe sequences. */
const FILL_MAX = 0.75;

export interface ReceiptBlock {
  readonly namespace: string;
  /** Not changed once the block is full, because a checkpoint may still copy it. */
  slots: Buffer;
  count: number;
  newestSeconds: number;
}

export class WebhookReceipts {
  bytesMax = Infinity;
  /** The oldest first. */
  blocks: ReceiptBlock[] = [];
  /** Namespaces whose receipts were evicted before they expired. The partition's owner reports these namespaces, and removes them from this set. */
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
    if (block === undefined || isFull(block)) {
      const ownBytes = bytesOf(this.blocks.filter((each) => each.namespace === namespace));
      const wanted = Math.floor(Math.min(ownBytes, this.bytesMax / BLOCKS_MAX) / SLOT_BYTES);
      const slots = Math.max(wanted, SLOTS_MIN);
      this.#makeSpace(slots * SLOT_BYTES);
      block = { namespace, slots: Buffer.alloc(slots * SLOT_BYTES), count: 0, newestSeconds: 0 };
      this.blocks.push(block);
    }
    const at = slotOf(block.slots, identity);
    const seconds = Math.floor(keptFromMs / 1000) + 1;
    identity.copy(block.slots, at);
    block.slots.writeUInt32LE(seconds, at + AT_SECONDS);
    block.slots.writeUInt16LE(status, at + AT_STATUS);
    block.count++;
    block.newestSeconds = Math.max(block.newestSeconds, seconds);
  }

  #makeSpace(bytes: number): void {
    while (this.blocks.length > 0 && bytesOf(this.blocks) + bytes > this.bytesMax) {
      const shares = Map.groupBy(this.blocks, ({ namespace }) => namespace);
      const oldest = largestShare(shares, bytesOf)[0]!;
      this.blocks.splice(this.blocks.indexOf(oldest), 1);
      this.forgotten.add(oldest.namespace);
    }
  }

  expire(untilMs: number): void {
    const seconds = Math.max(0, Math.floor(untilMs / 1000));
    if (seconds === this.#expiredSeconds) return;
    this.#expiredSeconds = seconds;
    this.blocks = this.blocks.filter(({ newestSeconds }) => newestSeconds > seconds);
  }

  /** Expires the agent's receipts by setting their time to 0. Their slots stay occupied, because a free slot would cut short the probing for other keys. */
  forgetAgent(agent: string): void {
    const checksum = crc32(agent);
    for (const block of this.blocks) {
      if (block.namespace !== namespaceOf(agent)) continue;
      const slots = (block.slots = Buffer.from(block.slots));
      for (let at = 0; at < slots.length; at += SLOT_BYTES) {
        if (slots.readUInt32LE(at + AT_AGENT) === checksum) slots.writeUInt32LE(0, at + AT_SECONDS);
      }
    }
  }
}

export function isFull({ slots, count }: ReceiptBlock): boolean {
  return count * SLOT_BYTES >= slots.length * FILL_MAX;
}

export function bytesOf(blocks: readonly ReceiptBlock[]): number {
  return sum(blocks.map(({ slots }) => slots.length));
}

function identityOf(key: string): Buffer {
  const identity = hashOfKey(key).subarray(0, AT_SECONDS);
  identity.writeUInt32LE(crc32(agentOf(receiverIn(key))), AT_AGENT);
  return identity;
}

/** Returns the offset of the slot that has the identity, or of the free one that would take it. */
function slotOf(slots: Buffer, identity: Buffer): number {
  for (let slot = identity.readUInt32LE(0) % (slots.length / SLOT_BYTES); ; slot++) {
    const at = (slot * SLOT_BYTES) % slots.length;
    if (slots.readUInt16LE(at + AT_STATUS) === 0) return at;
    // Compares one byte first, which rules out most slots without the cost of calling `compare`.
    if (slots[at + 4] === identity[4] && identity.compare(slots, at, at + AT_SECONDS) === 0)
      return at;
  }
}
