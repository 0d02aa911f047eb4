/**
 * Runs a Caxton node as a child process with its own folder. The node ends when this process ends for any reason,
 * because its standard input is a pipe from this process.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface, type Interface } from "node:readline";
import { asset } from "../../src/base/assets.ts";

const READY = /^caxton ready .*grpc=(\S+) .*rest=(\S+)/;
const CONSOLE = /^caxton console (\S+)/;
const LOG_LINES_SHOWN = 12;

export interface NodePlace {
  readonly folder: string;
  /** Port of the gRPC API. With 0, the node chooses a free port. */
  readonly grpcPort: number;
  readonly storage: StorageEngine;
  /** Further settings, such as those of a cluster. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  /** Further environment variables. */
  readonly env?: Readonly<Record<string, string>>;
}

export const STORAGE_ENGINES = ["embedded", "jetstream"] as const;
export type StorageEngine = (typeof STORAGE_ENGINES)[number];

export class NodeProcess {
  readonly pid: number;
  /** Resolves with the endpoint of the API. Rejects if the node does not start. */
  readonly ready: Promise<string>;
  /** Resolves with the address of the REST API when the node is ready. */
  readonly rest: Promise<string>;
  /** Resolves with the address of the console, which the node prints when it is ready. */
  readonly console: Promise<string>;
  /** Resolves with the exit code or signal when the process has ended. */
  readonly ended: Promise<string>;
  readonly #child: ChildProcess;

  constructor({ folder, grpcPort, storage, settings: further = {}, env = {} }: NodePlace) {
    mkdirSync(folder, { recursive: true });
    const logFile = join(folder, "node.log");
    const log = openSync(logFile, "a");
    const settings = {
      "storage.engine": storage,
      "storage.directory": join(folder, "data"),
      "api.grpc.port": grpcPort,
      "api.http.port": 0,
      "api.rest.port": 0,
      "api.console.port": 0,
      "log.level": "warn",
      "log.format": "json",
      ...further,
    };
    const sets = Object.entries(settings).map(([key, value]) => `--set=${key}=${String(value)}`);
    const child = spawn(asset("bin/caxton"), ["server", "--stop-on-eof", ...sets], {
      stdio: ["pipe", "pipe", log],
      // Keeps the signal of Ctrl-C away from the node, because this process ends the node itself.
      detached: true,
      env: { ...process.env, ...env },
    });
    closeSync(log);
    this.#child = child;
    this.pid = child.pid!;
    this.ended = new Promise<string>((resolve) => {
      child.once("error", (error) => resolve(error.message));
      child.once("exit", (code, signal) => resolve(signal ?? `exit code ${String(code)}`));
    });
    const lines = createInterface(child.stdout!);
    const addresses = printed(lines, READY);
    this.rest = addresses.then(([, , rest]) => rest!);
    this.console = printed(lines, CONSOLE).then(([, url]) => url!);
    this.ready = Promise.race([
      addresses.then(([, grpc]) => grpc!),
      this.ended.then((how): never => {
        throw new Error(`the node did not start, ${how}\n${lastLogLines(logFile)}`);
      }),
    ]);
  }

  /** Ends the process with SIGKILL, which has the same effect as a crash. */
  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.ended;
  }
}

/** Resolves with the match of the first line that has one. */
function printed(lines: Interface, pattern: RegExp): Promise<RegExpExecArray> {
  return new Promise((resolve) => {
    lines.on("line", (line) => {
      const match = pattern.exec(line);
      if (match !== null) resolve(match);
    });
  });
}

/** Returns the node's error message. Returns the end of the log if there is no error message. */
function lastLogLines(file: string): string {
  const text = readFileSync(file, "utf8").trimEnd();
  const failure = text.lastIndexOf("\nerror: ");
  if (failure >= 0) return text.slice(failure + 1);
  return text.split("\n").slice(-LOG_LINES_SHOWN).join("\n");
}
