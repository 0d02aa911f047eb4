/**
 * Manages subscriptions to messages. A subscription without a resume token is live at once. A subscription with a
 * resume token first gets the missed messages from the log.
 *
 * Owns all subscribers and, for each partition, the number of the newest published frame.
 * 1. Frames are watched only while there is a subscriber.
 * 2. A subscriber gets each message of a partition once, in log order. If a crash leaves a gap between the frames, or
 *    before the first one, all live subscriptions end. The clients then subscribe again with their resume tokens.
 */
import { asBuffer } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/clock.ts";
import { CaxtonError, ensureError } from "../../../base/errors.ts";
import type { Log } from "../../../storage/index.ts";
import { CatchUps } from "./catch-up.ts";
import { MESSAGE_MATCHING } from "./message-filter.ts";
import type { TombstoneStore } from "../../log/tombstones.ts";
import { decodeResumeToken, encodeResumeToken } from "./resume-token.ts";
import { Subscribers } from "./subscribers.ts";
import { type LoggedEvent, stubAt, WholeMessages } from "./whole-messages.ts";
import { partitionOfReceiver } from "../../message/address.ts";
import { decodeMessage } from "../../message/envelope.ts";
import type { MessageFilter, MessageSubscriber } from "../../contract/watch.ts";
import type { CommittedMessages } from "../../worker/from-worker.ts";
import type { FrameWatcher, PartitionFrames } from "../../pool/calls/message-feed.ts";

/**
 * A partition's first report of frames is late after this time. Its owner may have missed the request to report and, before the request was
 * resent, committed messages that subscribers should get. Must be less than the interval at which the request is resent.
 */
const FIRST_REPORT_MS = 900;
const GAP = "Messages were missed in a crash. Subscribe again with the newest resume token.";

export interface SubscriptionPorts {
  readonly log: Log;
  readonly partitions: number;
  readonly incarnation: number;
  readonly tombstones: TombstoneStore;
  readonly clock: Clock;
  /** Calls the watcher for the frames of all partitions, until the returned function is called. */
  watch(watcher: FrameWatcher): () => void;
  /** Returns each partition's newest durable frame, which may lag a little in a cluster. Undefined if any is unknown. */
  durable(): readonly number[] | undefined;
  /** Returns a function that gives a partition's newest durable frame as of this call. If that was unknown, it gives the first frame reported since. */
  durableAsOfNow(): ((partition: number) => number | undefined) | undefined;
}

export class Subscriptions implements FrameWatcher {
  private readonly ports: SubscriptionPorts;
  private readonly subscribers = new Subscribers<MessageFilter, LoggedEvent>(MESSAGE_MATCHING);
  private readonly catchingUp = new Set<WholeMessages>();
  private readonly catchUps: CatchUps;
  /** For each partition, the number of the newest published frame. Empty while there is no subscriber. */
  private readonly frames = new Map<number, number>();
  /** The newest durable frames when the watch began. */
  private durableAtWatch: readonly number[] | undefined;
  /** Used instead of `durableAtWatch` if some partitions' frames were unknown when the watch began. */
  private durableAsOfWatch: ReturnType<SubscriptionPorts["durableAsOfNow"]>;
  private watchedSinceMs = 0;
  private unwatch: (() => void) | undefined;
  private change: PromiseWithResolvers<void> | undefined;

  constructor(ports: SubscriptionPorts) {
    this.ports = ports;
    this.catchUps = new CatchUps({
      ...ports,
      published: () => this.publishedFrames(),
      changed: () => (this.change ??= Promise.withResolvers()).promise,
      missed: (frames) => this.began(frames),
    });
  }

  add(reader: MessageSubscriber, resumeToken?: string): () => void {
    const leave = (): void => {
      subscriber.hasLeft = true;
      this.subscribers.remove(subscriber);
      this.catchUps.forget(subscriber);
      if (this.catchingUp.delete(subscriber)) this.wake();
      this.observeWhileWatched();
    };
    const subscriber = new WholeMessages(reader, this.ports.log, leave);
    if (resumeToken !== undefined) this.resume(subscriber, resumeToken);
    else this.subscribers.add(subscriber);
    this.observeWhileWatched();
    return leave;
  }

  /**
   * A resume token for the current end of the logs. A client that gets this token when it subscribes misses nothing,
   * even if the connection fails before the first message. Empty if the end of a log is not known.
   */
  get resumeToken(): string {
    // Takes the maximum, because subscribers can get a frame before its owner's next report of its newest durable frame arrives.
    const frames = this.ports
      .durable()
      ?.map((frame, p) => Math.max(frame, this.frames.get(p) ?? 0));
    if (frames === undefined) return "";
    const cursor = { frames, partition: 0, messages: 0 };
    return encodeResumeToken(cursor, this.ports.incarnation);
  }

