/** The credits of one worker for mailboxes that fill up. Agents without any take messages freely. */

/** The number of bytes that one worker may still send to an agent in one partition. */
export interface MailCredit {
  readonly agent: string;
  readonly partition: number;
  /** A turn may send while this is positive. */
  bytes: number;
  /** True if the mailboxes have no free space. `bytes` can also be used up while they have some. */
  readonly isFull: boolean;
  /** The agent itself, and all for whose replies or credit it may be waiting, directly or not. */
  readonly reaches: readonly string[];
}

export interface MailGrant {
  /** The partitions whose credits these replace. A new keeper may have no report of the others yet. */
  readonly partitions: readonly number[];
  readonly credits: readonly MailCredit[];
}

export class MailCredits {
  #byAgent = new Map<string, MailCredit[]>();
  isAnyFull = false;

  get isEmpty(): boolean {
    return this.#byAgent.size === 0;
  }

  has(agent: string): boolean {
    return this.#byAgent.has(agent);
  }

  of(agent: string, partition: number): MailCredit | undefined {
    return this.#byAgent.get(agent)?.find((each) => each.partition === partition);
  }

  take({ credits, partitions }: MailGrant): void {
    const before = [...this.#byAgent.values()].flat();
    const kept = before.filter(({ partition }) => !partitions.includes(partition));
    const all = [...kept, ...credits.map((credit) => ({ ...credit }))];
    this.#byAgent = Map.groupBy(all, ({ agent }) => agent);
    this.isAnyFull = all.some(({ isFull }) => isFull);
  }
}
