/**
 * Publishes events of agents to the event stream, and to their topics. Each event has an id, so that JetStream drops repeated events within
 * its duplicate window.
 */
import type { JetStreamClient } from "@nats-io/jetstream";
import { headers as newHeaders, type MsgHdrs, type NatsConnection } from "@nats-io/transport-node";
import type { EmittedEvent, EventConsumer } from "../../actors/contract/index.ts";
import { keyOfEvent } from "../../actors/feeds/index.ts";
import { topicOwnerOf } from "../../actors/agent/index.ts";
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

interface EventMessage {
  readonly headers: MsgHdrs;
  readonly body: Uint8Array;
}

export class EventPublisher implements EventConsumer {
  readonly #ports: EventPublisherPorts;
  /** The newest topic message in flight of each actor. */
  readonly #newest = new Map<string, Promise<void>>();
  /**
   * Ids of the events that lack only their topic message. A retry skips their event, or subscribers would get it twice. A partition
   * that moves meanwhile leaves the ids of its current frame in the set.
   */
  readonly #emitted = new Set<string>();

  constructor(ports: EventPublisherPorts) {
    this.#ports = ports;
  }

  async deliver(event: EmittedEvent): Promise<void> {
    const { id, address, topic } = event;
    const message = this.#messageOf(event);
    const emitted = this.#emitted.delete(id)
      ? Promise.resolve()
      : this.#publish(eventSubjectOf(address), message);
    if (!this.#ports.publishesTopic(address, topic)) return emitted;
    // A full topic stream may refuse one message and take the next, so each waits for the actor's previous one.
    const previous = this.#newest.get(address);
    const published = emitted.then(async () => {
      this.#emitted.add(id);
      await previous;
      await this.#publishOnTopic(event, message);
      this.#emitted.delete(id);
    });
    this.#newest.set(address, published);
    try {
      await published;
    } finally {
      if (this.#newest.get(address) === published) this.#newest.delete(address);
    }
  }

  #messageOf({ id, address, topic, content, atMs, isOldWork }: EmittedEvent): EventMessage {
    const { connection, log } = this.#ports;
    const headers = newHeaders();
    headers.set(MESSAGE_ID_HEADER, id);
    headers.set("Caxton-Topic", oneLine(topic));
    headers.set(SENDER_HEADER, address);
    headers.set("Caxton-Time", new Date(atMs).toISOString());
    if (isOldWork) headers.set("Caxton-Old-Work", "true");
    const bytesMax = maxPayloadOf(connection) - HEADER_BYTES_MAX - topic.length * 3;
    if (content.length <= bytesMax) return { headers, body: content };
    // Publishes the event without its content. The server would refuse the content every time, and all later events
    // would wait.
    headers.set(ERROR_TEXT_HEADER, `${content.length} bytes are more than the NATS server takes`);
    log.error(
      { id, address, bytes: content.length },
      "published an event without its content: it is too large",
    );
    return { headers, body: new Uint8Array() };
  }

  #publishOnTopic(
    { id, address, topic, atMs, isOldWork }: EmittedEvent,
    message: EventMessage,
  ): Promise<void> {
    const ports = this.#ports;
    const { headers, body } = message;
    // A client of another topic could guess the id and use it first. The stream would then drop this message.
    if (ports.isClosed(topicOwnerOf(topic)))
      headers.set(MESSAGE_ID_HEADER, ports.proofs.streamIdOf(address, id));
    const key = keyOfEvent(id, atMs);
    // A restored cluster begins with the first cluster version, while its subscribers know the old events by their keys.
    if (isOldWork || ports.hasKeys()) headers.set(EVENT_KEY_HEADER, key);
    ports.proofs.sign(topicSubjectOf(topic), headers, body);
    return this.#publish(topicSubjectOf(topic), message);
  }

  async #publish(subject: string, { headers, body }: EventMessage): Promise<void> {
    await this.#ports.jetstream.publish(subject, body, { headers, timeout: PUBLISH_TIMEOUT_MS });
  }
}
