import { percentile } from "./percentile.ts";

/** A call whose duration is measured. */
export type Call = () => Promise<unknown>;

export interface Load {
  readonly samplesMs: number[];
  readonly perSecond: number;
}

export type LoadFigures = Record<"per_second" | "p50_ms" | "p99_ms", number>;

export function figuresOf({ samplesMs, perSecond }: Load): LoadFigures {
  const [p50, p99] = [percentile(samplesMs, 0.5), percentile(samplesMs, 0.99)];
  return { per_second: perSecond, p50_ms: p50, p99_ms: p99 };
}

export async function inTurn(calls: number, call: Call): Promise<number[]> {
  const samplesMs: number[] = [];
  for (let i = 0; i < calls; i++) samplesMs.push(await timed(call));
  return samplesMs;
}

/**
 * Makes calls in parallel for a time. Each of the functions in `lanes` is called again as soon as its last call has
 * ended.
 */
export async function atOnce(seconds: number, lanes: readonly Call[]): Promise<Load> {
  const samplesMs: number[] = [];
  const start = performance.now();
  const end = start + seconds * 1000;
  const run = async (call: Call): Promise<void> => {
    while (performance.now() < end) samplesMs.push(await timed(call));
  };
  await Promise.all(lanes.map(run));
  const elapsedMs = performance.now() - start;
  return { samplesMs, perSecond: samplesMs.length / (elapsedMs / 1000) };
}

async function timed(call: Call): Promise<number> {
  const start = performance.now();
  await call();
  return performance.now() - start;
}
