/**
 * Lets other agents talk to agents over the Agent2Agent protocol, version 1.0, with JSON-RPC.
 *
 * A context is an actor, and a task is an ask. The node keeps nothing for a task: its id has the key of the actor and the
 * id of the ask. So any node can answer for it, also after a crash.
 */
import { asCaxtonError, type CaxtonError, ERRORS } from "../../base/errors.ts";
import { type Message, OutgoingMessage } from "../../gen/caxton/v1/message.ts";
import { isObject, type JsonObject } from "../../base/json-object.ts";
import {
  answerRpc,
  INTERNAL_ERROR,
  INVALID_PARAMS,
  METHOD_NOT_FOUND,
  type RpcAnswer,
  type RpcEndpoint,
  RpcError,
  type RpcExchange,
  type RpcRequest,
} from "../json-rpc/json-rpc.ts";
import { askWithParts, CALL_TIMEOUT_MS, type OnPart } from "../service/ask-with-parts.ts";
import { encodeMessage } from "../service/encode.ts";
import { sendInput } from "../service/message-service.ts";
import { agentCardOf, PROTOCOL_VERSION } from "./agent-card.ts";
import { contentOf, partOf } from "./contents.ts";

const TASK_NOT_FOUND = -32_001;
const TASK_NOT_CANCELABLE = -32_002;
const PUSH_NOT_SUPPORTED = -32_003;
const UNSUPPORTED = -32_004;
const VERSION_NOT_SUPPORTED = -32_009;

/** Time for which a request for a task's state waits for the reply. Without a reply, the task is reported as working. */
const STATE_TIMEOUT_MS = 500;

const PATH = /^\/a2a\/([a-z0-9-]+)\/([a-z0-9-]+)(?:\/|(\/\.well-known\/agent-card\.json))?$/;

/** Returns the endpoint for a path, or undefined if the path does not belong to A2A. */
export function a2aEndpoint({ pathname }: URL): RpcEndpoint | undefined {
  const [, namespace = "", name = "", card] = PATH.exec(pathname) ?? [];
  if (name === "") return undefined;
  if (card === undefined) {
    const agent = `${namespace}/${name}`;
    return { name: "A2a", verb: "POST", answer: (exchange) => answerA2a(agent, exchange) };
  }
  const answer = async ({ api, request, response }: RpcExchange): Promise<void> => {
    const found = await agentCardOf(api, { namespace, name }, request);
    response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(found));
  };
  return { name: "A2a", verb: "GET", answer };
}

async function answerA2a(agent: string, exchange: RpcExchange): Promise<void> {
  await answerRpc(exchange, async (request, answer) => {
    // Clients of version 0.3 send no version, and their methods have names such as message/send.
    const version =
      exchange.request.headers["a2a-version"] ??
      (request.method.includes("/") ? "0.3" : PROTOCOL_VERSION);
    if (!String(version).startsWith("1.")) {
      const text = `Version ${String(version)} is not supported, only ${PROTOCOL_VERSION}.`;
      throw new RpcError(VERSION_NOT_SUPPORTED, text);
    }
    return run(agent, exchange, request, answer);
  });
}

