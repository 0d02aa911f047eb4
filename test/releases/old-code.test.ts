/** A node reads the code of an old version only when an actor needs it. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Worker } from "node:worker_threads";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { readRevision, REVISION_PREFIX } from "../../src/actors/agent/agent-records.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import { AgentKernel } from "../support/agent-kernel.ts";
import { until } from "../support/until.ts";

let node: AgentKernel;

beforeAll(async () => {
  // Takes no checkpoints, so that each start recovers all turns from the log.
  node = await AgentKernel.start(["snapshots.intervalMs=86400000", "partitions.count=1"]);
});
afterEach(() => void vi.restoreAllMocks());
afterAll(() => node.stop());

const counter = (version: number, migrations = ""): string => `let count = 0, version = ${version};
  export const migrations = [${migrations}];
  export function onMessage() { return "v" + version + " " + ++count; }`;
/** Doubles the count only if the actor comes from version 2. */
const DOUBLE = `{ name: "double", run(v) { v.count *= v.version; } }`;

/** Returns the hashes of the templates of the agent's revisions, oldest first. */
async function templatesOf(name: string): Promise<string[]> {
  const records = await node.storage.records.list(REVISION_PREFIX);
  const revisions = records.map(({ value }) => readRevision(value));
  return revisions.flatMap((one) => (one.agent === `default/${name}` ? one.templateSha256! : []));
}

function pathOf(sha256: string): string {
  return join(node.config.storage.directory, "blobs", sha256.slice(0, 2), sha256);
}

/** Deploys three versions. The actor `sleeper` stays on the first one, and must pass the second one, which no actor runs. Returns their templates. */
async function leaveSleeper(name: string): Promise<string[]> {
  await node.deploy(name, counter(1));
  await node.ask(`${name}/sleeper`);
  await node.deploy(name, counter(2));
  await node.deploy(name, counter(3, DOUBLE));
  return templatesOf(name);
}

test("an upgrade waits for an intermediate version while the storage is unreachable", async () => {
  const [, waypoint] = await leaveSleeper("away");
  await node.restart();
  const get = node.storage.blobs.get.bind(node.storage.blobs);
  let refusals = 0;
  const reads = vi.spyOn(node.storage.blobs, "get").mockImplementation(async (sha256) => {
    if (sha256 !== waypoint) return get(sha256);
    refusals++;
    throw new CaxtonError("STORAGE_UNAVAILABLE", "unreachable");
  });
  const reply = node.ask("away/sleeper");
  await Promise.race([reply, until(() => refusals > 1)]);
  expect(await node.ask("away/new")).toBe("v3 1");
  reads.mockRestore();
  expect(await reply).toBe("v3 3");
  expect(node.errors).toEqual([]);
});

test.for([
  ["missing", 0, (path: string): void => rmSync(path)],
  ["damaged", 1, (path: string): void => writeFileSync(path, "damaged")],
] as const)("%s code of an old version stops only its actors", async ([name, index, damage]) => {
  const sha256 = (await leaveSleeper(name))[index]!;
  const content = readFileSync(pathOf(sha256));
  await node.restart(() => damage(pathOf(sha256)));
  const reply = node.ask(`${name}/sleeper`);
  await until(() => node.errors.length > 0);
  expect(await node.ask(`${name}/new`)).toBe("v3 1");
  await expect(node.deploy(name, counter(4, DOUBLE))).rejects.toThrow(sha256);
  writeFileSync(pathOf(sha256), content);
  expect(await reply).toBe("v3 3");
  expect(node.errors.splice(0)).toMatchObject([
    {
      msg: "could not load the code of a version",
      agent: `default/${name}`,
      err: { code: "STORAGE_CORRUPT" },
    },
  ]);
});

test("refuses a rollback to a version whose code is missing", async () => {
  await node.deploy("back", counter(11));
  await node.deploy("back", counter(12));
  const [first] = await templatesOf("back");
  await node.restart(() => rmSync(pathOf(first!)));
  const request = { namespace: "default", name: "back", to: undefined, restore: false };
  await expect(node.kernel.releases.rollback(request)).rejects.toMatchObject({
    code: "STORAGE_CORRUPT",
  });
  await node.restart();
  expect(await node.ask("back/one")).toBe("v12 1");
});

test("a recovery maps the stack trace of a handler that has failed on an old version", async () => {
  const reasons = async (): Promise<string[]> => {
    const filter = { namespace: "default", agent: "trace" };
    const { items } = await node.kernel.deadLetters.list(filter, { pageSize: 10 });
    return items.map(({ reason }) => reason);
  };
  // The second message's turn fails the first one's handler. That turn succeeds, so the log has only its effects, with the unmapped trace.
  const source = (version: number): string => `let open;
    export async function onMessage({ text }) {
      if (text === "open") { open(); open = undefined; return ${version}; }
      await new Promise((resolve) => (open = resolve));
      throw new Error("bug");
    }`;
  await node.deploy("trace", source(1), { reentrant: true });
  await Promise.all([node.ask("trace/one", "wait"), node.ask("trace/one", "open")]);
  const live = await reasons();
  expect(live).toEqual([expect.stringContaining("index.ts:5:")]);
  await node.deploy("trace", source(2), { reentrant: true });
  await node.restart();
  expect(await reasons()).toEqual(live);
});

test("the replacement of a crashed worker gets the code that the crashed one has waited for", async () => {
  const [, waypoint] = await leaveSleeper("crash");
  const threads: Worker[] = [];
  const started = (event: unknown): void => void threads.push((event as { worker: Worker }).worker);
  subscribe("worker_threads", started);
  onTestFinished(() => void unsubscribe("worker_threads", started));
  await node.restart();
  const get = node.storage.blobs.get.bind(node.storage.blobs);
  const [requested, crashed] = [Promise.withResolvers(), Promise.withResolvers()];
  vi.spyOn(node.storage.blobs, "get").mockImplementation(async (sha256) => {
    if (sha256 === waypoint) {
      requested.resolve(undefined);
      await crashed.promise;
    }
    return get(sha256);
  });
  const message = { receiver: "default/crash/sleeper", content: Buffer.alloc(0) };
  await node.kernel.messages.send({ ...message, contentType: "text/plain" });
  await requested.promise;
  await threads[0]!.terminate();
  crashed.resolve(undefined);
  let reply = "";
  await until(async () => (reply = await node.ask("crash/sleeper")) !== "PARTITION_UNAVAILABLE");
  expect(reply).toBe("v3 4");
});
