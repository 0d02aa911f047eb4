import type { TextField } from "../message/envelope-codes.ts";
import type { OwnFields } from "../message/like-envelopes.ts";
import type { Message } from "../message/message.ts";
import type { MessageSubscriber } from "./watch.ts";
import type { Ingress, IngressListener } from "./ingress.ts";

export interface SendInput extends Readonly<Partial<Record<TextField, string>>> {
  readonly receiver: string;
  /** Idempotency key chosen by the client, which makes retries safe. Without it, every call sends a new message. */
  readonly id?: string;
  readonly performative?: string;
  readonly contentType?: string;
  readonly content: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** Name of the client, which becomes the sender of the message. */
  readonly client?: string;
  /**
   * True if the message resolves an external event that the receiver waits for. `id` is then the event's token. The send rejects with
   * EVENT_NOT_FOUND if the receiver does not wait for that event.
   */
  readonly settlesEvent?: boolean;
  /**
   * True for a message of a batch. If the mailbox is full, the message waits a few seconds before it is refused. Otherwise later messages
   * of the batch, which are already in flight, would overtake the client's retry.
   */
  readonly waitsForMailbox?: boolean;
  /**
   * Shared by the messages of a batch or a stream. The router aborts it when one of their sends has waited too long for an owner.
   * After an abort, the router sends none of these messages, because they would overtake the client's retry.
   */
  readonly attempts?: AbortController;
  /**
   * True to only look up the result of an earlier message with this id, regardless of content. Rejects with
   * MESSAGE_NOT_FOUND if there is no such message.
   */
  readonly isLookup?: boolean;
}

export const UNNAMED_CLIENT = "client";

export interface SendResult {
  readonly id: string;
  /** Whether a message with this id was already accepted. If so, this message was ignored. */
  readonly duplicate: boolean;
  readonly partition: number;
  /** Number of the frame that made the message durable, or 0 if the receiver's agent is ephemeral. */
  readonly frame: number;
}

/** Offsets of what distinguishes a send from the others of its run. The receiver is valid and needs no escapes, and the id is ASCII. */
export interface RunSend extends OwnFields {
  /** The receiver's `hashAddress`. */
  readonly hash: number;
}

/** Sends to actors of one agent. Each is `common` with a receiver, an id and a small content from `bytes`. */
export interface SendRun {
  readonly common: SendInput;
  readonly bytes: Buffer;
  readonly sends: readonly RunSend[];
}

/** Gets one call for each send of a run, with its index. See SendResult. */
export interface RunListener {
  accepted(index: number, duplicate: boolean, partition: number, frame: number): void;
  failed(index: number, error: unknown): void;
}

export const ASK_TIMEOUT_DEFAULT_MS = 30_000;

export interface AskInput extends SendInput {
  /** Default: ASK_TIMEOUT_DEFAULT_MS. */
  readonly timeoutMs?: number;
  /**
   * True to reject with ASK_TIMEOUT as soon as the ask is durable, unless it is a duplicate whose outcome is already
   * known. Ignored for ephemeral agents, which store no outcome for a later lookup.
   */
  readonly isImpatient?: boolean;
}

export interface AskResult {
  readonly id: string;
  readonly duplicate: boolean;
  /** True if this node may have caused the duplicate itself, by retrying the ask. */
  readonly isRepeatedByNode?: boolean;
  /** For a duplicate that was already answered: the frame of the reply. Owners on earlier releases omit it. */
  readonly replyFrame?: number;
  readonly reply: Message;
}

export interface CancelInput {
  readonly receiver: string;
  readonly id: string;
  /** Name of the client, or address of the actor, that has sent the message. If undefined, the id must be unambiguous. */
  readonly sender?: string | undefined;
  /** True if the sender itself cancels. The message is then refused if it arrives later. */
  readonly isOwn?: boolean;
  /** True if `id` is not the message's id, but that of a route's request: the id of its stream, or its header `caxton-request-id`. */
  readonly isOfRoute?: boolean;
}

/**
 * - `removed`: the message was waiting, and no turn of it has taken effect.
 * - `stopping`: the message has an open handler, which is notified.
 * - `finished`: the message was handled, has failed or was cancelled before. Known only if the sender cancels, within `dedupWindowMs`.
 * - `not-found`: the receiver has no such message.
 */
export type CancelOutcome = "removed" | "stopping" | "finished" | "not-found";

export interface MessageOperations {
  /** Cancels a waiting or running message. Resolves when that is durable, which is before its handler has ended. */
  cancel(input: CancelInput): Promise<CancelOutcome>;
  /** Sends a message. Resolves when the message is durable. */
  send(input: SendInput): Promise<SendResult>;
  /** Does the same as `send` for each message, at a fraction of the cost. The listener may be called before this returns, but only with failures. */
  sendRun(run: SendRun, listener: RunListener): void;
  /** Resolves with the reply. Without one, rejects with ASK_TIMEOUT, AGENT_FAILED or another code. */
  ask(input: AskInput): Promise<AskResult>;
  /** Connects the gateway that reads the NATS stream of client messages. Can be called only once. */
  openIngress(listener: IngressListener): Ingress;
  /** Reports this node's open partitions, now and after each change. Returns a function that unsubscribes. */
  watchPartitions(listener: (open: ReadonlySet<number>) => void): () => void;
  /**
   * Delivers new messages to the subscriber. With a resume token, first delivers the messages since the token was
   * issued. Returns the function that ends the subscription.
   */
  subscribe(subscriber: MessageSubscriber, resumeToken?: string): () => void;
  /** Returns a token with which a subscription can later resume from the current end of the logs. */
  resumeToken(): string;
  /** Returns the frame of the receiver's partition after which the token resumes. Undefined if the token or the address is invalid. */
  frameAt(resumeToken: string, receiver: string): number | undefined;
  /** Whether this actor's messages are logged. Only logged messages reach subscribers. */
  isLogged(address: string): boolean;
}
