/** Tells clients where they can log in: the metadata of a protected resource (RFC 9728). */
import type { IncomingMessage } from "node:http";
import { DEFAULT_SCOPES, apiIssuers, type IssuerConfig } from "../../base/config/config-issuers.ts";
import type { Config } from "../../base/config/config-schema.ts";

const METADATA = "/.well-known/oauth-protected-resource";
/** Clients of MCP compare the resource with the URL that they call. For other paths, the node is the resource. */
const MCP_PATH = /^\/mcp(?:\/[a-z0-9-]+)?\/?(?=\?|$)/;

/** Returns the issuers for users, or all if there are only issuers for programs. Clients take the first one. */
export function announcedIssuers({ auth }: Config): readonly IssuerConfig[] {
  const issuers = apiIssuers(auth.issuers);
  const forUsers = issuers.filter(({ clientId }) => clientId !== undefined);
  return forUsers.length > 0 ? forUsers : issuers;
}

/** Returns the page at a path. Undefined if the path is not that of the metadata, or if there are no issuers. */
export function resourceMetadata(
  path: string,
  request: IncomingMessage,
  config: Config,
): { readonly type: string; readonly body: Buffer } | undefined {
  if (!path.startsWith(METADATA)) return undefined;
  const resourcePath = path.slice(METADATA.length);
  const issuers = announcedIssuers(config);
  if (issuers.length === 0 || (resourcePath !== "" && !MCP_PATH.test(resourcePath)))
    return undefined;
  const metadata = {
    resource: calledOrigin(request, config) + resourcePath,
    resource_name: "Caxton",
    authorization_servers: issuers.map(({ url }) => url),
    // Whether it wants a refresh token is the client's own matter.
    scopes_supported: (issuers[0]!.scopes ?? DEFAULT_SCOPES)
      .split(" ")
      .filter((scope) => scope !== "offline_access"),
    bearer_methods_supported: ["header"],
  };
  return { type: "application/json", body: Buffer.from(JSON.stringify(metadata)) };
}

/** Returns the header WWW-Authenticate for a request without a valid login. */
export function challengeFor(request: IncomingMessage, config: Config): string {
  if (announcedIssuers(config).length === 0) return "Bearer";
  const [resourcePath = ""] = MCP_PATH.exec(request.url ?? "") ?? [];
  return `Bearer resource_metadata="${calledOrigin(request, config)}${METADATA}${resourcePath}"`;
}

/** Returns the scheme, host and port by which a client has called the node. */
export function calledOrigin(
  { headers: { host = "" } }: IncomingMessage,
  { api: { tls } }: Config,
): string {
  const scheme = tls.cert !== undefined || tls.proxy ? "https" : "http";
  return `${scheme}://${/^[\w.:[\]-]+$/.test(host) ? host : "localhost"}`;
}
