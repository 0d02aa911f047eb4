/**
 * Implements the option `--watch` of commands that only read: repeats the request and prints the changes.
 *
 * Owns the last printed answer.
 * 1. On a terminal, each answer replaces the previous answer. Elsewhere, removed lines are printed with `- ` and new
 *    lines with `+ `. JSON and YAML documents are printed as a whole.
 * 2. If the first request fails, the command fails. Later failures are printed, and the requests continue.
 */
import { setTimeout as delay } from "node:timers/promises";
import { failureText } from "../src/base/failure-text.ts";
import { endingOf } from "./failure.ts";
import type { Output } from "./output-format.ts";
import { Printer } from "./output.ts";
import { controlScreen, writeOut } from "./terminal.ts";

/** Texts and contents, which are escaped differently. */
type Answer = readonly (string | Uint8Array)[];

export async function watchAnswer(
  output: Output,
  intervalMs: number,
  work: (printer: Printer) => Promise<void>,
): Promise<never> {
  let last = await answerOf(output, work);
  show(last);
  for (;;) {
    await delay(intervalMs);
    const next = await answerOf(output, work).catch((error: unknown) => [
      failureText(endingOf(error).failure),
    ]);
    const [before, after] = [textOf(last), textOf(next)];
    if (after === before) continue;
    show(process.stdout.isTTY ? next : [Buffer.from(changes(output, before, after))]);
    last = next;
  }
}

async function answerOf(
  output: Output,
  work: (printer: Printer) => Promise<void>,
): Promise<Answer> {
  const chunks: (string | Uint8Array)[] = [];
  await work(new Printer(output, (chunk) => chunks.push(chunk)));
  return chunks;
}

function show(answer: Answer): void {
  if (process.stdout.isTTY) controlScreen("clear");
  for (const chunk of answer) writeOut(chunk);
}

function textOf(answer: Answer): string {
  return Buffer.concat(answer.map((chunk) => Buffer.from(chunk))).toString();
}

function changes(output: Output, last: string, next: string): string {
  if (output.kind === "json") return next;
  if (output.kind === "yaml") return `---\n${next}`;
  const before = linesOf(last);
  const after = linesOf(next);
  return [
    ...[...before].filter(([line]) => !after.has(line)).map(([, text]) => `- ${text}\n`),
    ...[...after].filter(([line]) => !before.has(line)).map(([, text]) => `+ ${text}\n`),
  ].join("");
}

/**
 * Returns the lines of an answer, by their text without padding. So two lines that differ only in column widths count
 * as equal.
 */
function linesOf(text: string): Map<string, string> {
  const lines = text.split("\n").filter((line) => line !== "");
  return new Map(lines.map((line) => [line.replace(/ +/g, " "), line]));
}
