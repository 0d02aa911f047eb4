/** Runs a Caxton server in its own process, on the server's cores, with the default configuration. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { endsWithUs } from "./at-exit.ts";
import { emptyStorage } from "./nats-storage.ts";
import { onServerCores } from "./pinning.ts";
import { cpuSecondsOf, ownMemoryMbOf } from "./process-stat.ts";

export const LAUNCHER = join(import.meta.dirname, "../../bin/caxton");
const READY = / grpc=(\S+) http=(\S+) rest=(\S+)/;

export class ServerProcess {
  readonly endpoint: string;
  /** Endpoint that serves the metrics. */
  readonly httpEndpoint: string;
  readonly restEndpoint: string;
  readonly pid: number;
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;

  private constructor(
    child: ChildProcess,
    ended: Promise<unknown>,
    [endpoint, http, rest]: readonly string[],
  ) {
    this.#child = child;
    this.endpoint = endpoint!;
    this.httpEndpoint = http!;
    this.restEndpoint = rest!;
    this.pid = child.pid!;
    this.#ended = ended;
  }

  /**
   * Starts a server. Resolves when the server accepts requests. If the directory is new, the data in NATS is deleted
   * first, so that the server starts empty.
   */
  static async start(
    directory: string,
    settings: readonly string[],
    cores = 1,
    launcher = LAUNCHER,
  ): Promise<ServerProcess> {
    if (!existsSync(directory)) await emptyStorage();
    const ports = ["grpc", "rest", "http"].map((name) => `api.${name}.port=0`);
    // Earlier releases have no console.
    if (launcher === LAUNCHER) ports.push("api.console.port=0");
    const all = [...ports, `storage.directory=${directory}`];
    const sets = [...all, ...settings].flatMap((set) => ["--set", set]);
    const [command, ...args] = onServerCores([launcher, "server", ...sets], cores);
    const child = spawn(command!, args, { stdio: ["ignore", "pipe", "pipe"] });
    const ended = endsWithUs(child);
    const said: string[] = [];
    createInterface(child.stderr).on("line", (line) => {
      said.push(line);
      if (said.length > 50) said.shift();
    });
    return new Promise((resolve, reject) => {
      createInterface(child.stdout).on("line", (line) => {
        const ready = READY.exec(line);
        if (ready !== null) resolve(new ServerProcess(child, ended, ready.slice(1)));
      });
      child.once("close", () => {
        reject(new Error(`the server ended before it was ready:\n${said.join("\n")}`));
      });
    });
  }

  /** Returns the user and system time of all threads. Returns NaN on systems other than Linux. */
  cpuSeconds(): number {
    return cpuSecondsOf(this.pid);
  }

  /** Returns the physical memory of the whole process, with each shared page once. Returns NaN on systems other than Linux. */
  rssMb(): number {
    if (process.platform !== "linux") return NaN;
    const status = readFileSync(`/proc/${this.pid}/status`, "latin1");
    return Number(/^RssFile:\s+(\d+) kB/m.exec(status)![1]) / 1024 + ownMemoryMbOf(this.pid);
  }

  /** Returns the highest resident size since `resetPeakMb`. Returns NaN on systems other than Linux. */
  peakMb(): number {
    if (process.platform !== "linux") return NaN;
    const status = readFileSync(`/proc/${this.pid}/status`, "latin1");
    return Number(/^VmHWM:\s+(\d+) kB/m.exec(status)![1]) / 1024;
  }

  /** Lowers the peak to the present resident size, and returns it. */
  resetPeakMb(): number {
    if (process.platform === "linux") writeFileSync(`/proc/${this.pid}/clear_refs`, "5");
    return this.peakMb();
  }

  /** Returns the number of bytes that the process has written to the disk. Returns NaN on systems other than Linux. */
  writtenBytes(): number {
    if (process.platform !== "linux") return NaN;
    return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${this.pid}/io`, "latin1"))![1]);
  }

  async kill(signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<void> {
    this.#child.kill(signal);
    await this.#ended;
  }
}
