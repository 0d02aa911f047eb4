/**
 * Queue of the actors of a partition that have something to handle. The agents are served round-robin, and so are the actors
 * of each agent.
 */
import { Queue } from "../../../base/collections/queue.ts";
import type { Actor } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { hasFuel } from "../state/quota-use.ts";
import type { Account, FairShares } from "./fair-shares.ts";
import type { OutboxShares } from "./outbox-shares.ts";
import type { CrashGuard } from "./turn-host.ts";

interface Lane {
  readonly agent: AgentShare;
  readonly account: Account;
  readonly actors: Queue<Actor>;
}

export class ReadyQueue {
  private readonly shares: FairShares;
  /** Queues of the agents with ready actors, by agent name. */
  private lanes = new Map<string, Lane>();
  private readonly order = new Queue<Lane>();
  private readonly suspects: Pick<CrashGuard, "tried">;
  private readonly outbox: Pick<OutboxShares, "isOverShare">;
  private readonly deferredBytesMax: number;
  length = 0;

  constructor(
    shares: FairShares,
    suspects: Pick<CrashGuard, "tried">,
    outbox: Pick<OutboxShares, "isOverShare">,
    deferredBytesMax: number,
  ) {
    this.deferredBytesMax = deferredBytesMax;
    this.outbox = outbox;
    this.suspects = suspects;
    this.shares = shares;
  }

  push(actor: Actor): void {
    const { name } = actor.agent;
    let lane = this.lanes.get(name);
    if (lane === undefined) {
      lane = { agent: actor.agent, account: this.shares.accountOf(name), actors: new Queue() };
      this.lanes.set(name, lane);
      this.order.push(lane);
    }
    lane.actors.push(actor);
    this.length++;
  }

  /** False if no actor is ready, or if all agents with ready actors must wait. */
  get hasWork(): boolean {
    for (const lane of this.lanes.values()) {
      if (!this.isHeld(lane) && !this.shares.isWaiting(lane.account)) return true;
    }
    return false;
  }

  /** Adds the accounts of the agents with ready actors to the lists for `FairShares.choose`. */
  offer(ready: Account[], held: Account[]): void {
    for (const lane of this.lanes.values()) (this.isHeld(lane) ? held : ready).push(lane.account);
  }

  /** Whether the agent waits for the fuel of a quota, for space in the outboxes, or until its large contents are logged. */
  private isHeld({ agent, account }: Lane): boolean {
    const lacksSpace =
      this.outbox.isOverShare(agent) || account.deferredBytes > this.deferredBytesMax;
    return (!hasFuel(agent) || lacksSpace) && agent.name !== this.suspects.tried?.name;
  }

  /** Removes and returns the next actor whose agent may run in this batch. */
  take(): Actor | undefined {
    for (let looks = this.order.length; looks > 0; looks--) {
      const lane = this.order.shift()!;
      if (!this.shares.mayRun(lane.account) || this.isHeld(lane)) {
        this.order.push(lane);
        continue;
      }
      const actor = lane.actors.shift()!;
      this.length--;
      if (lane.actors.length > 0) this.order.push(lane);
      // Replaces the map instead of emptying it. A long-lived map that shrinks and grows would fill V8's old generation with discarded hash tables.
      else if (this.length === 0) this.lanes = new Map();
      else this.lanes.delete(lane.agent.name);
      return actor;
    }
    return undefined;
  }
}
