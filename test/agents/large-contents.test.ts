/** Snapshots and checkpoints of actors that handle large contents. */
import { expect, test } from "vitest";
import { sum } from "../../src/base/collections/long-lists.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import { MIB } from "../support/large-contents.ts";
import { ShardDriver } from "../support/shard-driver.ts";
import { deployFiles } from "./probes.ts";

const ACTOR = "default/store/a";
const SOURCE = `
import { TerminalError } from "caxton";
const kept = [];
const gate = Promise.withResolvers();
const pipes = [];
export async function onMessage({ content, headers }, ctx) {
  if (headers.do === "wait") await new Promise((over) => setTimeout(over, Number(headers.ms)));
  if (headers.do === "ask") await ctx.ask("default/store/b", "");
  if (headers.do === "fail") {
    await ctx.ask("default/store/b", "");
    throw new TerminalError("no");
  }
  if (headers.do === "queue") await gate.promise;
  if (headers.do === "open") {
    gate.resolve();
    // The queued handler ends during these jobs.
    for (let job = 0; job < 10; job++) await undefined;
    pipes.push(new ReadableStream().pipeThrough(new TransformStream()));
  }
  if (headers.do === "keep") kept.push(content.slice(0, 300_001), content.slice(0, 70_001));
  if (headers.do === "make") ctx.send("default/store/b", new Uint8Array(${4 * MIB}).fill(1));
  return kept.map((bytes) => bytes.filter((byte) => byte === 120).length).join();
}`;
const wasm = await deployFiles(new Map([["index.ts", SOURCE]]));
/** In a program with `fetch`, the runtime tracks the handler for which code works. */
const fetching = await deployFiles(new Map([["index.ts", `${SOURCE}\nglobalThis.get = fetch;`]]));
const LARGE = "x".repeat(4 * MIB);
const { intervalMs } = loadConfig({}).snapshots;

function driverOf(logBytesMax = 64 * MIB, code = wasm): ShardDriver {
  const agent = {
    name: "store",
    wasm: code,
    guestKind: "quickjs",
    spec: "reentrant: true",
  } as const;
  return new ShardDriver([agent], 1, {}, { logBytesMax });
}

function send(driver: ShardDriver, text: string, headers: Record<string, string> = {}): void {
  driver.submit(ACTOR, text, { headers });
  driver.settle();
}

function pass(driver: ShardDriver, ms: number): void {
  driver.nowMs += ms;
  driver.tick();
}

const storedBytes = (driver: ShardDriver): number =>
  sum([...driver.blobs.values()].map(({ length }) => length));

test.for([
  ["received", LARGE, {}],
  ["sent", "", { do: "make" }],
  ["held until a reply", LARGE, { do: "ask" }],
  ["held until a timer", LARGE, { do: "wait", ms: "1" }],
  ["held until a handler let it go on, and then began a pipe", LARGE, { do: "queue" }, "open"],
  // Only a turn with a large content clears the free pages.
  ["held until the host ended its handler", LARGE, { do: "fail" }, "make"],
] as const)("a snapshot omits a content that was %s", ([, text, headers, next]) => {
  for (const code of [wasm, fetching]) {
    const driver = driverOf(undefined, code);
    send(driver, text, headers);
    if (next !== undefined) send(driver, "", { do: next });
    pass(driver, 1);
    driver.checkpoint();
    expect(driver.trims).toHaveLength(1);
    expect(storedBytes(driver)).toBeLessThan(MIB);
  }
});

test("the data between freed contents stays, also in a replay and a snapshot", () => {
  const driver = driverOf();
  for (const verb of ["keep", "drop", "keep", "drop"]) send(driver, LARGE, { do: verb });
  for (const step of [() => driver.restart(), () => driver.checkpoint(), () => driver.restart()]) {
    step();
    expect(driver.ask(ACTOR, "")?.text).toBe("300001,70001,300001,70001");
  }
});

/** Returns a driver whose checkpoint has begun while a handler with a large content has `leftMs` to sleep. */
function waitingCheckpoint(leftMs: number, logBytesMax?: number): ShardDriver {
  const driver = driverOf(logBytesMax);
  send(driver, LARGE, { do: "wait", ms: String(intervalMs + leftMs) });
  driver.checkpoint();
  expect(driver.trims).toHaveLength(0);
  return driver;
}

test("a checkpoint waits for the end of a handler with a large content", () => {
  const driver = waitingCheckpoint(1000);
  pass(driver, 1000);
  expect(driver.trims).toHaveLength(1);
  expect(storedBytes(driver)).toBeLessThan(MIB);
});

test.for<[string, (driver: ShardDriver) => void]>([
  ["after two seconds", (driver) => pass(driver, 2000)],
  ["at a request", (driver) => driver.handle({ kind: "request-checkpoint", partition: 0 })],
  ["when the log has grown", (driver) => driver.submit("default/store/b", LARGE + LARGE)],
])("a checkpoint stops waiting for a handler %s", ([, happen]) => {
  const driver = waitingCheckpoint(60_000, 6 * MIB);
  happen(driver);
  driver.settle();
  expect(driver.trims.length).toBeGreaterThan(0);
});
