/** Asks the running nats-servers of a cluster about their data, before this node's server joins them. */
import type { Logger } from "../../../base/log/log.ts";
import { inboxPrefixOf } from "../../../base/nats/subjects.ts";
import { connectNats, type NatsTarget } from "../client/connect.ts";
import { JetStreamApi } from "../client/jetstream-api.ts";
import { NatsLink } from "../client/nats-link.ts";

const ANSWER_MS_MAX = 2000;

/** Returns undefined if no server answers, as at the first start of a cluster, or while they have no majority. */
export async function askRunningServers<T>(
  target: NatsTarget,
  log: Logger,
  ask: (api: JetStreamApi) => Promise<T>,
): Promise<T | undefined> {
  const servers = await connectNats({ ...target, firstConnectMs: 0 }, log).catch(() => undefined);
  if (servers === undefined) return undefined;
  const inboxPrefix = inboxPrefixOf(target.cluster);
  const link = new NatsLink(servers.connection, inboxPrefix, undefined, ANSWER_MS_MAX);
  try {
    return await ask(new JetStreamApi(link));
  } catch {
    return undefined;
  } finally {
    link.close();
    await servers.close();
  }
}
