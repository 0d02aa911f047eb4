import { invariant } from "../../../base/assert.ts";
import { partitionPoint } from "../../../base/collections/binary-search.ts";
import { sum } from "../../../base/collections/long-lists.ts";
import type { PackSlice } from "./image-packs.ts";
import type { PendingMessage } from "./pending-message.ts";

/** Messages of a long mailbox that are in a pack instead of in memory (see ../sleep/mail-pages.ts). */
export interface MailPage extends PackSlice {
  readonly firstSeq: number;
  readonly lastSeq: number;
  readonly messages: number;
  /** Total size of the messages' envelopes. */
  readonly bytes: number;
}

const NO_PAGES: readonly MailPage[] = [];

/**
 * A queue of messages that wait for an actor. The messages are linked with each other, so a message can be in one queue
 * only. With an array for each actor, a node with many actors would spend much time on cache misses.
 *
 * With pages, only the **front** is linked: the messages before the first page. It is never empty, so `first` is always the oldest message.
 */
export class MessageQueue {
  first: PendingMessage | undefined = undefined;
  private last: PendingMessage | undefined = undefined;
  /** Includes the messages in pages. */
  length = 0;
  /** In the order of `seq`, without overlap. */
  pages = NO_PAGES;
  private pagedMessages = 0;
  /** The messages in memory that follow the front. Undefined without pages. */
  private back: PendingMessage[] | undefined = undefined;

  /** `seq` of the front's last message, or 0. */
  get frontEndSeq(): number {
    return this.last?.seq ?? 0;
  }

  /** Whether the message is the last one before a page. It must stay in the queue until that page is loaded. */
  endsFront(message: PendingMessage): boolean {
    return this.back !== undefined && message === this.last;
  }

  /** Whether the front is so short that the first page should be loaded. */
  get needsPage(): boolean {
    if (this.back === undefined) return false;
    return this.length - this.pagedMessages - this.back.length <= this.pages[0]!.messages + 1;
  }

  /** Replaces the first page by its messages. Takes time only for these, however long the front is. */
  loadPage(read: readonly PendingMessage[]): void {
    const back = this.back!;
    this.pages = this.pages.slice(1);
    const belowSeq = this.pages[0]?.firstSeq ?? Infinity;
    const between = back.splice(
      0,
      partitionPoint(back.length, (i) => back[i]!.seq < belowSeq),
    );
    for (const message of [...read, ...between].sort((a, b) => a.seq - b.seq)) this.link(message);
    this.pagedMessages -= read.length;
    if (this.pages.length === 0) this.back = undefined;
  }

  /** Replaces the content. `messages` must be in order, and with pages that is the order of `seq`. */
  arrange(messages: readonly PendingMessage[], pages: readonly MailPage[]): void {
    this.first = this.last = this.back = undefined;
    this.length = this.pagedMessages = sum(pages.map((page) => page.messages));
    this.pages = pages;
    const frontBelowSeq = pages[0]?.firstSeq ?? Infinity;
    for (const message of messages) {
      if (message.seq > frontBelowSeq) this.back ??= [];
      message.next = undefined;
      this.push(message);
    }
    if (pages.length === 0) return;
    this.back ??= [];
    invariant(messages[0]!.seq < frontBelowSeq, "a message comes before the first page");
  }

  push(message: PendingMessage): void {
    this.length++;
    if (this.back === undefined) this.link(message);
    else this.back.push(message);
  }

  private link(message: PendingMessage): void {
    if (this.last === undefined) this.first = message;
    else this.last.next = message;
    this.last = message;
  }

  unshift(message: PendingMessage): void {
    message.next = this.first;
    this.first = message;
    this.last ??= message;
    this.length++;
  }

  shift(): PendingMessage | undefined {
    const message = this.first;
    if (message === undefined) return undefined;
    this.first = message.next;
    if (this.first === undefined) {
      invariant(this.back === undefined, "a page is loaded before the front is empty");
      this.last = undefined;
    }
    message.next = undefined;
    this.length--;
    return message;
  }

  /** Removes a message that is in memory. It must not be the only one before a page. */
  remove(seq: number): PendingMessage {
    if (this.first?.seq === seq) return this.shift()!;
    this.length--;
    let before = this.first;
    while (before?.next !== undefined && before.next.seq !== seq) before = before.next;
    const message = before?.next;
    if (message === undefined) {
      const at = this.back?.findIndex((each) => each.seq === seq) ?? -1;
      invariant(at >= 0, "a removed message is in memory");
      return this.back!.splice(at, 1)[0]!;
    }
    before!.next = message.next;
    if (this.last === message) this.last = before;
    message.next = undefined;
    return message;
  }

  /** Does nothing if the message is not in this queue. */
  moveToFront(message: PendingMessage): void {
    if (this.first === message) return;
    let before = this.first;
    while (before !== undefined && before.next !== message) before = before.next;
    if (before === undefined) return;
    before.next = message.next;
    if (this.last === message) this.last = before;
    message.next = this.first;
    this.first = message;
  }

  /** Yields the messages that are in memory. */
  *[Symbol.iterator](): IterableIterator<PendingMessage> {
    for (let message = this.first; message !== undefined; message = message.next) yield message;
    if (this.back !== undefined) yield* this.back;
  }
}
