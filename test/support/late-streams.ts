/** JetStream's API under another prefix, answered as by a cluster whose servers are slow to make their streams. */
import type { NatsConnection } from "@nats-io/transport-node";
import { onTestFinished } from "vitest";

export const LATE_PREFIX = "late.API";
const NOT_FOUND = { code: 404, err_code: 10059, description: "stream not found" };

/** Refuses the requests about a stream that `isRefused` chooses by their number, and passes on the others. Returns the refused ones. */
export async function serveLateStreams(
  connection: NatsConnection,
  isRefused: (nth: number) => boolean,
): Promise<string[]> {
  const counts = new Map<string, number>();
  const refused: string[] = [];
  const subscription = connection.subscribe(`${LATE_PREFIX}.>`, {
    callback: (_, request) => {
      const call = request.subject.slice(LATE_PREFIX.length + 1);
      counts.set(call, (counts.get(call) ?? 0) + 1);
      if (/^STREAM\..*CAXTON_/.test(call) && isRefused(counts.get(call)!)) {
        refused.push(call);
        request.respond(JSON.stringify({ error: NOT_FOUND }));
      } else connection.publish(`$JS.API.${call}`, request.data, { reply: request.reply! });
    },
  });
  onTestFinished(() => {
    if (!connection.isClosed()) subscription.unsubscribe();
  });
  await connection.flush();
  return refused;
}
