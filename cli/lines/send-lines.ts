/** `caxton message send --lines`: sends the JSON lines of a file or a pipe, and continues where an earlier run has ended. */
import { randomUUID } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ensureError } from "../../src/base/errors.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { many, note } from "../output.ts";
import { progressNotes } from "../progress.ts";
import type { Session } from "../session.ts";
import { UsageError } from "../usage-error.ts";
import type { Defaults } from "./line-message.ts";
import { LineSender, type SenderOptions } from "./line-sender.ts";
import { ProgressFile } from "./progress-file.ts";
import { readLines } from "./read-lines.ts";

export interface LinesOptions {
  readonly lines: string;
  readonly progress?: string;
  readonly anyOrder?: boolean;
  readonly keepGoing?: boolean;
  readonly uncertain?: SenderOptions["uncertain"];
}

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export async function sendLines(
  { client, printer }: Session,
  defaults: Defaults,
  options: LinesOptions,
): Promise<void> {
  const { lines: source, anyOrder = false, keepGoing = false, uncertain } = options;
  const size = sizeOf(source);
  // Fails before a line is in flight if the server can't be reached.
  const dedupWindowMs = (await client.node.getStatus({})).status!.limits["dedupWindowMs"]!;
  const ownPath =
    size === undefined ? join(tmpdir(), `caxton-${randomUUID()}.progress`) : `${source}.progress`;
  const progress = new ProgressFile(options.progress ?? ownPath, defaults);
  const earlier = progress.accepted;
  if (!progress.isEmpty)
    note(`continuing after the ${many(earlier, "accepted line")} of ${progress.path}`);

  const input = source === "-" ? process.stdin : createReadStream(source);
  const report = progressNotes();
  const progressed = (): void => {
    const share =
      size && "bytesRead" in input ? `, ${Math.floor((100 * input.bytesRead) / size)}% read` : "";
    report(`${many(progress.accepted, "line")} accepted${share}`);
  };
  const lines = progress.unsettled(readLines(input, source), (checked) =>
    report(`${checked} earlier lines compared`),
  );
  let isComplete = false;
  try {
    isComplete = await untilSignal((signal) => {
      const all = { defaults, anyOrder, keepGoing, uncertain, dedupWindowMs, signal, progressed };
      return new LineSender(client, progress, all).send(lines);
    });
  } finally {
    if (!isComplete && !progress.isEmpty) {
      const how =
        progress.path === ownPath && size === undefined ? ` with --progress ${ownPath}` : "";
      const soon =
        progress.inFlight.size === 0 ? "" : `, within ${secondsLeft(progress, dedupWindowMs)} s`;
      note(
        `stopped after ${many(progress.accepted, "accepted line")}. To continue, run the command again${how}${soon}`,
      );
    }
    progress.close({
      isKept: options.progress !== undefined || !(isComplete || progress.isEmpty),
    });
  }
  if (!isComplete) {
    process.exitCode = EXIT.interrupted;
    return;
  }
  const { accepted, skipped } = progress;
  const remarks = [
    earlier > 0 ? `, ${earlier} of them earlier` : "",
    skipped > 0 ? `, ${skipped} skipped` : "",
  ];
  printer.sentence(`${many(accepted, "line")} accepted${remarks.join("")}`, {
    accepted,
    earlier,
    skipped,
  });
  if (skipped > 0) process.exitCode = EXIT.invalid;
}

function secondsLeft({ inFlightSinceMs }: ProgressFile, dedupWindowMs: number): number {
  return Math.max(0, Math.floor((inFlightSinceMs + dedupWindowMs - Date.now()) / 1000));
}

/** Returns undefined for a pipe, and for names such as /dev/stdin, beside which no progress file can be. */
function sizeOf(source: string): number | undefined {
  if (source === "-" || /^\/(dev\/(fd|stdin)|proc)\b/.test(source)) return undefined;
  try {
    const stats = statSync(source);
    return stats.isFile() ? stats.size : undefined;
  } catch (error) {
    throw new UsageError(`Can't read ${source}: ${ensureError(error).message}`);
  }
}

/** The first signal lets the answers in flight arrive, so that no line is uncertain. The second one ends the process. */
async function untilSignal<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const stop = new AbortController();
  const restore = (): void => {
    for (const name of SIGNALS) process.off(name, onSignal);
  };
  const onSignal = (): void => {
    restore();
    stop.abort();
    note("stopping when the lines in flight are answered; interrupt again to stop at once");
  };
  for (const name of SIGNALS) process.on(name, onSignal);
  try {
    return await work(stop.signal);
  } finally {
    restore();
  }
}
