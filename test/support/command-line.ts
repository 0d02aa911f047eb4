/**
 * Runs commands of the command line in the process of the tests, in a twentieth of the time that a process of their own
 * takes. For commands that end by themselves and read no standard input.
 */
import { vi } from "vitest";
import { createProgram } from "../../cli/program.ts";

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Ends a command where it would end its process. */
export class Exit extends Error {}

let previous: Promise<unknown> = Promise.resolve();

export function runCommand(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<Outcome> {
  return runProgram(() => createProgram().parseAsync(args, { from: "user" }), env);
}

/** Programs that are started together run one after the other. */
export function runProgram(
  main: () => Promise<unknown>,
  env: Readonly<Record<string, string>>,
): Promise<Outcome> {
  const outcome = previous.then(() => run(main, env));
  previous = outcome.catch(() => undefined);
  return outcome;
}

async function run(
  main: () => Promise<unknown>,
  env: Readonly<Record<string, string>>,
): Promise<Outcome> {
  const { env: ownEnv, exitCode } = process;
  let code = 0;
  const stdout = capture(process.stdout);
  const stderr = capture(process.stderr);
  const exit = vi.spyOn(process, "exit").mockImplementation((given) => {
    code = Number(given ?? process.exitCode ?? 0);
    throw new Exit();
  });
  process.env = { ...ownEnv, ...env };
  process.exitCode = undefined;
  try {
    await main();
  } catch (error) {
    if (!(error instanceof Exit)) throw error;
  } finally {
    process.exitCode = exitCode;
    process.env = ownEnv;
    exit.mockRestore();
    stdout.stop();
    stderr.stop();
  }
  return { code, stdout: stdout.text(), stderr: withoutProgress(stderr.text()) };
}

/** Only slow runs print lines of progress. */
export function withoutProgress(text: string): string {
  return text.replace(/^progress: .*\n/gm, "");
}

/** Keeps what is written to a stream, instead of writing it. */
function capture(stream: NodeJS.WriteStream) {
  const chunks: Buffer[] = [];
  const write = vi.spyOn(stream, "write").mockImplementation((chunk, written: unknown) => {
    chunks.push(Buffer.from(chunk as string));
    if (typeof written === "function") (written as () => void)();
    return true;
  });
  return {
    stop: () => {
      write.mockRestore();
    },
    text: () => Buffer.concat(chunks).toString(),
  };
}
