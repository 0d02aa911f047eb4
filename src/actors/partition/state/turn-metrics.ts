/**
 * Histograms of an agent's turns: latency, duration and fuel. Each partition counts its own turns.
 *
 * Owns one array with all histograms. The array has the following numbers for each histogram: the count of each bucket,
 * the count of the values above all bounds, and the sum of all values. The last number of the array counts failed turns.
 * Counting a turn allocates no objects, because there are hundreds of thousands of turns a second.
 */
import type { AgentCounts, Distribution } from "../../contract/counts.ts";

interface Histogram {
  /** Upper bounds of the buckets. */
  readonly bounds: readonly number[];
  /** Position of the histogram in the array. */
  readonly offset: number;
}

const LATENCY_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 2.5, 10, 60];
const TURN_SECONDS = [0.000_01, 0.000_05, 0.000_25, 0.001, 0.005, 0.01, 0.025, 0.1, 0.25, 1, 5];
const TURN_FUEL = [1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];

const LATENCY: Histogram = { bounds: LATENCY_SECONDS, offset: 0 };
const DURATION: Histogram = { bounds: TURN_SECONDS, offset: endOf(LATENCY) };
const FUEL: Histogram = { bounds: TURN_FUEL, offset: endOf(DURATION) };
const FAILED_AT = endOf(FUEL);

export const TURN_METRICS_LENGTH = FAILED_AT + 1;

export class TurnMetrics {
  readonly values = new Float64Array(TURN_METRICS_LENGTH);

  /** Counts a turn that ran. */
  count(tookMs: number, fuel: number): void {
    this.observe(DURATION, tookMs / 1000);
    this.observe(FUEL, fuel);
  }

  /** Counts the time from a message's acceptance to the end of its turn. */
  countLatency(latencyMs: number): void {
    this.observe(LATENCY, Math.max(0, latencyMs) / 1000);
  }

  countFailure(): void {
    this.values[FAILED_AT]! += 1;
  }

  private observe({ bounds, offset }: Histogram, value: number): void {
    let bucket = 0;
    while (bucket < bounds.length && value > bounds[bucket]!) bucket++;
    this.values[offset + bucket]! += 1;
    this.values[offset + bounds.length + 1]! += value;
  }
}

/** Returns the histograms and counts in an array of the format of `TurnMetrics.values`. */
export function turnCounts(
  values: Float64Array,
): Pick<
  AgentCounts,
  "messagesHandled" | "messagesFailed" | "latencySeconds" | "durationSeconds" | "fuel"
> {
  const durationSeconds = distribution(DURATION, values);
  const turns = durationSeconds.counts.reduce((sum, count) => sum + count, 0);
  const messagesFailed = values[FAILED_AT]!;
  return {
    messagesHandled: turns - messagesFailed,
    messagesFailed,
    latencySeconds: distribution(LATENCY, values),
    durationSeconds,
    fuel: distribution(FUEL, values),
  };
}

function distribution({ bounds, offset }: Histogram, values: Float64Array): Distribution {
  const sumAt = offset + bounds.length + 1;
  return { bounds, counts: [...values.subarray(offset, sumAt)], sum: values[sumAt]! };
}

function endOf({ bounds, offset }: Histogram): number {
  return offset + bounds.length + 2;
}
