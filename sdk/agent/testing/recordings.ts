/** Runs a file of `caxton actor export` as a test of the agent in the working directory. */
import { relative } from "node:path";
import { test } from "node:test";
import { readAgent } from "../../../cli/agent-source.ts";
import { testRecording } from "../../../src/history/shadow-replay/recording-test.ts";
import { checkedSource } from "../../../src/api/index.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import { CaxtonError } from "../../../src/base/errors.ts";
import { failureOf, failureText } from "../../../src/base/failure-text.ts";
import { printableCell } from "../../../src/base/printable.ts";
import { readText } from "../../../src/base/read-text.ts";
import { ACCEPT_VARIABLE, findingLines } from "../../../src/base/rehearsal-text.ts";
import { replaceFile } from "../../../src/base/replace-file.ts";

const HINT =
  "Lines with - are expected, and lines with + happen. Mend the code, edit 'expect' in the file, or run 'caxton agent test --accept'.";

/** Called by the module that register.ts makes of the file. */
export function recordingTest(file: string): void {
  void test(relative(".", file), async (context) => {
    const { report, accepted } = await run(file);
    const { findings, turnsNotCompared } = report;
    if (findings.length === 0) return;
    const lines = findings.flatMap(findingLines).map(printableCell);
    const unrun = turnsNotCompared === 0 ? [] : [`Turns that did not run: ${turnsNotCompared}.`];
    if (accepted === undefined) throw failure([...lines, ...unrun].join("\n"));
    if (process.env[ACCEPT_VARIABLE] !== "1") throw failure([...lines, ...unrun, HINT].join("\n"));
    replaceFile(file, accepted);
    const removed = unrun.map((line) => `${line} They are removed from the file.`);
    for (const line of ["accepted:", ...lines, ...removed]) context.diagnostic(line);
  });
}

async function run(file: string): ReturnType<typeof testRecording> {
  try {
    const request = await readAgent(".", {});
    const { limits } = new LiveConfig({ sets: [] }).current;
    const upload = { manifest: request.manifest, source: checkedSource(request, limits) };
    return await testRecording(readText(file), upload, limits);
  } catch (error) {
    throw error instanceof CaxtonError ? failure(failureText(failureOf(error)).trimEnd()) : error;
  }
}

/** The stack would show only the kit's own code. */
function failure(text: string): Error {
  return Object.assign(new Error(text), { stack: text });
}
