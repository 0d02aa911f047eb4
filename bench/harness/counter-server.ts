/**
 * Interface of durable counters that are called over HTTP. There is one implementation for Caxton and one for Restate,
 * so that the two servers can be compared.
 */
import type { Visits } from "../restate/protocol.ts";

export interface CounterServer {
  readonly endpoint: string;
  /** Settings of the server, as text for the report. */
  readonly configuration: string;
  /** Returns a request that adds one message to a counter's count. The answer contains the new count. */
  add(counter: string): Buffer;
  /** Like `add`, through a client library that batches its calls. Resolves with the new count. Restate has no such call. */
  readonly addBatched?: (counter: string) => Promise<number>;
  /** Returns a request that reads a counter's count. */
  read(counter: string): Buffer;
  start(visits: Visits): Buffer;
  countIn(answer: Buffer): number;
  /** Number of messages of any kind that the counters have handled. */
  handled(): Promise<number>;
}
