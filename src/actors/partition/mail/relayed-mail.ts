/**
 * Accepts messages from other partitions.
 *
 * Owns the number of the newest message that was taken from each partition. A message is accepted only if its number follows
 * the number of the last accepted message from its partition.
 */
import { copyOf } from "../../../base/bytes.ts";
import { supports } from "../../../base/cluster-version.ts";
import { ACCEPTED_OVERHEAD_BYTES, SOURCE_PARTITION } from "../../../storage/frame-codec.ts";
import { isPart } from "../../message/content-parts.ts";
import type { FramePipeline } from "../frames/frame-pipeline.ts";
import type { PartitionState } from "../state/partition-state.ts";
import type { Mail, MailHost } from "./mail.ts";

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
    if (isPart(bytes, offset)) this.host.enable("largeContents");
    if (this.frames.hasRelayedSpace(need) && this.mayWrite(bytes, offset)) {
      this.write(source, n, bytes, offset, length);
    } else {
      const copy = copyOf(bytes, offset, length);
      const write = (): void => this.write(source, n, copy, 0, length);
      this.frames.whenRelayedSpace(need, write, () => this.mayWrite(copy, 0));
    }
    return "taken";
  }

  /** A part waits for its cluster version, because a checkpoint of an earlier one would omit it. */
  private mayWrite(bytes: Buffer, offset: number): boolean {
    const lacksVersion =
      isPart(bytes, offset) && !supports(this.state.clusterVersion, "largeContents");
    return !lacksVersion && this.host.waker.mayRelay(bytes, offset);
  }

  private write(source: number, n: number, bytes: Buffer, offset: number, length: number): void {
    this.mail.accept(SOURCE_PARTITION, source, n, bytes, offset, length);
    this.frames.openFrame.accepted.set(source, n);
    this.frames.openFrame.relayedBytes += ACCEPTED_OVERHEAD_BYTES + length;
  }
}
