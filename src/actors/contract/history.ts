import type { Page, PageRequest } from "./pages.ts";
import type { Message } from "../message/message.ts";

/** Selects the messages from which a trace starts: all messages of a conversation, or one message. */
export type TraceRoot =
  | { readonly kind: "conversation"; readonly id: string }
  | { readonly kind: "message"; readonly id: string }
  /** The id of a message, of a conversation, or of a W3C trace. */
  | { readonly kind: "any"; readonly id: string };

export type TracedEffectKind =
  | "send"
  | "ask"
  | "reply"
  | "state-put"
  | "state-delete"
  | "event"
  | "timer-set"
  | "timer-cancel"
  | "destroy";

/** An HTTP request of an agent, or its response. See HttpMessage in the protocol files. */
export interface HttpView {
  readonly method: string;
  readonly url: string;
  /** 0 in a request. */
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly contentType: string;
  readonly content: Uint8Array;
  readonly part: boolean;
  readonly incomplete: boolean;
}

export interface TracedEffect {
  readonly kind: TracedEffectKind;
  /** Target of the effect. Depending on `kind`, this is a receiver, a state key, a topic or the id of a timer. */
  readonly name: string;
  readonly messageId?: string;
  /** Size in bytes of the message content, the state value, the event or the timer's payload. */
  readonly bytes: number;
  /** Set by `PastOperations.explain`. */
  readonly request?: HttpView | undefined;
}

interface TraceEventBase {
  /** Time at which the log frame with this event was sealed. */
  readonly atMs: number;
  readonly partition: number;
  readonly frame: number;
  /** Id of the message. Empty for timers and for asks that missed their deadline. */
  readonly messageId: string;
  /** Address of the actor that gets the message, or the name of the client that gets the reply. */
  readonly receiver: string;
}

export interface TraceFailure {
  readonly code: string;
  readonly reason: string;
  readonly attempts: number;
}

export type TraceEvent = TraceEventBase &
  (
    | {
        /** The receiver's partition accepted the message. */
        readonly kind: "arrived";
        /** In a large trace, the content may be truncated. */
        readonly message: Message;
        readonly contentBytes: number;
        /** Id of the message whose handler sent this message. */
        readonly causeId: string | undefined;
      }
    | {
        readonly kind: "handled";
        readonly effects: readonly TracedEffect[];
        /** Whether the handler stayed open after the turn, to wait for replies or timers. */
        readonly open: boolean;
        /** Position in the log at which the entry of the turn ends. */
        readonly position: number;
        /** Set by `PastOperations.explain`. */
        readonly version?: string | undefined;
      }
    | {
        /** The turn failed and was rolled back. */
        readonly kind: "failed";
        readonly failure: TraceFailure;
        readonly retryAtMs: number;
      }
    | { readonly kind: "dead-lettered"; readonly failure: TraceFailure }
  );

export interface Trace {
  /** In log order. */
  readonly events: readonly TraceEvent[];
  /** False if the search ended before the end of the log. */
  readonly complete: boolean;
  /** Set if the search skipped the part of the log before this time. */
  readonly searchedFromMs?: number | undefined;
}

export interface TraceSearch {
  readonly timeoutMs: number;
  /** True to search backwards from the log end, and to stop once going further back finds no more events. */
  readonly isNewestFirst: boolean;
  /** The actors whose events the caller may see. Other events count towards no limit, so nothing about them leaks. */
  readonly scopes: readonly AddressScope[];
}

/** An unescaped address, or a prefix of such addresses. */
export interface AddressScope {
  readonly address: string;
  readonly isPrefix: boolean;
}

export interface StateChange {
  readonly key: string;
  /** Undefined if the key was deleted. */
  readonly value: Uint8Array | undefined;
  readonly atMs: number;
  readonly frame: number;
  /** Id of the message whose handler made the change. */
  readonly messageId: string;
  readonly sender: string;
  readonly performative: string;
}

/** The history that a node keeps for its partitions. */
export interface HistoryUsage {
  /** Longest history retention that any agent requests. */
  readonly keepMs: number;
  readonly bytes: number;
  readonly bytesMax: number;
  /** Time from which the states of all the node's partitions can be rebuilt. Undefined if the node has no partitions. */
  readonly sinceMs: number | undefined;
}

export interface LogReach {
  /** Time from which the scanned logs are complete. 0 if none of them was trimmed. */
  readonly reachMs: number;
}

export interface HistoryOperations {
  trace(root: TraceRoot, search: TraceSearch): Promise<Trace & LogReach>;
  /** Lists the changes of an actor's key-value state that are still in the log, oldest first. */
  stateChanges(
    address: string,
    prefix: string,
    page: PageRequest,
  ): Promise<Page<StateChange> & LogReach>;
}
