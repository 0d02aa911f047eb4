/** Starts a real Valkey or Redis that stores nothing on disk. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

const SCRIPT = join(import.meta.dirname, "../../scripts/redis-server.sh");

export class RedisServer {
  readonly #args: readonly string[];
  #child: ChildProcess | undefined;

  constructor(args: readonly string[]) {
    this.#args = ["--bind", "127.0.0.1", "--save", "", "--dir", tmpdir(), ...args];
  }

  async start(...more: string[]): Promise<void> {
    const program = execFileSync(SCRIPT, { encoding: "utf8" }).trim();
    const child = spawn(program, [...this.#args, ...more], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.#child = child;
    const lines: string[] = [];
    await new Promise<void>((resolve, reject) => {
      createInterface(child.stdout).on("line", (line) => {
        lines.push(line);
        if (/ready to accept connections/i.test(line)) resolve();
      });
      child.on("close", () => reject(new Error(`Redis has ended:\n${lines.join("\n")}`)));
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child!.kill(signal);
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.kill("SIGKILL") === true) await once(child, "close");
  }
}
