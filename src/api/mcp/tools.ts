/** Lists and calls the tools that agents declare in their manifests. A call is an ask. */
import { randomUUID } from "node:crypto";
import { type AgentManifest, type Tool, toolMessage } from "../../actors/agent/index.ts";
import {
  asCaxtonError,
  type CaxtonError,
  ERRORS,
  isInconclusive,
  retryFactsOf,
} from "../../base/errors.ts";
import {
  type AskResponse,
  CancelMessageRequest,
  type Message,
  OutgoingMessage,
} from "../../gen/caxton/v1/message.ts";
import { parseExactly } from "../../base/exact-json.ts";
import { isObject, type JsonObject } from "../../base/json-object.ts";
import { allowLookup, INVALID_PARAMS, RpcError, type RpcExchange } from "../json-rpc/json-rpc.ts";
import { askWithParts, CALL_TIMEOUT_MS, type OnPart } from "../service/ask-with-parts.ts";
import { jsonTextOf } from "../json/json-encoder.ts";
import type { WatchCancellation } from "./cancellation.ts";

const PAGE_SIZE = 100;
/** Key in a call's `_meta` for an id of the call. A repeated call with the same id gets the result of the first one. */
const MESSAGE_ID = "caxton/message-id";
const ERROR = "caxton/error";

interface OfferedTool {
  /** Unique in the namespace, because names of agents have no `_`. */
  readonly name: string;
  readonly agent: AgentManifest;
  readonly tool: Tool;
}

/** Returns the tools of the agents for which the caller may send to at least one actor. */
function toolsOf({ api, call }: RpcExchange, namespace: string): OfferedTool[] {
  const rights = api.gate.rightsOf(call.caller);
  return api.kernel.agents
    .manifests()
    .filter((agent) => agent.namespace === namespace)
    .filter(({ name }) => rights.grantWithin("messages.send", { namespace, agent: name }))
    .flatMap((agent) =>
      (agent.tools ?? []).map((tool) => ({ name: `${agent.name}_${tool.name}`, agent, tool })),
    );
}

export function findTool(
  exchange: RpcExchange,
  namespace: string,
  name: unknown,
): OfferedTool | undefined {
  return toolsOf(exchange, namespace).find((each) => each.name === name);
}

/** Returns a page of the tools. The cursor is the name of the last tool on the page before. */
export async function listTools(
  exchange: RpcExchange,
  namespace: string,
  { cursor = "" }: JsonObject,
): Promise<JsonObject> {
  await allowLookup(exchange, { namespace });
  if (typeof cursor !== "string") throw new RpcError(INVALID_PARAMS, "The cursor is no text.");
  const following = toolsOf(exchange, namespace)
    .filter(({ name }) => name > cursor)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const page = following.slice(0, PAGE_SIZE);
  return {
    tools: page.map(({ name, tool: { description, input } }) => ({
      name,
      description,
      inputSchema: input,
    })),
    ...(following.length > PAGE_SIZE && { nextCursor: page.at(-1)!.name }),
  };
}

export interface ToolCall extends RpcExchange {
  readonly namespace: string;
  readonly params: JsonObject;
  /** Undefined if the client has not requested progress. */
  readonly onPart: OnPart | undefined;
  readonly watch: WatchCancellation;
}

/**
 * Resolves with the result of a call. Failures of the tool are results too, because models read them and try again with
 * better arguments.
 */
export async function callTool(options: ToolCall): Promise<JsonObject> {
  const { api, namespace, params, call, messages, onPart } = options;
  const { name, arguments: given = {}, _meta: meta } = params;
  const offered = findTool(options, namespace, name);
  if (offered === undefined) {
    await allowLookup(options, { namespace, agent: String(name).split("_")[0] });
    throw new RpcError(INVALID_PARAMS, `Unknown tool: ${String(name)}`);
  }
  if (!isObject(given)) throw new RpcError(INVALID_PARAMS, "The arguments are no object.");
  const { agent, tool } = offered;
  const chosenId = isObject(meta) ? meta[MESSAGE_ID] : undefined;
  if (chosenId !== undefined && (typeof chosenId !== "string" || chosenId === "")) {
    throw new RpcError(INVALID_PARAMS, `${MESSAGE_ID} must be a text that is not empty.`);
  }
  try {
    const { key, ...content } = toolMessage(tool, given);
    const message = OutgoingMessage.create({
      ...content,
      receiver: `${namespace}/${agent.name}/${key}`,
      id: chosenId ?? randomUUID(),
    });
    const { id, receiver } = message;
    const ask = (conversationId = ""): Promise<AskResponse> =>
      messages.ask({ message: { ...message, conversationId }, timeoutMs: CALL_TIMEOUT_MS }, call);
    const cancel = (): Promise<unknown> =>
      messages.cancelMessage(CancelMessageRequest.create({ receiver, id }), call);
    // Clients also cancel when they time out. One that has chosen an id may come back for the result.
    const isCancellable = tool.cancellable === true && chosenId === undefined;
    const unwatch = isCancellable ? options.watch(cancel) : undefined;
    // Ephemeral agents can't send parts.
    const asking =
      onPart === undefined || agent.durability === "ephemeral"
        ? ask()
        : askWithParts({ ...options, message, onPart }, () => ask(id));
    const { reply } = await api.openCalls.untilStopped(asking).finally(unwatch);
    return resultOf(reply!);
  } catch (error) {
    return failureOf(asCaxtonError(error), chosenId !== undefined);
  }
}

function resultOf({ id, contentType, content }: Message): JsonObject {
  const bytes = Buffer.from(content);
  const [type = ""] = contentType.split("/");
  const json = bytes.length === 0 ? '""' : jsonTextOf(bytes, contentType);
  if (json !== undefined) {
    const value = JSON.parse(json) as unknown;
    const text = typeof value === "string" ? value : json;
    return {
      content: [{ type: "text", text }],
      ...(isObject(value) && { structuredContent: parseExactly(json) }),
    };
  }
  const data = bytes.toString("base64");
  if (type === "image" || type === "audio") {
    return { content: [{ type, data, mimeType: contentType }] };
  }
  const resource = { uri: `urn:caxton:message:${id}`, mimeType: contentType, blob: data };
  return { content: [{ type: "resource", resource }] };
}

/** A model follows the hint. Without an id of the caller's choice, a retry would run the tool again. */
function failureOf(error: CaxtonError, hasId: boolean): JsonObject {
  const { code, message, findings } = error;
  const facts = retryFactsOf(error);
  const mayRunTwice = !hasId && !facts.noEffect && isInconclusive(error);
  const hints = mayRunTwice && facts.retryable ? [] : [error.hint ?? ERRORS[code].hint];
  if (mayRunTwice)
    hints.push("The tool may have run, or may still run. Check that before you call it again.");
  const places = findings.map((finding) => `${finding.at}: ${finding.message}`);
  const text = [`${code}: ${message}`, ...places, ...hints].join("\n");
  return {
    content: [{ type: "text", text }],
    isError: true,
    _meta: { [ERROR]: { code, ...facts } },
  };
}
