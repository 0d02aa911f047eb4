/**
 * The storage as one process sees it: calls take time, wait for a leader, and get no answer once the process has ended.
 *
 * 1. A trim or a deletion may take effect after its process has ended.
 */
import type { Blobs, Log, LogRecord, Storage } from "../../src/storage/index.ts";
import type { Records } from "../../src/storage/port.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import type { Coverage } from "./coverage.ts";
import type { ReadsAt } from "./sim-blobs.ts";
import type { SimLog, Writer } from "./sim-log.ts";
import type { Swarm } from "./swarm.ts";
import type { Timeline } from "./timeline.ts";

const READ_MS_MAX = 20;
const WAIT_MS_MAX = 30;
const TRIM_MS_MAX = 100;

export interface SimStoragePorts {
  readonly swarm: Swarm;
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  readonly log: SimLog;
  /** The server that answers reads. Only the leader gives correct answers. */
  readonly readsAt: ReadsAt;
}

export class SimStorage {
  private readonly process: Writer;
  private readonly ports: SimStoragePorts;
  /** Number of calls without an answer. */
  unanswered = 0;

  constructor(process: Writer, ports: SimStoragePorts) {
    this.process = process;
    this.ports = ports;
  }

  get storage(): Storage {
    const records = this.records(this.ports.log.records);
    const bytesFree = (): Promise<number> => Promise.resolve(Infinity);
    return { log: this.log(), blobs: this.blobs(), records, bytesFree } as Storage;
  }

  /** Returns the shared records as this process sees them. */
  records(shared: Records): Records {
    return {
      ...shared,
      get: async (key) => this.read(() => shared.get(key)),
      put: async (...write) => this.read(() => shared.put(...write)),
    };
  }

  private log(): Log {
    const { log, readsAt, coverage } = this.ports;
    const { frames } = log;
    return {
      frameBytesMax: Infinity,
      append: (partition, expected, frame) =>
        this.call((done) => {
          log.append(this.process, partition, expected, frame, done);
        }),
      lastSequence: (partition) => this.read(() => frames.lastSequence(partition, readsAt)),
      setFirstSequence: () => Promise.reject(new CaxtonError("INTERNAL")),
      scan: (partition, from) => this.scan(partition, from),
      readRanges: (partition, ranges) =>
        this.read(() => ranges.map((range) => frames.readRange(partition, range))),
      trim: (partition, below) =>
        this.change(() => {
          if (this.process.isSuperseded(partition)) coverage.hit("log trimmed by a former owner");
          frames.trim(partition, below);
        }),
      usage: () => ({
        bytes: 0,
        bytesMax: Infinity,
        fullShare: 0,
        commits: 0,
        fsyncs: 0,
        framesAppended: 0,
        bytesAppended: 0,
        heldBackBy: [],
      }),
    };
  }

  /** Reads the frames in two portions. Between them, another process may trim the log. */
  private async *scan(partition: number, from: number): AsyncGenerator<LogRecord> {
    const { log, readsAt } = this.ports;
    const to = await this.read(() => log.frames.lastSequence(partition, readsAt));
    const half = from + Math.floor((to - from) / 2);
    // The caller may change or free each frame.
    const copies = (first: number, last: number): LogRecord[] =>
      log.frames
        .records(partition, first, last)
        .map(({ sequence, frame }) => ({ sequence, frame: new Uint8Array(frame) }));
    yield* copies(from, half);
    if (half < to) yield* await this.read(() => copies(half + 1, to));
  }

  private blobs(): Blobs {
    const { log, readsAt, coverage, timeline } = this.ports;
    const { blobs } = log;
    return {
      put: (content) => this.read(() => blobs.put(content, this.process)),
      position: () => this.read(() => timeline.nowMs),
      get: (sha256) =>
        this.read(() => {
          const found = blobs.get(sha256, readsAt);
          const isThere = found !== undefined;
          coverage.hit(
            isThere ? "recovery from a checkpoint" : "checkpoint deleted while it is read",
          );
          return found;
        }),
      readRange: (sha256, offset, length) =>
        this.read(() => blobs.get(sha256, readsAt)?.subarray(offset, offset + length)),
      list: () => this.read(() => blobs.list()),
      delete: (sha256, position = this.process.bornAtMs) =>
        this.change(() => {
          blobs.delete(sha256, this.process, position);
        }),
    };
  }

  /** Reads or writes at the leader. The answer takes some time, so it may be outdated when it arrives. */
  private read<T>(read: () => T): Promise<T> {
    const { log, coverage, random } = this.ports;
    return this.call((done, failed) => {
      const attempt = (): void => {
        if (!log.hasLeader) {
          coverage.hit("read waits for a leader");
          this.after(log.leaderlessMs + random.nextFloat() * WAIT_MS_MAX, attempt);
          return;
        }
        try {
          const value = read();
          this.after(random.nextFloat() ** 2 * READ_MS_MAX, () => {
            done(value);
          });
        } catch (error) {
          failed(error);
        }
      };
      attempt();
    });
  }

  private after(delayMs: number, action: () => void): void {
    this.ports.timeline.after(delayMs, () => {
      this.process.run(action);
    });
  }

  private change(change: () => void): Promise<void> {
    const { timeline, random, log } = this.ports;
    const { generation } = log;
    return this.call((done) => {
      timeline.after(log.leaderlessMs + random.nextFloat() ** 2 * TRIM_MS_MAX, () => {
        if (log.generation === generation) change();
        done();
      });
    });
  }

  private async call<T>(
    start: (done: (value: T) => void, failed: (error: unknown) => void) => void,
  ): Promise<T> {
    this.unanswered++;
    try {
      return await new Promise<T>((resolve, reject) => {
        start((value) => {
          this.process.run(() => {
            resolve(value);
          });
        }, reject);
      });
    } finally {
      this.unanswered--;
    }
  }
}
