/** Finds the nats-server program, kills the server that a node runs, and runs one for several nodes. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { asset } from "../../src/base/assets.ts";
import type { NodePlace } from "./node-process.ts";

const SCRIPT = asset("scripts/nats-server.sh");
const OF_RELEASE = asset("libexec/nats-server");
const START_MS_MAX = 20_000;
const POLL_MS = 20;
/** Shell script that kills the server when the pipe from this process closes, for whatever reason. */
const GUARD = 'cat > /dev/null; kill -9 "$0"';

/**
 * Returns the path of the nats-server program. If the machine does not have the program, downloads it and reports the
 * download on standard error.
 */
export function natsServerPath(): string {
  if (existsSync(OF_RELEASE)) return OF_RELEASE;
  const { status, stdout } = spawnSync("sh", [SCRIPT], {
    stdio: ["ignore", "pipe", "inherit"],
    encoding: "utf8",
  });
  if (status !== 0) throw new Error("no nats-server found");
  return stdout.trim();
}

/** Kills the nats-server of a node and returns its process id. The node then starts the nats-server again. */
export function killNatsServer({ folder }: NodePlace): number {
  const pid = Number(readFileSync(join(folder, "data/nats/nats-server.pid"), "utf8"));
  process.kill(pid, "SIGKILL");
  return pid;
}

/** A nats-server that several nodes share. It ends when this process ends for any reason. */
export class NatsServer {
  readonly pid: number;
  readonly #folder: string;
  readonly #child: ChildProcess;
  readonly #guard: ChildProcess;
  readonly #ended: Promise<void>;

  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder, { recursive: true });
    const configuration = join(folder, "nats-server.conf");
    // With the port -1, the server takes a free one and writes it to a file. JSON is a valid configuration.
    const settings = {
      listen: "127.0.0.1:-1",
      ports_file_dir: folder,
      log_file: join(folder, "nats-server.log"),
      jetstream: { store_dir: join(folder, "data"), sync_interval: "always" },
    };
    writeFileSync(configuration, JSON.stringify(settings));
    // Keeps the signal of Ctrl-C away from both processes.
    const options = { detached: true } as const;
    this.#child = spawn(natsServerPath(), ["-c", configuration], { ...options, stdio: "ignore" });
    this.pid = this.#child.pid!;
    this.#ended = new Promise((resolve) => this.#child.once("exit", () => resolve()));
    this.#guard = spawn("sh", ["-c", GUARD, String(this.pid)], {
      ...options,
      stdio: ["pipe", "ignore", "ignore"],
    });
  }

  /** Resolves with the URL of the server when it has started. */
  async url(): Promise<string> {
    const untilMs = performance.now() + START_MS_MAX;
    while (performance.now() < untilMs) {
      const file = readdirSync(this.#folder).find((name) => name.endsWith(".ports"));
      const text = file === undefined ? "" : readFileSync(join(this.#folder, file), "utf8");
      const [url] = /nats:[^"]+/.exec(text) ?? [];
      if (url !== undefined) return url;
      await sleep(POLL_MS);
    }
    throw new Error(`the nats-server did not start; its log is in ${this.#folder}`);
  }

  async kill(): Promise<void> {
    this.#guard.kill("SIGKILL");
    this.#child.kill("SIGKILL");
    await this.#ended;
  }
}
