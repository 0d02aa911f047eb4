/**
 * Delivers what actors have committed to external readers: events, subscriptions to messages, and the output for
 * streamed responses and WebSockets.
 *
 * May use all other folders of actors.
 */
export { eventsOf } from "./events/emitted-events.ts";
export {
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
