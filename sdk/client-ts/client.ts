/** The client of a Caxton server. Offers all services of the API, and shorter methods for messages and deployments. */
import { randomUUID } from "node:crypto";
import { status } from "@grpc/grpc-js";
import { setTimeout as pause } from "node:timers/promises";
import { ActorServiceService } from "../../src/gen/caxton/v1/actor.ts";
import {
  AgentServiceService,
  type DeployAgentRequest,
  type DeployAgentResponse,
} from "../../src/gen/caxton/v1/agent.ts";
import { AuditServiceService } from "../../src/gen/caxton/v1/audit.ts";
import { BackupServiceService } from "../../src/gen/caxton/v1/backup.ts";
import { ClusterServiceService } from "../../src/gen/caxton/v1/cluster.ts";
import { DeadLetterServiceService } from "../../src/gen/caxton/v1/dead_letter.ts";
import {
  type AskResponse,
  type CancelOutcome,
  type Message,
  MessageServiceService,
  OutgoingMessage,
  type SendMessageResponse,
  type SubscribeMessagesRequest,
  type SubscribeMessagesResponse,
} from "../../src/gen/caxton/v1/message.ts";
import { NamespaceServiceService } from "../../src/gen/caxton/v1/namespace.ts";
import { LoginServiceService } from "../../src/gen/caxton/v1/login.ts";
import { NodeServiceService } from "../../src/gen/caxton/v1/node.ts";
import { ReleaseServiceService } from "../../src/gen/caxton/v1/release.ts";
import { FlagServiceService } from "../../src/gen/caxton/v1/flag.ts";
import { HistoryServiceService } from "../../src/gen/caxton/v1/history.ts";
import { ScheduleServiceService } from "../../src/gen/caxton/v1/schedule.ts";
import { SecretServiceService } from "../../src/gen/caxton/v1/secret.ts";
import { StateServiceService } from "../../src/gen/caxton/v1/state.ts";
import { SupervisorServiceService } from "../../src/gen/caxton/v1/supervisor.ts";
import { AccessServiceService } from "../../src/gen/caxton/v1/access.ts";
import { TaskServiceService } from "../../src/gen/caxton/v1/task.ts";
import { TokenServiceService } from "../../src/gen/caxton/v1/token.ts";
import { CaxtonError, statusError } from "./caxton-error.ts";
import { Channel, type EventStream } from "./channel.ts";
import { BlobReads } from "../content/blob-reads.ts";
import { encode } from "../content/encode.ts";
import { type Content, contentOf } from "./content.ts";
import type { Token } from "./headers.ts";
import { MessageCalls } from "./message-calls.ts";
import { type ResumingStream, resuming } from "./resuming.ts";
import { type CallOptions, callsOf } from "./services.ts";
import type { TaskHandler } from "./task-attempt.ts";
import { QueueServer, type ServeOptions, type TaskServer } from "./task-server.ts";

const TIMEOUT_MS = 30_000;
/** Time to wait for a first part after a reply that the events are not known to bring. */
const FIRST_PART_MS = 1000;
/** Time without a part after which events that must bring the reply have failed. They lag after a failover. */
const LAST_PARTS_MS = 30_000;
/** Performative of the parts of a reply. */
const PART = "part";
/** Default timeout of a deployment, during which the server compiles the sources and runs the module once. */
const DEPLOY_TIMEOUT_MS = 300_000;

