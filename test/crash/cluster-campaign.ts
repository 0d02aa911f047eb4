/**
 * Disturbs a cluster of several nodes under load, and checks the result. Every acknowledged request must have taken
 * effect once and in order.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { CampaignNodes } from "./campaign-nodes.ts";
import { ClusterLoad, type Findings, SETS, type Work } from "./cluster-load.ts";
import { Disturber } from "./disturber.ts";
import { Network } from "./network.ts";
import type { PorcupineResult, checkWithPorcupine } from "./porcupine.ts";

export interface ClusterReport extends Findings {
  /** Number of disturbances that took effect, by their name. */
  readonly disturbances: Readonly<Record<string, number>>;
  readonly work: Work;
  /** Number of operations on counters that Porcupine has checked. */
  readonly linearized: number;
  /** Reasons why the campaign did not reach its checks, such as a crash of a node or a request without an answer. */
  readonly failures: readonly string[];
}

export interface ClusterCampaignOptions {
  readonly nodes: number;
  readonly natsServers: 1 | 3;
  /** True if the wall clocks of the nodes are one hour apart. */
  readonly areClocksApart: boolean;
  readonly seed: number;
  readonly durationMs: number;
  /** Undefined if Porcupine can't run. */
  readonly porcupine: typeof checkWithPorcupine | undefined;
  /** Folder for the logs. They are only written if the report is not clean. */
  readonly logFolder: string;
  readonly disturbed: (text: string) => void;
}

const THREE_SERVERS = ["storage.nats.replicas=3", "storage.nats.durability=fast"];
const CLOCKS_AHEAD_MS = [3_600_000, 0, -3_600_000];
/** Time for the start, the last answers and the checks. A campaign that needs more has failed. */
const EXTRA_MS_MAX = 300_000;
const NO_FINDINGS: Findings = { lost: 0, doubled: 0, strays: 0, faults: [] };
const NOT_CHECKED: PorcupineResult = { checked: 0, faults: [] };

export function isClean({ lost, doubled, strays, faults, failures }: ClusterReport): boolean {
  return lost + doubled + strays + faults.length + failures.length === 0;
}

/** Rejects only if the nats-servers don't start. Each later error is a failure in the report. */
export async function runClusterCampaign(options: ClusterCampaignOptions): Promise<ClusterReport> {
  const end = new AbortController();
  const fail = (error: unknown): void => end.abort(error);
  const clocks = Array.from({ length: options.nodes }, (_, i) => {
    const aheadMs = options.areClocksApart ? CLOCKS_AHEAD_MS[i % CLOCKS_AHEAD_MS.length]! : 0;
    return [`n${String(i + 1)}`, aheadMs] as const;
  });
  const network = await Network.start(options.natsServers);
  const sets = options.natsServers === 1 ? SETS : [...SETS, ...THREE_SERVERS];
  const nodes = await CampaignNodes.on(network, { clocks: new Map(clocks), sets, crashed: fail });
  // Errors in callbacks of libraries would otherwise end the process, and the campaigns that follow.
  process.on("uncaughtException", fail);
  try {
    return await new ClusterCampaign(nodes, network, options, end).run();
  } finally {
    await nodes.dispose();
    process.off("uncaughtException", fail);
  }
}

class ClusterCampaign {
  readonly #nodes: CampaignNodes;
  readonly #options: ClusterCampaignOptions;
  /** Ends all clients and disturbances, at the first failure or after the checks. */
  readonly #end: AbortController;
  readonly #load: ClusterLoad;
  readonly #disturber: Disturber;
  /** Tasks that have not ended, with their names. */
  readonly #tasks = new Map<Promise<unknown>, string>();
  #lastFaultMs = Infinity;

  constructor(
    nodes: CampaignNodes,
    network: Network,
    options: ClusterCampaignOptions,
    end: AbortController,
  ) {
    const { seed, disturbed } = options;
    const more = (): boolean => !end.signal.aborted && performance.now() < this.#lastFaultMs;
    const urls = network.servers.map(({ url }) => url);
    this.#nodes = nodes;
    this.#options = options;
    this.#end = end;
    this.#load = new ClusterLoad(nodes.running, urls, seed, end.signal);
    this.#disturber = new Disturber(nodes, network, { seed, more, disturbed });
  }

  async run(): Promise<ClusterReport> {
    const { porcupine, logFolder } = this.#options;
    const { histories } = this.#load;
    const failures: string[] = [];
    const findings = await this.#untilFailure().catch((error: unknown) => {
      failures.push(inspect(error));
      return NO_FINDINGS;
    });
    this.#end.abort();
    // After a failure, the histories lack the additions that were not answered.
    const { checked, faults } =
      porcupine === undefined || failures.length > 0 ? NOT_CHECKED : porcupine(histories);
    const report = {
      ...findings,
      faults: [...findings.faults, ...faults],
      disturbances: { ...this.#disturber.counts },
      work: this.#load.work,
      linearized: checked,
      failures,
    };
    if (!isClean(report)) {
      await this.#nodes.keepLogs(logFolder);
      writeFileSync(join(logFolder, "histories.json"), JSON.stringify(histories));
      writeFileSync(join(logFolder, "report.json"), JSON.stringify(report, undefined, 2));
    }
    await this.#load.close();
    return report;
  }

  async #untilFailure(): Promise<Findings> {
    const { signal } = this.#end;
    const failed = sleep(this.#options.durationMs + EXTRA_MS_MAX, undefined, { signal })
      .catch(() => signal.throwIfAborted())
      .then(() => {
        throw new Error(`These did not end in time: ${[...this.#tasks.values()].join(", ")}.`);
      });
    return Promise.race([this.#disturbAndCheck(), failed]);
  }

  async #disturbAndCheck(): Promise<Findings> {
    const starts = this.#nodes.ids.map((id) => this.#nodes.start(id));
    await this.#task("the start of the nodes", Promise.all(starts));
    await this.#task("the first deployments", this.#load.open());
    this.#lastFaultMs = performance.now() + this.#options.durationMs;
    let isDisturbed = true;
    const disturbances = Promise.all([
      this.#task("the faults of processes", this.#disturber.disturbProcesses()),
      this.#task("the faults of the network", this.#disturber.disturbNetwork()),
    ]).finally(() => (isDisturbed = false));
    const clients = this.#load.start(() => isDisturbed && !this.#end.signal.aborted);
    await Promise.all([disturbances, ...clients.map(([name, run]) => this.#task(name, run))]);
    return this.#task("the checks", this.#load.check());
  }

  #task<T>(name: string, running: Promise<T>): Promise<T> {
    this.#tasks.set(running, name);
    return running.finally(() => this.#tasks.delete(running));
  }
}
