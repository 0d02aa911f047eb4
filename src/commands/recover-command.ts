/** `caxton cluster recover`: rebuilds a cluster from the data of one node. */
import type { Command } from "commander";
import { maxOf } from "../base/collections/long-lists.ts";
import { loadConfig } from "../base/config/config.ts";
import { createLogger } from "../base/log/log.ts";
import { prepareRecovery } from "../storage/index.ts";
import { type ConfigOptions, createProgram, withConfig } from "./program.ts";

interface RecoverOptions extends ConfigOptions {
  readonly dryRun?: boolean;
}

export function recoverCommand(): Command {
  const command = createProgram("caxton cluster recover")
    .description(
      "Rebuild a cluster whose majority has lost its data for good. Run this on the machine of one node that still has its data, while that node is stopped. Writes that only the lost nodes had are lost.",
    )
    .option("--dry-run", "only show how far the data of this node reaches")
    .action(recover);
  return withConfig(command, "configuration of the node; storage.directory is enough");
}

async function recover({ config: file, set = [], dryRun = false }: RecoverOptions): Promise<void> {
  const { env } = process;
  const config = loadConfig({ file, env, sets: [...set, "storage.engine=jetstream"] });
  const log = createLogger({ ...config.log, level: "warn" });
  const { server, parts } = await prepareRecovery({ config, env, log, isDryRun: dryRun });
  const width = maxOf(parts.map(({ name }) => name.length));
  const lines = [
    `${server} has all writes up to these times. Later ones may be lost, although they were acknowledged:`,
    ...parts.map(
      ({ name, newest }) => `  ${name.padEnd(width)}  ${newest?.toISOString() ?? "no writes"}`,
    ),
    dryRun
      ? "Nothing was changed."
      : `Start ${server} now. Start all other nodes with empty directories and their old node.id, if they don't run yet.`,
  ];
  process.stdout.write(`${lines.join("\n")}\n`);
}
