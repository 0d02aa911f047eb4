/** Types for agents in TypeScript. The guide is docs/agents/typescript.md. */
declare module "caxton" {
  /** A message that the agent receives. */
  export interface Message {
    readonly id: string;
    /** Address of an actor (`namespace/agent/key`), or the name of an outside client. */
    readonly sender: string;
    readonly receiver: string;
    /**
     * Kind of the message: `inform`, `request`, `failure` or another performative of FIPA-ACL, or a word of your own.
     */
    readonly performative: string;
    readonly contentType: string;
    readonly content: Uint8Array;
    /** The content, decoded as UTF-8. */
    readonly text: string;
    /** Parses the content as JSON. Throws a SyntaxError if the content is not JSON. */
    json<T = unknown>(): T;
    readonly conversationId?: string | undefined;
    readonly replyWith?: string | undefined;
    readonly inReplyTo?: string | undefined;
    /** An informational deadline for the reply, in milliseconds since 1970. The timeout of an ask does not set it. */
    readonly replyByMs?: number | undefined;
    readonly ontology?: string | undefined;
    readonly language?: string | undefined;
    readonly protocol?: string | undefined;
    readonly headers: Readonly<Record<string, string>>;
    /** True if the sender waits for a reply. */
    readonly wantsReply: boolean;
  }

  /**
   * Content of a message. A string is sent as text/plain, bytes as application/octet-stream, a Blob with its type, and
   * any other value as application/json. A value of which a part would be lost throws a TypeError with the code
   * INVALID_CONTENT (docs/reference/contents.md).
   */
  export type Content = unknown;

  export interface MessageOptions {
    readonly performative?: string | undefined;
    readonly contentType?: string | undefined;
    readonly conversationId?: string | undefined;
    readonly replyWith?: string | undefined;
    readonly ontology?: string | undefined;
    readonly language?: string | undefined;
    readonly protocol?: string | undefined;
    /** A list is for several `set-cookie` headers in the reply to a request. */
    readonly headers?: Readonly<Record<string, string | readonly string[]>> | undefined;
  }

  export interface WaitOptions {
    /** Ends the wait when it is aborted. The promise then rejects with the reason of the signal. */
    readonly signal?: AbortSignal | undefined;
  }

  export interface AskOptions extends MessageOptions, WaitOptions {
    /** Maximum time to wait for the reply. Default: 30,000. With 0 or less, the ask fails at once. */
    readonly timeoutMs?: number | undefined;
    /** Cancels the receiver's work too if the ask ends without a reply: by its signal or timeout, or because this handler fails or its actor is deleted. */
    readonly cancel?: boolean | undefined;
  }

  export interface TaskOptions extends WaitOptions {
    /** Maximum time for the whole task, with its wait in the queue and all attempts. Default: no limit. */
    readonly timeoutMs?: number | undefined;
    /** Maximum time of one attempt. Default: one hour. */
    readonly attemptTimeoutMs?: number | undefined;
    /** Default: 5. With 1, the task runs at most once. May be Infinity. */
    readonly attemptsMax?: number | undefined;
    /** Delay before the second attempt. It then doubles, up to a minute. Default: 1,000. */
    readonly retryDelayMs?: number | undefined;
    /** Replaces the key that the program gets in each attempt. By default, each task has a key of its own. */
    readonly idempotencyKey?: string | number | undefined;
    readonly contentType?: string | undefined;
    /** Gets the program's newest progress. Some may be skipped. The task settles after a running callback, unless `signal` has ended it. If it throws, the task is cancelled and rejects with that error. */
    readonly onProgress?: ((progress: Message) => unknown) | undefined;
  }

  /** Error of an ask without a reply: the other actor failed or does not exist, or the timeout has passed. */
  export class AskError extends Error {
    /** Error code from docs/reference/errors.md, such as ASK_TIMEOUT. */
    readonly code: string;
    constructor(code: string, reason: string);
  }

  /**
   * Error that a handler throws to reject its message for good. The effects of the current turn are undone, and a sender
   * that waits for a reply gets AGENT_REFUSED with the text of the error. The message becomes a dead letter only if it was
   * one before, or if the handler has replied in an earlier turn.
   */
  export class TerminalError extends Error {
    constructor(message?: string, options?: { readonly cause?: unknown });
  }

  /**
   * Returns true if a call has failed because its connection was lost or the node has crashed (`OUTCOME_UNKNOWN`). Also looks
   * into the errors that SDKs wrap around the failure.
   */
  export function isInterrupted(error: unknown): boolean;

  /**
   * Key-value state of the actor. Clients can read it, and a new version of the code keeps it. A key with half of a surrogate pair
   * throws a TypeError.
   */
  export interface State {
    get(key: string): Uint8Array | undefined;
    getText(key: string): string | undefined;
    getJson<T = unknown>(key: string): T | undefined;
    put(key: string, value: Content): void;
    delete(key: string): void;
    /** Returns the keys that begin with the prefix, in byte order. */
    list(prefix?: string): string[];
  }

