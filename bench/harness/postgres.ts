/** Runs a PostgreSQL server on loopback, with its default durability. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { atExit } from "./at-exit.ts";

/** PostgreSQL refuses to run as root. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

export class Postgres {
  readonly url: string;
  readonly version: string;
  readonly #command: readonly [string, ...string[]];
  #server: ChildProcess | undefined;
  #forget: (() => void) | undefined;

  /** Creates an empty cluster in a new folder of `parent`. The server needs `start`. */
  constructor(parent: string, port: number, settings: readonly string[] = []) {
    const script = join(import.meta.dirname, "../../scripts/postgres.sh");
    const server = realpathSync(execFileSync("sh", [script], { encoding: "utf8" }).trim());
    const data = join(parent, "postgres");
    mkdirSync(data);
    if (USER !== undefined) {
      chmodSync(parent, 0o755);
      chownSync(data, USER.uid, USER.gid);
    }
    const init = [
      "--no-sync",
      "--auth=trust",
      "--username=postgres",
      "--encoding=UTF8",
      "--no-locale",
    ];
    execFileSync(join(dirname(server), "initdb"), [...init, data], { ...USER, cwd: data });
    const all = [
      `port=${port}`,
      "listen_addresses=127.0.0.1",
      "unix_socket_directories=",
      ...settings,
    ];
    this.#command = [server, "-D", data, ...all.flatMap((setting) => ["-c", setting])];
    this.url = `postgres://postgres@127.0.0.1:${port}/postgres`;
    this.version = readFileSync(join(data, "PG_VERSION"), "utf8").trim();
  }

  /** Resolves when the server takes connections. */
  start(): Promise<void> {
    const [command, ...args] = this.#command;
    const server = spawn(command, args, { ...USER, cwd: "/", stdio: ["ignore", "ignore", "pipe"] });
    this.#server = server;
    this.#forget = atExit(() => server.kill("SIGQUIT"));
    return new Promise((resolve, reject) => {
      let last = "";
      createInterface(server.stderr).on("line", (line) => {
        last = line;
        if (line.includes("ready to accept connections")) resolve();
      });
      server.once("close", () => reject(new Error(`PostgreSQL has ended: ${last}`)));
    });
  }

  /** Ends all its processes at once and without a checkpoint, so that the next start recovers as after a crash. */
  async kill(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server?.exitCode !== null) return;
    const closed = new Promise((resolve) => server.once("close", resolve));
    server.kill("SIGQUIT");
    await closed;
    this.#forget?.();
  }
}
