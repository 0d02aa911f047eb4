/** Opens the configured storage engine, with the NATS connection and the nats-server it needs. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import type { NatsConnection } from "@nats-io/transport-node";
import { apiPrefixOf } from "../base/config/config-nats.ts";
import type { Config } from "../base/config/config-schema.ts";
import { blobCacheBytesMax } from "../base/config/memory-shares.ts";
import { CaxtonError, ensureError, invalidConfig } from "../base/errors.ts";
import type { Logger } from "../base/log/log.ts";
import { hideFromGit } from "./embedded/data-directory.ts";
import { lockDirectory } from "./embedded/directory-lock.ts";
import { directoryError, makeDirectory } from "./embedded/file-system.ts";
import { refuseUnfinishedRestore } from "./embedded/restore-mark.ts";
import { markRunning, refuseCopyOfRunning } from "./embedded/running-marker.ts";
import { openEmbeddedStorage } from "./embedded/open-embedded-storage.ts";
import { openJetStreamStorage } from "./jetstream/open-jetstream-storage.ts";
import type { NatsObserver } from "./jetstream/client/connect.ts";
import { type ConnectedServers, connectServers } from "./jetstream/connect-servers.ts";
import type { Storage } from "./port.ts";
import { type Repeat, withRetries } from "./retrying-storage.ts";
import { REPLICATED_LONG_MS, StorageAvailability } from "./storage-availability.ts";

export interface StorageOptions {
  readonly config: Pick<
    Config,
    "node" | "storage" | "partitions" | "cluster" | "insecure" | "limits"
  >;
  readonly log: Logger;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Called once, when a failure has stopped all writes of the engine. */
  readonly onFailed: (error: CaxtonError) => void;
  readonly faultPoint?: (name: string) => void;
  /** Set by the restore that has marked the directory. */
  readonly isRestoring?: true;
}

export interface OpenedStorage {
  readonly storage: Storage;
  readonly availability: StorageAvailability;
  /** Connection of the JetStream engine. Undefined with the embedded engine. */
  readonly nats: OpenedNats | undefined;
  close(): Promise<void>;
}

export interface OpenedNats extends Pick<
  ConnectedServers,
  "removeServer" | "moveLeaders" | "nodeLost" | "clients"
> {
  readonly connection: NatsConnection;
  /** Addresses for NATS clients: the node's own nats-server, or the configured ones. */
  readonly servers: readonly string[];
  /**
   * Runs a step of the node's start. If the servers belong to several nodes, the step is repeated until enough of them run.
   * So are the calls to the storage.
   */
  readonly whenReady: Repeat;
  /**
   * Called when the node has started. From then on, calls fail while the servers are unreachable. Resolves when the node's
   * own copy of the data is complete, or with false if the node stops before.
   */
  started(): Promise<boolean>;
}

export async function openStorage(options: StorageOptions): Promise<OpenedStorage> {
  const { directory } = options.config.storage;
  if (options.isRestoring !== true) refuseUnfinishedRestore(directory);
  refuseCopyOfRunning(directory);
  const opened = await openEngine(options);
  const stopped = markRunning(directory);
  hideFromGit(directory);
  const close = async (): Promise<void> => {
    await opened.close();
    stopped();
  };
  return { ...opened, close };
}

async function openEngine(options: StorageOptions): Promise<OpenedStorage> {
  if (options.config.storage.engine === "jetstream") return openJetStream(options);
  const { directory, sizeBytesMax } = options.config.storage;
  const { onFailed, faultPoint } = options;
  const storage = await openEmbeddedStorage({
    directory,
    sizeBytesMax,
    onFailed,
    ...(faultPoint !== undefined && { faultPoint }),
  });
  return {
    storage,
    availability: new StorageAvailability(),
    nats: undefined,
    close: () => storage.close(),
  };
}

type Close = () => Promise<void> | void;

async function openJetStream(options: StorageOptions): Promise<OpenedStorage> {
  const opened: Close[] = [];
  try {
    return { ...(await openParts(options, opened)), close: () => closeAll(opened) };
  } catch (error) {
    await closeAll(opened).catch(() => undefined);
    throw error;
  }
}

