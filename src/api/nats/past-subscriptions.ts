/**
 * Remembers subscriptions, because the topic stream may still have messages from their time when a deployment or a deletion
 * ends them. Only this node's memory has them.
 */
import { matchesTopic } from "../../actors/agent/index.ts";

interface Subscription {
  readonly agent: string;
  readonly pattern: string;
  /** The last time at which the agent had it. */
  readonly seenMs: number;
}

export class PastSubscriptions {
  readonly #seen = new Map<string, Subscription>();

  /** Called every second. Forgets the subscriptions that ended before `keptFromMs`. */
  update(
    agents: readonly { readonly agent: string; readonly subscribe: readonly string[] }[],
    nowMs: number,
    keptFromMs: number,
  ): void {
    for (const { agent, subscribe } of agents) {
      for (const pattern of subscribe) {
        const key = `${agent} ${pattern}`;
        const seenMs = Math.max(nowMs, this.#seen.get(key)?.seenMs ?? 0);
        this.#seen.set(key, { agent, pattern, seenMs });
      }
    }
    for (const [key, { seenMs }] of this.#seen) if (seenMs < keptFromMs) this.#seen.delete(key);
  }

  /** Returns the agents that had a subscription to the topic after a message was stored. */
  agentsSince(topic: string, storedMs: number): Set<string> {
    const agents = new Set<string>();
    for (const { agent, pattern, seenMs } of this.#seen.values()) {
      if (storedMs <= seenMs && matchesTopic(pattern, topic)) agents.add(agent);
    }
    return agents;
  }
}
