import type { PartitionCalls } from "../../actors/pool/index.ts";
import { missingEntries } from "./agent-entries.ts";
import { fullName } from "../../actors/agent/index.ts";
import type { AgentRegistry } from "./agent-registry.ts";

/**
 * Brings a partition in line with the agents' records, by writing the missing changes to its log. This is the only way
 * in which a change to an agent reaches a partition. `only` limits the work to one agent.
 */
export async function reconcile(
  registry: Pick<AgentRegistry, "all" | "named">,
  partition: number,
  calls: Pick<PartitionCalls, "query" | "control">,
  only?: string,
): Promise<void> {
  const found = await calls.query({ kind: "agents", partition, isBrief: true, only });
  const shares = new Map(found.map((share) => [share.name, share]));
  const known = only === undefined ? registry.all() : [registry.named(only) ?? []].flat();
  const records = new Map(known.map((each) => [fullName(each), each]));
  const agents = only === undefined ? new Set([...records.keys(), ...shares.keys()]) : [only];
  const controls = [...agents].flatMap((agent) => {
    const record = records.get(agent);
    if (record !== undefined) return missingEntries(record, agent, shares.get(agent));
    return shares.has(agent) ? [{ kind: "remove", agent } as const] : [];
  });
  await Promise.all(controls.map((control) => calls.control(partition, control)));
}
