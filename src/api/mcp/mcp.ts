/**
 * Offers the tools of agents over the Model Context Protocol, with its transport "Streamable HTTP".
 *
 * Since its version 2026-07-28, the protocol has no sessions: each request has the version in `_meta`, and in headers what
 * proxies need. Clients of earlier versions begin with `initialize`. The node answers it and remembers nothing, so their
 * next requests may go to any node.
 */
import { randomUUID } from "node:crypto";
import { pushAll } from "../../base/collections/long-lists.ts";
import { VERSION } from "../../base/version.ts";
import { isObject, type JsonObject } from "../../base/json-object.ts";
import {
  answerRpc,
  INVALID_PARAMS,
  INVALID_REQUEST,
  METHOD_NOT_FOUND,
  type RpcAnswer,
  type RpcEndpoint,
  RpcError,
  type RpcExchange,
  type RpcRequest,
} from "../json-rpc/json-rpc.ts";
import type { OnPart } from "../service/ask-with-parts.ts";
import { byDisconnect, byNotification, notifyCancelled, SESSION_HEADER } from "./cancellation.ts";
import { checkHeaders, mirroredArguments, type MirroredValue } from "./headers.ts";
import { callTool, findTool, listTools } from "./tools.ts";

const UNSUPPORTED_VERSION = -32_022;

const CURRENT_VERSION = "2026-07-28";
/** Versions of MCP in which a client begins with the method `initialize`, the newest first. */
const EARLIER_VERSIONS = ["2025-11-25", "2025-06-18", "2025-03-26"];
/** The only version that has batches. A request without a version has this one. */
const BATCH_VERSION = "2025-03-26";
const VERSIONS = [CURRENT_VERSION, ...EARLIER_VERSIONS];

const META = "io.modelcontextprotocol/";
const SERVER = { name: "caxton", version: VERSION };
const CAPABILITIES = { tools: {} };
/** Tells clients and proxies not to cache an answer, because a deployment can change the tools at any time. */
const NOT_CACHED = { ttlMs: 0, cacheScope: "private" };

const PATH = /^\/mcp(?:\/([a-z0-9-]+))?\/?$/;

/** Returns the endpoint for a path, or undefined if the path does not belong to MCP. */
export function mcpEndpoint({ pathname }: URL): RpcEndpoint | undefined {
  const match = PATH.exec(pathname);
  if (match === null) return undefined;
  const namespace = match[1] ?? "default";
  const answer = (exchange: RpcExchange): Promise<void> =>
    answerRpc(
      exchange,
      async (request, client) => {
        const isCurrent = checkRequest(exchange, namespace, request);
        const result = await resultOf(exchange, namespace, request, client, isCurrent);
        // Clients of earlier versions refuse unknown fields in some results.
        if (!isCurrent) return result;
        const meta = {
          ...(result["_meta"] as JsonObject | undefined),
          [`${META}serverInfo`]: SERVER,
        };
        return { resultType: "complete", ...result, _meta: meta };
      },
      ({ method, params }) => {
        if (method === "notifications/cancelled") notifyCancelled(exchange, params["requestId"]);
      },
    );
  return { name: "Mcp", protocol: "mcp", verb: "POST", answer };
}

async function resultOf(
  exchange: RpcExchange,
  namespace: string,
  { id, method, params }: RpcRequest,
  answer: RpcAnswer,
  isCurrent: boolean,
): Promise<JsonObject> {
  switch (method) {
    case "initialize": {
      const asked = params["protocolVersion"];
      const known = EARLIER_VERSIONS.find((version) => version === asked);
      const protocolVersion = known ?? EARLIER_VERSIONS[0];
      // The session only keeps the request ids of clients apart, for their cancellations.
      if (!exchange.response.headersSent) exchange.response.setHeader(SESSION_HEADER, randomUUID());
      return { protocolVersion, capabilities: CAPABILITIES, serverInfo: SERVER };
    }
    case "server/discover":
      return { supportedVersions: VERSIONS, capabilities: CAPABILITIES, ...NOT_CACHED };
    case "ping":
      return {};
    case "tools/list":
      return { ...(await listTools(exchange, namespace, params)), ...NOT_CACHED };
    case "tools/call": {
      const watch = isCurrent ? byDisconnect(exchange) : byNotification(exchange, id);
      return callTool({
        ...exchange,
        namespace,
        params,
        watch,
        onPart: progressOf(params, answer),
      });
    }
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
 * Returns true if a request has the current version. Throws if the node does not support its version, or if its headers
 * differ from its body.
 */
function checkRequest(
  exchange: RpcExchange,
  namespace: string,
  { method, params, isInBatch }: RpcRequest,
): boolean {
  const { headers } = exchange.request;
  const meta = isObject(params["_meta"]) ? params["_meta"] : {};
  const version = meta[`${META}protocolVersion`];
  const requested = version ?? headers["mcp-protocol-version"] ?? BATCH_VERSION;
  if (!VERSIONS.some((known) => known === requested)) {
    const data = { supported: VERSIONS, requested };
    const options = { status: 400, data };
    throw new RpcError(UNSUPPORTED_VERSION, "Unsupported protocol version", options);
  }
  if (isInBatch && requested !== BATCH_VERSION) {
    throw new RpcError(INVALID_REQUEST, `Only version ${BATCH_VERSION} has batches.`);
  }
  const isCurrent = requested === CURRENT_VERSION;
  if (isCurrent && (version === undefined || !isObject(meta[`${META}clientCapabilities`]))) {
    const text = `_meta lacks ${META}protocolVersion or ${META}clientCapabilities`;
    throw new RpcError(INVALID_PARAMS, text, { status: 400 });
  }
  const values: MirroredValue[] = [
    ["mcp-protocol-version", requested],
    ["mcp-method", method],
  ];
  if (method === "tools/call") {
    const schema = findTool(exchange, namespace, params["name"])?.tool.input;
    pushAll(values, [
      ["mcp-name", params["name"]],
      ...mirroredArguments(schema, params["arguments"]),
    ]);
  }
  checkHeaders(headers, values, isCurrent);
  return isCurrent;
}