  export interface Log {
    debug(...values: unknown[]): void;
    info(...values: unknown[]): void;
    warn(...values: unknown[]): void;
    error(...values: unknown[]): void;
  }

  /** An event that somebody outside settles. */
  export interface OutsideEvent {
    /** Path at the address of the REST API. It is secret: anybody who knows it can settle the event. */
    readonly path: string;
    /** The body of the request that settles the event. Rejects with an AskError after the timeout. */
    readonly message: Promise<Message>;
  }

  /**
   * A WebSocket. An agent takes them with the exports `onOpen(socket, ctx)`, `onSocketMessage(socket, message, ctx)` and
   * `onClose(socket, close, ctx)`. The guide is docs/agents/rooms.md.
   */
  export interface Socket<Data = unknown> {
    /** Stays the same when the browser client resumes the socket. It is no secret. */
    readonly id: string;
    /** The end user, as the node has checked it. Undefined unless the route has `users`. */
    readonly user: string | undefined;
    /** A copy of the value of `setData`. Undefined before the first call. */
    readonly data: Data;
    /** Keeps a value of up to 4,096 bytes of JSON with the socket. */
    setData(data: Data): void;
    /** Sends a frame as soon as the turn is durable: a binary one for bytes, and a text for everything else. */
    send(content: Content): void;
    /** Closes the socket, by default with the code 1000. `onClose` follows in a later turn. */
    close(code?: number, reason?: string): void;
  }

  /** The socket that `onOpen` gets. If `onOpen` throws a TerminalError, the client is refused. */
  export interface OpeningSocket<Data = unknown> extends Socket<Data> {
    readonly request: {
      readonly url: string;
      /** Parameters of the route's path. */
      readonly params: Readonly<Record<string, string>>;
      /** Names are in lower case. */
      readonly headers: Readonly<Record<string, string>>;
    };
  }

  /** The end of a socket. The code is 1006 if the connection was lost and the client has not come back. */
  export interface Close {
    readonly code: number;
    readonly reason: string;
  }

  export interface Sockets {
    list<Data = unknown>(): Socket<Data>[];
    get<Data = unknown>(id: string): Socket<Data> | undefined;
    /** Sends a frame to all sockets. The content is logged once, however many they are. */
    broadcast(content: Content, options?: { readonly except?: Socket | string | undefined }): void;
  }

  export interface Context {
    /** Address of this actor. */
    readonly self: string;
    readonly namespace: string;
    readonly agent: string;
    readonly key: string;
    /** The end user of a request, as the node has checked it. Undefined unless the route has `users`. */
    readonly user: string | undefined;
    /** Secret id of this request's response, for `resume`. Undefined if the message is no request of a route. */
    readonly streamId: string | undefined;
    /**
     * Aborts when the handler's message is cancelled. The handler's asks, tasks, sleeps, events and HTTP calls reject then without it, with an
     * AskError whose code is MESSAGE_CANCELLED. See docs/agents/cancellation.md.
     */
    readonly signal: AbortSignal;
    /** Runs code whose waits a cancellation leaves alone, like those in your `catch` and `finally` blocks. Returns its result. */
    shield<T>(code: () => T): T;
    /**
     * Returns a Response that repeats an earlier streamed response of this actor from its beginning, and follows it to its
     * end. The caller gets the status 204 if the log does not have that response.
     */
    resume(streamId: string): Response;
    /** Sends a message as soon as the turn is durable. If the turn fails, the message is not sent. */
    send(to: string, content: Content, options?: MessageOptions): void;
    /**
     * Sends a message and resolves with the reply, even if the server crashes in the meantime. Rejects with an AskError
     * if there is no reply.
     */
    ask(to: string, content: Content, options?: AskOptions): Promise<Message>;
    /**
     * Runs a function in an outside program that serves the queue, and resolves with its result. The task survives crashes, and a failed
     * attempt is retried. Rejects with an AskError. See docs/agents/tasks.md.
     */
    task(queue: string, input?: Content, options?: TaskOptions): Promise<Message>;
    /**
     * Waits for a person or a program outside. The first `POST` to the event's path settles it. Hand out the path
     * before you await the message. The wait may last years, and continues after a crash. The name only appears in
     * traces.
     */
    event(name: string, options: WaitOptions & { readonly timeoutMs: number }): OutsideEvent;
    /**
     * Resolves after the delay, even if the server restarts in the meantime. The delay may be years. With `Infinity`,
     * the promise never resolves.
     */
    sleep(ms: number, options?: WaitOptions): Promise<void>;
    /**
     * Sends a part of the reply, or a note about the progress. A client that streams the reply gets it as soon as the turn is
     * durable. Other clients and agents get only the whole reply, so it must contain everything.
     */
    write(content: Content): void;
    /**
     * Sends the text of an HTTP response as parts of the reply, as it arrives. Resolves with the whole text. So a client can
     * watch a long answer while the actor does nothing.
     */
    pipe(response: Response): Promise<string>;
    /**
     * Replies to the message now. The return value of the handler is then ignored. A Response is sent with its own status and
     * headers, without the options.
     */
    reply(content: Content, options?: MessageOptions): void;
    /** Publishes an event under a topic. */
    emit(topic: string, content: Content): void;
    readonly state: State;
    /** The open WebSockets of this actor. */
    readonly sockets: Sockets;
    /** Returns a value from `config` in the manifest. Returns undefined if the name does not exist. */
    config(name: string): string | undefined;
    /** Returns a flag from the manifest or from `caxton flag set`. Returns false if the flag does not exist. */
    flag(name: string): boolean;
    /** Returns this actor's variant of a flag. Returns undefined if the agent has no such flag with variants. */
    variant(flag: string): string | undefined;
    /** Reports an outcome, such as "ordered". `caxton flag report` counts it for each variant that this actor has. */
    outcome(name: string): void;
    /** Removes this actor with its memory, state and timers, once its open handlers have ended. Later messages go to a new actor. */
    destroy(): void;
    readonly log: Log;
    /** Returns the time in milliseconds since 1970. The time does not change within a turn. */
    now(): number;
  }

