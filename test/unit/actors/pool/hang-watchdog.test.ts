/** Which threads the watchdog ends: those that are stuck by their own processor time. */
import { pino } from "pino";
import { expect, test } from "vitest";
import { HangWatchdog } from "../../../../src/actors/pool/workers/hang-watchdog.ts";
import { HANG_WORDS, StepReport } from "../../../../src/actors/worker/step-report.ts";

class Thread {
  cpuMs = 0;
  answers = true;
  ended = false;

  cpuUsage(): Promise<NodeJS.CpuUsage> {
    if (!this.answers) return new Promise(() => undefined);
    return Promise.resolve({ user: this.cpuMs * 1000, system: 0 });
  }

  terminate(): Promise<number> {
    this.ended = true;
    return Promise.resolve(1);
  }
}

function watch(fuelMax = 0) {
  const shared = new SharedArrayBuffer(HANG_WORDS * 4);
  const thread = new Thread();
  const log = pino({ level: "silent" });
  const watchdog = new HangWatchdog([{ index: 0, shared, thread }], fuelMax, log);
  /** An hour of looks, during which the thread gets so much processor time. */
  const hour = async (cpuMs: number, between: () => void = () => undefined): Promise<void> => {
    for (let second = 0; second < 3600; second++) {
      thread.cpuMs += cpuMs / 3600;
      between();
      void watchdog.check();
      await Promise.resolve();
      await Promise.resolve();
      await Promise.resolve();
    }
  };
  return { thread, steps: new StepReport(shared), hour };
}

test("a thread in one step for an hour is left alone while it got little processor time", async () => {
  const { thread, steps, hour } = watch();
  steps.begin();
  await hour(30_000);
  expect(thread.ended).toBe(false);
});

test("a thread that computes for long is left alone while its steps end", async () => {
  const { thread, steps, hour } = watch();
  await hour(3_600_000, () => {
    steps.begin();
  });
  expect(thread.ended).toBe(false);
});

test("an idle thread is left alone", async () => {
  const { thread, steps, hour } = watch();
  steps.begin();
  steps.end();
  thread.answers = false;
  await hour(0);
  expect(thread.ended).toBe(false);
});

test("a thread whose step uses minutes of processor time is ended", async () => {
  const { thread, steps, hour } = watch();
  steps.begin();
  await hour(120_000);
  expect(thread.ended).toBe(true);
});

test("a thread gets the time to replay a turn with the most fuel", async () => {
  const { thread, steps, hour } = watch(200_000_000_000);
  steps.begin();
  await hour(120_000);
  expect(thread.ended).toBe(false);
});

test("a thread that does not answer any more is ended", async () => {
  const { thread, steps, hour } = watch();
  steps.begin();
  thread.answers = false;
  await hour(0);
  expect(thread.ended).toBe(true);
});
