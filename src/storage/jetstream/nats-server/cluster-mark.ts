/**
 * Records in the data directory to which cluster the data of the node's own nats-server belongs.
 *
 * A server with the data of another cluster must never join: if its history is longer, the other servers elect it as
 * their leader and delete their own streams. And a server that joins a cluster deletes the streams that it had stored
 * alone.
 *
 * The file has a line with the name of the server, a line with its stage unless that is `empty` or `member`, and a line with
 * the cluster's key. The key is added when the server may have data, so that a wrong secret can be corrected before that.
 */
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { invalidConfig } from "../../../base/errors.ts";
import { replaceFile } from "../../../base/replace-file.ts";
import type { ServerStage } from "./server-stage.ts";

export interface ClusterMark {
  /** Name of the server when it first joined. JetStream knows its replicas by this name, so it never changes. */
  readonly serverName: string;
  readonly stage: ServerStage;
  /** Records the next stage durably. Called before the server runs in it, and when a member has reached the others. */
  readonly enter: (stage: ServerStage) => void;
}

interface MarkFile {
  readonly serverName: string;
  readonly stage: ServerStage;
  readonly key: string | undefined;
}

/** Operators write this word in place of the key when the cluster gets a new secret. */
const NEW_KEY = "new";

/**
 * Reads or creates the mark of a server in a cluster. `key` identifies the cluster. Throws INVALID_CONFIG if the
 * directory has data that does not belong to the cluster.
 */
export function markCluster(directory: string, nodeId: string, key: string): ClusterMark {
  const found = read(directory);
  if (found === undefined && existsSync(dataIn(directory))) {
    throw invalidConfig({
      at: "cluster.peers",
      message: `is set, but ${directory} holds data of a nats-server without cluster`,
      hint: "Name another storage.directory, or remove cluster.peers. 'caxton storage copy' can copy the data to a new cluster.",
    });
  }
  const isSettled = found?.key !== undefined && found.key !== NEW_KEY;
  if (isSettled && found.key !== key) {
    throw invalidConfig({
      at: "storage.directory",
      message: `${directory} holds data of another cluster, or of this cluster with another secret`,
      hint: `Name another directory, or restore the secret. If all nodes got a new secret, change the last line of ${pathIn(directory)} to "key ${NEW_KEY}".`,
    });
  }
  const { stage = "empty" } = found ?? {};
  const serverName = found?.key === undefined ? nodeId : found.serverName;
  if (found === undefined) write(directory, { serverName, stage, key: undefined });
  const enter = (next: ServerStage): void => {
    const now = read(directory);
    // Writes nothing at a normal start, which must also work on a full disk.
    if (now?.stage === next && now.key === key) return;
    const hasData = next !== "founding";
    if (hasData) mkdirSync(dataIn(directory), { recursive: true, mode: 0o700 });
    write(directory, { serverName, stage: next, key: hasData ? key : undefined });
  };
  return { serverName, stage, enter };
}

/** Returns the name of the server. Throws INVALID_CONFIG if the directory has no data of a cluster. */
export function nameOfMember(directory: string): string {
  const found = read(directory);
  if (found?.stage === "member" || found?.stage === "recovering") return found.serverName;
  throw invalidConfig({
    at: "storage.directory",
    message: `${directory} holds no data of a cluster`,
    hint: "Run this on the machine of a node that still has its data, with the settings of that node.",
  });
}

export function markRecovering(directory: string): void {
  write(directory, { ...read(directory)!, stage: "recovering" });
}

/** Throws INVALID_CONFIG if the directory has the data of a server that has joined a cluster. */
export function refuseClusterData(directory: string): void {
  if (read(directory)?.key === undefined) {
    // Removes the mark of a server that has never joined, because the server now stores data alone.
    rmSync(pathIn(directory), { force: true });
    return;
  }
  throw invalidConfig({
    at: "cluster.peers",
    message: `is empty, but ${directory} holds data of a cluster`,
    hint: "Set cluster.peers as before, or name another storage.directory.",
  });
}

function pathIn(directory: string): string {
  return `${directory}/nats/cluster`;
}

function dataIn(directory: string): string {
  return `${directory}/nats/jetstream`;
}

function read(directory: string): MarkFile | undefined {
  if (!existsSync(pathIn(directory))) return undefined;
  const text = readFileSync(pathIn(directory), "utf8");
  const valueOf = (name: string): string | undefined =>
    new RegExp(`^${name} (.+)$`, "m").exec(text)?.[1];
  const [serverName, key] = [valueOf("server"), valueOf("key")];
  if (serverName === undefined) return undefined;
  const written = valueOf("stage") as ServerStage | undefined;
  if (key === undefined) return { serverName, key, stage: written ?? "empty" };
  // The key does not prove that the data is there: an operator may have deleted it.
  return {
    serverName,
    key,
    stage: existsSync(dataIn(directory)) ? (written ?? "member") : "empty",
  };
}

function write(directory: string, { serverName, stage, key }: MarkFile): void {
  const lines = [
    `server ${serverName}\n`,
    stage === "empty" || stage === "member" ? "" : `stage ${stage}\n`,
    key === undefined ? "" : `key ${key}\n`,
  ];
  mkdirSync(`${directory}/nats`, { recursive: true, mode: 0o700 });
  replaceFile(pathIn(directory), lines.join(""));
}
