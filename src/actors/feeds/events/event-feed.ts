/**
 * Delivers the events of this node's partitions to one consumer.
 *
 * Owns the active consumer and its cursors. The cursor of a partition is the number of the newest frame whose events
 * were all delivered. Cursors are saved as records.
 * 1. All events up to a saved cursor were delivered. A saved cursor may be older than the current one, so events can be
 *    delivered again after a crash.
 * 2. While a consumer is active or expected, the log keeps undelivered events and the messages whose handlers emitted
 *    them.
 *
 * The NATS gateway calls `consume`, the worker pool calls `committed`, log retention calls `floor`, and the kernel
 * calls `opened` and `closed`.
 */
import { CaxtonError, ensureError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import { pause, type Scheduler } from "../../../base/scheduler.ts";
import type { Tasks } from "../../../base/tasks.ts";
import type { Storage } from "../../../storage/index.ts";
import type { EventConsumer, EventOperations } from "../../contract/events.ts";
import { cursorOf, findUndelivered } from "./event-cursors.ts";
import { PartitionEvents } from "./partition-events.ts";
import type { PostedFrame } from "../../worker/from-worker.ts";

const SAVE_MS = 1000;

export interface EventFeedOptions {
  readonly storage: Pick<Storage, "log" | "records">;
  readonly logger: Logger;
  readonly scheduler: Scheduler;
  readonly tasks: Pick<Tasks, "every">;
  readonly incarnation: number;
  readonly restoresAtS?: readonly number[] | undefined;
  /** Name of a consumer that is expected to connect. The log keeps events for this consumer until it connects. */
  readonly expectedConsumer?: string | undefined;
}

interface ActiveConsumer {
  readonly name: string;
  readonly consumer: EventConsumer;
  readonly partitions: Map<number, Delivery>;
}

interface Delivery {
  /** Undefined until the partition's cursor has been read. */
  events: PartitionEvents | undefined;
  savedCursor: number;
  isStopped: boolean;
  /** Resolves when `events` is set, or when the delivery was stopped before that. */
  started: Promise<void>;
}

export class EventFeed implements EventOperations {
  private readonly options: EventFeedOptions;
  private active: ActiveConsumer | undefined;
  private readonly open = new Set<number>();
  private isPaused = false;

  constructor(options: EventFeedOptions) {
    this.options = options;
  }

  consume(name: string, consumer: EventConsumer): () => Promise<void> {
    if (this.active !== undefined) {
      throw new CaxtonError("OVERLOADED", `The event consumer ${this.active.name} is active.`);
    }
    const active: ActiveConsumer = {
      name,
      consumer,
      partitions: new Map(),
    };
    this.active = active;
    for (const partition of this.open) this.begin(active, partition);
    const { tasks } = this.options;
    const endSaves = tasks.every("saving the event cursors", SAVE_MS, () => this.saveAll(active));
    return async () => {
      await Promise.all([endSaves(), this.stop(active)]);
    };
  }

  /** While the server is paused, events stay in the log undelivered. A pause begins before any partition is open. */
  setPaused(isPaused: boolean): void {
    const { active, isPaused: wasPaused } = this;
    this.isPaused = isPaused;
    if (active === undefined || !wasPaused) return;
    for (const partition of this.open) this.begin(active, partition);
  }

  /** Called with durable frames, in log order within each partition. */
  committed(frames: readonly PostedFrame[]): void {
    if (this.active === undefined) return;
    const { partitions } = this.active;
    for (const frame of frames) partitions.get(frame.partition)?.events?.committed(frame);
  }

  opened(partition: number): void {
    this.open.add(partition);
    if (this.active !== undefined) this.begin(this.active, partition);
  }

  /** Called when a partition is closed. Resolves when the next owner can continue the delivery of its events. */
  async closed(partition: number): Promise<void> {
    this.open.delete(partition);
    if (this.active !== undefined) await this.end(this.active, partition);
  }

  /** Why events can't be delivered, or undefined. Undelivered events also keep the log from being trimmed. */
  get failure(): string | undefined {
    for (const { events } of this.active?.partitions.values() ?? []) {
      if (events?.failure !== undefined) return events.failure;
    }
    return undefined;
  }

  /** Returns the number of a partition's oldest frame that the log must keep for the delivery of events. */
  async floor(partition: number): Promise<number> {
    const { active } = this;
    const { expectedConsumer } = this.options;
    if (active === undefined && expectedConsumer === undefined) return Infinity;
    const events = active?.partitions.get(partition)?.events;
    if (events?.hasCaughtUp === true) return events.floor;
    // Keeps the whole log until delivery has caught up: an unread event needs the message whose handler emitted it, which may be in a much older frame.
    if (this.open.has(partition) || expectedConsumer === undefined) return 0;
    return this.floorAtStart(expectedConsumer, partition);
  }

  /**
   * Returns the number of the oldest frame that undelivered events need. Reads all undelivered frames to find it,
   * because a node with a full log must trim the log before any consumer connects.
   */
  private async floorAtStart(name: string, partition: number): Promise<number> {
    const { storage, logger } = this.options;
    try {
      const cursor = await this.readCursor(name, partition);
      const to = await storage.log.lastSequence(partition);
      const range = { partition, from: cursor + 1, to };
      const { floor, passed } = await findUndelivered(storage.log, range);
      if (passed > cursor)
        await cursorOf(name, partition).update(storage, (saved) => ({ ...saved, frame: passed }));
      return floor;
    } catch (error) {
      const facts = { err: ensureError(error), partition };
      logger.warn(facts, "kept the whole log: its undelivered events are not readable");
      return 0;
    }
  }

  private begin(active: ActiveConsumer, partition: number): void {
    if (this.isPaused) return;
    const delivery: Delivery = {
      events: undefined,
      savedCursor: 0,
      isStopped: false,
      started: Promise.resolve(),
    };
    active.partitions.set(partition, delivery);
    delivery.started = this.cursorOf(active, partition, delivery).then((cursor) => {
      if (delivery.isStopped) return;
      const { storage } = this.options;
      const ports = { ...this.options, log: storage.log, consumer: active.consumer };
      delivery.savedCursor = cursor;
      delivery.events = new PartitionEvents(ports, partition, cursor);
    });
  }

  private async end(active: ActiveConsumer, partition: number): Promise<void> {
    const delivery = active.partitions.get(partition);
    if (delivery === undefined) return;
    delivery.isStopped = true;
    await delivery.started;
    await delivery.events?.stop();
    await this.save(active, partition, delivery).catch((error: unknown) => {
      const facts = { err: ensureError(error), partition };
      this.options.logger.warn(facts, "could not save the event cursor: events may be repeated");
    });
    if (active.partitions.get(partition) === delivery) active.partitions.delete(partition);
  }

  private async saveAll(active: ActiveConsumer): Promise<void> {
    const saves = [...active.partitions].map(([each, delivery]) =>
      this.save(active, each, delivery),
    );
    // Waits for all saves before throwing the first error, so that the next periodic save can't overlap one of them.
    await Promise.allSettled(saves);
    await Promise.all(saves);
  }

  private async cursorOf(
    { name }: ActiveConsumer,
    partition: number,
    delivery: Delivery,
  ): Promise<number> {
    const { scheduler, logger, storage } = this.options;
    for (;;) {
      try {
        const { after } = (await cursorOf(name, partition).read(storage)).value ?? {};
        const isDue = !after || (await this.readCursor(name, after.partition)) >= after.frame;
        if (isDue) return await this.readCursor(name, partition);
      } catch (error) {
        const facts = { err: ensureError(error), partition };
        logger.warn(facts, "delayed event delivery: the cursor is not readable");
      }
      if (delivery.isStopped) return 0;
      await pause(scheduler, SAVE_MS);
    }
  }

  private async readCursor(name: string, partition: number): Promise<number> {
    const { storage } = this.options;
    const { value } = await cursorOf(name, partition).read(storage);
    if (value === undefined) return 0;
    // Clamps the cursor to the log end. A log that was restored from a backup may end before the saved cursor.
    return Math.min(value.frame, await storage.log.lastSequence(partition));
  }

  private async stop(active: ActiveConsumer): Promise<void> {
    if (this.active === active) this.active = undefined;
    await Promise.all([...active.partitions.keys()].map((each) => this.end(active, each)));
  }

  private async save(
    { name }: ActiveConsumer,
    partition: number,
    delivery: Delivery,
  ): Promise<void> {
    const frame = delivery.events?.cursor ?? delivery.savedCursor;
    if (frame === delivery.savedCursor) return;
    await cursorOf(name, partition).write(this.options.storage, { frame }, null);
    delivery.savedCursor = frame;
  }
}
