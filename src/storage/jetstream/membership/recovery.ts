/**
 * Rebuilds a cluster from the data of one node, after a majority has lost theirs. `prepareRecovery` only checks the
 * data and records the operator's decision. The nodes do the rest when they start: see server-stage.ts.
 */
import { randomBytes } from "node:crypto";
import type { Config } from "../../../base/config/config-schema.ts";
import { CaxtonError, hasCode, invalidConfig } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import { subjectsOf } from "../../../base/nats/subjects.ts";
import { lockDirectory } from "../../embedded/directory-lock.ts";
import { LOSS_ACCEPTED_RECORD, RECOVERED_RECORD, type Stores } from "../../port.ts";
import { WriteGate } from "../../write-gate.ts";
import type { JetStreamApi, StreamConfig } from "../client/jetstream-api.ts";
import { PARTITIONS_KEY } from "../layout.ts";
import { JetStreamRecords } from "../records/record-store.ts";
import { markRecovering, nameOfMember } from "../nats-server/cluster-mark.ts";
import { forgetDiskId } from "../nats-server/data-id.ts";
import { findNatsServer } from "../nats-server/find-nats-server.ts";
import { freePort } from "../nats-server/free-port.ts";
import type { ServerCluster } from "../nats-server/managed-config.ts";
import { refuseForeignFiles } from "../nats-server/foreign-files.ts";
import { ManagedNatsServer } from "../nats-server/managed-server.ts";
import { withStreamCopies } from "./stream-copies.ts";
import { systemRequests } from "./system-account.ts";

export interface RecoveryOptions {
  readonly config: Pick<Config, "storage">;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly log: Logger;
  /** True to report only. */
  readonly isDryRun: boolean;
  /** Called with a view of the node's data, which it must not write to. If it rejects, nothing is changed. */
  readonly check: (found: Survivor, storage: Stores) => Promise<void>;
}

export interface Survivor {
  /** Name of the node's nats-server. */
  readonly server: string;
  readonly parts: readonly SurvivingPart[];
}

/** The part of the data that one stream holds. The node lacks all that the cluster has stored there after `newest`. */
export interface SurvivingPart {
  readonly name: string;
  /** Time at which the cluster stored the newest write that the node has. Undefined if it has none. */
  readonly newest: Date | undefined;
}

interface LocalStream {
  readonly name: string;
  readonly config: StreamConfig;
  readonly state: { readonly last_seq: number; readonly last_ts: string };
}

interface ServerReport {
  readonly data?: {
    readonly account_details?: readonly { readonly stream_detail?: readonly LocalStream[] }[];
  };
}

/**
 * Makes the node's data the source of all other servers at its next start.
 * Rejects with STORAGE_LOCKED while the node runs, and with INVALID_CONFIG if the data is not enough.
 */
export async function prepareRecovery(options: RecoveryOptions): Promise<void> {
  const { directory, nats } = options.config.storage;
  const server = nameOfMember(directory);
  const unlock = lockStopped(directory);
  try {
    const streams = await readStreams(server, options);
    const { parts, ...layout } = partsOf(streams, nats.cluster, directory);
    await withStreamCopies({ ...options, ...layout }, (storage) =>
      options.check({ server, parts }, storage),
    );
    if (!options.isDryRun) {
      // The node's own copy of the record stream may lack the id.
      forgetDiskId(directory);
      markRecovering(directory);
    }
  } finally {
    unlock();
  }
}

/** Tells the nodes that partitions may lack messages which other partitions have seen. Called before they open. */
export async function acceptLoss(api: JetStreamApi, cluster: string): Promise<void> {
  const [subjects, gate] = [subjectsOf(cluster), new WriteGate(() => undefined)];
  const records = new JetStreamRecords({ api, subjects, gate, valueBytesMax: Infinity });
  for (const key of [RECOVERED_RECORD, LOSS_ACCEPTED_RECORD]) {
    await records.put(key, Buffer.from("caxton cluster recover"), null);
  }
}

function lockStopped(directory: string): () => void {
  try {
    return lockDirectory(directory);
  } catch (cause) {
    if (!hasCode(cause, "STORAGE_LOCKED")) throw cause;
    const text = `The node of ${directory} runs. Stop it, repeat this command, and start it again.`;
    throw new CaxtonError("STORAGE_LOCKED", text, { cause });
  }
}

/** Runs the server where no other one finds it, and asks it what it has. */
async function readStreams(
  serverName: string,
  { config, env, log }: RecoveryOptions,
): Promise<LocalStream[]> {
  const [host, port, password] = ["127.0.0.1", await freePort(), randomBytes(24).toString("hex")];
  const cluster: ServerCluster = {
    name: "caxton-alone",
    serverName,
    stage: "member",
    host,
    port,
    peers: [`${host}:${port}`],
    certificate: undefined,
    serverPassword: password,
    nodePassword: password,
  };
  refuseForeignFiles(config.storage.directory);
  const server = await ManagedNatsServer.start({
    directory: config.storage.directory,
    binary: await findNatsServer(env),
    nats: { durability: "durable", port: 0 },
    clientPassword: password,
    cluster,
    log,
    aloneSMax: 0,
  });
  const { data } = await systemRequests(server.address, cluster)<ServerReport>(
    (id) => `$SYS.REQ.SERVER.${id}.JSZ`,
    { accounts: true, streams: true, config: true },
  ).finally(() => server.stop());
  return (data?.account_details ?? []).flatMap(({ stream_detail = [] }) => stream_detail);
}

function partsOf(
  streams: readonly LocalStream[],
  cluster: string,
  directory: string,
): { parts: SurvivingPart[]; partitions: number; streams: StreamConfig[] } {
  const { recordStream, blobStream, logStreams } = subjectsOf(cluster, true);
  const found = new Map(streams.map((stream) => [stream.name, stream]));
  const partitions = Number(found.get(recordStream)?.config.metadata?.[PARTITIONS_KEY] ?? 0);
  const names = new Map([
    ...logStreams(partitions).map(({ stream }, i) => [stream, `partition ${i}`] as const),
    [recordStream, "agents, secrets and tokens"],
    [blobStream, "programs and checkpoints"],
  ]);
  const missing = [...names.keys()].filter((stream) => !found.has(stream));
  if (missing.length > 0) {
    throw invalidConfig({
      at: "storage.directory",
      message: `${directory} has no copy of ${missing.join(", ")}`,
      hint: "Recover from another node, or restore a backup. With four nodes or more than five, each keeps only a part of the data.",
    });
  }
  const own = [...names.keys()].map((stream) => found.get(stream)!.config);
  for (const stream of found.keys()) if (!names.has(stream)) names.set(stream, `stream ${stream}`);
  const parts = [...names].map(([stream, name]) => {
    const { last_seq, last_ts } = found.get(stream)!.state;
    return { name, newest: last_seq === 0 ? undefined : new Date(last_ts) };
  });
  return { parts, partitions, streams: own };
}
