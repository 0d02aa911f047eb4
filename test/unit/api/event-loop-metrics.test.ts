import { collectDefaultMetrics, Registry } from "prom-client";
import { expect, onTestFinished, test } from "vitest";
import { EventLoopMetrics } from "../../../src/api/metrics/event-loop-metrics.ts";
import { pauseShared } from "../../../src/base/shared-timers.ts";

test("reports a stall of an idle thread, and keeps the names of the default metrics", async () => {
  const registry = new Registry();
  collectDefaultMetrics({ register: registry });
  const names = (): string[] => registry.getMetricsAsArray().map(({ name }) => name);
  const before = names();
  const metrics = new EventLoopMetrics(registry);
  onTestFinished(() => metrics.close());
  expect(names()).toEqual(expect.arrayContaining(before));

  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
  await pauseShared(10);
  metrics.update();
  const { values } = await registry.getSingleMetric("caxton_event_loop_lag_max_seconds")!.get();
  expect(values[0]!.value).toBeGreaterThan(0.1);
});
