/** Measures what a node writes for 100 active counters, and their latency. A round is one checkpoint of each partition. */
import { setTimeout as wait } from "node:timers/promises";
import { counterAddress, expectCounts } from "./counter.ts";
import { metricSums } from "./metric-sums.ts";
import { openLoop } from "./open-loop.ts";
import type { ServerProcess } from "./server-process.ts";
import type { Wire } from "./wire.ts";

const ACTORS = 100;
const ASKS_PER_SECOND = 100;
const QUIET_POLLS = 8;
const QUIET_MS_MAX = 3_600_000;
/** An idle node still uploads a few small objects. */
const IDLE_ARCHIVE_BYTES_MAX = 4096;

type Sums = Awaited<ReturnType<typeof metricSums>>;

/** Measurements of some rounds. The bytes are per round. */
export interface Rounds {
  readonly blobBytes: number;
  readonly logBytes: number;
  readonly archivedBytes: number;
  readonly latenciesMs: number[];
}

/** Owns the number of asks to the active actors, which lasts through restarts of the node. */
export class CheckpointRounds {
  readonly #intervalMs: number;
  #asks = 0;

  /** `intervalMs` is the node's `snapshots.intervalMs`. */
  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  /** Asks at a constant rate for at least this many rounds, and verifies the counts. Includes the writes that follow. */
  async run(server: ServerProcess, wire: Wire, rounds: number): Promise<Rounds> {
    const partitions = (await wire.status()).partitions.length;
    const before = await this.quiet(server);
    const roundsAt = (sums: Sums): number =>
      (sums("checkpoints_total") - before("checkpoints_total")) / partitions;
    const latenciesMs: number[] = [];
    const work = async (): Promise<void> => {
      await wire.ask(counterAddress(this.#asks++ % ACTORS), new Uint8Array(0));
    };
    const done = (_: number, latencyMs: number): void => void latenciesMs.push(latencyMs);
    // The metrics are read between loads, because a scrape can delay asks.
    for (let left = rounds; left > 0; left = rounds - roundsAt(await metricSums(server))) {
      const seconds = (Math.ceil(left) * this.#intervalMs) / 1000;
      await openLoop({ perSecond: ASKS_PER_SECOND, seconds, work, done });
    }
    const after = await this.quiet(server);
    await expectCounts(wire, ACTORS, (actor) => Math.ceil((this.#asks - actor) / ACTORS));
    const perRound = (name: string): number => (after(name) - before(name)) / roundsAt(after);
    return {
      blobBytes: perRound("snapshot_written_bytes_total"),
      logBytes: perRound("frame_size_bytes_sum"),
      archivedBytes: perRound("backup_uploaded_bytes_total"),
      latenciesMs,
    };
  }

  /** Resolves with the metrics when the node has written and archived no checkpoint or blob for two intervals. */
  async quiet(server: ServerProcess): Promise<Sums> {
    const readings: Sums[] = [];
    for (const giveUpAtMs = Date.now() + QUIET_MS_MAX; Date.now() < giveUpAtMs;) {
      const sums = await metricSums(server);
      const earlier = readings.push(sums) > QUIET_POLLS ? readings.shift() : undefined;
      if (earlier !== undefined && isQuietBetween(earlier, sums)) return sums;
      await wait((2 * this.#intervalMs) / QUIET_POLLS);
    }
    throw new Error("the node does not stop writing");
  }
}

function isQuietBetween(before: Sums, after: Sums): boolean {
  const growth = (name: string): number => after(name) - before(name);
  const written = growth("checkpoints_total") + growth("snapshot_written_bytes_total");
  return written === 0 && growth("backup_uploaded_bytes_total") <= IDLE_ARCHIVE_BYTES_MAX;
}
