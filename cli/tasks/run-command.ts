/** Runs a command for one attempt at a task. command-rules.ts has the rules. */
import { isUtf8 } from "node:buffer";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync } from "node:fs";
import { setImmediate as nextTurn, setTimeout as delay } from "node:timers/promises";
import { type Task, TaskInterruption, TaskRejection } from "../../sdk/client-ts/index.ts";
import { MIB } from "../../src/base/quantities/units.ts";
import { writeError } from "../terminal.ts";
import { INTERRUPTING_EXIT_CODE_MIN, REJECTING_EXIT_CODE } from "./command-rules.ts";
import { inputFileOf } from "./input-file.ts";
import type { ProcessGroups } from "./process-groups.ts";

/** The highest value of limits.messageBytesMax. The client library applies the node's own limit. */
const OUTPUT_BYTES_MAX = 48 * MIB;
/** A report keeps only its first 2,000 characters, and the end of standard error must be among them. */
const REASON_LENGTH_MAX = 1900;
/** Time after a command's exit in which its children, such as tee, can still write to standard error. */
const LINGER_MS = 1000;
/** Caxton's variables include tokens, keys and secrets, and a command may show its environment to the agent. */
const HIDDEN = /^CAXTON_(?!(ENDPOINT|CONTEXT|CONTEXTS_FILE|CA_FILE|TLS_NAME)$)/;

export interface CommandLine {
  readonly file: string;
  readonly args: readonly string[];
}

/**
 * Resolves as soon as the result is complete, so that a later abort does not cost it.
 * No report comes before the end of the command's process group: the result can be read only then, and an error is thrown only then.
 */
export async function runCommand(
  { file, args }: CommandLine,
  task: Task,
  groups: ProcessGroups,
): Promise<Blob> {
  const env = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !HIDDEN.test(name))),
    CAXTON_TASK_IDEMPOTENCY_KEY: task.idempotencyKey,
    CAXTON_TASK_ATTEMPT: String(task.attempt),
    CAXTON_TASK_SENDER: task.sender,
    CAXTON_TASK_CONTENT_TYPE: task.contentType,
  };
  const input = inputFileOf(task.bytes);
  let child: ChildProcess;
  try {
    // A group of its own also keeps the terminal's Ctrl-C from the command.
    child = spawn(file, args, { env, detached: true, stdio: [input, "pipe", "pipe"] });
  } finally {
    closeSync(input);
  }
  if (child.pid === undefined) throw (await once(child, "error"))[0];
  groups.add(child.pid);
  const [stdout, stderr] = [child.stdout!, child.stderr!];
  const stopped = Promise.withResolvers<Error>();
  const chunks: Buffer[] = [];
  let [bytes, reason] = [0, ""];
  task.signal.addEventListener("abort", () => stopped.resolve(task.signal.reason as Error));
  stdout.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes <= OUTPUT_BYTES_MAX) return void chunks.push(chunk);
    chunks.length = 0;
    stdout.pause();
    const text = `the command's output has more than ${OUTPUT_BYTES_MAX} bytes, which is above limits.messageBytesMax`;
    stopped.resolve(new TaskRejection(text));
  });
  stderr.setEncoding("utf8").on("data", (text: string) => {
    reason = (reason + text).slice(-REASON_LENGTH_MAX);
    writeError(text);
  });
  // The extra turn reads the pipes if this process was too busy to do so during the delay.
  const lingered = once(child, "exit").then(() => delay(LINGER_MS).then(() => nextTurn()));
  let ended = await Promise.race([stopped.promise, once(child, "close"), lingered]);
  if (ended === undefined && child.exitCode === 0 && !stdout.readableEnded) {
    writeError(
      "A command has exited, and its result waits for a child that keeps its output open.\n",
    );
    ended = await Promise.race([stopped.promise, once(stdout, "end")]);
  }
  const output = Buffer.concat(chunks);
  const { exitCode, signalCode } = child;
  const why = reason.trim() === "" ? "" : `: ${reason.trim()}`;
  const groupEnded = groups.end(child.pid).then(() => {
    for (const pipe of [stdout, stderr]) pipe.destroy();
  });
  // A command that was stopped has no result, even if it then exits with 0.
  if (exitCode === 0 && !(ended instanceof Error)) {
    const result = new Blob([output], { type: contentTypeOf(output) });
    const read = result.arrayBuffer.bind(result);
    return Object.assign(result, { arrayBuffer: () => groupEnded.then(read) });
  }
  await groupEnded;
  if (ended instanceof Error) throw ended;
  if (exitCode === null) throw new TaskInterruption(`the command died of ${signalCode!}${why}`);
  const text = `the command exited with ${exitCode}${why}`;
  if (exitCode >= INTERRUPTING_EXIT_CODE_MIN) throw new TaskInterruption(text);
  throw exitCode === REJECTING_EXIT_CODE ? new TaskRejection(text) : new Error(text);
}

function contentTypeOf(output: Buffer): string {
  if (!isUtf8(output)) return "application/octet-stream";
  try {
    JSON.parse(output.toString());
    return "application/json";
  } catch {
    return "text/plain";
  }
}
