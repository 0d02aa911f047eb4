/** The size of the largest message that a NATS server accepts. The client library forgets it while it reconnects. */
import type { NatsConnection } from "@nats-io/transport-node";

/** The default of nats-server. */
const PAYLOAD_BYTES_DEFAULT = 1024 * 1024;
const lastKnown = new WeakMap<object, number>();

/** Also called when the connection is made, so that a value is known from then on. */
export function maxPayloadOf(connection: Pick<NatsConnection, "info">): number {
  const bytes = connection.info?.max_payload;
  if (bytes !== undefined) lastKnown.set(connection, bytes);
  return lastKnown.get(connection) ?? PAYLOAD_BYTES_DEFAULT;
}
