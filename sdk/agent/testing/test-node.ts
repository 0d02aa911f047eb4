/**
 * A complete node in the process of a test. The test calls the node through its gRPC API, like any other client.
 *
 * Owns the server, its data directory, and the calls in flight.
 * 1. A restart has the same effect as kill -9. The data directory is copied at one moment, and the old server answers
 *    no call after that moment.
 * 2. stop() stops all servers that were started and deletes their directories.
 */
import { randomUUID } from "node:crypto";
import { constants, cpSync, rmSync } from "node:fs";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type {
  AskOptions,
  CancelOutcome,
  Content,
  DeployOptions,
  NodeOptions,
  Reply,
  SendOptions,
  Task,
  TestNode,
  TestSocket,
} from "caxton/test";
import { parseDocument } from "yaml";
import { readAgent } from "../../../cli/agent-source.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import { failureText } from "../../../src/base/failure-text.ts";
import { createLogger } from "../../../src/base/log/log.ts";
import { OutgoingMessage } from "../../../src/gen/caxton/v1/message.ts";
import { type RunningServer, startServer } from "../../../src/node/server.ts";
import { CaxtonError, type CaxtonClient, connect, contentOf } from "../../client-ts/index.ts";
import { RETRY_AGE_MS_MAX } from "../../client-ts/message-calls.ts";
import { type NextWork, skipTime } from "./skip-time.ts";
import { TestPrograms } from "./test-programs.ts";
import { openSocket } from "./test-socket.ts";

/** Settings for a small node, so that several nodes can run beside the tests. */
const SETTINGS = [
  "api.grpc.port=0",
  "api.http.port=0",
  "api.rest.port=0",
  "api.console.enabled=false",
  "workers.count=1",
  "partitions.count=4",
  "storage.sizeBytesMax=67108864",
  "log.level=error",
];

/** Folders in the directory of a node. */
const DATA = "data";
const SECRETS = "secrets";

export async function startNode({
  secrets = {},
  settings = {},
}: NodeOptions = {}): Promise<TestNode> {
  const directory = await newDirectory();
  await mkdir(join(directory, SECRETS));
  for (const [name, value] of Object.entries(secrets)) {
    await writeFile(join(directory, SECRETS, name), value, { mode: 0o600 });
  }
  const sets = Object.entries(settings).map(([key, value]) => `${key}=${String(value)}`);
  const skippedMs = new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT));
  const setup = { sets, skippedMs };
  return new LocalNode(await Incarnation.start(directory, setup), setup);
}

/** What a node keeps through its restarts. */
interface Setup {
  readonly sets: readonly string[];
  readonly skippedMs: Float64Array;
}

const errorOf = (code: string, text: string): Error => new NodeError(code, text);

class NodeError extends Error {
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.name = "NodeError";
    this.code = code;
  }
}

class LocalNode implements TestNode {
  #running: Incarnation;
  readonly #setup: Setup;
  /** The receivers of the asks in flight, by id. */
  readonly #asks = new Map<string, string>();
  readonly #endings: Promise<void>[] = [];
  readonly #stopped = new AbortController();
  #programs: TestPrograms | undefined;

  constructor(first: Incarnation, setup: Setup) {
    this.#setup = setup;
    this.#running = first;
  }

  async deploy(path: string, options: DeployOptions = {}): Promise<void> {
    const { resetMemory = false, config, ...source } = options;
    const request = { ...(await readAgent(path, source)), resetMemory };
    const manifest = parseDocument(request.manifest, { intAsBigInt: true });
    // The node explains an invalid manifest.
    if (config !== undefined && manifest.errors.length === 0) {
      manifest.setIn(["spec", "config"], config);
      request.manifest = String(manifest);
    }
    await this.#running.call((client) => client.deploy(request));
  }

  async send(to: string, content: unknown, options: SendOptions = {}): Promise<void> {
    await this.#running.call((client) => client.send(to, content, options));
  }

