/** One nats-server process, from its start or adoption to its end. */
import { spawn } from "node:child_process";
import { open, stat } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { nodeCgroup } from "../../../base/cgroup/node-cgroup.ts";
import { hostPort } from "../../../base/host-port.ts";
import { type Greeting, readGreeting } from "../client/greeting.ts";
import type { ServerCluster } from "./managed-config.ts";
import { signal, whenEnded } from "./processes.ts";
import { withTimerSlack } from "./timer-slack.ts";

/** Maximum time until a new server accepts clients. The server reads all its data first. */
const READY_MS_MAX = 300_000;
const POLL_MS = 20;
const OUTPUT_BYTES_MAX = 4096;

export interface NatsProcessPlan {
  readonly binary: string;
  readonly configuration: string;
  readonly logFile: string;
  readonly name: string;
  /** Address at which this node reaches the server. */
  readonly host: string;
  /** Port for clients. */
  readonly port: number;
  /** Undefined if the server is alone. */
  readonly cluster: Pick<ServerCluster, "port" | "certificate"> | undefined;
}

/** A process that this node started, or one that an earlier node left running. */
interface RunningProcess {
  /** Undefined if the process could not be started. */
  readonly pid: number | undefined;
  /** Resolves with the reason when the process has ended. */
  readonly ended: Promise<string>;
  signal(name: NodeJS.Signals): void;
  /** Returns the end of the standard error output. */
  standardError(): string;
}

export class NatsProcess {
  /** Resolves with the reason when the process has ended. */
  readonly ended: Promise<string>;
  readonly #plan: NatsProcessPlan;
  readonly #process: RunningProcess;
  readonly #logOffset: number;
  #hasEnded = false;

  private constructor(plan: NatsProcessPlan, process: RunningProcess, logOffset: number) {
    this.#plan = plan;
    this.#process = process;
    this.#logOffset = logOffset;
    if (process.pid !== undefined) nodeCgroup()?.addNatsServer(process.pid);
    this.ended = process.ended.then((reason) => {
      this.#hasEnded = true;
      return reason;
    });
  }

  static async start(plan: NatsProcessPlan): Promise<NatsProcess> {
    const logOffset = await sizeOf(plan.logFile);
    const start = (): RunningProcess => startProcess(plan);
    // A server that is alone has no heartbeats, so it would gain nothing.
    const process = plan.cluster === undefined ? start() : withTimerSlack(start);
    return new NatsProcess(plan, process, logOffset);
  }

  /** Takes over a server that an earlier node left running. */
  static async adopt(plan: NatsProcessPlan, pid: number): Promise<NatsProcess> {
    const logOffset = await sizeOf(plan.logFile);
    return new NatsProcess(plan, runningProcess(plan, pid), logOffset);
  }

  /** Process id. Undefined if the process could not be started. */
  get pid(): number | undefined {
    return this.#process.pid;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Resolves with true when the server listens on all its ports, with false if it ended or took too long. */
  async ready(): Promise<boolean> {
    const { name } = this.#plan;
    const until = performance.now() + READY_MS_MAX;
    while (!this.hasEnded && performance.now() < until) {
      const greetings = await this.#greetings();
      if (greetings.every((greeting) => greeting?.server_name === name)) return true;
      await delay(POLL_MS);
    }
    return false;
  }

  /** Reads the greetings on the port for clients and, in a cluster, on the port for other servers. */
  #greetings(): Promise<(Greeting | undefined)[]> {
    const { host, port, cluster } = this.#plan;
    const greetings = [readGreeting(hostPort(host, port))];
    if (cluster !== undefined) {
      const tls = cluster.certificate && {
        ...cluster.certificate.current,
        // The name in the greeting says whether this is the server, and its certificate may lack the loopback address.
        rejectUnauthorized: false,
      };
      greetings.push(readGreeting(hostPort(host, cluster.port), { tls }));
    }
    return Promise.all(greetings);
  }

  /** Resolves with true if the server sends its greeting to a new connection within `withinMs`, else with false. */
  async answers(withinMs: number): Promise<boolean> {
    const { host, port } = this.#plan;
    const until = performance.now() + withinMs;
    const greeting = await readGreeting(hostPort(host, port), { silentMsMax: withinMs });
    // Waits for the whole time even if the connection is refused.
    return greeting !== undefined || delay(until - performance.now(), false, { ref: false });
  }

  /** Returns the last three lines of the server's output. If it contains errors, returns the last three errors. */
  async recentErrors(): Promise<string> {
    const printed = this.#process.standardError();
    const logged = await this.#logged().catch(() => "");
    const output = `${printed}\n${logged}`.split("\n");
    const lines = output.map((line) => line.trim()).filter((line) => line !== "");
    const errors = lines.filter((line) => /\[(FTL|ERR)\]|^nats-server: /.test(line));
    return (errors.length > 0 ? errors : lines).slice(-3).join(" | ");
  }

  async #logged(): Promise<string> {
    await using file = await open(this.#plan.logFile);
    const { size } = await file.stat();
    const from = Math.max(this.#logOffset > size ? 0 : this.#logOffset, size - OUTPUT_BYTES_MAX);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(size - from), 0, size - from, from);
    return buffer.toString("utf8", 0, bytesRead);
  }

  signal(name: NodeJS.Signals): void {
    // The system may have given the pid to another process since.
    if (!this.#hasEnded) this.#process.signal(name);
  }

  /** Asks the process to end, and kills it after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.signal("SIGTERM");
    const timer = setTimeout(() => this.signal("SIGKILL"), graceMs);
    await this.ended;
    clearTimeout(timer);
  }
}

async function sizeOf(file: string): Promise<number> {
  return (await stat(file).catch(() => ({ size: 0 }))).size;
}

function startProcess({ binary, configuration }: NatsProcessPlan): RunningProcess {
  // Runs the server in its own process group. So Ctrl+C in a terminal reaches only the node, which then stops its parts
  // in order.
  const child = spawn(binary, ["-c", configuration], {
    detached: true,
    stdio: ["ignore", "ignore", "pipe"],
  });
  // Keeps the end of the standard error output. The server writes there only until it has opened its log file.
  let output = "";
  child.stderr.on("data", (bytes: Buffer) => {
    output = (output + bytes.toString()).slice(-OUTPUT_BYTES_MAX);
  });
  const ended = new Promise<string>((resolve) => {
    child.once("error", (error) => resolve(error.message));
    child.once("exit", (code, name) => resolve(name ?? `code ${code ?? -1}`));
  });
  return {
    pid: child.pid,
    ended,
    signal: (name) => void child.kill(name),
    standardError: () => output,
  };
}

function runningProcess({ configuration }: NatsProcessPlan, pid: number): RunningProcess {
  return {
    pid,
    // The system reports the reason only to the process that started the server.
    ended: whenEnded(pid, configuration).then(() => "unknown: an earlier node had started it"),
    signal: (name) => signal(pid, name),
    standardError: () => "",
  };
}
