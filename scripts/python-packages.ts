/**
 * Deploys a small use of each of 30 popular packages to a node with default settings, and prints which of them work.
 * All packages are in one environment, so each finds its optional dependencies too. Arguments select packages by name.
 */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ensureError } from "../src/base/errors.ts";
import { installedPackages } from "../test/python/installed-packages.ts";
import { LAUNCHER, startServerProcess } from "../test/support/server.ts";

const WORKING_MIN = 24;
const USE = /^## (\S+): (.*)\n([^]*?)(?=^## |$(?![^]))/gm;
/** Is a valid answer for the APIs of OpenAI, Anthropic and Google at once. */
const ANSWER = {
  ...{ id: "a", object: "chat.completion", created: 1, model: "m" },
  choices: [{ index: 0, finish_reason: "stop", message: { role: "assistant", content: "hello" } }],
  content: [{ type: "text", text: "hello" }],
  candidates: [{ content: { role: "model", parts: [{ text: "hello" }] } }],
};

const read = (name: string): string =>
  readFileSync(join(import.meta.dirname, "python-packages", name), "utf8");

const wanted = process.argv.slice(2);
const all = [...read("uses.txt").matchAll(USE)];
const uses = all.filter(([, name]) => wanted.length === 0 || wanted.includes(name!));
if (uses.length < wanted.length) {
  console.error(`Name some of these packages: ${all.map(([, name]) => name).join(", ")}`);
  process.exit(2);
}

console.error("installing the packages, unless that is done");
const packages = installedPackages(read("requirements.txt").trim().split("\n"));
const folder = mkdtempSync(join(tmpdir(), "caxton-packages-"));
mkdirSync(join(folder, ".venv/lib/python3"), { recursive: true });
symlinkSync(packages, join(folder, ".venv/lib/python3/site-packages"));
const mock = createServer((_, response) => {
  response.setHeader("content-type", "application/json").end(JSON.stringify(ANSWER));
});
await once(mock.listen(0, "127.0.0.1"), "listening");
const url = `http://127.0.0.1:${(mock.address() as AddressInfo).port}`;
const server = await startServerProcess({ sets: ["egress.allowedAddresses=127.0.0.1"] });

/** Resolves with the output of a command, and rejects with its error output. */
function caxton(...args: string[]): Promise<string> {
  const env = { ...process.env, CAXTON_ENDPOINT: server.endpoint };
  return new Promise((resolve, reject) => {
    execFile(LAUNCHER, args, { env }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout.trim());
      else reject(new Error(stderr.trim()));
    });
  });
}

/** Resolves with the figures of a package that works. */
async function tryPackage(name: string, expected: string, source: string): Promise<string> {
  const spec = { egress: [{ host: url }] };
  const manifest = { apiVersion: "caxton/v1", kind: "Agent", metadata: { name }, spec };
  writeFileSync(join(folder, "agent.yaml"), JSON.stringify(manifest));
  writeFileSync(join(folder, "agent.py"), source.replaceAll("$URL", url));
  const startMs = performance.now();
  const deployed = await caxton("agent", "deploy", folder, "--output", "json");
  const seconds = (performance.now() - startMs) / 1000;
  const to = `default/${name}/a`;
  const reply = await caxton("message", "ask", "--to", to, "--timeout", "2m", "--content", "tea");
  if (reply !== expected) throw new Error(`replied ${reply}, not ${expected}`);
  const pages = Number(/"memoryPages":\s*"(\d+)"/.exec(deployed)![1]);
  return `deployed in ${seconds.toFixed(0)} s, an actor starts with ${(pages / 16).toFixed(0)} MiB`;
}

let working = 0;
try {
  for (const [, name, expected, source] of uses) {
    const result = await tryPackage(name!.toLowerCase(), expected!, source!).then(
      (figures) => (working++, `works  ${figures}`),
      (error: unknown) => `FAILS  ${ensureError(error).message.replaceAll("\n", "\n    ")}`,
    );
    console.log(`${name!.padEnd(18)} ${result}`);
  }
} finally {
  await server.dispose();
  mock.close();
  rmSync(folder, { recursive: true });
}
console.log(`${working} of ${uses.length} packages work`);
process.exitCode = working >= (wanted.length === 0 ? WORKING_MIN : uses.length) ? 0 : 1;
