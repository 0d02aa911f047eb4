/**
 * Follows how the servers of a cluster catch up with the leaders of its streams.
 *
 * Owns the names of the streams and consumers that were seen in the wanted state. Under load, a server lacks the newest
 * message of some stream at every moment, so each one counts from the first time that it is seen.
 */
import { type JetStreamApi, serversUnavailable, type StreamInfo } from "../client/jetstream-api.ts";
import { streamsOfCluster } from "../missing-replicas.ts";
import { majorityOf } from "../nats-server/server-stage.ts";

type Group = NonNullable<StreamInfo["cluster"]>;

interface ConsumerList {
  readonly consumers?: readonly { readonly name: string; readonly cluster?: Group }[];
  /** Consumers without a leader. */
  readonly missing?: readonly string[];
}

export class CopyProgress {
  readonly #cluster: string;
  readonly #done = new Set<string>();

  constructor(cluster: string) {
    this.#cluster = cluster;
  }

  /** Returns true when, for each stream, the `running` servers with all its messages are a majority. */
  haveMajorities(api: JetStreamApi, running: readonly string[]): Promise<boolean> {
    return this.#forAllStreams(api, async (stream) => {
      const { cluster: group = {} } = await api.streamInfo(stream);
      const complete = completeIn(group).filter((name) => running.includes(name));
      return complete.length >= majorityOf(1 + (group.replicas?.length ?? 0));
    });
  }

  /** Returns true when the server has all streams of which it keeps a copy. */
  hasStreams(api: JetStreamApi, server: string): Promise<boolean> {
    return this.#forAllStreams(api, async (stream) =>
      isUpToDate(server, (await api.streamInfo(stream)).cluster),
    );
  }

  /** Returns true when the server has all streams and consumers of which it keeps a copy. */
  isComplete(api: JetStreamApi, server: string): Promise<boolean> {
    const isCopied = (name: string, group?: Group): boolean => {
      if (isUpToDate(server, group)) this.#done.add(name);
      return this.#done.has(name);
    };
    return this.#forAllStreams(api, async (stream) => {
      if (!isCopied(`${stream}.`, (await api.streamInfo(stream)).cluster)) return false;
      const { consumers = [], missing = [] } = await consumersOf(api, stream);
      const copied = consumers.map(({ name, cluster }) => isCopied(`${stream}.${name}`, cluster));
      return missing.length === 0 && copied.every(Boolean);
    });
  }

  async #forAllStreams(
    api: JetStreamApi,
    isSo: (stream: string) => Promise<boolean>,
  ): Promise<boolean> {
    const streams = await streamsOfCluster(api, this.#cluster);
    const checks = streams.map(async (stream) => {
      if (!this.#done.has(stream) && (await isSo(stream).catch(() => false))) {
        this.#done.add(stream);
      }
      return this.#done.has(stream);
    });
    return (await Promise.all(checks)).every(Boolean);
  }
}

function isUpToDate(server: string, { leader, replicas = [] }: Group = {}): boolean {
  return Boolean(leader) && !replicas.some(({ name, current }) => name === server && !current);
}

/** Returns the servers that have all messages. None while there is no leader, because only a leader knows them. */
function completeIn({ leader, replicas = [] }: Group): string[] {
  if (!leader) return [];
  return [leader, ...replicas.filter(({ current }) => current).map(({ name }) => name)];
}

async function consumersOf(api: JetStreamApi, stream: string): Promise<ConsumerList> {
  const response = await api.link.request(`$JS.API.CONSUMER.LIST.${stream}`, "");
  if (response.kind === "lost") throw serversUnavailable(response.cause);
  const list = JSON.parse(Buffer.from(response.data).toString()) as ConsumerList;
  if ("error" in list) throw serversUnavailable(`the consumers of ${stream} can't be listed`);
  return list;
}