  async ask(to: string, content: unknown, options: AskOptions = {}): Promise<Reply> {
    const { id = randomUUID() } = options;
    this.#asks.set(id, to);
    const { message } = await this.#running
      .call((client) => client.ask(to, content, { ...options, id }))
      .finally(() => this.#asks.delete(id));
    const { sender, performative, contentType, headers } = message;
    return Object.assign(contentOf(message.content), {
      sender,
      performative,
      contentType,
      headers,
    });
  }

  async cancel(to: string, id: string): Promise<CancelOutcome> {
    return (await this.#running.call((client) => client.cancel(to, id))) as CancelOutcome;
  }

  async serve(queue: string, handler: (task: Task) => unknown): Promise<void> {
    const programs = (this.#programs ??= new TestPrograms(() => this.#running));
    await this.#running.call(() => programs.serve(queue, handler));
  }

  async advance(ms: number): Promise<void> {
    for (const [id, address] of this.#asks) {
      while (this.#asks.has(id) && !(await this.#hasArrived(id, address))) await delay(1);
    }
    const nextWork = (): Promise<NextWork> => this.#running.nextWork(this.#programs?.queues ?? []);
    const skip = (stepMs: number): void => void (this.#setup.skippedMs[0]! += stepMs);
    await skipTime({ nextWork, skip, errorOf }, ms);
  }

  /**
   * Asks the receiver's partition for the id, because the messages of ephemeral agents are not in the log. The node
   * never delivers so late a retry, and refuses it as a reuse if an ask has its id.
   */
  #hasArrived(id: string, receiver: string): Promise<boolean> {
    // This age exceeds any `limits.dedupWindowMs`.
    const message = OutgoingMessage.create({ id, receiver, retryAgeMs: RETRY_AGE_MS_MAX });
    return this.#running
      .call(({ messages }) => messages.sendMessage({ message }))
      .then(
        () => false,
        (error: unknown) => error instanceof NodeError && error.code === "MESSAGE_ID_REUSED",
      );
  }

  get now(): number {
    return Date.now() + this.#setup.skippedMs[0]!;
  }

  get origin(): string {
    return this.#running.origin;
  }

  fetch(path: string, init: RequestInit = {}): Promise<Response> {
    return this.#running.fetch(path, init);
  }

  async connect(path: string, as?: { user: string; address: string }): Promise<TestSocket> {
    checkPath(path);
    const token = as && (await this.#running.call((client) => client.tokens.createUserToken(as)));
    const host = { node: () => this.#running, stopped: this.#stopped.signal, errorOf };
    return openSocket(host, path, token?.secret);
  }

  async state(address: string, key: string): Promise<Content | undefined> {
    try {
      const { entry } = await this.#running.call((client) =>
        client.state.getState({ address, key }),
      );
      return contentOf(entry!.value);
    } catch (error) {
      const isAbsent = error instanceof NodeError && /^(ACTOR|STATE)_NOT_FOUND$/.test(error.code);
      if (isAbsent) return undefined;
      throw error;
    }
  }

  async restart(): Promise<void> {
    const directory = await newDirectory();
    this.#running.crash(directory);
    const ending = this.#running.end();
    this.#endings.push(ending);
    // Waits for the old server to release its fixed ports.
    if (this.#setup.sets.some((set) => /\.port=(?!0$)/.test(set))) await ending;
    this.#running = await Incarnation.start(directory, this.#setup);
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#programs?.stop();
    await Promise.all([...this.#endings, this.#running.end()]);
  }
}

/** The node between a start and the next stop or crash. */
class Incarnation {
  readonly #server: RunningServer;
  readonly #directory: string;
  readonly #client: CaxtonClient;
  readonly #crashed = Promise.withResolvers<never>();
  /** Ends HTTP requests, and the reading of their responses. */
  readonly #requests = new AbortController();
  readonly ended = this.#requests.signal;
  readonly origin: string;
  readonly grpcPort: number;

  private constructor(server: RunningServer, directory: string) {
    this.#server = server;
    this.#directory = directory;
    this.origin = `http://127.0.0.1:${server.restPort}`;
    this.grpcPort = server.grpcPort;
    this.#client = connect({ endpoint: `127.0.0.1:${server.grpcPort}`, attemptsMax: 1 });
    // Prevents an unhandled rejection if no call is in flight when the node crashes.
    this.#crashed.promise.catch(() => undefined);
  }

  static async start(directory: string, { sets, skippedMs }: Setup): Promise<Incarnation> {
    const folders = [
      `storage.directory=${join(directory, DATA)}`,
      `egress.secretsDirectory=${join(directory, SECRETS)}`,
    ];
    const config = new LiveConfig({ sets: [...SETTINGS, ...folders, ...sets] });
    const log = createLogger(config.current.log);
    return new Incarnation(await startServer(config, log, undefined, skippedMs), directory);
  }

  nextWork(servedQueues: readonly string[]): Promise<NextWork> {
    return this.call(() => this.#server.nextWork(servedQueues));
  }

  async call<A>(make: (client: CaxtonClient) => Promise<A>): Promise<A> {
    try {
      return await Promise.race([make(this.#client), this.#crashed.promise]);
    } catch (error) {
      if (!(error instanceof CaxtonError)) throw error;
      throw new NodeError(error.code, failureText(error).trimEnd());
    }
  }

  async fetch(path: string, init: RequestInit): Promise<Response> {
    checkPath(path);
    const signal = AbortSignal.any([this.#requests.signal, ...(init.signal ? [init.signal] : [])]);
    return fetch(this.origin + path, { ...init, signal });
  }

  /**
   * Simulates a crash: copies the data directory and fails all calls in flight. The server writes from the same thread,
   * so it can't write or answer while this synchronous function runs. Only one append may be in progress, and the copy
   * then has a torn write, as after a real crash.
   */
  crash(copy: string): void {
    const error = new NodeError("UNAVAILABLE", "The node crashed before it answered.");
    this.#crashed.reject(error);
    this.#requests.abort(error);
    cpSync(this.#directory, copy, { recursive: true, mode: constants.COPYFILE_FICLONE });
    // Deletes the marker by which a node detects copies whose files are from different moments. All files of this copy
    // are from the same moment.
    rmSync(join(copy, DATA, "IN_USE"), { force: true });
  }

  async end(): Promise<void> {
    this.#client.close();
    this.#requests.abort(new NodeError("UNAVAILABLE", "The node has stopped."));
    await this.#server.stop();
    await rm(this.#directory, { recursive: true });
  }
}

function checkPath(path: string): void {
  if (path.startsWith("/")) return;
  const text = `The path "${path}" must begin with a slash, as in /agents/default/notes/list.`;
  throw new NodeError("INVALID_ARGUMENT", text);
}

function newDirectory(): Promise<string> {
  return mkdtemp(join(tmpdir(), "caxton-test-"));
}
