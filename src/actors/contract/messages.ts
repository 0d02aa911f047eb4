/** Sends, asks and subscriptions of clients. */
import type { TextField } from "../message/envelope-codes.ts";
import type { Message } from "../message/message.ts";
import type { MessageSubscriber } from "./watch.ts";
import type { Ingress, IngressListener } from "./ingress.ts";

export interface SendInput extends Readonly<Partial<Record<TextField, string>>> {
  readonly receiver: string;
  /**
   * Id of the message, chosen by the client. With an id, the client can safely repeat the call. Without an id, every
   * call sends a new message.
   */
  readonly id?: string;
  readonly performative?: string;
  readonly contentType?: string;
  readonly content: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** Name of the client, which becomes the sender of the message. */
  readonly client?: string;
  /**
   * True if the message settles an event that the receiver waits for. Its id is then the event's token. Rejects with
   * EVENT_NOT_FOUND if the receiver does not wait for the event.
   */
  readonly settlesEvent?: boolean;
  /**
   * True for a message of a batch. It waits a few seconds for a full mailbox before it is refused, because later messages are
   * in flight already and would overtake its repeat.
   */
  readonly waitsForMailbox?: boolean;
  /**
   * True to get the result of an earlier message with this id, whatever its content was. Rejects with MESSAGE_NOT_FOUND if
   * there is none.
   */
  readonly isLookup?: boolean;
}

/** Sender of the messages of clients that have no name. */
export const UNNAMED_CLIENT = "client";

export interface SendResult {
  readonly id: string;
  /** Whether a message with this id was already accepted. If so, this message was ignored. */
  readonly duplicate: boolean;
  readonly partition: number;
  /** Number of the frame that made the message durable, or 0 if the receiver's agent is ephemeral. */
  readonly frame: number;
}

/** Time for which a client waits for a reply if it names no other. */
export const ASK_TIMEOUT_DEFAULT_MS = 30_000;

export interface AskInput extends SendInput {
  /** Maximum time to wait for the reply, in milliseconds. Default: ASK_TIMEOUT_DEFAULT_MS. */
  readonly timeoutMs?: number;
  /**
   * True to reject with ASK_TIMEOUT as soon as the ask is durable, unless it is a repeat that has its outcome already.
   * Ignored for ephemeral agents, which keep no outcome for a later lookup.
   */
  readonly isImpatient?: boolean;
}

export interface AskResult {
  readonly id: string;
  readonly duplicate: boolean;
  /** True for a duplicate that this node may have caused itself, by repeating the ask. */
  readonly isRepeatedByNode?: boolean;
  /** For a duplicate that had its reply already: the frame of that reply. Owners of earlier releases don't send it. */
  readonly replyFrame?: number;
  readonly reply: Message;
}

export interface MessageOperations {
  /** Sends a message. Resolves when the message is durable. */
  send(input: SendInput): Promise<SendResult>;
  /**
   * Sends an ask and resolves with the reply. Rejects with ASK_TIMEOUT, AGENT_FAILED or another code if there is no
   * reply.
   */
  ask(input: AskInput): Promise<AskResult>;
  /** Connects the gateway that reads the NATS stream of client messages. Can be called only once. */
  openIngress(listener: IngressListener): Ingress;
  /**
   * Calls the listener with the partitions that are open on this node, now and after each change. Returns the function
   * that ends the calls.
   */
  watchPartitions(listener: (open: ReadonlySet<number>) => void): () => void;
  /**
   * Delivers new messages to the subscriber. With a resume token, first delivers the messages since the token was
   * issued. Returns the function that ends the subscription.
   */
  subscribe(subscriber: MessageSubscriber, resumeToken?: string): () => void;
  /** Returns a token with which a subscription can later resume from the present end of the logs. */
  resumeToken(): string;
  /** Returns the last frame of the receiver's partition before a resume token. Undefined if the token or the receiver is invalid. */
  frameAt(resumeToken: string, receiver: string): number | undefined;
  /** Whether the messages of the actor with this address are in the log, and so reach subscribers. */
  isLogged(address: string): boolean;
}