/**
 * Runs the node's own nats-server without the node, until `stopped` is aborted. The servers of several nodes store data
 * only while enough of them run.
 */
export async function serveStorage(options: StorageOptions, stopped: AbortSignal): Promise<void> {
  const opened: Close[] = [];
  try {
    await connect(options, opened, new StorageAvailability());
    if (!stopped.aborted) await once(stopped, "abort");
  } catch (error) {
    // It may be stopped while it waits for the other servers.
    if (!stopped.aborted) throw error;
  } finally {
    await closeAll(opened);
  }
}

async function closeAll(opened: Close[]): Promise<void> {
  let failure: Error | undefined;
  for (const end of opened.splice(0).reverse()) {
    try {
      await end();
    } catch (error) {
      failure ??= ensureError(error);
    }
  }
  if (failure !== undefined) throw failure;
}

/** Starts or connects the NATS servers. Adds to `opened` as `openParts` does. */
async function connect(
  options: StorageOptions,
  opened: Close[],
  availability: StorageAvailability,
): Promise<ConnectedServers> {
  const { directory } = options.config.storage;
  try {
    await makeDirectory(directory);
    opened.push(lockDirectory(directory));
  } catch (error) {
    throw error instanceof CaxtonError ? error : directoryError(directory, error);
  }
  refuseOtherEngine(directory);
  return connectServers({
    ...options,
    observer: observerOf(options, availability),
    onOpened: (close) => opened.push(close),
  });
}

/**
 * Opens the JetStream engine. For each opened part, adds a function to `opened` that closes the part. The caller runs
 * these functions in reverse order.
 */
async function openParts(
  options: StorageOptions,
  opened: Close[],
): Promise<Omit<OpenedStorage, "close">> {
  const { storage: settings, partitions, limits } = options.config;
  const { sizeBytesMax, nats } = settings;
  const availability = new StorageAvailability(nats.replicas > 1 ? REPLICATED_LONG_MS : undefined);
  const servers = await connect(options, opened, availability);
  const { connection, addresses, space, whenReady, removeServer } = servers;
  const storage = await whenReady(() =>
    openJetStreamStorage({
      log: options.log,
      connection,
      cluster: nats.cluster,
      apiPrefix: apiPrefixOf(nats),
      hasSeveralNodes: options.config.cluster.enabled,
      partitions: partitions.count,
      replicas: nats.replicas,
      hasOwnServers: nats.managed,
      durability: nats.durability,
      isDurabilityVerified: nats.managed,
      sizeBytesMax,
      blobCacheBytesMax: blobCacheBytesMax(limits.memoryBytesMax),
      onFailed: options.onFailed,
      ...(space !== undefined && { space }),
    }),
  );
  opened.push(() => storage.close());
  await servers.checkData?.();
  let isStarting = true;
  availability.isCopyIncomplete = servers.waitForOwnCopy !== undefined;
  const started = async (): Promise<boolean> => {
    isStarting = false;
    const isComplete = (await servers.waitForOwnCopy?.()) ?? true;
    availability.isCopyIncomplete = !isComplete;
    return isComplete;
  };
  return {
    storage: withRetries(storage, (call) => (isStarting ? whenReady(call) : call())),
    availability,
    nats: {
      ...(removeServer && { removeServer }),
      moveLeaders: servers.moveLeaders,
      nodeLost: servers.nodeLost,
      clients: servers.clients,
      connection,
      servers: addresses,
      whenReady,
      started,
    },
  };
}

function observerOf({ onFailed }: StorageOptions, availability: StorageAvailability): NatsObserver {
  return {
    unreachable: () => availability.markUnreachable("connection"),
    reachable: () => availability.markReachable("connection"),
    lost: (error) => {
      availability.markUnreachable("connection");
      onFailed(error);
    },
  };
}

/**
 * Throws if the directory contains data of the embedded engine. The JetStream engine would ignore that data, and the
 * operator would think that it is lost.
 */
function refuseOtherEngine(directory: string): void {
  if (!existsSync(`${directory}/FORMAT`)) return;
  const finding = {
    at: "storage.engine",
    message: `is jetstream, but ${directory} holds data of the embedded engine`,
    hint: "Name another storage.directory, or set storage.engine to embedded.",
  };
  throw invalidConfig(finding);
}
