/** The job that divides a real log among the namespaces, and a cursor in its results. */
import { expect, test } from "vitest";
import type { ExcerptParts, ExcerptRequest } from "../../../src/actors/log/excerpts.ts";
import { itemsIn } from "../../../src/history/excerpts/excerpt-format.ts";
import { excerpts } from "../../../src/history/excerpts/excerpts-job.ts";
import { PartitionCursor } from "../../../src/history/rebuild/partition-cursor.ts";
import { PastCode } from "../../../src/history/rebuild/past-code.ts";
import { compileManifest } from "../../../src/actors/agent/manifest.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { checkpointOf } from "../../../src/storage/frame-entries.ts";
import { ShardDriver } from "../../support/shard-driver.ts";
import { fixtureModule } from "../../support/wire.ts";

const NAMESPACES = ["pay", "shop", "video"];
const wasm = fixtureModule("echo");
const manifest = compileManifest(
  "{apiVersion: caxton/v1, kind: Agent, metadata: {name: echo}}",
  loadConfig({}).limits,
);

function scene() {
  const driver = new ShardDriver(NAMESPACES.map((name) => ({ name: `${name}/echo`, wasm })));
  driver.control({ kind: "cluster-version", version: 8 });
  const frames = driver.log.get(0)!;
  const source = {
    log: {
      scan: (_: number, from: number) =>
        frames.map((frame, i) => ({ sequence: i + 1, frame })).slice(from - 1),
      readRanges: async (_: number, ranges: unknown[]) => ranges.map(() => Buffer.alloc(0)),
    },
    blobs: {
      get: async (name: string) => driver.blobs.get(name),
      readRange: async () => undefined,
    },
    revision: async (id: number) => ({ id, agent: `${NAMESPACES[id - 1]}/echo`, manifest }),
    starts: async (): Promise<unknown[]> => [],
  };
  const ports = {
    source,
    code: new PastCode(source as never),
    partitions: 1,
    incarnation: 7,
  } as never;
  const divide = async (request: Partial<ExcerptRequest> = {}) => {
    const job = excerpts(
      { ports },
      {
        ...{
          partition: 0,
          start: { stateFrameNo: 0, sha256: undefined },
          lastFrameNo: frames.length,
        },
        wanted: new Map(NAMESPACES.map((name) => [name, "any"])),
        ...{ partBytesMax: Infinity, totalBytesMax: Infinity, ...request },
      },
    );
    return (await job.next()).value as ExcerptParts;
  };
  return { driver, frames, source, ports, divide };
}

test("gives a namespace only its own rules, and counts those of none as written", async () => {
  const { driver, frames, divide } = scene();
  for (const name of NAMESPACES) driver.ask(`${name}/echo/a`, "hello");
  const before = await divide();
  const teams = Array.from({ length: 100 }, (_, i) => `team-${i}`);
  const others = teams.map((name) => [name, { callers: [] }] as const);
  for (let generation = 1; generation <= teams.length; generation++) {
    // The rules of `pay` are set, changed and deleted.
    const callers = generation < 30 ? [] : ["default"];
    const own = generation < 60 ? [["pay", { callers }] as const] : [];
    const rules = [...own, ["shop", { callers: [] }] as const, ...others.slice(0, generation)];
    driver.control({ kind: "namespaces", generation, rules });
    driver.settle();
  }
  const absent = Array.from({ length: 1000 }, (_, i) => `team-${i}`);
  const wanted = new Map([...NAMESPACES, ...absent].map((name) => [name, "any"] as const));
  const after = await divide({ wanted, totalBytesMax: 1e6 });
  expect([...after.parts.keys()]).toEqual(NAMESPACES);
  expect([after.inexact, after.written]).toEqual([[], before.written]);
  driver.checkpoint();
  const start = frames.map(checkpointOf).findLast(Boolean)!;
  const later = await divide({ start });
  const textOf = ({ parts }: typeof later, name: string) =>
    itemsIn(Buffer.from(parts.get(name)!.chunk)).join();
  const changes = NAMESPACES.map((name) => textOf(after, name).split('"namespaces"').length - 1);
  expect(changes).toEqual([3, 1, 0]);
  expect(textOf(later, "shop")).toContain('[["shop",{"callers":[]}]]');
  for (const name of NAMESPACES)
    expect(textOf(after, name) + textOf(later, name)).not.toContain("team-");
});

test("leaves out the largest parts when all together exceed their budget", async () => {
  const { driver, divide } = scene();
  for (const [name, bytes] of Object.entries({ shop: 20_000, video: 10_000, pay: 5000 }))
    driver.ask(`${name}/echo/a`, "x".repeat(bytes));
  const sizes = [...(await divide()).parts.values()].map(
    (each) => each.stateBytes + each.entryBytes,
  );
  const { parts, overBudget } = await divide({ totalBytesMax: sizes[1]! + sizes[2]! });
  expect([[...parts.keys()], overBudget]).toEqual([["pay", "video"], ["shop"]]);
});

test("a cursor that began with an outdated excerpt goes on in the longer one", async () => {
  const { driver, frames, source, ports, divide } = scene();
  const grow = async (sha256: string) => {
    driver.ask("pay/echo/a", "hello");
    const { parts, lastMs } = await divide();
    const { chunk, revisions } = parts.get("pay")!;
    driver.blobs.set(sha256, Buffer.from(chunk));
    const excerpt = {
      stateFrameNo: 0,
      lastFrameNo: frames.length,
      lastMs,
      revisions,
      blobs: [[sha256]],
    };
    return { stateFrameNo: 0, sha256, timeMs: 0, excerpt } as never;
  };
  const [outdated, longer] = [await grow("short"), await grow("long")];
  source.starts = async () => [longer];
  const cursor = new PartitionCursor(ports, 0, [longer], "pay");
  await cursor.begin(outdated);
  const turns = () => cursor.state.actorByAddress("pay/echo/a")?.turnsTotal;
  await cursor.advance({}, "pay/echo/a", () => turns() === 2);
  expect(turns()).toBe(2);
  await expect(cursor.advance({})).rejects.toMatchObject({ code: "HISTORY_UNAVAILABLE" });
});
