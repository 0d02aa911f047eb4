/** Single nodes of several versions, which a test runs on the same data one after the other. */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { ListDeadLettersRequest } from "../../src/gen/caxton/v1/dead_letter.ts";
import { type ServerOptions, type ServerProcess, startServerProcess } from "../support/server.ts";
import { Wire } from "../support/wire.ts";

export interface Node {
  readonly server: ServerProcess;
  readonly wire: Wire;
}

export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "caxton-upgrade-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}

export async function startNode(options: ServerOptions): Promise<Node> {
  const server = await startServerProcess(options);
  const wire = new Wire(server.endpoint);
  onTestFinished(async () => {
    wire.close();
    await server.kill("SIGTERM");
  });
  return { server, wire };
}

export function clientOf({ server }: Node): CaxtonClient {
  const client = connect({ endpoint: server.endpoint });
  onTestFinished(() => client.close());
  return client;
}

export async function deadLettersOf(wire: Wire) {
  const list = wire.deadLetters.listDeadLetters.bind(wire.deadLetters);
  return (await wire.call(list, ListDeadLettersRequest.create())).deadLetters;
}

/** Runs the command line of a version. Resolves with its output, and rejects if it fails. */
export async function command(launcher: string, args: string[], node?: Node): Promise<string> {
  const env = { ...process.env, CAXTON_ENDPOINT: node?.server.endpoint };
  return (await promisify(execFile)(launcher, args, { env })).stdout;
}

/** Returns a module of test/agents/fixtures as an earlier version had it. */
export function moduleOf(launcher: string, name: string): Buffer {
  return readFileSync(join(launcher, "../../test/agents/fixtures", name, "agent.wasm"));
}
