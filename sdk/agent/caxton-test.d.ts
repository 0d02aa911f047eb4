/**
 * Types for the tests that `caxton agent test` runs. The tests run on Node.js, so they can also import modules such as
 * node:test.
 */
declare module "caxton/test" {
  /** Content of a reply or of a state value. */
  export interface Content {
    readonly bytes: Uint8Array;
    /** The bytes, decoded as UTF-8. */
    readonly text: string;
    /** Parses the content as JSON. Throws a SyntaxError if the content is not JSON. */
    json<T = unknown>(): T;
  }

  export interface Reply extends Content {
    readonly sender: string;
    readonly performative: string;
    readonly contentType: string;
    readonly headers: Readonly<Record<string, string>>;
  }

  export interface SendOptions {
    /** Id of the message. A second message with the same id has no effect. */
    readonly id?: string;
    readonly performative?: string;
    readonly contentType?: string;
    readonly conversationId?: string;
    readonly headers?: Readonly<Record<string, string>>;
  }

  export interface AskOptions extends SendOptions {
    /** Maximum time to wait for the reply. Default: 30,000. */
    readonly timeoutMs?: number;
  }

  /** docs/agents/cancellation.md explains the outcomes. */
  export type CancelOutcome = `CANCEL_OUTCOME_${"REMOVED" | "STOPPING" | "FINISHED" | "NOT_FOUND"}`;

  export interface DeployOptions {
    /** Name and namespace of the agent. The defaults are in the manifest. */
    readonly name?: string;
    readonly namespace?: string;
    /** Path of the manifest. Default: agent.yaml in the deployed folder. */
    readonly manifest?: string;
    /** Takes the place of `spec.config` in the manifest, so that a test does not call your real servers. */
    readonly config?: Readonly<Record<string, string>>;
    /** Deletes the actors' memory if the code has changed. */
    readonly resetMemory?: boolean;
  }

  /** A WebSocket to a room. It is the browser client, so it resumes after `restart`. */
  export interface TestSocket {
    /** The id by which the actor knows the socket. */
    readonly id: string;
    /** Sends like `TestNode.send`, and resolves when the message is durable. */
    send(content: unknown): Promise<void>;
    /** Resolves with the next message of the actor. Rejects if the socket is closed, or after 30 seconds. */
    next(): Promise<Content>;
    close(): void;
    readonly closed: Promise<{ readonly code: number; readonly reason: string }>;
  }

  /** One attempt at a task, with its input as the content. docs/agents/tasks.md explains the members. */
  export interface Task extends Content {
    readonly contentType: string;
    readonly idempotencyKey: string;
    readonly attempt: number;
    readonly sender: string;
    readonly signal: AbortSignal;
    readonly lastProgress: Content | undefined;
    progress(content: unknown): void;
  }

  /** Thrown by the handler of a task to fail it without a retry. */
  export class TaskRejection extends Error {}

  /** Error of a call that failed or that the node refused. */
  export interface NodeError extends Error {
    /** Error code from docs/reference/errors.md, such as AGENT_FAILED. */
    readonly code: string;
  }

  /**
   * A node that runs in the process of the test and starts with an empty data directory. Its methods reject with a
   * NodeError.
   */
  export interface TestNode {
    /** Deploys a folder or file. The path is relative to the agent's folder. */
    deploy(path: string, options?: DeployOptions): Promise<void>;
    /**
     * Sends a message and resolves when the message is durable. Strings are sent as text, a Uint8Array as bytes, and
     * other values as JSON.
     */
    send(to: string, content: unknown, options?: SendOptions): Promise<void>;
    /** Sends a message and resolves with the reply. */
    ask(to: string, content: unknown, options?: AskOptions): Promise<Reply>;
    /** Cancels the message that was sent or asked with this id. Resolves before its handler has ended. */
    cancel(to: string, id: string): Promise<CancelOutcome>;
    /**
     * Stands in for the program of a queue until the node stops. `queue` is `namespace/name`, or a name in the namespace `default`.
     * The handler returns the result, or throws to fail the attempt. It keeps running through `restart`.
     */
    serve(queue: string, handler: (task: Task) => unknown): Promise<void>;
    /**
     * Moves the agents' clock ahead by `ms`. Timers, deadlines, retries and schedules fall due in their order, and each is handled
     * before the clock moves on. The clock waits for turns, HTTP calls and served tasks, and rejects if they last 30 seconds.
     */
    advance(ms: number): Promise<void>;
    /** The time that agents read, like `Date.now()`. It also passes by itself. */
    readonly now: number;
    /** Where the node serves routes, such as `http://127.0.0.1:40123`. A restart changes it. */
    readonly origin: string;
    /**
     * Sends an HTTP request to a route, such as `/agents/default/notes/list`, or to the path of an event. It is the `fetch` of
     * Node.js: it resolves for every status, and follows redirects.
     */
    fetch(path: string, init?: RequestInit): Promise<Response>;
    /** Returns a committed value of an actor's key-value state. Returns undefined if the key does not exist. */
    state(address: string, key: string): Promise<Content | undefined>;
    /**
     * Opens a WebSocket at a path such as `/agents/default/room/rooms/a`. With `user`, it has a token of this end user for the
     * actor at `address`.
     */
    connect(
      path: string,
      as?: { readonly user: string; readonly address: string },
    ): Promise<TestSocket>;
    /** Restarts the node as after `kill -9`: calls in flight fail, and only durable data remains. */
    restart(): Promise<void>;
    /** Stops the node and deletes its data. */
    stop(): Promise<void>;
  }

  export interface NodeOptions {
    /** Values of the secrets that manifests name. */
    readonly secrets?: Readonly<Record<string, string>>;
    /**
     * Settings of docs/reference/configuration.md. `{ "egress.allowedAddresses": "127.0.0.1" }` lets agents call a server of the test.
     * The node starts quickly because its log is small, which limits contents to 4 MiB. `{ "storage.sizeBytesMax": "2Gi" }` gives the limits of a server.
     */
    readonly settings?: Readonly<Record<string, string | number | boolean>>;
  }

  export function startNode(options?: NodeOptions): Promise<TestNode>;

  export interface TestContext {
    /** Registers a function that runs after the test, whether the test passes or fails. */
    after(run: () => void | Promise<void>): void;
  }

  /** The function `test` of node:test. */
  export function test(name: string, run: (t: TestContext) => void | Promise<void>): void;

  /** The functions of node:assert/strict that most tests need. */
  export const assert: {
    ok(value: unknown, message?: string): asserts value;
    equal<T>(actual: unknown, expected: T, message?: string): asserts actual is T;
    notEqual(actual: unknown, expected: unknown, message?: string): void;
    deepEqual<T>(actual: unknown, expected: T, message?: string): asserts actual is T;
    match(text: string, pattern: RegExp, message?: string): void;
    throws(run: () => unknown, expected?: object, message?: string): void;
    rejects(promise: Promise<unknown>, expected?: object, message?: string): Promise<void>;
  };
}