export interface ConnectOptions {
  /**
   * Address of the gRPC API: host:port, or https://host:port for TLS. For a cluster, the addresses of several nodes, as a
   * list or with commas between them. If a node fails, another one is called.
   */
  readonly endpoint: string | readonly string[];
  /**
   * True if the first node of the list is to be called while it works. If omitted, the client starts with a random one,
   * so that many clients spread over the nodes.
   */
  readonly inOrder?: boolean;
  /**
   * Token of the server or of one of its issuers. Needed if the server asks for a login. For tokens that expire, give a
   * function. It is called before each attempt, so it should keep its token while that is valid.
   */
  readonly token?: Token;
  /** Client certificate with which this program logs in, and its key, in PEM. A token wins over them. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** Certificates to trust, in PEM. Needed if the server's certificate is not from a public authority. */
  readonly ca?: string | undefined;
  /** Name for which the certificate must be valid, if not the host of the endpoint: for a forwarded port, for example. */
  readonly tlsName?: string | undefined;
  /**
   * Name of this program, shown as the sender of its messages. With a token, the sender is the name of the token. This
   * name can then only add a suffix: shop:worker-1.
   */
  readonly client?: string;
  /** Default timeout of a call, including its retries. 30,000 if omitted. */
  readonly timeoutMs?: number;
  /**
   * Maximum number of attempts of a call, including the first. If omitted, only the timeout ends the retries. If a node
   * fails, trying the other nodes is part of the same attempt.
   */
  readonly attemptsMax?: number;
}

/**
 * Fields of a message. If `id` is omitted, the client generates one. To send the same message again later, choose the
 * id yourself.
 */
export type SendOptions = CallOptions &
  Readonly<
    Partial<Omit<OutgoingMessage, "receiver" | "content" | "retryAgeMs" | "subscriptionToken">>
  >;

export type AskOptions = SendOptions & {
  /** Called with each part of the reply that the actor sends before the reply itself (`ctx.write`). */
  readonly onPart?: ((part: Content) => void) | undefined;
};

export interface Reply extends Content {
  /** Id of the message that was sent. */
  readonly id: string;
  /** True if a message with this id was accepted before. The reply is then the reply to that first message. */
  readonly duplicate: boolean;
  readonly message: Message;
}

export function connect(options: ConnectOptions): CaxtonClient {
  return new CaxtonClient(options);
}

export class CaxtonClient {
  readonly agents;
  readonly releases;
  readonly actors;
  readonly messages;
  readonly state;
  readonly history;
  readonly deadLetters;
  readonly schedules;
  readonly tasks;
  readonly flags;
  readonly supervisor;
  readonly node;
  readonly cluster;
  readonly tokens;
  readonly logins;
  readonly access;
  readonly audit;
  readonly backups;
  readonly secrets;
  readonly namespaces;
  readonly #channel: Channel;
  readonly #blobs = new BlobReads<never>((why) => {
    const cause =
      why === "late"
        ? statusError(status.DEADLINE_EXCEEDED, "Deadline exceeded while a Blob was read")
        : statusError(status.CANCELLED, "The client is closed.");
    return Promise.reject(new CaxtonError(cause, this.#channel.endpoint, []));
  });
  readonly #calls: MessageCalls;
  readonly #client: string;

  constructor({
    endpoint,
    inOrder = false,
    client = "",
    timeoutMs = TIMEOUT_MS,
    attemptsMax = Infinity,
    ...login
  }: ConnectOptions) {
    const channel = new Channel({ endpoint, inOrder, timeoutMs, attemptsMax, ...login });
    this.#channel = channel;
    this.#calls = new MessageCalls(channel);
    this.#client = client;
    this.agents = callsOf(channel, AgentServiceService);
    this.releases = callsOf(channel, ReleaseServiceService);
    this.actors = callsOf(channel, ActorServiceService);
    this.messages = callsOf(channel, MessageServiceService);
    this.state = callsOf(channel, StateServiceService);
    this.history = callsOf(channel, HistoryServiceService);
    this.deadLetters = callsOf(channel, DeadLetterServiceService);
    this.schedules = callsOf(channel, ScheduleServiceService);
    this.tasks = callsOf(channel, TaskServiceService);
    this.flags = callsOf(channel, FlagServiceService);
    this.supervisor = callsOf(channel, SupervisorServiceService);
    this.node = callsOf(channel, NodeServiceService);
    this.cluster = callsOf(channel, ClusterServiceService);
    this.tokens = callsOf(channel, TokenServiceService);
    this.access = callsOf(channel, AccessServiceService);
    this.audit = callsOf(channel, AuditServiceService);
    this.backups = callsOf(channel, BackupServiceService);
    this.logins = callsOf(channel, LoginServiceService);
    this.secrets = callsOf(channel, SecretServiceService);
    this.namespaces = callsOf(channel, NamespaceServiceService);
  }

