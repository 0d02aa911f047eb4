/**
 * The node of one program. It is a child process, because it needs its own version of Node.js and its own flags of V8.
 *
 * Owns that process.
 * 1. The process ends when the program does, for any reason, because its standard input is a pipe from the program.
 * 2. A ready node does not keep the program alive.
 * 3. After a crash, the node starts again on the same ports, so that the client's retries find it.
 */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import type { Socket } from "node:net";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import type { CaxtonError } from "../client-ts/index.ts";
import { errorOf, spawnCaxton } from "./command.ts";

export interface NodeOptions {
  /** Data directory. Default: `.caxton` in the current folder. */
  readonly directory?: string | undefined;
  /** Settings of the server by their full names, such as `{ "api.rest.port": 8080 }`. */
  readonly settings?: Settings | undefined;
}

type Settings = Readonly<Record<string, string | number | boolean>>;

const DEFAULTS: Settings = {
  "api.grpc.port": 0,
  "api.http.port": 0,
  "api.rest.port": 0,
  "api.console.port": 0,
  "log.level": "warn",
};
const READY = /^caxton ready .* grpc=(\S+:(\d+)) http=\S+:(\d+) rest=(\S+:(\d+))/;
/** Time for which a start waits for the data directory. The node of the program's last run may still be stopping. */
const LOCKED_MS_MAX = 15_000;
const LOCKED_PAUSE_MS = 200;

export class OwnNode {
  endpoint = "";
  restUrl = "";
  #settings: Settings;
  #child: ChildProcessWithoutNullStreams | undefined;
  #ended: Promise<unknown> = Promise.resolve();
  #isStopping = false;

  private constructor(settings: Settings) {
    this.#settings = settings;
  }

  static async start({ directory, settings }: NodeOptions): Promise<OwnNode> {
    // The path is absolute, because the program may change its folder before a restart.
    const path = resolve(directory ?? String(settings?.["storage.directory"] ?? ".caxton"));
    const node = new OwnNode({ ...DEFAULTS, ...settings, "storage.directory": path });
    await node.#startWhenFree();
    return node;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#child?.ref();
    this.#child?.stdin.destroy();
    await this.#ended;
  }

  async #startWhenFree(): Promise<void> {
    const untilMs = performance.now() + LOCKED_MS_MAX;
    while (!this.#isStopping) {
      try {
        await this.#start();
        return;
      } catch (error) {
        if ((error as CaxtonError).code !== "STORAGE_LOCKED" || performance.now() > untilMs)
          throw error;
        await pause(LOCKED_PAUSE_MS);
      }
    }
  }

  async #start(): Promise<void> {
    const sets = Object.entries(this.#settings).map(([name, value]) => `--set=${name}=${value}`);
    const child = spawnCaxton(["server", "--stop-on-eof", ...sets]);
    this.#child = child;
    this.#ended = new Promise((ended) => child.once("exit", ended).once("error", ended));
    let printed = "";
    const keep = (part: string): string => (printed += part);
    child.stderr.setEncoding("utf8").on("data", keep);
    const line = await new Promise<string>((ready, fail) => {
      createInterface(child.stdout).on("line", (text) => READY.test(text) && ready(text));
      child.once("error", fail).once("close", () => fail(errorOf(printed)));
    });
    process.stderr.write(printed);
    child.stderr.off("data", keep).on("data", (part: string) => process.stderr.write(part));
    const [, grpc, grpcPort, httpPort, rest, restPort] = READY.exec(line)!;
    this.endpoint = grpc!;
    this.restUrl = `http://${rest!}`;
    const ports = {
      "api.grpc.port": grpcPort!,
      "api.http.port": httpPort!,
      "api.rest.port": restPort!,
    };
    this.#settings = { ...this.#settings, ...ports };
    if (this.#isStopping) return;
    child.unref();
    for (const pipe of [child.stdin, child.stdout, child.stderr]) (pipe as Socket).unref();
    child.once("exit", (code, signal) => this.#restart(signal ?? `exit code ${code ?? ""}`));
  }

  #restart(how: string): void {
    if (this.#isStopping) return;
    process.emitWarning(`The Caxton node has ended with ${how}, and is started again.`);
    this.#startWhenFree().catch((error: unknown) => process.emitWarning(error as Error));
  }
}