async function run(
  agent: string,
  exchange: RpcExchange,
  { method, params }: RpcRequest,
  answer: RpcAnswer,
): Promise<JsonObject | undefined> {
  switch (method) {
    case "SendMessage": {
      const task = taskFor(agent, exchange, params);
      const { configuration } = params;
      const isImpatient = isObject(configuration) && configuration["returnImmediately"] === true;
      return { task: await (isImpatient ? task.begun() : task.ended()) };
    }
    case "SendStreamingMessage":
      await taskFor(agent, exchange, params).stream(answer);
      return undefined;
    case "GetTask":
      return knownTask(agent, exchange, params).now();
    case "SubscribeToTask": {
      const task = knownTask(agent, exchange, params);
      const now = await task.now();
      if (now.status.state !== WORKING) throw new RpcError(UNSUPPORTED, "The task has ended.");
      answer.sendResult({ task: now });
      await task.stream(answer);
      return undefined;
    }
    case "CancelTask":
      await knownTask(agent, exchange, params).now();
      throw new RpcError(TASK_NOT_CANCELABLE, "An actor can't be stopped while it works.");
    case "ListTasks":
    case "GetExtendedAgentCard":
      throw new RpcError(UNSUPPORTED, `${method} is not supported.`);
    default: {
      if (method.includes("PushNotification")) {
        throw new RpcError(PUSH_NOT_SUPPORTED, "There are no push notifications.");
      }
      const text = `Version ${PROTOCOL_VERSION} of the protocol has no method ${method}.`;
      throw new RpcError(METHOD_NOT_FOUND, text);
    }
  }
}

const WORKING = "TASK_STATE_WORKING";

interface TaskStatus extends JsonObject {
  readonly state: string;
}

interface TaskState extends JsonObject {
  readonly status: TaskStatus;
  readonly artifacts?: readonly JsonObject[];
}

/** Returns the task that a message begins. If the message is repeated, it is the same task. */
function taskFor(agent: string, exchange: RpcExchange, { message }: JsonObject): Task {
  const { messageId, contextId, taskId, parts } = isObject(message) ? message : {};
  if (typeof messageId !== "string" || messageId === "") {
    throw new RpcError(INVALID_PARAMS, "The message has no messageId.");
  }
  if (typeof taskId === "string" && taskId !== "") {
    const text = "A task takes one message. Send the next one with the same contextId only.";
    throw new RpcError(UNSUPPORTED, text);
  }
  const hasContext = typeof contextId === "string" && contextId !== "";
  const key = hasContext ? contextId : messageId;
  const outgoing = OutgoingMessage.create({
    ...contentOf(parts),
    receiver: `${agent}/${key}`,
    id: messageId,
  });
  return new Task(exchange, key, outgoing, false);
}

function knownTask(agent: string, exchange: RpcExchange, { id }: JsonObject): Task {
  const [key, messageId] = namesIn(id);
  const receiver = `${agent}/${key}`;
  return new Task(exchange, key, OutgoingMessage.create({ receiver, id: messageId }), true);
}

function namesIn(taskId: unknown): [key: string, messageId: string] {
  try {
    const names = JSON.parse(Buffer.from(String(taskId), "base64url").toString()) as unknown[];
    const [key, messageId] = names;
    if (typeof key === "string" && typeof messageId === "string") return [key, messageId];
  } catch {
    // Not an id of this server.
  }
  throw new RpcError(TASK_NOT_FOUND, "There is no such task.");
}

class Task {
  readonly #exchange: RpcExchange;
  readonly #names: { readonly taskId: string; readonly contextId: string };
  readonly #message: OutgoingMessage;
  /** True if the message was sent before, so that the node only waits for its reply. */
  readonly #isKnown: boolean;

  constructor(exchange: RpcExchange, key: string, message: OutgoingMessage, isKnown: boolean) {
    const taskId = Buffer.from(JSON.stringify([key, message.id])).toString("base64url");
    this.#exchange = exchange;
    this.#names = { taskId, contextId: key };
    this.#message = { ...message, conversationId: message.id };
    this.#isKnown = isKnown;
  }

  /** Resolves when the task has ended. */
  ended(): Promise<TaskState> {
    return this.#outcome(this.#ask(CALL_TIMEOUT_MS));
  }

  /** Resolves when the message is durable. */
  begun(): Promise<TaskState> {
    const accepted = Promise.withResolvers<TaskState>();
    const ended = this.#withParts({ onAccepted: () => accepted.resolve(this.#working()) });
    return Promise.race([accepted.promise, ended]);
  }

  now(): Promise<TaskState> {
    return this.#outcome(this.#ask(STATE_TIMEOUT_MS));
  }

