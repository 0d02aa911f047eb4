/**
 * A task of A2A is an ask, and its context is an actor. The node keeps nothing for a task: its id has the key of the actor
 * and the id of the ask. So any node can answer for it, also after a crash. Like the id of the ask, it holds for one client.
 */
import {
  A2AError,
  RequestMalformedError,
  TaskNotCancelableError,
  TaskNotFoundError,
} from "@a2a-js/sdk/errors";
import type { AskInput } from "../../actors/contract/index.ts";
import {
  asCaxtonError,
  type CaxtonError,
  ERRORS,
  isInconclusive,
  isInvalidRequest,
  retryFactsOf,
} from "../../base/errors.ts";
import type { JsonObject } from "../../base/json-object.ts";
import {
  CancelMessageRequest,
  CancelOutcome,
  type Message,
  OutgoingMessage,
} from "../../gen/caxton/v1/message.ts";
import { actorAt } from "../auth/scope.ts";
import type { RpcExchange } from "../json-rpc/json-rpc.ts";
import { askWithParts, CALL_TIMEOUT_MS, type OnPart } from "../service/ask-with-parts.ts";
import { encodeMessage } from "../service/encode.ts";
import { sendInput } from "../service/message-service.ts";
import { partOf } from "./contents.ts";

export const WORKING = "TASK_STATE_WORKING";
const CANCELED = "TASK_STATE_CANCELED";
/** Time for which a cancellation waits for the handler's compensation. The task is reported as working if that takes longer. */
const CANCEL_TIMEOUT_MS = 5000;
/** Time for which a request for a task's state waits for the reply. Without a reply, the task is reported as working. */
const STATE_TIMEOUT_MS = 500;

/** Sends one result of a stream. Calls `sent` when it has left the send buffer. */
export type SendResult = (result: JsonObject, sent?: () => void) => void;

interface TaskStatus extends JsonObject {
  readonly state: string;
}

interface TaskState extends JsonObject {
  readonly status: TaskStatus;
  readonly artifacts?: readonly JsonObject[];
}

export class Task {
  readonly #exchange: RpcExchange;
  readonly #names: { readonly taskId: string; readonly contextId: string };
  readonly #message: OutgoingMessage;
  /** True if the message was sent before, so that the node only waits for its reply. */
  readonly #isKnown: boolean;

  /** `content` is missing if the task was begun by an earlier request. */
  constructor(
    exchange: RpcExchange,
    agent: string,
    key: string,
    id: string,
    content?: Pick<OutgoingMessage, "contentType" | "content">,
  ) {
    const taskId = Buffer.from(JSON.stringify([key, id])).toString("base64url");
    const receiver = `${agent}/${key}`;
    this.#exchange = exchange;
    this.#names = { taskId, contextId: key };
    this.#message = OutgoingMessage.create({ ...content, receiver, id, conversationId: id });
    this.#isKnown = content === undefined;
  }

  /** Throws TaskNotFoundError if the id does not have the form of this server's ids. */
  static withId(exchange: RpcExchange, agent: string, taskId: unknown): Task {
    try {
      const json = Buffer.from(String(taskId), "base64url").toString();
      const [key, id] = JSON.parse(json) as unknown[];
      if (typeof key === "string" && typeof id === "string")
        return new Task(exchange, agent, key, id);
    } catch {
      // Not an id of this server.
    }
    throw new TaskNotFoundError("There is no such task.");
  }

  /** Resolves when the task has ended. */
  ended(): Promise<TaskState> {
    return this.#outcome(this.#ask({}));
  }

  /** Resolves when the message is durable. */
  async begun(): Promise<TaskState> {
    const state = await this.#outcome(this.#ask({ isImpatient: true }));
    // Also counts the repeat of a task that is still working, because only a reply says that it is a repeat.
    if (state.status.state === WORKING) this.#exchange.api.metrics.messageAccepted();
    return state;
  }

  now(): Promise<TaskState> {
    return this.#outcome(this.#ask({ timeoutMs: STATE_TIMEOUT_MS }));
  }

