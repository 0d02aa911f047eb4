/** The ids of events, and of the messages that the subscribers of their topics get. */
import { createHash } from "node:crypto";

/** The position of an event in the log. A log that has lost its end uses frame numbers again, but not with the same times. */
export interface EventPosition {
  readonly partition: number;
  readonly frameNo: number;
  /** Index among the events of the frame. */
  readonly index: number;
  readonly atMs: number;
}

const TOPIC_MESSAGE_ID = /^topic-event-\w+-(\d+)-(\d+)-(\d+)(?:-\d+)?-([^-]+)-(\w+)$/;

/** The old server has used the numbers of the frames after a restore too, so their ids have the time of the restore. */
export function eventIdOf(
  incarnation: number,
  { partition, frameNo, index }: Omit<EventPosition, "atMs">,
  restoredAtS: number | undefined,
): string {
  const suffix = restoredAtS === undefined ? "" : `-${restoredAtS}`;
  return `event-${incarnation.toString(16)}-${partition}-${frameNo}-${index}${suffix}`;
}

/** Unlike the id, the key differs for another event at the same position. */
export function keyOfEvent(id: string, atMs: number): string {
  return `${id}-${atMs.toString(16)}`;
}

/** `key` is that of an event, or names a message of the topic stream. */
export function topicMessageIdOf(key: string, agent: string): string {
  return `topic-${key}-${shortHash(agent)}`;
}

/** Names the delivery of an event to a subscriber, without the parts of the message id that a frame does not have. */
export function deliveryOf(
  { partition, frameNo, index, atMs }: EventPosition,
  agent: string,
): string {
  return [partition, frameNo, index, atMs.toString(16), shortHash(agent)].join();
}

/** Returns the same name from the id of a message, with the event's frame. Undefined if the id was not made from an event. */
export function deliveryIn(
  messageId: string,
): (Pick<EventPosition, "partition" | "frameNo"> & { readonly name: string }) | undefined {
  const parts = TOPIC_MESSAGE_ID.exec(messageId)?.slice(1);
  return parts && { partition: Number(parts[0]), frameNo: Number(parts[1]), name: parts.join() };
}

/** Returns a hash of fixed length, because message ids have a maximum length and the name of an agent may be longer. */
export function shortHash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
