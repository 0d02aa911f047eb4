/** Runs a program of the benchmarks in its own process. The program prints one line when it is ready. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { endsWithUs } from "./at-exit.ts";
import { onServerCores } from "./pinning.ts";

export interface Child {
  /** The line that the program printed when it was ready. */
  readonly ready: string;
  readonly pid: number;
  /** Writes a line to the program. Resolves with the line that the program prints as its answer. */
  ask(line: string): Promise<string>;
}

export const NODE = [process.execPath, "--disable-wasm-trap-handler", "--no-warnings"];

/** Runs a script in Node.js, as `withProgram` does. */
export function withChild<T>(
  script: readonly string[],
  work: (child: Child) => Promise<T>,
  cores = 1,
): Promise<T> {
  return withProgram([...NODE, ...script], work, cores);
}

/**
 * Starts a program for the duration of `work`. `cores` is the number of the server's cores that the program may use.
 * With 0, the program runs on the core of this process.
 */
export async function withProgram<T>(
  command: readonly string[],
  work: (child: Child) => Promise<T>,
  cores = 1,
): Promise<T> {
  const [program, ...args] = cores === 0 ? command : onServerCores(command, cores);
  const child = spawn(program!, args, { stdio: ["pipe", "pipe", "inherit"] });
  const ended = endsWithUs(child);
  const lines = createInterface(child.stdout);
  const nextLine = async (): Promise<string> => {
    const end = ended.then(() => Promise.reject(new Error(`${command.join(" ")} ended`)));
    const [line] = await Promise.race([once(lines, "line") as Promise<[string]>, end]);
    return line;
  };
  const ask = (line: string): Promise<string> => {
    const answer = nextLine();
    child.stdin.write(`${line}\n`);
    return answer;
  };
  try {
    return await work({ ready: await nextLine(), pid: child.pid!, ask });
  } finally {
    child.kill("SIGKILL");
    await ended;
  }
}
