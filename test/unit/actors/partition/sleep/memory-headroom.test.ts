/** An actor near its memory limit stays listed through sleep and restarts, until the cause has gone. */
import { expect, test } from "vitest";
import type { ActorInfo } from "../../../../../src/actors/contract/actors.ts";
import type { PartitionActivity } from "../../../../../src/actors/partition/query-protocol.ts";
import { deployFiles } from "../../../../agents/probes.ts";
import type { ShardDriver } from "../../../../support/shard-driver.ts";
import { AGENT, at, checkpointNow, sendAll, sleep, sleepyShard } from "./support.ts";

const SOURCE = `const kept = [];
export const onMessage = ({ text }) => void kept.push(new Uint8Array(Number(text) << 20));`;
const wasm = await deployFiles(new Map([["index.ts", SOURCE]]));
const agent = { name: "probe", wasm, guestKind: "quickjs", memoryKey: "same" } as const;

function filled(): ShardDriver {
  const driver = sleepyShard([{ ...agent, spec: "attemptsMax: 1" }]);
  sendAll(driver, [at("small"), at("full")], "1");
  sendAll(driver, [at("large")], "12");
  sendAll(driver, [at("full")], "100");
  return driver;
}

function listed(driver: ShardDriver): string[] {
  const page = { kind: "actors", partition: 0, prefix: "", after: "", max: 10 } as const;
  const found = driver.query({
    ...page,
    status: undefined,
    isNearMemoryLimit: true,
  }) as ActorInfo[];
  const { agents } = driver.query({ kind: "activity", partition: 0 }) as PartitionActivity;
  expect(agents[0]!.actorsNearMemoryLimit).toBe(found.length);
  return found.map(({ address }) => address.slice(AGENT.length + 1));
}

test("an actor is listed and logged once when it nears its limit, and listed when it has run out", () => {
  const driver = filled();
  sendAll(driver, [at("large")], "0");
  expect(listed(driver)).toEqual(["full", "large"]);
  expect(driver.logged.filter((line) => /uses \d+ of its 256 pages/.test(line))).toHaveLength(1);
  sendAll(driver, [at("full")], "0");
  expect(listed(driver)).toEqual(["large"]);
});

test("an actor stays listed after a restart and in its sleep", () => {
  const driver = filled();
  checkpointNow(driver);
  driver.restart();
  expect(listed(driver)).toEqual(["full", "large"]);
  sleep(driver);
  driver.restart();
  expect(listed(driver)).toEqual(["full", "large"]);
});

test.for(["awake", "asleep"])("a higher limit ends the listing of actors that are %s", (how) => {
  const driver = filled();
  if (how === "asleep") sleep(driver);
  const [revision] = driver.announce([{ ...agent, spec: "limits: {memoryPagesMax: 512}" }]);
  driver.control({ kind: "deploy", agent: AGENT, revision: revision!, resetMemory: false });
  driver.settle();
  expect(listed(driver)).toEqual([]);
});

test("a reset or deletion ends the listing", () => {
  const driver = filled();
  sleep(driver);
  driver.control({ kind: "reset", actor: at("large") });
  driver.control({ kind: "delete", actor: at("full") });
  driver.settle();
  expect(listed(driver)).toEqual([]);
});
