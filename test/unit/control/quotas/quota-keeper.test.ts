/** When the keeper of quotas polls the workers, with timers that the test moves. */
import { pino } from "pino";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Backlog, WorkerReport } from "../../../../src/actors/partition/quota-reports.ts";
import { LogGrowth, type PartitionCalls } from "../../../../src/actors/pool/index.ts";
import { systemScheduler as scheduler } from "../../../../src/base/scheduler.ts";
import { Tasks } from "../../../../src/base/tasks.ts";
import { QuotaKeeper } from "../../../../src/control/quotas/quota-keeper.ts";

const FULL: Backlog = { agent: "default/slow", partition: 0, bytes: 900, bytesMax: 1000 };

let frame: number;
let backlogs: Backlog[];
let queries: string[];

async function queriesDuring(durationMs: number): Promise<string[]> {
  queries = [];
  await vi.advanceTimersByTimeAsync(durationMs);
  return queries;
}

beforeEach(async () => {
  vi.useFakeTimers();
  [frame, backlogs] = [1, []];
  const clock = { monotonicMs: () => Date.now(), wallMs: () => Date.now() };
  const query = async ({ kind }: { kind: string }): Promise<WorkerReport> => {
    queries.push(kind);
    return { worker: 1, partitions: [0], uses: [], backlogs };
  };
  new QuotaKeeper({
    clock,
    scheduler,
    partitions: [0],
    isDriver: () => true,
    logGrowth: new LogGrowth(() => [frame]),
    query: query as PartitionCalls["query"],
  }).start(new Tasks(pino({ enabled: false }), { clock, scheduler }));
  await queriesDuring(2000);
});
afterEach(() => void vi.useRealTimers());

test("polls idle workers every ten seconds", async () => {
  expect(await queriesDuring(30_000)).toEqual(["quota-use", "quota-use", "quota-use"]);
});

test("sends credits as soon as a log grows, and goes on although it then stands still", async () => {
  [frame, backlogs] = [2, [FULL]];
  expect(await queriesDuring(200)).toEqual(["quota-use", "quota-grants"]);
  await queriesDuring(3000);
  expect(await queriesDuring(100)).toEqual(["quota-use", "quota-grants"]);
});
