/** Finds the NATS account of the node. It is part of the client name of all shared clients, because a message in a stream does not contain its publisher. */
import { type NatsConnection, RequestError, TimeoutError } from "@nats-io/transport-node";
import { untilAnswered } from "./outages.ts";

const UNKNOWN = "unknown";
const TIMEOUT_MS = 2000;
/** The account is unknown after this many consecutive requests that a reachable server has not answered. */
const SILENT_MAX = 3;

/**
 * Returns "unknown" only if the server does not report it, and never because of an outage. Otherwise nodes would give one client two
 * names, and its duplicates would take effect twice. Rejects with STORAGE_UNAVAILABLE if an outage lasts.
 */
export function accountOf(connection: Pick<NatsConnection, "request" | "flush">): Promise<string> {
  let silent = 0;
  return untilAnswered(async () => {
    const request = connection.request("$SYS.REQ.USER.INFO", "", { timeout: TIMEOUT_MS });
    // The server answers the ping after it has read the request.
    let isRead = false as boolean;
    connection.flush().then(
      () => (isRead = true),
      () => undefined,
    );
    try {
      const account = (await request).json<{ data?: { account?: unknown } }>().data?.account;
      return typeof account === "string" && /^[^/\p{Cc}]{1,100}$/u.test(account)
        ? account
        : UNKNOWN;
    } catch (error) {
      const cause = error instanceof RequestError ? error.cause : error;
      silent = isRead ? silent + 1 : 0;
      if (!(cause instanceof TimeoutError) || silent === SILENT_MAX) return UNKNOWN;
      throw cause;
    }
  });
}
