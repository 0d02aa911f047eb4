/** Background tasks, with timers that the test moves. */
import { pino } from "pino";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CaxtonError } from "../../../src/base/errors.ts";
import { systemScheduler } from "../../../src/base/scheduler.ts";
import { Tasks } from "../../../src/base/tasks.ts";

let tasks: Tasks;
let logged: string[];
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

beforeEach(() => {
  vi.useFakeTimers();
  logged = [];
  const log = pino({}, { write: (line: string) => logged.push(String(JSON.parse(line).msg)) });
  tasks = new Tasks(log, { clock: { monotonicMs: () => Date.now() }, scheduler: systemScheduler });
});
afterEach(() => void vi.useRealTimers());

test("begins no run while another one of the task is in flight, and delays no other task", async () => {
  const { promise, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
  const [slow, quick] = [vi.fn(() => promise), vi.fn()];
  tasks.every("slow", 100, slow);
  tasks.every("quick", 100, quick);
  await pass(1000);
  void tasks.run("slow", slow);
  expect([slow.mock.calls.length, quick.mock.calls.length]).toEqual([1, 10]);
  resolve();
  await pass(100);
  expect(slow).toHaveBeenCalledTimes(2);
});

test("warns of a lasting failure once, and ends the warning with the next success", async () => {
  let isBroken = true;
  tasks.every("reading", 1000, () => {
    if (isBroken) throw new CaxtonError("NOT_READY", "no disk");
  });
  await pass(20_000);
  expect([tasks.warnings, logged]).toEqual([[], []]);
  await pass(41_000);
  expect(tasks.warnings).toEqual(["reading has failed for 60 s: no disk"]);
  isBroken = false;
  await pass(1000);
  expect(tasks.warnings).toEqual([]);
  expect(logged).toEqual(["delayed a background task", "resumed a background task"]);
});

test("does not add up failures between which a run has succeeded", async () => {
  let runs = 0;
  tasks.every("reading", 1000, () =>
    ++runs % 20 > 0 ? Promise.reject(new CaxtonError("NOT_READY")) : undefined,
  );
  await pass(300_000);
  expect(logged).toEqual([]);
});

test("forgets the failure of a task that no longer runs", async () => {
  const end = tasks.every("reading", 1000, () => Promise.reject(new CaxtonError("NOT_READY")));
  await pass(40_000);
  expect(tasks.warnings).toHaveLength(1);
  await end();
  await pass(130_000);
  expect(tasks.warnings).toEqual([]);
});

test("warns of the lasting failure of a task that runs rarely", async () => {
  tasks.every("reading", 300_000, () => Promise.reject(new CaxtonError("NOT_READY")));
  await pass(899_000);
  expect(tasks.warnings).toHaveLength(1);
});

test("warns of a run that does not end", async () => {
  void tasks.run("waiting", () => new Promise(() => {}));
  await pass(600_000);
  expect(tasks.warnings).toEqual(["waiting has not ended for 600 s"]);
});

test("warns of an unexpected error at once", async () => {
  await tasks.run("reading", () => Promise.reject(new TypeError("a bug")));
  expect(logged).toEqual(["delayed a background task"]);
});

test("runs a singleton only while this node is the one for it", async () => {
  const [singleton, other] = [vi.fn(), vi.fn()];
  tasks.runsSingletons = () => false;
  tasks.every("singleton", 100, singleton, { singleton: true });
  tasks.every("other", 100, other);
  await pass(500);
  tasks.runsSingletons = () => true;
  await pass(100);
  expect([singleton.mock.calls.length, other.mock.calls.length]).toEqual([1, 6]);
});

test("a stop waits for the run in flight, and no run follows", async () => {
  const { promise, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
  const [work, stopped] = [vi.fn(() => promise), vi.fn()];
  tasks.every("writing", 100, work);
  await pass(100);
  void tasks.stop().then(stopped);
  await pass(10);
  expect(stopped).not.toHaveBeenCalled();
  resolve();
  await tasks.run("later", work);
  await pass(500);
  expect([stopped.mock.calls.length, work.mock.calls.length]).toEqual([1, 1]);
});
