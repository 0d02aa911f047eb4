/**
 * Talks to a driver: a small program that uses one client library for the tests.
 *
 * A driver reads one JSON command a line from its standard input, in UTF-8: `{"id": 1, "op": "ask", ...}`. It runs each
 * command at once, beside the earlier ones, in a thread or task of its own. For each it writes any number of lines
 * `{"id": 1, "event": ...}`, and then one of these:
 *
 *     {"id": 1, "result": ...}
 *     {"id": 1, "error": Failure}    the library's error for failed calls
 *     {"id": 1, "thrown": "text"}    any other error, such as a refused argument
 *
 * At the end of its input, a driver closes its clients and ends by itself, without a call of `exit`. It writes nothing to
 * standard error. An absent field of a command means the library's default.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

export interface Connection {
  readonly endpoints: readonly string[];
  readonly inOrder?: boolean;
  readonly token?: string | undefined;
  /** Certificates in PEM. */
  readonly ca?: string | undefined;
  readonly tlsName?: string;
  readonly cert?: string;
  readonly key?: string;
  /** The library gets a function that reads the token from this file. */
  readonly tokenFile?: string;
  readonly client?: string;
  readonly timeoutMs?: number;
  readonly attemptsMax?: number;
}

interface Outgoing {
  readonly to: string;
  /** The content is one of these three. `bytes` is in base64, and `json` is an object. */
  readonly text?: string;
  readonly bytes?: string;
  readonly json?: object;
  readonly messageId?: string;
  readonly performative?: string;
  readonly contentType?: string;
  readonly conversationId?: string;
  readonly replyWith?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

export interface Serving {
  readonly queue: string;
  readonly slots?: number;
  readonly queueSlots?: number;
  readonly leaseMs?: number;
  /** Lets `stop` cancel the running tasks. */
  readonly abort?: true;
}

/** `[fields, result]` of each `op`. All but `connect` also have the field `on`: the id of a `connect` command. */
export interface Commands {
  connect: [Connection, object];
  close: [object, object];
  send: [Outgoing, { id: string; duplicate: boolean }];
  /**
   * Sends the texts "0", "1" and so on to the receivers in turn, with `width` sends in flight. `isOrdered` is true if one
   * caller has begun all of them, and false if that takes several threads, because the library's calls block.
   */
  sendMany: [
    { readonly receivers: readonly string[]; readonly count: number; readonly width: number },
    { isOrdered: boolean },
  ];
  /**
   * With `parts`, each part of the reply is an event `{text}`. `as` names the accessor of the reply whose value becomes
   * `content`: "text" if absent, "bytes" in base64, or "json".
   */
  ask: [
    Outgoing & { readonly parts?: boolean; readonly as?: "bytes" | "json" },
    { id: string; duplicate: boolean; sender: string; content: unknown },
  ];
  /** `outcome` is the name of the enum's value. */
  cancelMessage: [{ readonly to: string; readonly messageId: string }, { outcome: string }];
  /**
   * The first event is `{resumeToken}`, when the subscription has begun. Each message is an event
   * `{id, text, resumeToken}`. The result comes after `cancel`.
   */
  subscribe: [{ readonly address: string; readonly resumeToken?: string }, object];
  /** Ends the subscription of the command with the id `target`, which has had its first event. */
  cancel: [{ readonly target: number }, object];
  /** A management call that may be repeated. `module` is in base64. The result has the name of the agent. */
  deploy: [{ readonly manifest: string; readonly module?: string }, { name: string }];
  /** A management call that must not be repeated. */
  createToken: [{ readonly name: string }, { secret: string }];
  /**
   * Serves a queue. The admission is an event `{isReady}`, each attempt an event `{key, attempt, sender, text}`, and each
   * warning about the queue an event `{warning}`.
   * The result comes when the server has stopped. The handler returns an input of bytes, and has no `text` for it. Otherwise:
   *
   * | text          | the handler                                                                                |
   * | ------------- | ------------------------------------------------------------------------------------------ |
   * | "retry"       | returns the last progress, or else reports the progress "half" and fails                   |
   * | "crash"       | throws a plain error, or panics, with the text "broken"                                    |
   * | "reject"      | rejects the task with the text "no funds"                                                  |
   * | "interrupt"   | says that it was cut off                                                                   |
   * | "deep-crash"  | fails with "outer", whose cause "broken" is in a cycle. Except in Go, beside a rejection   |
   * | "deep-reject" | fails with the rejection "no funds" inside the wrappers of its language                    |
   * | "deep-cut"    | like "deep-reject", but the rejection contains the interruption "cut off"                  |
   * | "unencodable" | returns a value that can't be encoded                                                      |
   * | "huge"        | returns 32 MiB and one byte                                                                |
   * | "nothing"     | returns no value                                                                           |
   * | "flood"       | reports 16 KiB of progress 400 times, 1 ms apart. Then has the event `{isFlooded}`         |
   * | "hang"        | reports the progress "waiting". At its cancellation, has the event `{abortedBy}` and fails |
   * | "quit"        | waits for its cancellation, and then returns no value                                      |
   * | "quit-reject" | waits for its cancellation, and then rejects the task with the text "gave up"              |
   * | "hold"        | blocks until `release`. Then returns the JSON `{held: true}`, or fails if it was cancelled |
   */
  serve: [Serving, object];
  /** These name a `serve` command that has had its first event. The result of `stop` does not wait for the server. */
  release: [{ readonly target: number }, object];
  stop: [{ readonly target: number }, object];
}

export interface Failure {
  readonly code: string;
  /** Name of the gRPC status, such as NOT_FOUND. */
  readonly status: string;
  readonly message: string;
  readonly hint: string;
  /** The field `at` of each finding. */
  readonly findings: readonly string[];
  readonly traceId: string;
  readonly retryable: boolean;
  readonly retryAfterMs: number;
  readonly isAnswer: boolean;
  readonly isSent: boolean;
  readonly noEffect: boolean;
}

interface DriverEvent {
  readonly id?: string;
  readonly text?: string;
  readonly resumeToken?: string;
  readonly isReady?: boolean;
  /** The text of the reason. */
  readonly abortedBy?: string;
  readonly isFlooded?: boolean;
  readonly warning?: string;
  readonly key?: string;
  readonly attempt?: number;
  readonly sender?: string;
}

interface Line {
  readonly id: number;
  readonly event?: DriverEvent;
  readonly result?: unknown;
  readonly error?: Failure;
  readonly thrown?: string;
}

/** Rejects with an error that has the fields of a `Failure`, or the field `thrown`. */
export type Running<R> = Promise<R> & { readonly id: number; readonly events: DriverEvent[] };

/** Runs a command on one client of a driver. */
export type Client = <Op extends keyof Commands>(
  op: Op,
  fields: Commands[Op][0],
) => Running<Commands[Op][1]>;

export class Driver {
  readonly #child;
  readonly #ended;
  readonly #waiting = new Map<number, (line: Line) => void>();
  #lastId = 0;
  #stderr = "";

