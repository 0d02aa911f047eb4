/** Applies the supervision rules of the manifest to actors whose messages crash the server. */
import { escapeKey, parseAddress } from "../../message/address.ts";
import type { Actor } from "./actor.ts";
import type { AgentShare } from "./agent-share.ts";

const CRASHES_REMEMBERED_MAX = 256;

/** Records that a message of the actor was abandoned because the message had crashed the server too often. */
export function recordCrash(actor: Actor, servedMs: number): void {
  const { windowMs } = actor.revision.manifest.supervision;
  actor.restartTimesMs = actor.restartTimesMs
    .filter((at) => at > servedMs - windowMs)
    .slice(-CRASHES_REMEMBERED_MAX);
  actor.restartTimesMs.push(servedMs);
  actor.restartsTotal++;
}

/** Returns the addresses of the other members of the actor's supervision group that must be quarantined together with the actor, if they exist. */
export function dependentsOf(actor: Actor): string[] {
  const { groups } = actor.revision.manifest.supervision;
  const key = keyOf(actor);
  const group = groups.find((g) => g.members.includes(key));
  if (group === undefined || group.strategy === "one_for_one") return [];
  const start = group.strategy === "rest_for_one" ? group.members.indexOf(key) : 0;
  const others = new Set(group.members.slice(start).filter((member) => member !== key));
  return Array.from(others, (member) => `${actor.agent.name}/${escapeKey(member)}`);
}

function keyOf(actor: Actor): string {
  return parseAddress(actor.address).key;
}

/**
 * Returns a reason if the agent must be suspended because its messages have crashed the server too often. Repeated
 * crashes harm all other agents.
 */
export function reasonToSuspend(agent: AgentShare, servedMs: number): string | undefined {
  const { restartsMax, windowMs } = agent.revision.manifest.supervision;
  let crashes = 0;
  for (const { restartTimesMs } of agent.actors) {
    crashes += restartTimesMs.filter((atMs) => atMs > servedMs - windowMs).length;
  }
  if (crashes <= restartsMax) return undefined;
  return `${String(crashes)} of its messages crashed the server within ${String(windowMs / 1000)} s`;
}
