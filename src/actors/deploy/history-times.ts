/** How long agents ask for their history to be kept. `defaultMs` is the setting retention.logMs. */
import { maxOf } from "../../base/collections/long-lists.ts";
import { type AgentRecord, newestRevision } from "./agent-records.ts";
import type { AgentRegistry } from "./agent-registry.ts";

/** During a rollout, the longer time of the two versions applies. */
export function keepMsOf(registry: AgentRegistry, agent: AgentRecord, defaultMs: number): number {
  const times = [agent.revision, newestRevision(agent)].map(
    (id) => registry.revision(id).manifest.history?.keepMs ?? defaultMs,
  );
  return maxOf(times);
}

/** Agents share the logs, so these are kept for the longest time that one asks for. */
export function longestKeepMs(registry: AgentRegistry, defaultMs: number): number {
  const times = registry.all().map((agent) => keepMsOf(registry, agent, defaultMs));
  return times.length === 0 ? defaultMs : maxOf(times);
}