  constructor([program, ...args]: readonly string[], cwd: string) {
    // Names a proxy that does not exist, because calls to loopback must not use one.
    const env = { ...process.env, https_proxy: "http://127.0.0.1:1", no_proxy: "", NO_PROXY: "" };
    this.#child = spawn(program!, args, { cwd, env });
    this.#child.stderr.on("data", (bytes) => (this.#stderr += String(bytes)));
    this.#child.stdin.on("error", () => undefined);
    // JSON may contain the line separators of Unicode, at which readline splits UTF-8.
    createInterface(this.#child.stdout.setEncoding("latin1")).on("line", (bytes) => {
      const line = JSON.parse(Buffer.from(bytes, "latin1").toString()) as Line;
      this.#waiting.get(line.id)?.(line);
    });
    this.#ended = once(this.#child, "close").then(([code]) => {
      const thrown = `the driver has ended with code ${code}: ${this.#stderr}`;
      for (const [id, receive] of this.#waiting) receive({ id, thrown });
      return { code: code as number | null, stderr: this.#stderr };
    });
  }

  async connect(connection: Connection): Promise<Client> {
    const connecting = this.#run("connect", connection);
    await connecting;
    return (op, fields) => this.#run(op, { ...fields, on: connecting.id });
  }

  /** Ends the driver's input. Resolves when the driver has ended. */
  end(): Promise<{ code: number | null; stderr: string }> {
    this.#child.stdin.end();
    return this.#ended;
  }

  get pid(): number {
    return this.#child.pid!;
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }

  #run<R>(op: string, fields: object): Running<R> {
    const id = ++this.#lastId;
    const events: DriverEvent[] = [];
    const { promise, resolve, reject } = Promise.withResolvers<R>();
    this.#waiting.set(id, ({ event, result, error, thrown }) => {
      if (event !== undefined) return void events.push(event);
      // A handler may outlast its server.
      if (op !== "serve") this.#waiting.delete(id);
      if (result !== undefined) resolve(result as R);
      else reject(Object.assign(new Error(thrown), error ?? { thrown }));
    });
    // Prevents an unhandled rejection of a command that a test awaits later, or never.
    promise.catch(() => undefined);
    this.#child.stdin.write(`${JSON.stringify({ ...fields, id, op })}\n`);
    return Object.assign(promise, { id, events });
  }
}