  /** Sends the changes of the task to the client until it has ended. */
  async stream(answer: RpcAnswer): Promise<void> {
    const names = this.#names;
    let hasBegun = this.#isKnown;
    const begin = (): void => {
      if (!hasBegun) answer.sendResult({ task: this.#working() });
      hasBegun = true;
    };
    const { status, artifacts = [] } = await this.#withParts({
      onAccepted: begin,
      onPart: (part, sent) => {
        begin();
        const status = this.#statusOf(WORKING, part);
        answer.sendResult({ statusUpdate: { ...names, status } }, sent);
      },
    });
    begin();
    for (const artifact of artifacts) {
      answer.sendResult({ artifactUpdate: { ...names, artifact, lastChunk: true } });
    }
    answer.sendResult({ statusUpdate: { ...names, status } });
  }

  #withParts({
    onAccepted,
    onPart = (_, sent) => sent(),
  }: {
    readonly onAccepted: () => void;
    readonly onPart?: OnPart;
  }): Promise<TaskState> {
    const { messages, call } = this.#exchange;
    const { id } = this.#message;
    return this.#outcome(
      askWithParts({ messages, call, id, onPart, onAccepted }, () => this.#ask(CALL_TIMEOUT_MS)),
    );
  }

  async #ask(timeoutMs: number): Promise<Message> {
    const { api, call } = this.#exchange;
    const input = sendInput(api, this.#message, "request", call);
    const asking = api.kernel.messages.ask({ ...input, timeoutMs, isLookup: this.#isKnown });
    const { reply, duplicate } = await api.openCalls.untilStopped(asking);
    if (!duplicate) api.metrics.messageAccepted();
    return encodeMessage(reply);
  }

  async #outcome(asking: Promise<Message>): Promise<TaskState> {
    try {
      const reply = await asking;
      const artifact = { artifactId: reply.id, parts: [partOf(reply)] };
      return this.#state(this.#statusOf("TASK_STATE_COMPLETED"), { artifacts: [artifact] });
    } catch (error) {
      return this.#failed(asCaxtonError(error));
    }
  }

  /**
   * Returns the state of a task whose ask has failed. Throws an RpcError if the agent is not the cause, because there is no
   * task then, or its state is unknown.
   */
  #failed(error: CaxtonError): TaskState {
    const { code, message } = error;
    const { grpc, retryable } = ERRORS[code];
    if (code === "ASK_TIMEOUT") return this.#working();
    const data = { code, retryable };
    if (code === "MESSAGE_NOT_FOUND") throw new RpcError(TASK_NOT_FOUND, message, { data });
    if (grpc === "INVALID_ARGUMENT" || grpc === "NOT_FOUND" || grpc === "ALREADY_EXISTS") {
      throw new RpcError(INVALID_PARAMS, message, { data });
    }
    if (retryable) throw new RpcError(INTERNAL_ERROR, message, { data });
    const state = code === "AGENT_REFUSED" ? "TASK_STATE_REJECTED" : "TASK_STATE_FAILED";
    const content = Buffer.from(`${code}: ${message}`);
    return this.#state(this.#statusOf(state, { id: code, contentType: "text/plain", content }));
  }

  #working(): TaskState {
    return this.#state(this.#statusOf(WORKING));
  }

  #statusOf(state: string, said?: Pick<Message, "id" | "contentType" | "content">): TaskStatus {
    const timestamp = new Date().toISOString();
    if (said === undefined) return { state, timestamp };
    const message = {
      messageId: said.id,
      ...this.#names,
      role: "ROLE_AGENT",
      parts: [partOf(said)],
    };
    return { state, timestamp, message };
  }

  #state(status: TaskStatus, others: Pick<TaskState, "artifacts"> = {}): TaskState {
    const { taskId, contextId } = this.#names;
    return { id: taskId, contextId, status, ...others };
  }
}
