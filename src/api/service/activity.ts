/** The method GetActivity. It leaves out foreign agents itself, because the number of dead letters depends on them. */
import type { GetActivityResponse } from "../../gen/caxton/v1/agent.ts";
import { resourceAt } from "../auth/scope.ts";
import type { ApiContext, CallInfo } from "../request.ts";

export async function getActivity(
  { kernel, gate }: ApiContext,
  { caller }: CallInfo,
): Promise<GetActivityResponse> {
  const { agents, deadLetters, partitionsMissing } = await kernel.agents.activity();
  const rights = gate.rightsOf(caller);
  const isShown = (agent: string): boolean => rights.allows("agents.view", resourceAt(agent));
  const shown = agents.filter(({ namespace, name }) => isShown(`${namespace}/${name}`));
  const names = new Set(shown.map(({ namespace, name }) => `${namespace}/${name}`));
  return {
    agents: shown.map(({ isSuspended, latencySeconds, sent, ...agent }) => ({
      ...agent,
      suspended: isSuspended,
      latencyCounts: [...latencySeconds.counts],
      sent: Object.fromEntries(sent.entries().filter(([receiver]) => names.has(receiver))),
    })),
    deadLetters: Object.fromEntries(deadLetters.entries().filter(([agent]) => isShown(agent))),
    latencyBoundsSeconds: [...(shown[0]?.latencySeconds.bounds ?? [])],
    partitionsMissing,
  };
}
