/**
 * Tells apart the data of two clusters that have the same secret, for example of a cluster that was set up again.
 *
 * The data of a cluster has a random id. It is in the record stream, and each node keeps a copy in its data directory. A
 * server with other data would count as a replica of streams that it does not have.
 */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import type { NatsConnection } from "@nats-io/transport-node";
import { invalidConfig } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import { inboxPrefixOf, subjectsOf } from "../../../base/nats/subjects.ts";
import { replaceFile } from "../../../base/replace-file.ts";
import type { NatsTarget } from "../client/connect.ts";
import { JetStreamApi, serversUnavailable } from "../client/jetstream-api.ts";
import { NatsLink } from "../client/nats-link.ts";
import { publish } from "../client/publisher.ts";
import { askRunningServers } from "./running-servers.ts";

/** Throws INVALID_CONFIG if the running servers have other data than the directory. Called before its server starts. */
export async function refuseOtherData(
  directory: string,
  target: NatsTarget,
  log: Logger,
): Promise<void> {
  const own = idIn(directory);
  if (own === undefined) return;
  const stored = await askRunningServers(target, log, (api) => storedId(api, target.cluster));
  if (stored !== undefined && stored !== own) throw otherData(directory);
}

/**
 * Gives the data an id if it has none, and copies the id to the directory. Called when the streams exist. Throws
 * INVALID_CONFIG if the directory has another id, which `refuseOtherData` misses if the servers had no majority then.
 */
export async function keepDataId(
  directory: string,
  connection: NatsConnection,
  cluster: string,
): Promise<void> {
  const own = idIn(directory);
  const link = new NatsLink(connection, inboxPrefixOf(cluster));
  try {
    const api = new JetStreamApi(link);
    const stored = (await storedId(api, cluster)) ?? (await storeId(api, cluster, own));
    if (own === undefined) replaceFile(pathIn(directory), stored);
    else if (own !== stored) throw otherData(directory);
  } finally {
    link.close();
  }
}

/** Returns the id that is stored afterwards. Another node may have stored its id first. */
async function storeId(
  api: JetStreamApi,
  cluster: string,
  id: string = randomUUID(),
): Promise<string> {
  const { recordStream: stream, dataId: subject } = subjectsOf(cluster);
  await publish(api.link, { stream, subject, body: Buffer.from(id), headers: {}, expected: 0 });
  const stored = await storedId(api, cluster);
  if (stored === undefined) throw serversUnavailable(`${subject} was not stored`);
  return stored;
}

async function storedId(api: JetStreamApi, cluster: string): Promise<string | undefined> {
  const { recordStream, dataId } = subjectsOf(cluster);
  const message = await api.message(recordStream, { last_by_subj: dataId });
  return message && Buffer.from(message.body).toString();
}

function idIn(directory: string): string | undefined {
  return existsSync(pathIn(directory)) ? readFileSync(pathIn(directory), "utf8") : undefined;
}

function pathIn(directory: string): string {
  return `${directory}/nats/data-id`;
}

function otherData(directory: string): Error {
  return invalidConfig({
    at: "storage.directory",
    message: `${directory} holds data of another cluster with the same secret`,
    hint: "Name the directory that this node had in this cluster, or an empty one.",
  });
}