  /** See `MessageOperations.frameAt`. */
  frameAt(token: string, receiver: string): number | undefined {
    const { partitions, incarnation } = this.ports;
    try {
      const { frames } = decodeResumeToken(token, partitions, incarnation);
      return frames[partitionOfReceiver(receiver, partitions)];
    } catch {
      return undefined;
    }
  }

  private resume(subscriber: WholeMessages, token: string): void {
    const cursor = decodeResumeToken(token, this.ports.partitions, this.ports.incarnation);
    this.catchingUp.add(subscriber);
    const caughtUp = this.catchUps.run(subscriber, cursor, () => {
      this.catchingUp.delete(subscriber);
      this.subscribers.add(subscriber);
    });
    caughtUp.catch((error: unknown) => {
      if (!this.catchingUp.delete(subscriber)) return;
      subscriber.closed(ensureError(error));
      this.observeWhileWatched();
    });
  }

  began(missed: PartitionFrames): void {
    for (const [partition, frame] of missed) {
      const before = this.frames.get(partition) ?? this.startOf(partition, frame);
      if (frame < before) continue;
      if (frame > before) this.subscribers.close(new CaxtonError("NOT_READY", GAP));
      this.frames.set(partition, frame);
    }
    this.wake();
  }

  published(posted: CommittedMessages): void {
    const { partition, frame } = posted;
    const before = this.frames.get(partition) ?? this.startOf(partition, frame - 1);
    if (frame <= before) return;
    if (frame > before + 1) this.subscribers.close(new CaxtonError("NOT_READY", GAP));
    else this.publishFrame(posted);
    this.catchUps.published(posted);
    this.frames.set(partition, frame);
    // During a takeover, each frame of another partition would wake all who catch up, in vain.
    if (this.frames.size === this.ports.partitions) this.wake();
    this.observeWhileWatched();
  }

  /**
   * Called with a partition's first report, which skips the frames up to `missed`. Returns the last frame that subscribers don't need: `missed`,
   * if the report is on time. If it is late, subscribers need all frames since the watch began, so skipped frames count as a gap.
   */
  private startOf(partition: number, missed: number): number {
    const isLate = this.ports.clock.monotonicMs() - this.watchedSinceMs >= FIRST_REPORT_MS;
    const atWatch = this.durableAtWatch?.[partition] ?? this.durableAsOfWatch?.(partition);
    // Owners announce a partition as soon as they open it. So if `atWatch` is unknown, it has just been opened, and nothing was skipped.
    return isLate ? Math.min(missed, atWatch ?? missed) : missed;
  }

  private publishFrame({ partition, frame, messages, bytes: posted }: CommittedMessages): void {
    if (this.subscribers.size === 0) return;
    const frames = this.framesOfTokens()?.with(partition, frame - 1);
    const { incarnation } = this.ports;
    const bytes = asBuffer(posted);
    messages.forEach(({ offset }, i) => {
      this.subscribers.publish({
        message: decodeMessage(bytes, offset),
        stub: stubAt(bytes, offset),
        partition,
        frame,
        // A getter, so that the token is computed only if a subscriber gets the message.
        get resumeToken() {
          if (frames === undefined) return "";
          return encodeResumeToken({ frames, partition, messages: i + 1 }, incarnation);
        },
      });
    });
  }

  close(): void {
    this.subscribers.close(undefined);
    for (const subscriber of this.catchingUp) subscriber.closed(undefined);
    this.catchingUp.clear();
    this.wake();
  }

  private publishedFrames(): number[] | undefined {
    const { frames } = this;
    if (frames.size < this.ports.partitions) return undefined;
    return Array.from({ length: this.ports.partitions }, (_, partition) => frames.get(partition)!);
  }

  /**
   * Returns the frame numbers for resume tokens. Until all owners have reported, uses those from the start of the watch. Otherwise early
   * messages would have no token, and a client that resumes with an older token would get them twice.
   */
  private framesOfTokens(): readonly number[] | undefined {
    const { frames, durableAtWatch } = this;
    return this.publishedFrames() ?? durableAtWatch?.map((frame, p) => frames.get(p) ?? frame);
  }

  private wake(): void {
    this.change?.resolve();
    this.change = undefined;
  }

  private observeWhileWatched(): void {
    const isWatched = this.subscribers.size + this.catchingUp.size > 0;
    if (isWatched === (this.unwatch !== undefined)) return;
    this.frames.clear();
    this.watchedSinceMs = this.ports.clock.monotonicMs();
    this.durableAtWatch = isWatched ? this.ports.durable() : undefined;
    this.durableAsOfWatch =
      isWatched && !this.durableAtWatch ? this.ports.durableAsOfNow() : undefined;
    this.unwatch?.();
    this.unwatch = isWatched ? this.ports.watch(this) : undefined;
  }
}