  /** Cancels the caller's own task. A repeat gets the same state. */
  async cancel(): Promise<TaskState> {
    const { messages, call } = this.#exchange;
    const { receiver, id } = this.#message;
    const { outcome } = await messages
      .cancelMessage(CancelMessageRequest.create({ receiver, id }), call)
      .catch((thrown: unknown) => {
        const error = asCaxtonError(thrown);
        throw this.#refusalOf(error) ?? new A2AError(detailsOf(error));
      });
    if (outcome === CancelOutcome.NOT_FOUND) throw new TaskNotFoundError("There is no such task.");
    const task = await this.#outcome(this.#ask({ timeoutMs: CANCEL_TIMEOUT_MS }));
    if (outcome === CancelOutcome.FINISHED && task.status.state !== CANCELED)
      throw new TaskNotCancelableError("The task has ended.");
    return task;
  }

  /** Sends the task and its changes to the client until it has ended. */
  async stream(send: SendResult): Promise<void> {
    const names = this.#names;
    let hasBegun = false;
    const begin = (): void => {
      if (!hasBegun) send({ task: this.#working() });
      hasBegun = true;
    };
    const onPart: OnPart = (part, sent) => {
      begin();
      send({ statusUpdate: { ...names, status: this.#statusOf(WORKING, part) } }, sent);
    };
    const follow = async (): Promise<TaskState> => {
      const state = this.#isKnown ? this.#working() : await this.begun();
      begin();
      return state.status.state === WORKING ? this.#outcome(this.#ask({ isLookup: true })) : state;
    };
    const options = { ...this.#exchange, message: this.#message, onPart };
    const { status, artifacts = [] } = await askWithParts(options, follow).catch(
      (error: unknown) => {
        if (error instanceof A2AError) throw error;
        return this.#failed(asCaxtonError(error));
      },
    );
    begin();
    for (const artifact of artifacts)
      send({ artifactUpdate: { ...names, artifact, lastChunk: true } });
    send({ statusUpdate: { ...names, status } });
  }

  async #ask(how: Pick<AskInput, "timeoutMs" | "isLookup" | "isImpatient">): Promise<Message> {
    const { api, call } = this.#exchange;
    const ask = { timeoutMs: CALL_TIMEOUT_MS, isLookup: this.#isKnown, ...how };
    const [kind, resource] = [
      ask.isLookup ? "read" : "message",
      actorAt(this.#message.receiver),
    ] as const;
    const asking = api.pipeline.run({ kind, permission: "messages.send", resource }, call, () =>
      api.kernel.messages.ask({ ...sendInput(api, this.#message, "request", call), ...ask }),
    );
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
   * Returns the state of a task whose ask has failed. Throws an A2AError if the agent is not the cause, because there is no
   * task then, or its state is unknown.
   */
  #failed(error: CaxtonError): TaskState {
    const { code, message } = error;
    if (code === "ASK_TIMEOUT") return this.#working();
    if (code === "MESSAGE_CANCELLED") return this.#state(this.#statusOf(CANCELED));
    const refusal = this.#refusalOf(error);
    if (refusal !== undefined) throw refusal;
    const state = code === "AGENT_REFUSED" ? "TASK_STATE_REJECTED" : "TASK_STATE_FAILED";
    const content = Buffer.from(`${code}: ${message}`);
    return this.#state(this.#statusOf(state, { id: code, contentType: "text/plain", content }));
  }

  /** Returns the error for the client, or undefined if the failure may be the agent's. */
  #refusalOf(error: CaxtonError): Error | undefined {
    const { grpc } = ERRORS[error.code];
    // A2A reports these in HTTP. Once a stream has begun, only an event can.
    const isRefused = grpc === "PERMISSION_DENIED" || grpc === "UNAUTHENTICATED";
    if (isRefused && !this.#exchange.response.headersSent) return error;
    const details = detailsOf(error);
    if (error.code === "MESSAGE_NOT_FOUND") return new TaskNotFoundError(details);
    if (isInvalidRequest(grpc)) return new RequestMalformedError(details);
    return isInconclusive(error) || isRefused ? new A2AError(details) : undefined;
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

function detailsOf(error: CaxtonError): { message: string; metadata: Record<string, string> } {
  const { code, message } = error;
  const { retryable, noEffect } = retryFactsOf(error);
  return { message, metadata: { code, retryable: String(retryable), noEffect: String(noEffect) } };
}
