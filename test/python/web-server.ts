/** A server for the agents in the folder `agents` that answer requests and sockets. It keeps its port over a restart. */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";

export class WebServer {
  readonly #home = mkdtempSync(join(tmpdir(), "caxton-python-web-"));
  #server: ServerProcess | undefined;

  get origin(): string {
    return `http://127.0.0.1:${this.#server!.restPort}`;
  }

  get endpoint(): string {
    return this.#server!.endpoint;
  }

  get log(): string {
    return this.#server!.lines.join("\n");
  }

  /** Kills the server first if it runs. */
  async start(): Promise<void> {
    await this.#server?.kill("SIGKILL");
    const sets = [`api.rest.port=${this.#server?.restPort ?? 0}`, "storage.sizeBytesMax=536870912"];
    this.#server = await startServerProcess({ directory: join(this.#home, "data"), sets });
  }

  /** Gives all agents the packages in this folder. */
  usePackages(folder: string): void {
    mkdirSync(join(this.#home, ".venv/lib/python3"), { recursive: true });
    symlinkSync(folder, join(this.#home, ".venv/lib/python3/site-packages"));
  }

  /** Returns what the command has printed. Throws if it fails. */
  async command(...args: string[]): Promise<string> {
    const outcome = await runCommand(args, { CAXTON_ENDPOINT: this.#server!.endpoint });
    if (outcome.code !== 0) throw new Error(outcome.stderr);
    return outcome.stdout + outcome.stderr;
  }

  /** Deploys an agent whose file has `version` in place of each word "first". */
  deploy(file: string, version = "first"): Promise<string> {
    const [name] = file.split("/") as [string];
    cpSync(join(import.meta.dirname, "agents", name), join(this.#home, name), { recursive: true });
    const path = join(this.#home, file);
    writeFileSync(path, readFileSync(path, "utf8").replaceAll("first", version));
    return this.command("agent", "deploy", join(this.#home, name));
  }

  async dispose(): Promise<void> {
    await this.#server?.dispose();
    rmSync(this.#home, { recursive: true });
  }
}