  /**
   * Sends a message and resolves when the message is durable. Strings are sent as text, bytes and blobs unchanged, and
   * other values as JSON. Rejects a value of which a part would be lost, with the code INVALID_CONTENT.
   */
  send(to: string, content: unknown, options: SendOptions = {}): Promise<SendMessageResponse> {
    // An async function would take three more promises for each message.
    try {
      return this.#call(to, content, options, (message, timeoutMs) =>
        this.#calls.make(message, false, timeoutMs),
      );
    } catch (error) {
      return Promise.reject(error instanceof Error ? error : new Error(String(error)));
    }
  }

  /** Sends a message and resolves with the reply of the actor. */
  async ask(to: string, content: unknown, options: AskOptions = {}): Promise<Reply> {
    const { onPart } = options;
    if (onPart === undefined) return replyOf(await this.#ask(to, content, options));
    return this.#askWithParts(to, content, options, onPart);
  }

  /**
   * Cancels this client's message with the id, whether it waits, runs or arrives later. Resolves when that is durable, which is before
   * its handler has ended.
   */
  async cancel(
    to: string,
    id: string,
    options: CallOptions & Pick<SendOptions, "client"> = {},
  ): Promise<CancelOutcome> {
    checkReceiver(to);
    const { client = this.#client } = options;
    return (await this.messages.cancelMessage({ receiver: to, id, client }, options)).outcome;
  }

  async #askWithParts(
    to: string,
    content: unknown,
    others: SendOptions,
    onPart: (part: Content) => void,
  ): Promise<Reply> {
    const id = others.id || randomUUID();
    const conversationId = others.conversationId || id;
    const { client = this.#client } = others;
    // Nodes of earlier releases ignore `repliesFrom`, and know only `address`.
    const events = this.subscribe({ conversationId, repliesFrom: to, client, address: to });
    await events.opened;
    let parts = 0;
    let lastPartId: string | undefined;
    let replyId: string | undefined;
    // A reply with the performative of a part shows only by its id.
    const hasPassedReply = (): boolean => replyId !== undefined && replyId === lastPartId;
    const passed = passParts(events, others.replyWith || id, (part) => {
      parts++;
      lastPartId = part.id;
      onPart(contentOf(part.content));
      if (hasPassedReply()) events.close();
    });
    const ending = new AbortController();
    // Prevents an unhandled rejection if `onPart` throws before there is a reply.
    passed.catch(() => undefined);
    try {
      const fields = { ...others, id, conversationId, subscriptionToken: events.resumeToken };
      const answer = await this.#ask(to, content, fields);
      replyId = answer.reply!.id;
      if (hasPassedReply()) events.close();
      // The reply may overtake its parts. They are whole when the events have brought the reply too.
      const isDue = (): boolean => answer.replyFollows === true || parts > 0;
      const quiet = timeForLastParts(events, isDue, () => parts, ending.signal);
      const end = await Promise.race([passed, quiet]);
      // Only a stream that is still open can show that there were no parts.
      const mayLackParts = isDue() || end !== undefined;
      if (end?.hasReply === true || hasPassedReply() || !mayLackParts) return replyOf(answer);
      const text = `The actor has replied, but parts are missing. Ask again with the id ${id} to get the reply.`;
      const failure = this.#channel.isClosed
        ? statusError(status.CANCELLED, "The client is closed.")
        : statusError(status.DATA_LOSS, text);
      const missing = new CaxtonError(failure, this.#channel.endpoint, []);
      missing.cause = end?.failure ?? missing.cause;
      throw missing;
    } finally {
      ending.abort();
      events.close();
    }
  }

  #ask(to: string, content: unknown, options: SendOptions): Promise<AskResponse> {
    return this.#call(to, content, options, (message, timeoutMs) =>
      this.#calls.make(message, true, timeoutMs),
    );
  }

  /**
   * Returns messages as soon as they are durable, from now on or from a resume token. After a lost connection, the
   * stream continues after the last message.
   */
  subscribe(filter: Partial<SubscribeMessagesRequest> = {}): ResumingStream {
    return resuming(this.#channel, this.messages.subscribeMessages, filter);
  }

  /** Runs the tasks of a queue, whose name has the form `namespace/name`, until `stop`. Keeps the process alive. */
  serve(queue: string, handler: TaskHandler, options: ServeOptions = {}): TaskServer {
    return new QueueServer(this.#channel, queue, handler, options);
  }

  deploy(
    request: Partial<DeployAgentRequest>,
    { timeoutMs = DEPLOY_TIMEOUT_MS }: CallOptions = {},
  ): Promise<DeployAgentResponse> {
    return this.agents.deployAgent(request, { timeoutMs });
  }

  /** Closes the connection. Calls in flight fail. */
  close(): void {
    this.#channel.close();
    this.#calls.close();
    this.#blobs.close();
  }

  #call<Answer>(
    receiver: string,
    content: unknown,
    fields: SendOptions,
    make: (message: OutgoingMessage, timeoutMs: number) => Promise<Answer>,
  ): Promise<Answer> {
    checkReceiver(receiver);
    const { body, type } = encode(content);
    const message = OutgoingMessage.create(fields);
    message.receiver = receiver;
    message.contentType = fields.contentType ?? type;
    message.client = fields.client ?? this.#client;
    // Copies bytes: the message is encoded later, and the caller may reuse them meanwhile.
    const own = typeof body === "string" || body instanceof Uint8Array ? Buffer.from(body) : body;
    const { timeoutMs = this.#channel.timeoutMs } = fields;
    return this.#blobs.inOrder<Uint8Array, Answer>(own, timeoutMs, (bytes, leftMs) => {
      message.content = bytes;
      return make(message, leftMs);
    });
  }
}

