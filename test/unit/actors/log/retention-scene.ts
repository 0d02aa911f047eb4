import { hash } from "node:crypto";
import { historyRecord } from "../../../../src/actors/log/kept-starts.ts";
import { type HistoryPolicy, LogRetention } from "../../../../src/actors/log/log-retention.ts";
import type { SharePorts } from "../../../../src/actors/log/namespace-shares.ts";
import type { CheckpointReport } from "../../../../src/actors/partition/checkpoint/durable-checkpoint.ts";
import type { PartitionRecovered } from "../../../../src/actors/worker/from-worker.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import { systemScheduler } from "../../../../src/base/scheduler.ts";
import { Tasks } from "../../../../src/base/tasks.ts";
import { FrameWriter } from "../../../../src/storage/frame-codec.ts";
import type { Storage } from "../../../../src/storage/index.ts";
import { recordsInMemory } from "../../../support/records-in-memory.ts";

/** One partition on a storage in memory. Checkpoint `cN` follows frame N, and takes 10 bytes like each pack. */
export class Scene {
  nowMs = 0;
  /** Time of the agents' clock, which is ahead after a jump of the wall clock. */
  agentsMs = (n: number): number => n;
  policy: { -readonly [K in keyof HistoryPolicy]: HistoryPolicy[K] } = {
    keepMs: 1e9,
    bytesMax: 1e9,
    keepsStates: true,
  };
  keptFrom = Infinity;
  bytesFree = Infinity;
  /** The log is full with this many frames. */
  framesMax = Infinity;
  hasSpaceForRecords = true;
  /** Called for each blob that is written. */
  onPut = (): void => undefined;
  retiredBytes = 0;
  firstFrame = 1;
  newest: CheckpointReport | undefined;
  readonly blobs = new Set<string>();
  readonly contents = new Map<string, Uint8Array>();
  shares: Pick<SharePorts, "read" | "keepMsByNamespace" | "keepsExcerpts" | "log"> | undefined;
  readonly nodes: LogRetention[] = [];
  readonly records = recordsInMemory();

  get storage(): Storage {
    const header = { flags: 0, partition: 0, epoch: 1, incarnation: 1, previousCrc: 0 };
    const times = { timeMs: 0, elapsedMs: 0, wallMs: 0, checkpointFrameNo: 0 };
    const first = (): object => ({
      sequence: this.firstFrame,
      frame: new FrameWriter(256).seal({ ...header, ...times, frameNo: this.firstFrame }).frame,
    });
    const frames = (): number => (this.newest?.stateFrameNo ?? 0) - this.firstFrame;
    const put: Storage["records"]["put"] = async (...write) => {
      if (!this.hasSpaceForRecords) throw new CaxtonError("STORAGE_FULL");
      return this.records.put(...write);
    };
    return {
      records: { ...this.records, put },
      bytesFree: async () => this.bytesFree,
      log: {
        scan: () => [first()],
        trim: async (_: number, below: number) =>
          (this.firstFrame = Math.max(this.firstFrame, below)),
        usage: () => ({ fullShare: frames() / this.framesMax }),
      },
      blobs: {
        readRange: async (name: string) => (this.blobs.has(name) ? new Uint8Array(1) : undefined),
        get: async (name: string) => (this.blobs.has(name) ? this.contents.get(name) : undefined),
        put: async (content: Uint8Array) => {
          this.onPut();
          const name = hash("sha256", content);
          this.blobs.add(name);
          this.contents.set(name, content);
          return name;
        },
        delete: async (name: string) => this.blobs.delete(name),
      },
    } as unknown as Storage;
  }

  async start(): Promise<LogRetention> {
    const retention = new LogRetention({
      storage: this.storage,
      ...(this.shares && { shares: { ...this.shares, storage: this.storage, faultPoint() {} } }),
      policy: () => this.policy,
      keptFrom: async () => this.keptFrom,
      revisionIds: () => [],
      retiredBytes: () => this.retiredBytes,
      faultPoint: () => undefined,
      clock: { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs - 5000 },
      scheduler: systemScheduler,
      tasks: new Tasks({ debug() {}, info() {}, warn() {} }),
    });
    this.nodes.push(retention);
    const recovered = { partition: 0, checkpoint: this.newest, logBytes: 0 };
    await retention.open(recovered as unknown as PartitionRecovered, 0);
    return retention;
  }

  /** Reports a checkpoint after frame `n`, at the time `n`. */
  async checkpoint(n: number, packs: string[] = [], logBytesBefore = 1): Promise<void> {
    const names = [`c${n}`, ...packs];
    const unused = (this.newest?.blobs ?? [])
      .map(([name]) => name)
      .filter((b) => !packs.includes(b));
    for (const name of names) this.blobs.add(name);
    this.nowMs = n;
    this.newest = {
      ...{
        sha256: `c${n}`,
        stateFrameNo: n,
        timeMs: this.agentsMs(n),
        logFloor: n + 1,
        logBytesBefore,
      },
      ...{ blobs: names.map((name) => [name, 10]), revisions: [1], revisionsBefore: [1] },
    };
    await this.nodes.at(-1)!.add(0, this.newest, unused);
  }

  async listed(): Promise<number[] | undefined> {
    const { value } = await historyRecord(0).read(this);
    return value?.starts.map(({ stateFrameNo }) => stateFrameNo);
  }
}
