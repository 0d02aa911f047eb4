/** `caxton storage`: copies or repartitions stored data while no node uses it. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { type Command, Option } from "commander";
import { checkUnpublished, checkWaiting, UnpublishedTopics } from "../backup/index.ts";
import { WaitingInStreams } from "../api/index.ts";
import { loadConfig, readConfig } from "../base/config/config.ts";
import { type Config, PARTITIONS_MAX } from "../base/config/config-schema.ts";
import { CaxtonError, invalidConfig } from "../base/errors.ts";
import { VERSION } from "../base/version.ts";
import { stopRequest } from "../base/stop-request.ts";
import {
  copyStorage,
  openStorage,
  type OpenedStorage,
  partitionsOf,
  serveStorage,
} from "../storage/index.ts";
import { ageOf } from "../storage/older-frames.ts";
import { offlineOptions } from "./offline-options.ts";
import { type ConfigOptions, createProgram, withConfig } from "./program.ts";
import { repartition } from "./repartition.ts";

export const ENGINES = ["embedded", "jetstream"] as const;
type Engine = (typeof ENGINES)[number];

const COUNTS = Array.from({ length: Math.log2(PARTITIONS_MAX) }, (_, i) => String(2 << i));

export const DROP_WAITING = new Option(
  "--drop-waiting",
  "leave out the messages that wait in the streams of NATS",
);

interface CopyCommand extends ConfigOptions {
  readonly from: Engine;
  readonly to: Engine;
  readonly toDirectory: string;
  readonly dropWaiting?: true;
}

export function storageCommand(): Command {
  const command = createProgram("caxton storage")
    .description("Copy or repartition stored data while no node uses it.")
    .version(VERSION);
  const copyCommand = command
    .command("copy")
    .description(
      "Copy all messages, state and agents from one storage engine to the other, and compare them. Neither side may be in use.",
    )
    .addOption(engineOption("--from <engine>", "engine of the existing data"))
    .addOption(engineOption("--to <engine>", "engine of the copy"))
    .requiredOption("--to-directory <directory>", "storage.directory of the copy; must be empty")
    .addOption(DROP_WAITING)
    .action(copy);
  const serveCommand = command
    .command("serve")
    .description(
      "Run the node's own nats-server without the node. To copy data to a new cluster, or to repartition one, do this on all other machines.",
    )
    .action(serve);
  const repartitionCommand = command
    .command("repartition")
    .description(
      "Raise the number of partitions, so that more workers and nodes can share the actors. Stop all nodes first. The actors' history is deleted.",
    )
    .addOption(
      new Option("--partitions <count>", "the new partitions.count")
        .choices(COUNTS)
        .makeOptionMandatory(),
    )
    .option("--dry-run", "read and check everything, and change nothing")
    .action(raisePartitions);
  for (const each of [copyCommand, serveCommand, repartitionCommand])
    withConfig(each, "configuration of the node");
  return command;
}

function engineOption(flags: string, description: string): Option {
  return new Option(flags, description).choices(ENGINES).makeOptionMandatory();
}

/** Loads the configuration for the JetStream engine, so that the NATS settings are validated. */
function load({ config: file, set = [] }: ConfigOptions): Config {
  const sets = [...set, "storage.engine=jetstream"];
  return loadConfig({ file, env: process.env, sets });
}

async function serve(options: ConfigOptions): Promise<void> {
  const config = load(options);
  if (config.cluster.peers === "") {
    const text = "cluster.peers is empty. Only the servers of several nodes need each other.";
    throw new CaxtonError("INVALID_CONFIG", text);
  }
  const stop = (): void => {
    stopRequest.abort();
  };
  process.once("SIGTERM", stop).once("SIGINT", stop);
  process.stdout.write("Running the nats-server of this node until you stop it with Ctrl+C\n");
  await serveStorage(offlineOptions(config), stopRequest.signal);
}

