/**
 * Runs the commands in the documents, and compares their output with the documents.
 *
 * The word after a fence's language says what happens: `run` is typed into a shell, `file=PATH` is written.
 * A `text` block after it is the output, with `…` for what differs from run to run, or indented for omitted lines; without one nothing
 * may be printed. Only the ports are not those of the documents: 0 in the environment takes free ones.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { reservePort } from "../support/ports.ts";
import { oneLine, shown, stepsOf, Terminal } from "../support/terminal.ts";

/** A document has several agents to compile, each a few seconds on a busy machine. */
const DOCUMENT_TIMEOUT_MS = 300_000;

let home: string;
let terminal: Terminal;

beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), "caxton-reader-"));
  // Stands in for `npm install`, which would need a registry.
  symlinkSync(join(import.meta.dirname, "../../node_modules"), join(home, "node_modules"));
  // 8081 is the port of the stand-ins for models.
  terminal = new Terminal(home, { 8081: String(await reservePort()) });
});

afterEach(async () => {
  await terminal.close();
  rmSync(home, { recursive: true, force: true });
});

const hasCurl = spawnSync("curl", ["--version"]).status === 0;
const WITH_CURL = [
  "docs/clients/rest.md",
  "docs/security/access.md",
  "docs/clients/mcp.md",
  "docs/agents/waiting.md",
  "docs/agents/web.md",
  "docs/agents/rooms.md",
];

test.for([
  "README.md",
  "docs/start/first-agent.md",
  "docs/start/llm-agent.md",
  "docs/agents/assemblyscript.md",
  "docs/agents/streaming.md",
  "docs/agents/cancellation.md",
  "docs/agents/tasks.md",
  ...WITH_CURL,
])("%s does what it says", { timeout: DOCUMENT_TIMEOUT_MS }, async (document, { skip }) => {
  skip(!hasCurl && WITH_CURL.includes(document), "this machine has no curl");
  const steps = stepsOf(document);
  expect(steps.length).toBeGreaterThan(2);
  // The README leaves the folder to its reader.
  if (document === "README.md") await terminal.run("cd\n");
  const startedMs = performance.now();
  for (const { script, output } of steps) {
    expect(oneLine(await terminal.run(script)), script).toMatch(shown(output));
  }
  const elapsedSeconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  console.info(`${document}: ${String(steps.length)} steps typed in ${elapsedSeconds} s`);
});
