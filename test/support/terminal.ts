/** Reads the commands of a document, and types them into a shell. test/integration/documents.test.ts has the format. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";

const ROOT = join(import.meta.dirname, "../..");
const READY =
  /^caxton ready .* grpc=\S+?:(\d+) http=\S+?:(\d+) rest=\S+?:(\d+)\ncaxton console \S+:(\d+)\/$/m;

interface Step {
  readonly script: string;
  readonly output: string;
}

export function stepsOf(document: string): readonly Step[] {
  const text = readFileSync(join(ROOT, document), "utf8");
  const blocks = [...text.matchAll(/^```(\w+) ?(.*)\n([\s\S]*?)^```$/gm)].map(
    ([, language = "", info = "", body = ""]) => ({ language, info, body }),
  );
  return blocks.flatMap(({ info, body }, i) => {
    const next = blocks[i + 1];
    const output = next?.language === "text" ? next.body : "";
    if (info === "run") return [{ script: body, output }];
    const path = /^file=(\S+)$/.exec(info)?.[1];
    if (path === undefined) return [];
    return [
      {
        script: `mkdir -p "$(dirname ${path})"\ncat > ${path} <<'END OF FILE'\n${body}END OF FILE\n`,
        output: "",
      },
    ];
  });
}

/** A shell in the repository, with `caxton` on its path and an empty home. */
export class Terminal {
  readonly #shell: ChildProcessByStdio<Writable, Readable, null>;
  readonly #ended: Promise<unknown>;
  #output = "";
  /** Ports of the newest server, by the ports in the documents. */
  #ports: Readonly<Record<string, string>>;

  /** `ports` has free ports that replace those in the documents. */
  constructor(home: string, ports: Readonly<Record<string, string>> = {}) {
    this.#ports = ports;
    this.#shell = spawn("sh", ["-s"], {
      cwd: ROOT,
      stdio: ["pipe", "pipe", "inherit"],
      env: {
        ...process.env,
        PATH: `${join(ROOT, "bin")}:${process.env["PATH"] ?? ""}`,
        HOME: home,
        CAXTON_CONTEXTS_FILE: join(home, "contexts.json"),
        XDG_CACHE_HOME: process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"),
        CAXTON_API_GRPC_PORT: "0",
        CAXTON_API_HTTP_PORT: "0",
        CAXTON_API_REST_PORT: "0",
        CAXTON_API_CONSOLE_PORT: "0",
        CAXTON_WORKERS_COUNT: "1",
        CAXTON_STORAGE_SIZE_BYTES_MAX: "67108864",
      },
    });
    this.#ended = new Promise((resolve) => this.#shell.once("close", resolve));
    this.#shell.stdout.on("data", (bytes) => (this.#output += String(bytes)));
    // A server that is left over ends with the shell, and so do the model of docs/agents/streaming.md and the provider of docs/security/access.md.
    this.#shell.stdin.write("exec 2>&1\ntrap 'kill -9 $! $model $provider; wait' EXIT\n");
  }

  /** Types a script and resolves with what it prints; waits for a server in it, as a reader does. */
  async run(script: string): Promise<string> {
    this.#output = "";
    const typed = script.replaceAll(
      /(127\.0\.0\.1:)(\d+)/g,
      (_, host: string, port: string) => host + (this.#ports[port] ?? port),
    );
    this.#shell.stdin.write(`${typed}echo; echo "done, $?"\n`);
    await this.seen(/^done, \d+$/m);
    if (!/^caxton server.*&$/m.test(script)) return withoutNoise(this.#output);
    const [, grpcPort = "", httpPort = "", restPort = "", consolePort = ""] =
      await this.seen(READY);
    this.#ports = {
      ...this.#ports,
      50051: grpcPort,
      9090: httpPort,
      8080: restPort,
      8476: consolePort,
    };
    this.#shell.stdin.write(`export CAXTON_ENDPOINT=127.0.0.1:${grpcPort}\n`);
    return Object.entries(this.#ports).reduce(
      (output, [shown, port]) => output.replace(`:${port}`, `:${shown}`),
      withoutNoise(this.#output),
    );
  }

  /** Resolves when the output since the last script matches. */
  seen(pattern: RegExp): Promise<RegExpExecArray> {
    return new Promise((resolve, reject) => {
      const look = (): void => {
        const match = pattern.exec(this.#output);
        if (match === null) return;
        this.#shell.stdout.off("data", look);
        resolve(match);
      };
      this.#shell.stdout.on("data", look);
      void this.#ended.then(() => reject(new Error(`the shell ended: ${this.#output}`)));
      look();
    });
  }

  async close(): Promise<void> {
    this.#shell.stdin.end();
    await this.#ended;
  }
}

/** Drops our mark, lines of progress, and what the shell says of a killed job. */
function withoutNoise(output: string): string {
  return output.replace(/^(done, \d+|progress: .*|.*\bKilled\b.*|.*\bTerminated\b.*)$/gm, "");
}

/** Line ends do not count: a reply that goes to a pipe has none. */
export function oneLine(text: string): string {
  return text.replaceAll("\n", "");
}

export function shown(output: string): RegExp {
  const patternOf = (lines: string): string =>
    oneLine(lines)
      .split("…")
      .map((part) => RegExp.escape(part))
      .join("\\S+");
  const parts = output.split(/^ {2}…\n/m).map(patternOf);
  return new RegExp(`^${parts.join(".*")}$`);
}