async function copy({ from, to, toDirectory, ...options }: CopyCommand): Promise<void> {
  if (from === to) throw new CaxtonError("INVALID_CONFIG", `--from and --to are both ${from}.`);
  const config = load(options);
  if (from === "jetstream" && config.cluster.peers !== "") throw refuseCluster();
  refuseWithoutData(config, from);
  const source = await open(config, from, config.storage.directory);
  if (!source.storage.opening.clean) {
    const text = "The node was not stopped cleanly. Start it on this data and stop it again.";
    throw new CaxtonError("INVALID_CONFIG", text);
  }
  const partitions = { count: await partitionsOf(source.storage) };
  // The migration ends with the last partition.
  if (config.cluster.enabled && (await ageOf(source.storage.log, partitions.count - 1)) === "old") {
    await source.close();
    throw new CaxtonError("STORAGE_FORMAT_OLDER");
  }
  const waitingLines = await checkStreams(source, config, { ...options, to });
  const target = await open({ ...config, partitions }, to, toDirectory);
  const report = await copyStorage({
    from: source.storage,
    to: target.storage,
    progress: showProgress(),
  });
  await target.close();
  await source.close();
  const { frames, frameBytes, records, blobs, blobBytes } = report;
  process.stdout.write(
    `Copied and compared ${report.partitions} partitions, ${frames} frames (${frameBytes} bytes), ` +
      `${records} records, ${blobs} blobs (${blobBytes} bytes)\n` +
      waitingLines.map((line) => `${line}\n`).join("") +
      `Start the copy with storage.engine=${to} and storage.directory=${toDirectory}\n`,
  );
}

async function raisePartitions(
  options: ConfigOptions & { readonly partitions: string; readonly dryRun?: true },
): Promise<void> {
  const { config: file, set = [], dryRun = false } = options;
  const config = loadConfig({ file, env: process.env, sets: set });
  const sets = [...set, `partitions.count=${options.partitions}`];
  const {
    partitions: { count },
    limits,
  } = readConfig({ file, env: process.env, sets }).config;
  refuseWithoutData(config, config.storage.engine);
  const lines = await repartition({ ...config, limits }, count, dryRun);
  if (!dryRun) lines.push(`Start all nodes with partitions.count=${count}`);
  process.stdout.write(`${lines.join("\n")}\n`);
}

async function checkStreams(
  source: OpenedStorage,
  { storage }: Config,
  options: Pick<CopyCommand, "to" | "dropWaiting">,
): Promise<string[]> {
  if (source.nats === undefined) return [];
  try {
    const end = await new WaitingInStreams(source.nats.connection, storage.nats).end();
    const advice =
      "Start the node, suspend the agents that publish to topics, and run 'caxton backup resume' if it is paused. " +
      "Stop it when the receivers have accepted the messages";
    return [
      ...checkWaiting(await end.ranges(), options, advice),
      ...checkUnpublished(await UnpublishedTopics.countIn(source.storage), options, advice),
    ];
  } catch (error) {
    await source.close();
    throw error;
  }
}

/** Checks the source before it is opened, because that would create an empty storage. */
function refuseWithoutData({ storage: { directory, nats } }: Config, engine: Engine): void {
  if (engine === "jetstream" && !nats.managed) return;
  if (existsSync(join(directory, engine === "embedded" ? "FORMAT" : "nats"))) return;
  throw invalidConfig({
    at: "storage.directory",
    message: `${resolve(directory)} has no data of the ${engine} engine`,
    hint: "Name the directory of the node's data, for example with --set storage.directory=/var/lib/caxton.",
  });
}

function refuseCluster(): CaxtonError {
  const finding = {
    at: "cluster.peers",
    message: "is set, but this command copies the data of a single node",
    hint: "Remove cluster.peers to copy the data of a node that was never in a cluster.",
  };
  return invalidConfig(finding);
}

function open(config: Config, engine: Engine, directory: string): Promise<OpenedStorage> {
  const storage = { ...config.storage, engine, directory };
  return openStorage(offlineOptions({ ...config, storage }));
}

/** Shows progress on a terminal, in one line that is overwritten. */
function showProgress(): (what: string, done: number, of: number) => void {
  if (!process.stderr.isTTY) return () => undefined;
  return (what, done, of) => {
    process.stderr.write(`\r\x1b[K${done} of ${of} ${what}${done === of ? "\n" : ""}`);
  };
}
