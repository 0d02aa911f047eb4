/** The host names at whose root an agent's routes are served: `<name>.<namespace>.<domain>`, and those that the operator maps. */
import { agentHostsOf, LOCAL_DOMAIN } from "../base/config/config-rest.ts";
import { itemsOf } from "../base/config/setting-types.ts";
import { hostPort } from "../base/host-port.ts";
import type { ApiContext } from "./request.ts";

const BELOW_DOMAIN = /^([a-z0-9-]+)\.([a-z0-9-]+)\.(.+)$/;

/** Returns the agent that a header Host stands for, in the form `namespace/name`. The agent may not exist. */
export function agentAtHost({ config, kernel }: ApiContext, host: string): string | undefined {
  const { rest, allowedHosts } = config.current.api;
  const hostName = host.toLowerCase().replace(/\.?(:\d*)?$/, "");
  const mapped = agentHostsOf(rest.agentHosts).get(hostName);
  if (mapped !== undefined) return mapped;
  const [, name, namespace, domain] = BELOW_DOMAIN.exec(hostName) ?? [];
  if (domain !== rest.agentDomain) return undefined;
  // A deployment must not take over a name of the node.
  if (itemsOf(allowedHosts.toLowerCase()).includes(hostName)) return undefined;
  const agent = `${namespace}/${name}`;
  // Clients have always been able to call the API by any name below localhost.
  const isApi = domain === LOCAL_DOMAIN && !kernel.agents.manifestOf(agent)?.http.length;
  return isApi ? undefined : agent;
}

/** Returns the URL below which this node serves the routes of an agent. `agent` has the form `namespace/name`. */
export function urlOfAgent(api: ApiContext, agent: string): string {
  const { rest, tls } = api.config.current.api;
  const [namespace, name] = agent.split("/");
  const [mapped] = [...agentHostsOf(rest.agentHosts)].find(([, each]) => each === agent) ?? [];
  const named = mapped ?? `${name}.${namespace}.${rest.agentDomain}`;
  const own = agentAtHost(api, named) === agent ? named : "";
  if (tls.proxy && own !== "" && !own.endsWith(`.${LOCAL_DOMAIN}`)) return `https://${own}/`;
  const host = own || (/^(0\.0\.0\.0|::)$/.test(rest.host) ? LOCAL_DOMAIN : rest.host);
  const origin = `${tls.cert === undefined ? "http" : "https"}://${hostPort(host, api.restPort ?? rest.port)}`;
  return own === "" ? `${origin}/agents/${agent}/` : `${origin}/`;
}