function checkReceiver(receiver: string): void {
  // In UTF-8, all such keys would be the same.
  if (!receiver.isWellFormed()) throw new RangeError("The receiver has half of a surrogate pair");
}

function replyOf({ id, duplicate, reply }: AskResponse): Reply {
  return Object.assign(contentOf(reply!.content), { id, duplicate, message: reply! });
}

/**
 * Calls `onPart` for each part of the reply to a message, until the reply itself comes or the events end. `answered` is the
 * `inReplyTo` of both. Rejects only with an error of `onPart`.
 */
async function passParts(
  events: EventStream<SubscribeMessagesResponse>,
  answered: string,
  onPart: (part: Message) => void,
): Promise<{ hasReply: boolean; failure?: unknown }> {
  let isInOnPart = false;
  try {
    for await (const { message } of events) {
      if (message!.inReplyTo !== answered) continue;
      if (message!.performative !== PART) return { hasReply: true };
      isInOnPart = true;
      onPart(message!);
      isInOnPart = false;
    }
  } catch (failure) {
    if (isInOnPart) throw failure;
    return { hasReply: false, failure };
  }
  return { hasReply: false };
}

/** Resolves when the stream had enough time, without an interruption, to deliver the parts before a reply. */
async function timeForLastParts(
  events: ResumingStream,
  isDue: () => boolean,
  parts: () => number,
  signal: AbortSignal,
): Promise<undefined> {
  for (;;) {
    const [wasInterrupted, before] = [events.isInterrupted, parts()];
    await pause(isDue() ? LAST_PARTS_MS : FIRST_PART_MS, undefined, { signal });
    if (!wasInterrupted && !events.isInterrupted && before === parts()) return;
  }
}
