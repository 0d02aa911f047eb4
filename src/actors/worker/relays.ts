/**
 * Sends messages from one partition to another: directly if both are in this worker, and otherwise through the main thread.
 *
 * A message is sent when its frame is durable. The receiver ignores numbers that it has already accepted. If it sees a gap, it requests the
 * missing messages (`refetch`), which are read from the sender's log. This class has no state: outboxes and cursors are in the partitions.
 */
import { asBuffer, copyOf } from "../../base/bytes.ts";
import type { OpenFrame } from "../partition/frames/open-frame.ts";
import type { HostedPartition } from "./hosted-partition.ts";
import type { ShardOutput } from "./shard-output.ts";
import type { RelayMessages } from "./worker-protocol.ts";

export class Relays {
  private readonly partitions: ReadonlyMap<number, HostedPartition>;
  private readonly output: ShardOutput;

  constructor(partitions: ReadonlyMap<number, HostedPartition>, output: ShardOutput) {
    this.partitions = partitions;
    this.output = output;
  }

  /**
   * Called when a frame of a partition is durable. Sends the frame's messages to other partitions, and acknowledges the
   * messages that the frame has accepted from other partitions.
   */
  committed(
    { processor, catchUp }: HostedPartition,
    { outbound, accepted }: OpenFrame,
    frame: Buffer,
  ): void {
    for (const { destination, n, offset, length, whole } of outbound) {
      if (whole !== undefined) this.send(processor.id, destination, n, whole, 0, whole.length);
      else if (n > 0 && !catchUp.isLive(destination))
        catchUp.buffer(destination, n, frame, offset, length);
      else this.send(processor.id, destination, n, frame, offset, length);
    }
    for (const [source, n] of accepted) this.acknowledge(source, processor.id, n);
  }

  /**
   * Sends a message to a partition. `n` is the message's number in the outbox, or 0 if the message is not logged. The
   * caller may reuse `bytes` afterwards.
   */
  send(
    source: number,
    destination: number,
    n: number,
    bytes: Buffer,
    offset: number,
    length: number,
  ): void {
    const here = this.partitions.get(destination);
    if (here === undefined) {
      this.output.relay(source, destination, n, bytes, offset, length);
      return;
    }
    const { mail, frames } = here.processor;
    if (n === 0) {
      mail.acceptUnlogged(copyOf(bytes, offset, length), 0, length);
      return;
    }
    const outcome = mail.relayed.accept(source, n, bytes, offset, length);
    if (outcome === "behind") this.refetch(source, destination, mail.relayed.cursor(source) + 1);
    if (outcome === "known") {
      // Acknowledges again, because a duplicate means that the source missed an acknowledgement: it was recovering, or the network lost the message.
      const accepted = here.processor.state.cursors.get(source)!;
      frames.afterCommit(() => this.acknowledge(source, destination, accepted));
    }
  }

  /** Delivers messages that come from partitions of another worker. */
  received({ source, relays, bytes }: RelayMessages): void {
    for (const { destination, n, offset, length } of relays) {
      // Skips a partition that is being recovered. When this partition is open, the main thread requests the missed
      // messages again.
      if (!this.partitions.has(destination)) continue;
      this.send(source, destination, n, asBuffer(bytes), offset, length);
    }
  }

  acknowledged(source: number, destination: number, n: number): void {
    this.partitions.get(source)?.processor.state.outbox(destination).acknowledge(n);
  }

  refetched(source: number, destination: number, n: number): void {
    this.partitions.get(source)?.catchUp.resendFrom(destination, n);
  }

  private acknowledge(source: number, destination: number, n: number): void {
    if (this.partitions.has(source)) this.acknowledged(source, destination, n);
    else this.output.post({ kind: "acknowledged", source, destination, n }, []);
  }

  private refetch(source: number, destination: number, n: number): void {
    if (this.partitions.has(source)) this.refetched(source, destination, n);
    else this.output.post({ kind: "refetch", source, destination, n }, []);
  }
}
