/**
 * Lets other agents talk to agents over the Agent2Agent protocol, version 1.0, with JSON-RPC.
 */
import {
  A2AError,
  PushNotificationNotSupportedError,
  RequestMalformedError,
  toJsonRpcError,
  UnsupportedOperationError,
  VersionNotSupportedError,
} from "@a2a-js/sdk/errors";
import { isObject, type JsonObject } from "../../base/json-object.ts";
import {
  allowLookup,
  answerRpc,
  INVALID_REQUEST,
  METHOD_NOT_FOUND,
  type RpcAnswer,
  type RpcEndpoint,
  RpcError,
  type RpcExchange,
  type RpcRequest,
} from "../json-rpc/json-rpc.ts";
import { agentCardOf, PROTOCOL_VERSION } from "./agent-card.ts";
import { contentOf } from "./contents.ts";
import { type SendResult, Task, WORKING } from "./task.ts";

const PATH = /^\/a2a\/([a-z0-9-]+)\/([a-z0-9-]+)(?:\/|(\/\.well-known\/agent-card\.json))?$/;

/** Returns the endpoint for a path, or undefined if the path does not belong to A2A. */
export function a2aEndpoint({ pathname }: URL): RpcEndpoint | undefined {
  const [, namespace = "", name = "", card] = PATH.exec(pathname) ?? [];
  if (name === "") return undefined;
  if (card === undefined) {
    const agent = `${namespace}/${name}`;
    return {
      name: "A2a",
      protocol: "a2a",
      verb: "POST",
      answer: (exchange) => answerA2a(agent, exchange),
    };
  }
  const answer = async (exchange: RpcExchange): Promise<void> => {
    const { api, request, response } = exchange;
    await allowLookup(exchange, { namespace, agent: name });
    const found = await agentCardOf(api, { namespace, name }, request);
    response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(found));
  };
  return { name: "A2a", protocol: "a2a", verb: "GET", answer };
}

async function answerA2a(agent: string, exchange: RpcExchange): Promise<void> {
  await answerRpc(exchange, async (request, answer) => {
    try {
      checkRequest(exchange, request);
      return await run(agent, exchange, request, answer);
    } catch (error) {
      if (!(error instanceof A2AError)) throw error;
      const { code, message, data } = toJsonRpcError(error);
      throw new RpcError(code, message, { data });
    }
  });
}

function checkRequest({ request }: RpcExchange, { method, isInBatch }: RpcRequest): void {
  if (isInBatch) throw new RpcError(INVALID_REQUEST, "A2A has no batches.");
  // Clients of version 0.3 send no version, and their methods have names such as message/send.
  const implied = method.includes("/") ? "0.3" : PROTOCOL_VERSION;
  const version = String(request.headers["a2a-version"] ?? "") || implied;
  // The third number of a version does not count.
  if (version.split(".", 2).join(".") === PROTOCOL_VERSION) return;
  throw new VersionNotSupportedError(
    `Version ${version} is not supported, only ${PROTOCOL_VERSION}.`,
  );
}

async function run(
  agent: string,
  exchange: RpcExchange,
  { id, method, params }: RpcRequest,
  answer: RpcAnswer,
): Promise<JsonObject | undefined> {
  const send: SendResult = (result, sent) => answer.send({ id, result }, sent);
  switch (method) {
    case "SendMessage": {
      const task = await taskFor(agent, exchange, params);
      const { configuration } = params;
      const isImpatient = isObject(configuration) && configuration["returnImmediately"] === true;
      return { task: await (isImpatient ? task.begun() : task.ended()) };
    }
    case "SendStreamingMessage":
      await (await taskFor(agent, exchange, params)).stream(send);
      return undefined;
    case "GetTask":
      return Task.withId(exchange, agent, params["id"]).now();
    case "SubscribeToTask": {
      const task = Task.withId(exchange, agent, params["id"]);
      const { status } = await task.now();
      if (status.state !== WORKING) throw new UnsupportedOperationError("The task has ended.");
      await task.stream(send);
      return undefined;
    }
    case "CancelTask":
      return Task.withId(exchange, agent, params["id"]).cancel();
    case "ListTasks":
    case "GetExtendedAgentCard":
      throw new UnsupportedOperationError(`${method} is not supported.`);
    default: {
      if (method.includes("PushNotification")) {
        throw new PushNotificationNotSupportedError("There are no push notifications.");
      }
      const text = `Version ${PROTOCOL_VERSION} of the protocol has no method ${method}.`;
      throw new RpcError(METHOD_NOT_FOUND, text);
    }
  }
}

/** Returns the task that a message begins. If the message is repeated, it is the same task. */
async function taskFor(
  agent: string,
  exchange: RpcExchange,
  { message }: JsonObject,
): Promise<Task> {
  const { messageId, contextId, taskId, parts } = isObject(message) ? message : {};
  if (typeof messageId !== "string" || messageId === "") {
    throw new RequestMalformedError("The message has no messageId.");
  }
  const content = contentOf(parts);
  if (typeof taskId === "string" && taskId !== "") {
    // Throws another error if there is no such task.
    await Task.withId(exchange, agent, taskId).now();
    const text = "A task takes one message. Send the next one with the same contextId only.";
    throw new UnsupportedOperationError(text);
  }
  const key = typeof contextId === "string" && contextId !== "" ? contextId : messageId;
  return new Task(exchange, agent, key, messageId, content);
}
