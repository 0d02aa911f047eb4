/**
 * Accepts messages from other partitions.
 *
 * Owns the number of the newest message that was taken from each partition. A message is accepted only if its number follows
 * the number of the last accepted message from its partition.
 */
import { copyOf } from "../../../base/bytes.ts";
import { type ClusterFeature, supports } from "../../../base/cluster-version.ts";
import { ACCEPTED_OVERHEAD_BYTES, SOURCE_PARTITION } from "../../../storage/frame-codec.ts";
import { isCancellationRequest } from "../../message/cancellation.ts";
import { isPart } from "../../message/content-parts.ts";
import { envelopeFlags } from "../../message/envelope.ts";
import type { FramePipeline } from "../frames/frame-pipeline.ts";
import type { PartitionState } from "../state/partition-state.ts";
import type { Mail, MailHost } from "./mail.ts";

function featureOf(bytes: Buffer, offset: number): ClusterFeature | undefined {
  if (isPart(bytes, offset)) return "largeContents";
  return isCancellationRequest(envelopeFlags(bytes, offset)) ? "cancellation" : undefined;
}

export class RelayedMail {
  private readonly host: MailHost;
  private readonly state: PartitionState;
  private readonly frames: FramePipeline;
  private readonly mail: Mail;
  /** Number of the newest message taken from each partition. Unlike `state.cursors`, it includes messages that wait for space in a frame. */
  private readonly cursors = new Map<number, number>();

  constructor(host: MailHost, mail: Mail) {
    this.host = host;
    this.state = host.state;
    this.frames = host.frames;
    this.mail = mail;
  }

  cursor(source: number): number {
    return this.cursors.get(source) ?? this.state.cursors.get(source) ?? 0;
  }

  /**
   * Accepts a message from another partition, now or when a frame has space. Returns `known` if the message was
   * accepted before, so that it can be acknowledged again. Returns `behind` if earlier messages from the same partition
   * are missing.
   */
  accept(
    source: number,
    n: number,
    bytes: Buffer,
    offset: number,
    length: number,
  ): "taken" | "known" | "behind" {
    if (n <= (this.state.cursors.get(source) ?? 0)) return "known";
    const cursor = this.cursor(source);
    // The message with this number has already arrived from the source partition.
    // It still waits for space in a frame. The source partition is notified when it is accepted.
    if (n <= cursor) return "taken";
    if (n > cursor + 1) return "behind";
    this.cursors.set(source, n);
    const need = ACCEPTED_OVERHEAD_BYTES + length;
    const feature = featureOf(bytes, offset);
    if (feature !== undefined) this.host.enable(feature);
    if (this.frames.hasRelayedSpace(need) && this.mayWrite(bytes, offset)) {
      this.write(source, n, bytes, offset, length);
    } else {
      const copy = copyOf(bytes, offset, length);
      const write = (): void => this.write(source, n, copy, 0, length);
      this.frames.whenRelayedSpace(need, write, () => this.mayWrite(copy, 0));
    }
    return "taken";
  }

  /** A message waits for the cluster version of its kind, because a checkpoint of an earlier one would omit a part, or misplace a request. */
  private mayWrite(bytes: Buffer, offset: number): boolean {
    const feature = featureOf(bytes, offset);
    const lacksVersion = feature !== undefined && !supports(this.state.clusterVersion, feature);
    return !lacksVersion && this.host.waker.mayRelay(bytes, offset);
  }

  private write(source: number, n: number, bytes: Buffer, offset: number, length: number): void {
    this.mail.accept(SOURCE_PARTITION, source, n, bytes, offset, length);
    this.frames.openFrame.accepted.set(source, n);
    this.frames.openFrame.relayedBytes += ACCEPTED_OVERHEAD_BYTES + length;
  }
}
