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
  /** Whether the event is in doubt after a restore: the original server may have delivered it too. */
  readonly isOldWork: boolean;
}

/** A consumer's offsets: the newest frame whose events it has received, by each partition's cursor record key. */
export type Cursors = Readonly<Record<string, number>>;

export interface EventConsumer {
  /** Delivers an event to the other system, and resolves when it is durable there. Retried after a rejection. */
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
