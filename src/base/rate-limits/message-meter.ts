/** Counts the messages that clients send to each agent through this node. */

/** Number of seconds over which `perSecond` is averaged. */
const SECONDS = 5;

export interface AgentMessages {
  /** `namespace/name`. */
  readonly agent: string;
  /** Messages that the rates have allowed, and those that a rate of the agent or its namespace has refused, since the process started. */
  readonly allowed: number;
  readonly refused: number;
  readonly perSecond: number;
  /** The most messages that were allowed in one second. */
  readonly perSecondPeak: number;
}

interface Counts {
  allowed: number;
  refused: number;
  perSecondPeak: number;
  /** `allowed` at the end of each of the last seconds, oldest first. */
  readonly earlier: number[];
}

export class MessageMeter {
  readonly #agents = new Map<string, Counts>();

  count(agent: string, outcome: "allowed" | "refused", messages = 1): void {
    let counts = this.#agents.get(agent);
    if (counts === undefined) {
      counts = { allowed: 0, refused: 0, perSecondPeak: 0, earlier: [0] };
      this.#agents.set(agent, counts);
    }
    counts[outcome] += messages;
  }

  /** Called every second. Forgets agents that were deleted. */
  endSecond(exists: (agent: string) => boolean): void {
    for (const [agent, counts] of this.#agents) {
      const { allowed, earlier } = counts;
      counts.perSecondPeak = Math.max(counts.perSecondPeak, allowed - earlier.at(-1)!);
      if (earlier.push(allowed) > SECONDS + 1) earlier.shift();
      if (!exists(agent)) this.#agents.delete(agent);
    }
  }

  read(): AgentMessages[] {
    return Array.from(this.#agents, ([agent, { earlier, ...counts }]) => ({
      agent,
      ...counts,
      perSecond: (earlier.at(-1)! - earlier[0]!) / SECONDS,
    }));
  }
}

/** Returns the messages per second by `namespace/name` and by `namespace`. */
export function perSecondByScope(agents: Iterable<AgentMessages>): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { agent, perSecond } of agents) {
    for (const scope of [agent, agent.split("/")[0]!]) {
      sums.set(scope, (sums.get(scope) ?? 0) + perSecond);
    }
  }
  return sums;
}
