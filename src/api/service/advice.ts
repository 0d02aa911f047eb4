/** Collects what all nodes have observed, and answers with recommendations. */
import type { NodeStatus } from "../../actors/contract/index.ts";
import { minOf } from "../../base/collections/long-lists.ts";
import type { AgentMessages } from "../../base/rate-limits/message-meter.ts";
import type { GetAdviceRequest, GetAdviceResponse } from "../../gen/caxton/v1/node.ts";
import { adviseAgent } from "../advice/agent-advice.ts";
import { adviseServer, type NodeFacts } from "../advice/server-advice.ts";
import type { ApiContext } from "../request.ts";
import { messagesByAgent } from "./message-use.ts";
import { checkRequired } from "./validate.ts";

const NO_MESSAGES: Pick<AgentMessages, "refused" | "perSecondPeak"> = {
  refused: 0,
  perSecondPeak: 0,
};

export async function getAdvice(
  api: ApiContext,
  { namespace, agent }: GetAdviceRequest,
): Promise<GetAdviceResponse> {
  const { kernel, cluster, config } = api;
  if (agent !== "") checkRequired("namespace", namespace);
  const [observed, messages, use, parts] = await Promise.all([
    kernel.agents.observed(namespace || undefined, agent || undefined),
    messagesByAgent(api),
    kernel.quotas.useInCluster(),
    cluster?.askAll("node-status", () => undefined) ??
      kernel.node.status().then((answer) => [{ node: answer.nodeId, answer }]),
  ]);
  const nowMs = Date.now();
  const statuses = parts.flatMap((part) => ("answer" in part ? [part.answer] : []));
  const agents = observed.map((each) => {
    const name = `${each.manifest.namespace}/${each.manifest.name}`;
    const { storedBytes = 0 } = use.get(name) ?? {};
    const sent = messages.get(name) ?? NO_MESSAGES;
    // Nodes of earlier releases have one setting for all agents.
    const bounds = statuses.map(
      ({ limits }) => limits[each.fuelBound] ?? limits["fuelPerMessageMax"]!,
    );
    const fuelPerMessageMax = minOf(bounds, config.current.limits[each.fuelBound]);
    return adviseAgent({ ...each, storedBytes, messages: sent, fuelPerMessageMax, nowMs });
  });
  const nodes = statuses.flatMap(factsOf);
  if (namespace !== "" || nodes.length === 0) return { agents, server: undefined };
  const silent = parts.flatMap((part) =>
    "answer" in part && part.answer.peaks !== undefined ? [] : [part.node],
  );
  const [isCluster, partitions] = [cluster !== undefined, config.current.partitions.count];
  return { agents, server: adviseServer({ nodes, silent, isCluster, partitions, nowMs }) };
}

function factsOf({ peaks, startedAtMs, counts, limits, storage }: NodeStatus): NodeFacts[] {
  if (peaks === undefined) return [];
  const memoryBytesMax = limits["memoryBytesMax"]!;
  return [{ peaks, startedAtMs, turns: counts.turns, memoryBytesMax, storage }];
}