  /** The default export of an agent that is a web application. An app of Hono is one, with `ctx` as `c.env`. */
  export interface App {
    fetch(request: Request, ctx: Context): Response | Promise<Response>;
  }

  /**
   * A timer that the previous version of the agent had set. If the new version exports `importTimers(timers)`, this
   * function is called with the timers after the variables are set. The function can set the timers again with setTimeout and
   * setInterval.
   */
  export interface SetTimer {
    /** Name of the callback function; "" if the function has no name. */
    readonly name: string;
    /**
     * Additional arguments of setTimeout or setInterval. Reading one that can't be carried fails the upgrade. With `exportState`, they
     * are converted to JSON and back.
     */
    readonly args: readonly unknown[];
    /** Time at which the timer would have fired next, in milliseconds since 1970. */
    readonly dueMs: number;
    /** Period of an interval; undefined for a timer that fires once. */
    readonly everyMs?: number | undefined;
  }

  /**
   * An entry of `export const migrations`. It runs once for each actor that an earlier version has started, at its upgrade. Add new
   * entries at the end of the list, and never remove one.
   */
  export interface Migration {
    /** Identifies the migration. Actors record it. */
    readonly name: string;
    /**
     * An expression that the old version evaluates beside its variables, such as `[...cache.entries()]`. It may use `await`. Use it
     * for data that only the old code or the old version of a package can read. `run` gets its value.
     */
    readonly select?: string;
    /**
     * Gets the actor's top-level variables by name, and changes, adds or deletes them. It can't be async and can't have effects.
     * Declare the parameter with the types that the variables had.
     */
    run(variables: object, selected: never): unknown;
  }

  /** Returns the address of an actor: the three parts, joined by slashes. The key is not escaped. */
  export function address(namespace: string, agent: string, key: string): string;
}

/** Similarity of vectors, such as embeddings. The node computes it, with the same result on every machine. */
declare module "caxton/vectors" {
  /** A Float32Array is read in place. Other vectors are converted to one for each call, which takes much longer. */
  export type Vector = Float32Array | Float64Array | readonly number[];

  export interface Neighbour {
    /** Position of the vector in the list, or its row in the matrix. */
    readonly index: number;
    readonly score: number;
  }

  export interface NearestOptions {
    /** The most neighbours to return: 10 by default, and at most 10,000. */
    readonly k?: number;
    /** "cosine" by default. With "euclidean" the score is a distance, so the lowest comes first. */
    readonly metric?: "cosine" | "dot" | "euclidean";
  }

  /** Like the other functions, it throws a RangeError if the lengths differ or a number is not finite. */
  export function dot(a: Vector, b: Vector): number;
  /** Returns the cosine similarity, from -1 to 1. It is 0 if a vector has only zeros. */
  export function cosine(a: Vector, b: Vector): number;
  /** Returns the Euclidean distance. */
  export function distance(a: Vector, b: Vector): number;
  /**
   * Returns the vectors that are most similar to the query, the best first. Of equal ones, the lower index comes first.
   * `vectors` is a list, or a matrix that has one vector after the other.
   */
  export function nearest(
    query: Vector,
    vectors: Float32Array | readonly Vector[],
    options?: NearestOptions,
  ): Neighbour[];
}

/** Files of these kinds are imported as text. */
declare module "*.html" {
  const text: string;
  export default text;
}

declare module "*.md" {
  const text: string;
  export default text;
}

declare module "*.svg" {
  const text: string;
  export default text;
}

declare module "*.txt" {
  const text: string;
  export default text;
}
