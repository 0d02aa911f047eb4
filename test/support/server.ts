/** Runs a real server in its own process, on free ports and with its own folder. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

export const LAUNCHER = join(import.meta.dirname, "../../bin/caxton");

/** Encrypts the secrets of all servers. */
export const ENCRYPTION_KEY = "5eed".repeat(16);

const READY = /^caxton ready node=(\S+) grpc=(\S+):(\d+) http=(\S+):(\d+) rest=(\S+):(\d+)$/;

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface ServerOptions {
  /** The `bin/caxton` of another version. */
  readonly launcher?: string;
  /** Data directory. Default: a new folder, which is deleted with the server. */
  readonly directory?: string;
  /** Leaves api.console.port at its default. */
  readonly hasDefaultConsole?: boolean;
  readonly sets?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** A command that gets the command line of the server as its arguments and runs it. */
  readonly via?: readonly string[];
  /** Called with each line of the server's log, also before the server is ready. */
  readonly logged?: (line: string, server: ChildProcess) => void;
}

interface Ports {
  readonly host: string;
  readonly grpcPort: number;
  readonly httpPort: number;
  readonly restPort: number;
}

export class ServerProcess {
  readonly pid: number;
  readonly directory: string;
  readonly grpcPort: number;
  readonly httpPort: number;
  readonly restPort: number;
  readonly ended: Promise<Ended>;
  readonly #host: string;
  readonly #child: ChildProcess;
  readonly #lines: string[];
  readonly #printed: readonly string[];
  readonly #ownsDirectory: boolean;

  constructor(started: StartedProcess, ports: Ports) {
    this.pid = started.child.pid!;
    this.directory = started.directory;
    this.grpcPort = ports.grpcPort;
    this.httpPort = ports.httpPort;
    this.restPort = ports.restPort;
    this.ended = started.ended;
    this.#host = ports.host;
    this.#child = started.child;
    this.#lines = started.lines;
    this.#printed = started.printed;
    this.#ownsDirectory = started.ownsDirectory;
  }

  get endpoint(): string {
    return `${this.#host}:${this.grpcPort}`;
  }

  get consoleUrl(): string {
    return this.#printed.flatMap((line) => /^caxton console (.+)/.exec(line)?.[1] ?? [])[0] ?? "";
  }

  /** Standard error so far, with the lines that are not JSON, such as the last words of a crash. */
  get lines(): readonly string[] {
    return this.#lines;
  }

  /** Returns the log lines so far, parsed as JSON. */
  log(): Record<string, unknown>[] {
    return this.#lines
      .filter((line) => line.startsWith("{"))
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  kill(signal: NodeJS.Signals): Promise<Ended> {
    this.signal(signal);
    return this.ended;
  }

  /** Kills the server. Deletes its folder, unless the test has chosen the folder. */
  async dispose(): Promise<void> {
    await this.kill("SIGKILL");
    if (this.#ownsDirectory) rmSync(this.directory, { recursive: true, force: true });
  }
}

interface StartedProcess {
  readonly child: ChildProcess;
  readonly directory: string;
  readonly ownsDirectory: boolean;
  readonly lines: string[];
  /** Standard output. */
  readonly printed: string[];
  readonly ended: Promise<Ended>;
}

/** Starts a server. Resolves when the server reports that it is ready. */
export async function startServerProcess(options: ServerOptions = {}): Promise<ServerProcess> {
  const started = spawnServer(options);
  const ready = new Promise<ServerProcess>((resolve) => {
    createInterface(started.child.stdout!).on("line", (line) => {
      started.printed.push(line);
      const match = READY.exec(line);
      if (match === null) return;
      const [grpcPort, httpPort, restPort] = [match[3], match[5], match[7]].map(Number);
      const host = /^[1-9][\d.]+$/.test(match[2]!) ? match[2]! : "127.0.0.1";
      const ports = { host, grpcPort: grpcPort!, httpPort: httpPort!, restPort: restPort! };
      resolve(new ServerProcess(started, ports));
    });
  });
  const failed = started.ended.then(({ code, signal }) => {
    const why = `code ${code}, signal ${signal}`;
    throw new Error(`the server ended (${why}) before it was ready:\n${started.lines.join("\n")}`);
  });
  return Promise.race([ready, failed]);
}

/**
 * Starts a server that is expected to exit before it is ready. Resolves with the server's exit code and standard error.
 * If `stopAt` is given, stops the server when a line of its log matches.
 */
export async function runServerToItsEnd(
  options: ServerOptions,
  stopAt?: RegExp,
  signal: NodeJS.Signals = "SIGTERM",
): Promise<{ code: number | null; stderr: string }> {
  const started = spawnServer({
    ...options,
    logged: (line, server) => {
      if (stopAt?.test(line) === true) server.kill(signal);
    },
  });
  const { code } = await started.ended;
  if (started.ownsDirectory) rmSync(started.directory, { recursive: true, force: true });
  return { code, stderr: started.lines.join("\n") };
}

function spawnServer(options: ServerOptions): StartedProcess {
  const { directory, sets = [], args = [], env = {}, via = [], launcher = LAUNCHER } = options;
  const folder = directory ?? mkdtempSync(join(tmpdir(), "caxton-server-"));
  const own = [
    "api.grpc.port=0",
    "api.http.port=0",
    "api.rest.port=0",
    // Earlier releases refuse this setting.
    ...(launcher === LAUNCHER && options.hasDefaultConsole !== true ? ["api.console.port=0"] : []),
    "log.format=json",
    "workers.count=1",
    "partitions.count=4",
    `storage.directory=${folder}`,
    "storage.sizeBytesMax=67108864",
  ];
  const setArgs = [...own, ...sets].flatMap((set) => ["--set", set]);
  // Makes the server stop when its standard input is closed. So the server ends when the tests end for any reason.
  const [program, ...words] = [...via, launcher, "server", "--stop-on-eof", ...setArgs, ...args];
  const child = spawn(program!, words, {
    stdio: ["pipe", "pipe", "pipe"],
    env: { ...process.env, CAXTON_ENCRYPTION_KEY: ENCRYPTION_KEY, ...env },
  });
  const lines: string[] = [];
  createInterface(child.stderr).on("line", (line) => {
    lines.push(line);
    options.logged?.(line, child);
  });
  const ended = new Promise<Ended>((resolve) => {
    child.once("close", (code, signal) => resolve({ code, signal }));
  });
  return {
    child,
    directory: folder,
    ownsDirectory: directory === undefined,
    lines,
    printed: [],
    ended,
  };
}
