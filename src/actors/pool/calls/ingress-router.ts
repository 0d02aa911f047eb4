/**
 * Passes messages from the NATS send stream to the partitions, and their outcomes back to the NATS gateway.
 *
 * Owns one open batch for each worker. All messages that arrive in one turn of the event loop are posted to the worker
 * together.
 */
import type { WorkerPool, Workers } from "../worker-pool.ts";
import { Batches } from "../../../base/collections/batches.ts";
import { CaxtonError } from "../../../base/errors.ts";
import type {
  DeliveredTimes,
  Ingress,
  IngressListener,
  StallLimits,
  StreamOffset,
  StreamPosition,
} from "../../contract/ingress.ts";
import type { SendInput } from "../../contract/messages.ts";
import type { PartitionCalls } from "../cluster-port.ts";
import type { LocalPartitions } from "./local-partitions.ts";
import { Packer } from "../../worker/packed-bytes.ts";
import type { StreamSettled } from "../../worker/from-worker.ts";
import type { Abandonment, PackedStreamed } from "../../worker/to-worker.ts";

export interface IngressRouterPorts {
  /** Calls to the partitions of this node. */
  readonly own: LocalPartitions;
  /** Calls to all partitions. */
  readonly partitions: PartitionCalls;
  readonly workers: Workers & Pick<WorkerPool, "threads">;
}

interface Numbered {
  readonly partition: number;
  readonly n: number;
}

interface Batch {
  readonly packer: Packer;
  readonly messages: PackedStreamed[];
  readonly disposed: Numbered[];
  readonly abandoned: Abandonment[];
}

export class IngressRouter implements Ingress {
  private readonly ports: IngressRouterPorts;
  private readonly batches: Batches<Batch>;
  private listener: IngressListener | undefined;

  constructor(ports: IngressRouterPorts) {
    this.ports = ports;
    this.batches = new Batches<Batch>(
      () => ({ packer: new Packer(), messages: [], disposed: [], abandoned: [] }),
      (worker, { packer, ...lists }) => {
        const bytes = packer.finish();
        ports.workers.post(worker, { kind: "stream", ...lists, bytes }, [bytes.buffer]);
      },
    );
  }

  open(listener: IngressListener): Ingress {
    this.listener = listener;
    return this;
  }

  position(partition: number): Promise<StreamPosition> {
    return positionOf(partition, this.ports.own);
  }

  knownPosition(partition: number): Promise<StreamPosition> {
    return positionOf(partition, this.ports.partitions);
  }

  async rewind(
    partition: number,
    incarnation: number,
    last: number,
    isRestored = false,
  ): Promise<StreamPosition> {
    const begin = { kind: "stream-begin", incarnation, last } as const;
    await this.ports.own.control(partition, isRestored ? { ...begin, isRestored } : begin);
    return this.position(partition);
  }

  ingest(partition: number, message: StreamOffset, input: SendInput, chosenId: boolean): void {
    const { envelope, partition: destination } = this.ports.own.prepare(input);
    if (destination !== partition) {
      const text = `A message to ${input.receiver} came as one of partition ${String(partition)}.`;
      throw new CaxtonError("INVALID_ADDRESS", text);
    }
    const { packer, messages } = this.batchFor(partition);
    const packed = packer.add(envelope, 0, envelope.length);
    messages.push({ partition, ...message, chosenId: chosenId, ...packed });
  }

  refuse(partition: number, message: StreamOffset): void {
    const { messages } = this.batchFor(partition);
    messages.push({ partition, ...message, chosenId: false, offset: 0, length: 0 });
  }

  deadLettered(partition: number, n: number): void {
    this.batchFor(partition).disposed.push({ partition, n });
  }

  abandon(partition: number, upTo: number, limits: StallLimits): void {
    this.batchFor(partition).abandoned.push({ partition, upTo, limits });
  }

  delivered(times: DeliveredTimes): void {
    this.ports.workers.threads.set({ kind: "delivered", times });
  }

  private batchFor(partition: number): Batch {
    return this.batches.openFor(this.ports.workers.workerOf(partition));
  }

  streamed({ settled, refused }: StreamSettled): void {
    for (const each of settled) {
      this.listener?.settled(each.partition, each.settled, each.accepted);
    }
    for (const { partition, n, code, reason } of refused) {
      this.listener?.refused(partition, n, new CaxtonError(code, reason));
    }
  }

  /** Tells the gateway that partitions have lost the messages that were in flight to them. */
  lost(partitions: readonly number[]): void {
    this.listener?.lost(partitions);
  }
}

function positionOf(partition: number, partitions: PartitionCalls): Promise<StreamPosition> {
  // A stale answer is safe, because it is an earlier position: the NATS stream is only trimmed later, or messages are read again and ignored.
  return partitions.query({ kind: "stream", partition, allowsStale: true });
}
