import { type AgentRevision, fuelBoundOf } from "../../actors/agent/index.ts";
import type { ObservedAgent, Peaks } from "../../actors/contract/index.ts";
import { type AgentShareInfo, hasPromises } from "../../actors/partition/index.ts";

export function observedAgent(
  revision: AgentRevision,
  shares: readonly AgentShareInfo[],
): ObservedAgent {
  const { manifest } = revision;
  const [first, ...others] = shares.flatMap(({ peaks }) => peaks ?? []);
  const sum = (read: (share: AgentShareInfo) => number): number =>
    shares.reduce((total, share) => total + read(share), 0);
  return {
    manifest,
    fuelBound: fuelBoundOf(manifest, hasPromises(revision)),
    peaks: first && others.reduce((a, b) => merged(a, b), first),
    actors: sum(({ actors }) => actors),
    memoryBytes: sum(({ memoryBytes }) => memoryBytes),
  };
}

function merged(a: Peaks, b: Peaks): Peaks {
  return {
    sinceMs: Math.min(a.sinceMs, b.sinceMs),
    turns: a.turns + b.turns,
    fuel: Math.max(a.fuel, b.fuel),
    fuelPerSecond: a.fuelPerSecond + b.fuelPerSecond,
    memoryBytes: Math.max(a.memoryBytes, b.memoryBytes),
    stateBytes: Math.max(a.stateBytes, b.stateBytes),
    mailboxMessages: Math.max(a.mailboxMessages, b.mailboxMessages),
    failures: {
      fuel: a.failures.fuel + b.failures.fuel,
      memory: a.failures.memory + b.failures.memory,
      state: a.failures.state + b.failures.state,
    },
  };
}
