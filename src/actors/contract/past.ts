/** Types for time-travel debugging of actors. They are plain data, because they are passed between threads. */
import type { Message } from "../message/message.ts";
import type { HttpView, TracedEffectKind, TraceEvent, TraceFailure } from "./history.ts";
import type { ScriptResult, ShownValue, Variable } from "./scripts.ts";
import type { LogLevel } from "./watch.ts";

export type PastMoment =
  | { readonly kind: "now" }
  | { readonly kind: "earliest" }
  /** Just after this turn. Turn 0 means the start of the actor's history, and is available only if none of that history was trimmed. */
  | { readonly kind: "turn"; readonly turn: number }
  | { readonly kind: "time"; readonly timeMs: number }
  /** Just after the last turn or failure of the handler of the message with this id. */
  | { readonly kind: "message"; readonly id: string }
  /** A `position` that an `ActorPast` reported earlier. */
  | { readonly kind: "position"; readonly position: number };

export interface HistoryReach {
  /** Time of the oldest moment that can be shown. */
  readonly timeMs: number;
}

export interface EffectView {
  readonly kind: TracedEffectKind;
  /** Receiver, state key, topic or id of the timer. */
  readonly name: string;
  /** The message that was sent, unless it is an HTTP request. */
  readonly message?: Message;
  readonly request?: HttpView;
  /** Value of the state key, content of the event or payload of the timer. */
  readonly value?: Uint8Array;
  readonly delayMs?: number;
}

/** Why the node started a turn without a message: to call the code's `importTimers`, or to notify it that its open handlers were ended. */
export type StepNotice = "import-timers" | "end-handlers" | "cancel";

export interface StepView {
  readonly kind: "turn" | "failed" | "dead-letter" | "upgrade" | "control";
  /** Number of the turn. For other kinds of step, the number of the preceding turn. */
  readonly turn: number;
  readonly atMs: number;
  readonly version: string;
  readonly input?: Message | undefined;
  /** Set instead of the input's content if the input is an HTTP response. */
  readonly response?: HttpView | undefined;
  /** Id of the message that began the handler. */
  readonly handler?: string | undefined;
  /** Id of the timer, if a timer was the input. */
  readonly timer?: string | undefined;
  readonly notice?: StepNotice | undefined;
  readonly effects: readonly EffectView[];
  readonly logs: readonly { readonly level: LogLevel; readonly text: string }[];
  readonly fuel: number;
  readonly open: boolean;
  readonly failure?: TraceFailure | undefined;
  readonly control?: string | undefined;
  /** Why the turn could not be replayed. */
  readonly replayFailure?: string | undefined;
}

export interface WorkProgress {
  readonly kind: "progress";
  readonly done: number;
  readonly total: number;
}

/** Selects the steps of an actor. Both ends are included. */
export interface StepRange {
  readonly address: string;
  readonly since: PastMoment | undefined;
  readonly until: PastMoment;
}

export interface StepsRequest extends StepRange {
  readonly failed: boolean;
  readonly limit: number;
}

export type StepsItem =
  | WorkProgress
  | { readonly kind: "step"; readonly step: StepView }
  | { readonly kind: "end"; readonly reach: HistoryReach; readonly limited: boolean };

export interface ShownMoment {
  readonly address: string;
  readonly turn: number;
  readonly atMs: number;
  readonly version: string;
  readonly reach: HistoryReach;
}

export interface MomentRequest {
  readonly address: string;
  readonly at: PastMoment;
}

export interface ContentsRequest extends MomentRequest {
  /** Also requests the contents as of the previous turn. */
  readonly withPrevious?: boolean | undefined;
}

export interface MomentContents {
  readonly previous?: MomentContents | undefined;
  readonly moment: ShownMoment;
  readonly variables: readonly Variable[];
  readonly state: readonly { readonly key: string; readonly value: Uint8Array }[];
  readonly timers: readonly {
    readonly id: string;
    readonly dueInMs: number;
    readonly everyMs: number;
    readonly payload: Uint8Array;
  }[];
  readonly openHandlers: number;
}

export interface ValueRequest extends MomentRequest {
  readonly expression: string;
}

export interface MomentValue extends ShownValue {
  readonly moment: ShownMoment;
}

export interface WatchRequest extends StepRange {
  /** Expression to evaluate after each step. */
  readonly watched: string | undefined;
  /** Expression that ends the replay when it is true. */
  readonly condition: string | undefined;
}

export interface WatchEnd {
  readonly kind: "end";
  readonly reach: HistoryReach;
  readonly startTurn: number;
  lastTurn: number;
  found?: StepView;
  trueAtStart: boolean;
  evaluated: number;
  failed: number;
  firstFailure?: ScriptResult;
  /** Agent versions for which the condition could not be evaluated. */
  readonly failedVersions: string[];
}

export type WatchItem =
  | WorkProgress
  | { readonly kind: "value"; readonly step: StepView; readonly value: ScriptResult }
  | WatchEnd;

export interface SearchRequest {
  readonly namespace: string;
  readonly name: string;
  readonly where: string;
  readonly select: string | undefined;
  readonly limit: number;
}

export interface SearchHit {
  readonly address: string;
  readonly value: ScriptResult | undefined;
}

export interface SearchEnd {
  readonly kind: "end";
  searched: number;
  found: number;
  failed: number;
  firstFailure?: SearchHit;
  /** Agent versions for which the condition could not be evaluated. */
  readonly failedVersions: string[];
  limited: boolean;
}

export type SearchItem = WorkProgress | ({ readonly kind: "actor" } & SearchHit) | SearchEnd;

/** Addresses are unescaped. Each operation works on copies of actors, and stops when its signal aborts. */
export interface PastOperations {
  steps(request: StepsRequest, signal: AbortSignal): AsyncIterable<StepsItem>;
  contents(request: ContentsRequest, signal: AbortSignal): Promise<MomentContents>;
  /** Rejects if the expression fails. */
  evaluate(request: ValueRequest, signal: AbortSignal): Promise<MomentValue>;
  watch(request: WatchRequest, signal: AbortSignal): AsyncIterable<WatchItem>;
  search(request: SearchRequest, signal: AbortSignal): AsyncIterable<SearchItem>;
  /** Adds the versions and the HTTP requests to the handled messages of a trace. */
  explain(events: readonly TraceEvent[], signal: AbortSignal): Promise<readonly TraceEvent[]>;
}
