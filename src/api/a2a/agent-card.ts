/** Describes an agent to other agents, in the form of the A2A protocol. */
import type { IncomingMessage } from "node:http";
import type { Config } from "../../base/config/config-schema.ts";
import { announcedIssuers, calledOrigin } from "../http/protected-resource.ts";
import type { ApiContext } from "../request.ts";
import type { JsonObject } from "../../base/json-object.ts";

export const PROTOCOL_VERSION = "1.0";
const MODES = ["text/plain", "application/json"];

/** Throws AGENT_NOT_FOUND if the agent does not exist. */
export async function agentCardOf(
  { kernel, gate, config }: ApiContext,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  request: IncomingMessage,
): Promise<JsonObject> {
  const { manifest, version } = await kernel.agents.get(namespace, name);
  const url = `${calledOrigin(request, config.current)}/a2a/${namespace}/${name}`;
  const description = manifest.description === "" ? `The agent ${name}.` : manifest.description;
  const skills = manifest.tools ?? [{ name, description }];
  return {
    name,
    description,
    version,
    supportedInterfaces: [
      { url, protocolBinding: "JSONRPC", protocolVersion: PROTOCOL_VERSION, tenant: "" },
    ],
    capabilities: { streaming: true, pushNotifications: false },
    defaultInputModes: MODES,
    defaultOutputModes: MODES,
    skills: skills.map((skill) => ({
      id: skill.name,
      name: skill.name,
      description: skill.description,
      tags: [namespace],
    })),
    ...(gate.needsToken && securityOf(config.current)),
  };
}

/** Each of the schemes is enough. */
function securityOf(config: Config): JsonObject {
  const schemes: Record<string, JsonObject> = {
    token: { httpAuthSecurityScheme: { scheme: "Bearer" } },
  };
  for (const { name, url } of announcedIssuers(config)) {
    const openIdConnectUrl = `${url.replace(/\/$/, "")}/.well-known/openid-configuration`;
    schemes[`oidc-${name}`] = { openIdConnectSecurityScheme: { openIdConnectUrl } };
  }
  if (config.api.tls.clientCa !== undefined) schemes["certificate"] = { mtlsSecurityScheme: {} };
  return {
    securitySchemes: schemes,
    securityRequirements: Object.keys(schemes).map((name) => ({
      schemes: { [name]: { list: [] } },
    })),
  };
}
