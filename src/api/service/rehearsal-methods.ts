/** The methods of HistoryService that try new code on the history of actors, or export it as a test. */
import { type AgentManifest, declaredAgent, REHEARSAL_LIMITS } from "../../actors/agent/index.ts";
import { escapeAddress } from "../../actors/message/index.ts";
import type { RehearsalRequest } from "../../actors/contract/index.ts";
import type { Finding } from "../../base/errors.ts";
import type { HistoryServiceService, RehearseAgentRequest } from "../../gen/caxton/v1/history.ts";
import type { ApiContext } from "../request.ts";
import { checkedSource } from "./deploy-source.ts";
import type { Methods } from "./method.ts";
import { decodePoint } from "./past-point.ts";
import { checkRequired, refuse } from "./validate.ts";
import { workStream } from "./work-stream.ts";

export function rehearsalMethods(
  api: ApiContext,
): Pick<Methods<HistoryServiceService>, "rehearseAgent" | "exportActor"> {
  const { rehearsals } = api.kernel;
  return {
    rehearseAgent: workStream((request, signal) => {
      const { manifest, resetMemory } = request;
      const { limits } = api.config.current;
      const source = checkedSource(request, limits);
      const agent = declaredAgent(manifest, limits);
      const deployment = { manifest, source, resetMemory };
      const scope = scopeOf(request, agent);
      // Begins only here, so that a bad request is refused before its stream opens.
      return (async function* () {
        for await (const report of rehearsals.run({ deployment, scope }, signal)) {
          yield { report: report.done ? report : { ...report, findings: [] } };
        }
      })();
    }),
    exportActor: workStream(({ address, since, to, at }, signal) => {
      const isMixed = at !== undefined && (since ?? to) !== undefined;
      refuse(isMixed ? [{ at: "at", message: "can't be given with since or to" }] : []);
      const points = {
        since: since && decodePoint(since, "since"),
        to: to && decodePoint(to, "to"),
      };
      const range = {
        address: checkedAddress(address),
        ...points,
        at: at && decodePoint(at, "at"),
      };
      return rehearsals.record(range, signal);
    }),
  };
}

function checkedAddress(address: string): string {
  checkRequired("address", address);
  return escapeAddress(address);
}

function scopeOf(
  request: RehearseAgentRequest,
  { namespace, name, upgrade }: Omit<AgentManifest, "limits">,
): RehearsalRequest["scope"] {
  const { since, to } = request;
  if (request.address !== "") {
    const address = checkedAddress(request.address);
    const message = `is no actor of ${namespace}/${name}, which the manifest names`;
    refuse(address.startsWith(`${namespace}/${name}/`) ? [] : [{ at: "address", message }]);
    return {
      address,
      since: since && decodePoint(since, "since"),
      to: to && decodePoint(to, "to"),
    };
  }
  const findings: Finding[] = [];
  if ((since ?? to) !== undefined)
    findings.push({ at: "address", message: "is required with since and to" });
  const limitOf = (key: keyof typeof REHEARSAL_LIMITS): number => {
    const { usual, max } = REHEARSAL_LIMITS[key];
    if (request[key] > max) findings.push({ at: key, message: `must be at most ${max}` });
    return request[key] || (upgrade.rehearse?.[key] ?? usual);
  };
  const sample = { actorsMax: limitOf("actorsMax"), turnsMax: limitOf("turnsMax") };
  refuse(findings);
  return sample;
}
