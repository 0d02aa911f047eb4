/** Gives commands a client and a printer, and ends the process with the right exit code. */
import { type Command, Option } from "commander";
import { outputWritten } from "../src/base/output-written.ts";
import type { CaxtonClient } from "../sdk/client-ts/index.ts";
import { delayMs } from "./arguments.ts";
import { type ConnectionOptions, connectTo } from "./connection.ts";
import type { Output } from "./output-format.ts";
import { Printer } from "./output.ts";

export const CALL_TIMEOUT_MS = 60_000;
const WATCH_INTERVAL_MS = 2000;

export interface Session {
  readonly client: CaxtonClient;
  readonly printer: Printer;
}

interface CommonOptions extends ConnectionOptions {
  readonly output: Output;
  readonly color: boolean;
}

interface WatchOptions {
  readonly watch: boolean;
  readonly interval: number;
}

/** Runs a command and ends the process. */
export function inSession(
  command: Command,
  work: (session: Session) => Promise<void> | void,
): Promise<void> {
  return ending(command, async ({ output, ...connection }) =>
    work({ client: await connectTo(connection, CALL_TIMEOUT_MS), printer: new Printer(output) }),
  );
}

/** Runs a command that must work whatever the options and the context say about a server, and ends the process. */
export function withoutServer(
  command: Command,
  work: (printer: Printer) => Promise<void> | void,
): Promise<void> {
  return ending(command, ({ output }) => work(new Printer(output)));
}

/** Adds the options `--watch` and `--interval`, which `inWatchedSession` reads. */
export function withWatch(command: Command): Command {
  return command
    .option("-w, --watch", "repeat the request and print changes, until interrupted", false)
    .addOption(
      new Option("--interval <duration>", "time between two requests")
        .argParser(delayMs)
        .default(WATCH_INTERVAL_MS, "2s"),
    );
}

/** Runs a command that only reads. Repeats the command if the user gave `--watch`. */
export function inWatchedSession(
  command: Command,
  work: (session: Session) => Promise<void>,
): Promise<void> {
  const { watch, interval } = command.opts<WatchOptions>();
  if (!watch) return inSession(command, work);
  return ending(command, async ({ output, ...connection }) => {
    const client = await connectTo(connection, CALL_TIMEOUT_MS);
    const { watchAnswer } = await import("./live-answer.ts");
    await watchAnswer(output, interval, (printer) => work({ client, printer }));
  });
}

async function ending(
  command: Command,
  work: (options: CommonOptions) => Promise<void> | void,
): Promise<void> {
  const options = command.optsWithGlobals<CommonOptions>();
  if (!options.color) {
    process.env["NO_COLOR"] = "1";
    delete process.env["FORCE_COLOR"];
  }
  try {
    await work(options);
  } catch (thrown) {
    const { reportFailure } = await import("./failure.ts");
    process.exitCode = reportFailure(thrown);
  }
  await outputWritten();
  // Ends the process explicitly, because idle connections would keep the process alive.
  process.exit();
}
