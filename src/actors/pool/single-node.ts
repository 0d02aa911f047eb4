/**
 * Implements `Cluster` for a node that is alone on its storage. This node owns all partitions, and if it loses a partition, no other
 * node takes that partition over.
 *
 * All partitions are recovered before the first one is opened. That way their logs can be compared to detect lost frames, and a full log
 * is trimmed before an epoch frame needs space in it.
 */
import { CLUSTER_VERSION } from "../../base/cluster-version.ts";
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";
import type { Storage } from "../../storage/index.ts";
import type { LogAppender } from "../log/log-appender.ts";
import type { LogEndEvidence } from "../log/lost-log-ends.ts";
import type { PartitionRecovered } from "../worker/from-worker.ts";
import type { Cluster, PartitionCalls } from "./cluster-port.ts";
import type { WorkerBlobs } from "./workers/worker-blobs.ts";
import type { WorkerPool } from "./worker-pool.ts";

export interface SingleNodePorts {
  readonly partitions: number;
  /** Value of the setting cluster.versionMax. */
  readonly versionMax?: number | undefined;
  readonly own: PartitionCalls;
  readonly pool: WorkerPool;
  readonly appender: LogAppender;
  readonly blobs: WorkerBlobs;
  readonly storage: Pick<Storage, "blobs" | "opening">;
  /** Returns the SHA-256 hashes of all blobs that revisions reference. */
  agentBlobs(): string[];
  failed(error: CaxtonError): void;
}

export class SingleNode implements Cluster {
  readonly calls: PartitionCalls;
  readonly #ports: SingleNodePorts;
  readonly #lost = Promise.withResolvers<never>();
  #trimmed: Promise<void> | undefined;

  constructor(ports: SingleNodePorts) {
    this.#ports = ports;
    this.calls = ports.own;
    this.#lost.promise.catch(() => undefined);
  }

  /** Resolves when all partitions accept messages. */
  async start(): Promise<void> {
    const { pool, blobs, storage, partitions } = this.#ports;
    blobs.foundAtStart(await storage.blobs.list());
    pool.raiseClusterVersion(this.#ports.versionMax ?? CLUSTER_VERSION);
    const opened = pool.assign(Array.from({ length: partitions }, () => "owner"));
    await Promise.race([this.#lost.promise, opened]);
    pool.started();
    const recovered = await this.#recovered();
    if (recovered.length < partitions) await this.#lost.promise;
    const named = [...this.#ports.agentBlobs(), ...recovered.flatMap((each) => each.blobs)];
    // Waits for the history, which references blobs too. It may still be loading, or be outdated because a repeated recovery found a newer checkpoint.
    // Another repeated recovery can unload it again, so `removeOrphans` also reads the stored histories.
    await blobs.recovered(recovered);
    await blobs.removeOrphans(named);
    await pool.space.make();
  }

  release(): Promise<boolean> {
    return Promise.resolve(this.#ports.storage.opening.clean);
  }

  async evidence(): Promise<LogEndEvidence> {
    const { blobs, pool, partitions } = this.#ports;
    const others = await this.#recovered();
    if (others.length < partitions) await this.#lost.promise;
    await (this.#trimmed ??= blobs.recovered(others).then(() => pool.space.begin()));
    return { others, frameNo: 0, isLossAccepted: false };
  }

  lost(_partition: number, error: Error): boolean {
    const failure = asCaxtonError(error);
    this.#lost.reject(failure);
    this.#ports.failed(failure);
    return false;
  }

  durable(count: number): number[] {
    return this.#ports.appender.durable(count);
  }

  changed(): void {}

  watchMessages(): () => void {
    return () => undefined;
  }

  clocksAheadMs(): number[] {
    return [];
  }

  unreachable(): number[] {
    const { pool } = this.#ports;
    return pool.owned.filter((partition) => !pool.isReady(partition));
  }

  async #recovered(): Promise<PartitionRecovered[]> {
    const { pool } = this.#ports;
    const recovered = await Promise.all(
      pool.owned.map((id) => pool.partition(id).newestRecovery()),
    );
    return recovered.filter((each) => each !== undefined);
  }
}
