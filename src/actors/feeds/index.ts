/**
 * Delivers what actors have committed to external readers.
 *
 * - **event**: what an agent emits to a topic. A **cursor** is a partition's newest frame whose events were all delivered, and the
 *   **floor** is the oldest frame that the log must keep for undelivered events.
 * - **output**: a message to a WebSocket, or a part of a streamed response. A **follower** fetches one partition's outputs for a node.
 * - **subscription**: a client's live view of committed messages. A frame is **published** once it has been offered to this node's subscribers.
 *
 * May use all other folders of actors.
 */
export { eventsOf } from "./events/emitted-events.ts";
export {
  cursorKeyOf,
  cursorOf,
  partitionOfCursor,
  readCursors,
  replaceCursors,
  withUndelivered,
} from "./events/event-cursors.ts";
export { EventFeed } from "./events/event-feed.ts";
export {
  deliveryIn,
  deliveryOf,
  type EventPosition,
  keyOfEvent,
  shortHash,
  topicMessageIdOf,
} from "./events/event-ids.ts";
export { Outputs } from "./outputs/outputs.ts";
export { RecentOutputs } from "./outputs/recent-outputs.ts";
export { Subscribers } from "./subscriptions/subscribers.ts";
export { Subscriptions } from "./subscriptions/subscriptions.ts";
