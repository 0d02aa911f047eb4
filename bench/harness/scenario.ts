/** Makes a command of a scenario. The command prepares the storage, runs the scenario and prints its report. */
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import type { CommandModule, InferredOptionTypes, Options } from "yargs";
import type { ScenarioOptions } from "../scenarios/options.ts";
import { exitOnSignals } from "./at-exit.ts";
import { withScratch } from "./disk.ts";
import { describeEnvironment } from "./environment.ts";
import { STORAGES, withStorage } from "./nats-storage.ts";
import { moveToObserverCore } from "./pinning.ts";
import { asJson, asTable, type Report } from "./report.ts";

export const COMMON_OPTIONS = {
  json: { type: "boolean", default: false, describe: "print JSON in the last line" },
  seconds: { type: "number", default: 30, describe: "duration of each measurement" },
  directory: { type: "string", default: tmpdir(), describe: "where to store the data" },
  storage: { choices: STORAGES, default: "embedded", describe: "storage of the servers" },
  replicas: { choices: [1, 3], default: 1, describe: "nats-servers that store each message" },
} as const;

type Measured = Pick<Report, "figures" | "ratios"> & Partial<Pick<Report, "environment">>;

/** `cores` is "shared" for a scenario with more processes than cores: none of them is pinned. */
export function scenario<O extends Record<string, Options>>(
  name: string,
  describe: string,
  options: O,
  measure: (options: ScenarioOptions & InferredOptionTypes<O>) => Promise<Measured>,
  cores: "pinned" | "shared" = "pinned",
): CommandModule {
  const say = (text: string): void => {
    process.stderr.write(`bench: ${text}\n`);
  };
  const handler = async (parsed: unknown): Promise<void> => {
    const args = parsed as InferredOptionTypes<typeof COMMON_OPTIONS> & InferredOptionTypes<O>;
    const { storage, replicas } = args;
    exitOnSignals();
    if (cores === "pinned") moveToObserverCore();
    const report = await withScratch(resolve(args.directory), async (directory) => {
      const machine = await describeEnvironment(directory);
      const measured = await withStorage({ storage, replicas }, directory, (nats) =>
        measure({ ...args, directory, nats, say }),
      );
      const pinning =
        cores === "shared" ? { server_pinned_to_one_core: "no: all share all cores" } : {};
      const environment = { ...machine, storage, replicas, ...pinning, ...measured.environment };
      return { scenario: name, ...measured, environment };
    });
    process.stdout.write(`${args.json ? asJson(report) : asTable(report)}\n`);
  };
  return { command: name, describe, builder: options, handler };
}
