/**
 * Knows which messages of the topic stream were delivered. A JetStream consumer reports only the oldest message that is
 * not acknowledged. While that message waits, other topics continue, for longer than receivers remember message ids.
 *
 * Owns the newest message that was read, and the open messages.
 * 1. Each message up to the newest one is open or settled. A settled message never becomes open again, so the knowledge
 *    of two nodes can be merged.
 * 2. A message that was stored after the newest one is new, whatever its number: a stream that has lost its newest
 *    messages uses their numbers again.
 */

interface ProgressRecord {
  readonly readUpTo: number;
  readonly storedMs: number;
  /** Sequence number of each open message, and the agents that have got it. */
  readonly open: readonly (readonly [number, ...string[]])[];
}

/** Key in the metadata of the JetStream consumer. */
const KEY = "caxton.progress";
/** JetStream accepts 128 KiB of metadata. */
const RECORD_BYTES_MAX = 96 * 1024;

export class TopicProgress {
  #readUpTo = 0;
  #storedMs = 0;
  readonly #open = new Map<number, Set<string>>();

  get readUpTo(): number {
    return this.#readUpTo;
  }

  /**
   * Called for each message, in the order of the stream. Returns the agents that have got it, to which the caller adds.
   * Undefined if the message is settled.
   */
  read(seq: number, storedMs: number): Set<string> | undefined {
    if (storedMs <= this.#storedMs && this.#isSettled(seq)) return undefined;
    this.#readUpTo = storedMs > this.#storedMs ? seq : Math.max(seq, this.#readUpTo);
    this.#storedMs = Math.max(storedMs, this.#storedMs);
    const served = this.#open.get(seq) ?? new Set();
    this.#open.set(seq, served);
    return served;
  }

  settle(seq: number): void {
    this.#open.delete(seq);
  }

  /** Adds what a JetStream consumer knows: its metadata, and that all messages up to `floor` are settled. */
  merge(metadata: Readonly<Record<string, string>> | undefined, floor: number): void {
    const text = metadata?.[KEY] ?? '{"readUpTo":0,"storedMs":0,"open":[]}';
    const { readUpTo, storedMs, open } = JSON.parse(text) as ProgressRecord;
    const others = new Map(open.map(([seq, ...served]) => [seq, served]));
    for (const [seq, served] of others) {
      if (seq > this.#readUpTo) this.#open.set(seq, new Set());
      for (const agent of served) this.#open.get(seq)?.add(agent);
    }
    for (const seq of this.#open.keys()) {
      if (seq <= floor || (seq <= readUpTo && !others.has(seq))) this.#open.delete(seq);
    }
    this.#readUpTo = Math.max(readUpTo, this.#readUpTo);
    this.#storedMs = Math.max(storedMs, this.#storedMs);
  }

  /** Called for a restored stream. It has the messages up to `last`, which it stored up to `storedMs`. */
  restored(last: number, storedMs: number): void {
    for (const seq of this.#open.keys()) if (seq > last) this.#open.delete(seq);
    this.#readUpTo = Math.min(this.#readUpTo, last);
    this.#storedMs = storedMs;
  }

  /** Returns the metadata for a JetStream consumer. Leaves out the agents if they don't fit. */
  metadata(): Record<string, string> {
    const textOf = (open: ProgressRecord["open"]): string =>
      JSON.stringify({ readUpTo: this.#readUpTo, storedMs: this.#storedMs, open });
    const open = [...this.#open];
    const text = textOf(open.map(([seq, served]) => [seq, ...served]));
    return { [KEY]: text.length <= RECORD_BYTES_MAX ? text : textOf(open.map(([seq]) => [seq])) };
  }

  #isSettled(seq: number): boolean {
    return seq <= this.#readUpTo && !this.#open.has(seq);
  }
}
