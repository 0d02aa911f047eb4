/**
 * Publishes events of agents to the event stream. Each event has an id, so that JetStream drops repeated events within
 * its duplicate window.
 */
import type { JetStreamClient } from "@nats-io/jetstream";
import { headers as newHeaders, type NatsConnection } from "@nats-io/transport-node";
import { type EmittedEvent, keyOfEvent, topicOwnerOf } from "../../actors/index.ts";
import type { Logger } from "../../base/log/log.ts";
import { eventSubjectOf, topicSubjectOf } from "../../base/nats/subjects.ts";
import { maxPayloadOf } from "../../base/nats/max-payload.ts";
import {
  ERROR_TEXT_HEADER,
  EVENT_KEY_HEADER,
  MESSAGE_ID_HEADER,
  oneLine,
} from "./envelope-headers.ts";
import { SENDER_HEADER, type SenderProofs } from "./sender-proofs.ts";

/** Space for the headers of an event without its topic. */
const HEADER_BYTES_MAX = 4096;
const PUBLISH_TIMEOUT_MS = 2000;

export interface EventPublisherPorts {
  readonly connection: NatsConnection;
  readonly jetstream: JetStreamClient;
  readonly log: Logger;
  readonly proofs: SenderProofs;
  isClosed(namespace: string | undefined): boolean;
  /** Returns true if the manifest of the actor's agent lists the topic in spec.publish, and its namespace may use it. */
  publishesTopic(address: string, topic: string): boolean;
  /** Whether all nodes make the ids of topic messages from EVENT_KEY_HEADER. */
  hasKeys(): boolean;
}

export async function publishEvent(
  { connection, jetstream, log, proofs, ...ports }: EventPublisherPorts,
  { id, address, topic, content, atMs, isOldWork }: EmittedEvent,
): Promise<void> {
  const headers = newHeaders();
  headers.set(MESSAGE_ID_HEADER, id);
  headers.set("Caxton-Topic", oneLine(topic));
  headers.set(SENDER_HEADER, address);
  headers.set("Caxton-Time", new Date(atMs).toISOString());
  if (isOldWork) headers.set("Caxton-Old-Work", "true");
  const bytesMax = maxPayloadOf(connection) - HEADER_BYTES_MAX - topic.length * 3;
  const fits = content.length <= bytesMax;
  if (!fits) {
    // Publishes the event without its content. The server would refuse the content every time, and all later events
    // would wait.
    headers.set(ERROR_TEXT_HEADER, `${content.length} bytes are more than the NATS server takes`);
    log.error(
      { id, address, bytes: content.length },
      "published an event without its content: it is too large",
    );
  }
  const body = fits ? content : new Uint8Array();
  const options = { headers, timeout: PUBLISH_TIMEOUT_MS };
  await jetstream.publish(eventSubjectOf(address), body, options);
  if (!ports.publishesTopic(address, topic)) return;
  // A client of another topic could guess the id and use it first. The stream would then drop this message.
  if (ports.isClosed(topicOwnerOf(topic)))
    headers.set(MESSAGE_ID_HEADER, proofs.streamIdOf(address, id));
  const key = keyOfEvent(id, atMs);
  // A restored cluster begins with the first cluster version, while its subscribers know the old events by their keys.
  if (isOldWork || ports.hasKeys()) headers.set(EVENT_KEY_HEADER, key);
  proofs.sign(topicSubjectOf(topic), headers, body);
  // If this second publish fails, the event is published to both streams again, and each stream drops its own
  // duplicate.
  await jetstream.publish(topicSubjectOf(topic), body, options);
}
