/** Number of removed items above which a queue frees their slots. */
const SLACK_MAX = 256;

/** A FIFO queue. `shift` of an array would move all other items each time. */
export class Queue<T> {
  length = 0;
  head = 0;
  items: (T | undefined)[] = [];

  /** Undefined if the queue is empty. */
  get first(): T | undefined {
    return this.items[this.head];
  }

  push(item: T): void {
    this.items[this.head + this.length++] = item;
  }

  /** The queue must not be empty. */
  shift(): T {
    const items = this.items;
    const head = this.head;
    const item = items[head] as T;
    const length = --this.length;
    items[head] = undefined;
    if (head >= SLACK_MAX && head >= length) {
      this.items = items.slice(head + 1, head + 1 + length);
      this.head = 0;
    } else this.head = length === 0 ? 0 : head + 1;
    return item;
  }

  clear(): void {
    this.items = [];
    this.length = this.head = 0;
  }
}
