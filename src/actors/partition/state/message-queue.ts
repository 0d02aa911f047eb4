import type { PendingMessage } from "./pending-message.ts";

/**
 * A queue of messages that wait for an actor. The messages are linked with each other, so a message can be in one queue
 * only. With an array for each actor, a node with many actors would spend much time on cache misses.
 */
export class MessageQueue {
  first: PendingMessage | undefined = undefined;
  private last: PendingMessage | undefined = undefined;
  length = 0;

  push(message: PendingMessage): void {
    if (this.last === undefined) this.first = message;
    else this.last.next = message;
    this.last = message;
    this.length++;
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
    if (this.first === undefined) this.last = undefined;
    message.next = undefined;
    this.length--;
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

  *[Symbol.iterator](): IterableIterator<PendingMessage> {
    for (let message = this.first; message !== undefined; message = message.next) yield message;
  }
}
