/** `caxton cluster recover`: rebuilds a cluster from the data of one node. */
import { rm, writeFile } from "node:fs/promises";
import type { Command } from "commander";
import {
  isoTime,
  planFit,
  type StoresFit,
  type StoresLayout,
  survivingEntries,
  survivingTimeMs,
} from "../backup/index.ts";
import { BackupWriter } from "../base/backup-format.ts";
import { maxOf } from "../base/collections/long-lists.ts";
import { loadConfig } from "../base/config/config.ts";
import { CaxtonError, ensureError } from "../base/errors.ts";
import { createLogger } from "../base/log/log.ts";
import { VERSION } from "../base/version.ts";
import {
  JsonRecord,
  NODE_RECORD,
  type NodeIdentity,
  prepareRecovery,
  type Stores,
  type Survivor,
} from "../storage/index.ts";
import { type ConfigOptions, createProgram, withConfig } from "./program.ts";

interface RecoverOptions extends ConfigOptions {
  readonly dryRun?: boolean;
  readonly backup?: string;
  readonly allowDamaged?: boolean;
}

export function recoverCommand(): Command {
  const command = createProgram("caxton cluster recover")
    .description(
      "Rebuild a cluster whose majority has lost its data for good. Run this on the machine of one node that still has its data, while that node is stopped. Writes that only the lost nodes had are lost.",
    )
    .option(
      "--dry-run",
      "only show how far the data of this node reaches, and whether all partitions can open",
    )
    .option(
      "--backup <file>",
      "only write the latest consistent state of this node to a new backup file",
    )
    .option(
      "--allow-damaged",
      "recover although some partitions can't open; their actors stay unavailable",
    )
    .action(recover);
  return withConfig(command, "configuration of the node; storage.directory is enough");
}

async function recover(options: RecoverOptions): Promise<void> {
  const { config: file, set = [], dryRun, backup, allowDamaged } = options;
  const { env } = process;
  const config = loadConfig({ file, env, sets: [...set, "storage.engine=jetstream"] });
  const log = createLogger({ ...config.log, level: "warn" });
  const isDryRun = dryRun === true || backup !== undefined;
  let next = "Nothing was changed.";
  const check = async (survivor: Survivor, storage: Stores): Promise<void> => {
    printTimes(survivor);
    const { value: layout } = await new JsonRecord<NodeIdentity>(NODE_RECORD).read(storage);
    if (layout === undefined) throw refusal(`${survivor.server} lacks the cluster's identity.`);
    if (backup !== undefined) return writeBackup(backup, survivor.server, storage, layout);
    const progress = (done: number): void => {
      const text =
        done < layout.partitions ? `Read ${done} of ${layout.partitions} partitions` : "";
      if (process.stderr.isTTY) process.stderr.write(`\r\u001B[K${text}`);
    };
    const fit = await planFit(storage, layout, progress);
    if (fit.damaged.length > 0 && allowDamaged !== true)
      throw refusal([...damageLines(fit), ...(await waysOn(fit, storage, layout))].join("\n"));
    reportFit(fit);
    if (isDryRun) return;
    next = `Start ${survivor.server} now. Start all other nodes with empty directories and their old node.id, if they don't run yet.`;
  };
  await prepareRecovery({ config, env, log, isDryRun, check });
  print(next);
}

function printTimes({ server, parts }: Survivor): void {
  const width = maxOf(parts.map(({ name }) => name.length));
  print(
    `${server} has all writes up to these times. Later ones may be lost, although they were acknowledged:`,
  );
  for (const { name, newest } of parts) {
    print(`  ${name.padEnd(width)}  ${newest?.toISOString() ?? "no writes"}`);
  }
}

function damageLines({ damaged }: StoresFit): string[] {
  return damaged.map(({ partition, reason }) => `Partition ${partition} can't open. ${reason}`);
}

/** Returns a line for each option that still gets something out of the damaged data. */
async function waysOn(fit: StoresFit, storage: Stores, layout: StoresLayout): Promise<string[]> {
  const lines: string[] = [];
  const atMs = await survivingTimeMs(storage, layout);
  if (atMs !== undefined)
    lines.push(`With --backup FILE, this command saves the state of ${isoTime(atMs)}.`);
  if (fit.damaged.length < layout.partitions)
    lines.push(
      "With --allow-damaged, it recovers the other partitions, and these stay unavailable.",
    );
  return lines;
}

function reportFit(fit: StoresFit): void {
  const { fallbacks, undeployed, erasures } = fit;
  for (const line of damageLines(fit)) print(`${line} Its actors stay unavailable.`);
  for (const { partition } of fallbacks) {
    print(
      `Partition ${partition} can't use its newest checkpoint, and replays its log from an older one. That loses nothing.`,
    );
  }
  for (const agent of undeployed) {
    print(`The newest deployment of ${agent} is incomplete, and is undone. Deploy it again.`);
  }
  if (erasures.names.size > 0)
    print("These were erased after the end of their logs, and are back. Erase them again:");
  for (const name of [...erasures.names].sort()) print(`  ${name}`);
  for (const { partition, fromMs, toMs } of erasures.unnamed) {
    print(
      `Actors of partition ${partition} that were erased between ${isoTime(fromMs)} and ${isoTime(toMs)} may be back. The node no longer knows their names. Erase them again.`,
    );
  }
}

function refusal(reason: string): CaxtonError {
  const text = `${reason}\nNothing was changed. Recover from another node, or restore a backup.`;
  return new CaxtonError("STORAGE_CORRUPT", text);
}

async function writeBackup(
  path: string,
  nodeId: string,
  storage: Stores,
  layout: StoresLayout,
): Promise<void> {
  let atMs = 0;
  async function* parts(): AsyncGenerator<Buffer> {
    const writer = new BackupWriter();
    const entries = survivingEntries(storage, layout, (chosenMs) => (atMs = chosenMs));
    let isBegun = false;
    for await (const { head, body } of entries) {
      const { partitions } = layout;
      if (!isBegun)
        yield writer.begin({ kind: "begin", nodeId, version: VERSION, atMs, partitions });
      isBegun = true;
      yield writer.entry(head, body);
    }
    yield writer.end();
  }
  await writeFile(path, "", { flag: "wx", mode: 0o600 }).catch((cause: unknown) => {
    const text = `--backup needs a new file: ${ensureError(cause).message}.`;
    throw new CaxtonError("INVALID_ARGUMENT", text, { cause });
  });
  try {
    await writeFile(path, parts(), { flush: true });
  } catch (error) {
    await rm(path);
    throw error;
  }
  print(`${path} has the state of ${isoTime(atMs)}. Restore it with 'caxton backup restore'.`);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
