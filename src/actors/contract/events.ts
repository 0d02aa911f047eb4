/** The events that agents emit, as the API delivers them to other systems. */

export interface EmittedEvent {
  /** Id of the event, which is the same each time the event is delivered. */
  readonly id: string;
  /** Address of the actor that emitted the event. */
  readonly address: string;
  readonly topic: string;
  readonly content: Uint8Array;
  /** Time at which the log frame with the event was sealed. */
  readonly atMs: number;
  /** Whether the server from before a restore may have delivered the event too. */
  readonly isOldWork: boolean;
}

/** The newest frame whose events a consumer has got, for each partition, by the key of its record. */
export type Cursors = Readonly<Record<string, number>>;

export interface EventConsumer {
  /**
   * Delivers an event to the other system. Resolves when the event is durable there. After a rejection, the event is
   * delivered again.
   */
  deliver(event: EmittedEvent): Promise<void>;
}

export interface EventOperations {
  /**
   * Delivers each event at least once, and the events of each actor in order. A consumer with a known name gets the
   * events after the last event that was delivered under this name. A consumer with a new name gets all events that are
   * still in the log. Only one consumer can be active. Returns the function that stops the consumer.
   */
  consume(name: string, consumer: EventConsumer): () => Promise<void>;
}
