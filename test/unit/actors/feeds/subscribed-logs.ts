/** Logs in memory, with the subscriptions of one node. */
import { hashAddressText, partitionOf } from "../../../../src/actors/message/address.ts";
import { TombstoneStore } from "../../../../src/actors/log/tombstones.ts";
import { recordsInMemory } from "../../../support/records-in-memory.ts";
import { Subscriptions } from "../../../../src/actors/feeds/subscriptions/subscriptions.ts";
import type { MessageEvent, MessageSubscriber } from "../../../../src/actors/contract/watch.ts";
import { FLAG_CLIENT } from "../../../../src/actors/message/envelope-codes.ts";
import { encodeEnvelope } from "../../../../src/actors/message/envelope.ts";
import type { PartitionFrames } from "../../../../src/actors/pool/calls/message-feed.ts";
import { systemClock } from "../../../../src/base/clock.ts";
import type { Members } from "../../../../src/cluster/membership/members.ts";
import { FrameWriter } from "../../../../src/storage/frame-codec.ts";
import type { Log, LogRecord } from "../../../../src/storage/index.ts";

export const PARTITIONS = 2;

/** One address in each partition. */
export const addresses = Array.from({ length: PARTITIONS }, (_, partition) => {
  for (let key = 0; ; key++) {
    const address = `default/counter/${key}`;
    if (partitionOf(hashAddressText(address), PARTITIONS) === partition) return address;
  }
});

export class Partitions {
  readonly logs: LogRecord[][] = Array.from({ length: PARTITIONS }, () => []);
  /** The frames that the owners report when a watch begins. By default, the ends of the logs. */
  reported: PartitionFrames | undefined;
  nowMs = 0;
  /** Set if some partitions have no owner when a watch begins. */
  members: Members | undefined;
  duringScan: ((from: number) => unknown) | undefined;
  /** The first frame that the logs still have. */
  first = 1;
  readonly tombstones = new TombstoneStore({ records: recordsInMemory() });
  readonly subscriptions = new Subscriptions({
    clock: { ...systemClock, monotonicMs: () => this.nowMs },
    log: {
      scan: (partition: number, from: number) => this.scan(partition, from),
      lastSequence: async (partition: number) => this.logs[partition]!.length,
    } as unknown as Log,
    partitions: PARTITIONS,
    incarnation: 7,
    tombstones: this.tombstones,
    durable: () => (this.members ? undefined : this.logs.map((log) => log.length)),
    durableAsOfNow: () => this.members?.durableAsOfNow(),
    watch: (watcher) => {
      watcher.began(
        this.reported ?? this.logs.map((log, partition) => [partition, log.length] as const),
      );
      return () => undefined;
    },
  });

  private async *scan(partition: number, from: number): AsyncGenerator<LogRecord> {
    await this.duringScan?.(from);
    yield* this.logs[partition]!.slice(Math.max(from, this.first) - 1);
  }

  /** Appends a frame with messages of these ids to the log. Returns the function that publishes it. */
  commit(partition: number, timeMs: number, ids: readonly string[], contentBytes = 1): () => void {
    const writer = new FrameWriter(4096 + contentBytes);
    const packed: Buffer[] = [];
    for (const id of ids) {
      const fields = { id, sender: "client", receiver: addresses[partition]! };
      const envelope = encodeEnvelope({
        ...fields,
        flags: FLAG_CLIENT,
        content: Buffer.alloc(contentBytes),
      });
      writer.accepted(0, 0, 0, 0, envelope, 0, envelope.length);
      packed.push(envelope);
    }
    const frame = this.logs[partition]!.length + 1;
    const fixed = {
      flags: 0,
      partition,
      epoch: 1,
      incarnation: 1,
      previousCrc: 0,
      timeMs,
      elapsedMs: timeMs,
      wallMs: timeMs,
    };
    const sealed = writer.seal({ ...fixed, frameNo: frame, checkpointFrameNo: 0 });
    this.logs[partition]!.push({ sequence: frame, frame: Buffer.from(sealed.frame) });
    const bytes = Buffer.concat(packed);
    const starts = packed.map((_, i) => Buffer.concat(packed.slice(0, i)).length);
    const messages = packed.map(({ length }, i) => ({ offset: starts[i]!, length }));
    return () => {
      this.subscriptions.published({
        kind: "messages",
        observation: 1,
        partition,
        frame,
        messages,
        bytes,
      });
    };
  }

  /** `seen` collects what the subscriber gets until it leaves. */
  subscribe(
    token?: string,
    own: Partial<MessageSubscriber> = {},
  ): { readonly seen: MessageEvent[]; leave(): void } {
    const seen: MessageEvent[] = [];
    const subscriber: MessageSubscriber = {
      filter: {},
      deliver: (event) => {
        // Copied, because `resumeToken` is a getter.
        seen.push({ ...event, resumeToken: event.resumeToken });
        return true;
      },
      drained: () => Promise.resolve(),
      closed: (error) => {
        throw error ?? new Error("closed");
      },
      ...own,
    };
    return { seen, leave: this.subscriptions.add(subscriber, token) };
  }
}

export const idsOf = (events: readonly MessageEvent[]) => events.map(({ message }) => message.id);
