/**
 * Offers the tools of agents over the Model Context Protocol, with its transport "Streamable HTTP".
 *
 * Since its version 2026-07-28, the protocol has no sessions: each request has the version in `_meta`, and in headers what
 * proxies need. Clients of earlier versions begin with `initialize`. The node answers it and remembers nothing, so their
 * next requests may go to any node.
 */
import type { IncomingMessage } from "node:http";
import { VERSION } from "../../base/version.ts";
import { isObject, type JsonObject } from "../../base/json-object.ts";
import {
  answerRpc,
  INVALID_PARAMS,
  METHOD_NOT_FOUND,
  type RpcAnswer,
  type RpcEndpoint,
  RpcError,
  type RpcExchange,
  type RpcRequest,
} from "../json-rpc/json-rpc.ts";
import type { OnPart } from "../service/ask-with-parts.ts";
import { callTool, listTools } from "./tools.ts";

const HEADER_MISMATCH = -32_020;
const UNSUPPORTED_VERSION = -32_022;

const CURRENT_VERSION = "2026-07-28";
/** Versions of MCP in which a client begins with the method `initialize`, the newest first. */
const EARLIER_VERSIONS = ["2025-11-25", "2025-06-18", "2025-03-26"];
const VERSIONS = [CURRENT_VERSION, ...EARLIER_VERSIONS];

const META = "io.modelcontextprotocol/";
const SERVER = { name: "caxton", version: VERSION };
const CAPABILITIES = { tools: {} };
/** Tells clients and proxies not to cache an answer, because a deployment can change the tools at any time. */
const NOT_CACHED = { ttlMs: 0, cacheScope: "private" };

const PATH = /^\/mcp(?:\/([a-z0-9-]+))?$/;

/** Returns the endpoint for a path, or undefined if the path does not belong to MCP. */
export function mcpEndpoint({ pathname }: URL): RpcEndpoint | undefined {
  const match = PATH.exec(pathname);
  if (match === null) return undefined;
  const namespace = match[1] ?? "default";
  const answer = (exchange: RpcExchange): Promise<void> =>
    answerRpc(exchange, async (request, client) => {
      const isCurrent = checkVersion(exchange.request, request.method, request.params);
      const result = await resultOf(exchange, namespace, request, client, isCurrent);
      // Clients of earlier versions refuse unknown fields in some results.
      if (!isCurrent) return result;
      return { resultType: "complete", ...result, _meta: { [`${META}serverInfo`]: SERVER } };
    });
  return { name: "Mcp", verb: "POST", answer };
}

async function resultOf(
  { api, messages, call }: RpcExchange,
  namespace: string,
  { method, params }: RpcRequest,
  answer: RpcAnswer,
  isCurrent: boolean,
): Promise<JsonObject> {
  switch (method) {
    case "initialize": {
      const asked = params["protocolVersion"];
      const known = EARLIER_VERSIONS.find((version) => version === asked);
      const protocolVersion = known ?? EARLIER_VERSIONS[0];
      return { protocolVersion, capabilities: CAPABILITIES, serverInfo: SERVER };
    }
    case "server/discover":
      return { supportedVersions: VERSIONS, capabilities: CAPABILITIES, ...NOT_CACHED };
    case "ping":
      return {};
    case "tools/list":
      return { ...listTools(api, namespace, params), ...NOT_CACHED };
    case "tools/call":
      return callTool({
        api,
        messages,
        call,
        namespace,
        params,
        onPart: progressOf(params, answer),
      });
    default:
      // For earlier clients, the status 404 would mean that their session has ended.
      throw new RpcError(METHOD_NOT_FOUND, `Method not found: ${method}`, {
        status: isCurrent ? 404 : 200,
      });
  }
}

/** Returns a function that sends a part of the reply as progress, or undefined if the client has not requested progress. */
function progressOf({ _meta: meta }: JsonObject, answer: RpcAnswer): OnPart | undefined {
  const progressToken = isObject(meta) ? meta["progressToken"] : undefined;
  if (progressToken === undefined || !answer.acceptsStreams) return undefined;
  let progress = 0;
  return ({ content }, sent) => {
    const message = Buffer.from(content).toString();
    const params = { progressToken, progress: ++progress, message };
    answer.send({ method: "notifications/progress", params }, sent);
  };
}

/**
 * Returns true if a request has the current version. Throws if the node does not support its version. Also throws if its
 * headers differ from its body, because a proxy may have checked only the headers.
 */
function checkVersion({ headers }: IncomingMessage, method: string, params: JsonObject): boolean {
  const meta = isObject(params["_meta"]) ? params["_meta"] : {};
  const version = meta[`${META}protocolVersion`];
  const versionHeader = headers["mcp-protocol-version"];
  const requested = version ?? versionHeader;
  if (requested !== undefined && !VERSIONS.some((known) => known === requested)) {
    const data = { supported: VERSIONS, requested };
    const options = { status: 400, data };
    throw new RpcError(UNSUPPORTED_VERSION, "Unsupported protocol version", options);
  }
  if (requested !== CURRENT_VERSION) return false;
  if (version === undefined || !isObject(meta[`${META}clientCapabilities`])) {
    const text = `_meta lacks ${META}protocolVersion or ${META}clientCapabilities`;
    throw new RpcError(INVALID_PARAMS, text, { status: 400 });
  }
  const expected = {
    "mcp-protocol-version": version,
    "mcp-method": method,
    ...(method === "tools/call" && { "mcp-name": params["name"] }),
  };
  for (const [name, value] of Object.entries(expected)) {
    const sent = decoded(headers[name]);
    if (sent === value) continue;
    const text = `Header mismatch: ${name} is '${String(sent)}', and the body has '${String(value)}'`;
    throw new RpcError(HEADER_MISMATCH, text, { status: 400 });
  }
  return true;
}

/** Decodes the value of a header. Text that is not ASCII is sent in base64. */
function decoded(value: string | string[] | undefined): unknown {
  const [, base64] = /^=\?base64\?(.*)\?=$/.exec(String(value)) ?? [];
  return base64 === undefined ? value : Buffer.from(base64, "base64").toString();
}
