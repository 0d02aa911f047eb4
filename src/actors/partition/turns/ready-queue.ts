/**
 * Queue of the actors of a partition that have something to handle. The agents take turns, and the actors of each agent
 * take turns as well.
 */
import { Queue } from "../../../base/collections/queue.ts";
import type { Actor } from "../state/actor.ts";
import type { Account, FairShares } from "./fair-shares.ts";

interface Lane {
  readonly agent: string;
  readonly account: Account;
  readonly actors: Queue<Actor>;
}

export class ReadyQueue {
  private readonly shares: FairShares;
  /** Queues of the agents with ready actors, by agent name. */
  private lanes = new Map<string, Lane>();
  private readonly order = new Queue<Lane>();
  length = 0;

  constructor(shares: FairShares) {
    this.shares = shares;
  }

  push(actor: Actor): void {
    const { name } = actor.agent;
    let lane = this.lanes.get(name);
    if (lane === undefined) {
      lane = { agent: name, account: this.shares.accountOf(name), actors: new Queue() };
      this.lanes.set(name, lane);
      this.order.push(lane);
    }
    lane.actors.push(actor);
    this.length++;
  }

  /** False if no actor is ready, or if all agents with ready actors must wait. */
  get hasWork(): boolean {
    for (const { account } of this.lanes.values()) if (!this.shares.isWaiting(account)) return true;
    return false;
  }

  /** Adds the accounts of the agents with ready actors to the list for `FairShares.choose`. */
  offer(ready: Account[]): void {
    for (const { account } of this.lanes.values()) ready.push(account);
  }

  /** Removes and returns the next actor whose agent may run in this batch. */
  take(): Actor | undefined {
    for (let looks = this.order.length; looks > 0; looks--) {
      const lane = this.order.shift()!;
      if (!this.shares.mayRun(lane.account)) {
        this.order.push(lane);
        continue;
      }
      const actor = lane.actors.shift()!;
      this.length--;
      if (lane.actors.length > 0) this.order.push(lane);
      // A new map is cheap. A long-lived one that shrinks and grows would fill the old generation of V8 with tables.
      else if (this.length === 0) this.lanes = new Map();
      else this.lanes.delete(lane.agent);
      return actor;
    }
    return undefined;
  }
}
