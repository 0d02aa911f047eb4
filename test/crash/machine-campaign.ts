/**
 * Takes links, power and disks from three machines with their own nats-servers, under load. Nothing may be lost, except
 * after the loss of two disks: then only what `caxton cluster recover` has named.
 */
import { execFileSync, spawn } from "node:child_process";
import { appendFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { SeededRandom } from "../../src/base/random.ts";
import type { GetClusterResponse } from "../../src/gen/caxton/v1/cluster.ts";
import { Machines } from "../cluster-cases/machines.ts";
import { removeFolders } from "../integration/nats/support.ts";
import { PowerDisk } from "../support/power-disk.ts";
import { type ClusterReport, isClean } from "./cluster-campaign.ts";
import { ClusterLoad, type Findings, PARTITIONS, SETS } from "./cluster-load.ts";
import { MachineNetwork, NETWORK } from "./machine-network.ts";
import { checkWithPorcupine } from "./porcupine.ts";
import { RiskedWrites } from "./risked-writes.ts";

export const MACHINE_FAULTS = [
  "one cut link between two machines",
  "one machine cut off from the network",
  "power loss of one machine",
  "power loss of two machines",
  "power loss of all machines",
  "one lost disk",
] as const;
export const TWO_DISKS = "two lost disks, and a recovery";

/** Share of the time for MACHINE_FAULTS. The rest is for lost majorities, which need other clients. */
const LOSSLESS_SHARE = 0.7;
const QUIET_MS_SPAN = 8000;
/** Longer than the election of NATS leaders takes. */
const CUT_MS_SPAN = 20_000;
const DOWN_MS_SPAN = 3000;
/** Time for the start, the last fault and the checks. A campaign that needs more has failed. */
const EXTRA_MS_MAX = 400_000;
const POLL_MS = 500;

export interface MachineCampaignOptions {
  readonly seed: number;
  readonly durationMs: number;
  readonly hasPorcupine: boolean;
  /** Folder for the logs. It is deleted if the report is clean. */
  readonly logFolder: string;
}

/** Returns why this machine can't run the campaign. Undefined if it can. */
export async function machinesProblem(): Promise<string | undefined> {
  try {
    execFileSync("unshare", ["--net", "ip", "link", "add", "switch", "type", "bridge"]);
    await (await PowerDisk.create()).dispose();
    return undefined;
  } catch (error) {
    return `they need root, loop devices, and the packages iproute2, e2fsprogs, util-linux and perl-base. ${String(error)}`;
  }
}

/** Runs the campaign in new namespaces. All its processes, links and mounts end with them. */
export function runInOwnNetwork(
  options: MachineCampaignOptions,
  disturbed: (text: string) => void,
): Promise<ClusterReport> {
  const main = join(import.meta.dirname, "machine-campaign-main.ts");
  const namespaces = ["--net", "--pid", "--fork", "--mount-proc", "--kill-child"];
  const words = [...namespaces, process.execPath, "--no-warnings", main, JSON.stringify(options)];
  const child = spawn("unshare", words, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
  return new Promise((resolve, reject) => {
    child.on("message", (message: string | ClusterReport) => {
      if (typeof message === "string") disturbed(message);
      else resolve(message);
    });
    child.once("error", reject).once("close", (code) => {
      reject(new Error(`The campaign has ended with code ${code} and without a report.`));
    });
  });
}

export async function runMachineCampaign(
  options: MachineCampaignOptions,
  disturbed: (text: string) => void,
): Promise<ClusterReport> {
  const { logFolder } = options;
  rmSync(logFolder, { recursive: true, force: true });
  mkdirSync(logFolder, { recursive: true });
  const machines = new Machines();
  await machines.setAddresses(1, NETWORK);
  const network = await MachineNetwork.create(machines.ids.length);
  const disks = await Promise.all(machines.ids.map(() => PowerDisk.create()));
  for (const [i, id] of machines.ids.entries()) {
    const listen = ["grpc", "rest"].map((api) => `api.${api}.host=${machines.hostOf(id)}`);
    machines.options.set(id, {
      directory: disks[i]!.directory,
      via: [...network.via(i), ...disks[i]!.via],
      sets: [...SETS, ...listen, "insecure=true", "storage.sizeBytesMax=1073741824"],
      logged: (line) => appendFileSync(join(logFolder, `${id}.log`), `${line}\n`),
    });
  }
  const report = await new MachineCampaign({ machines, network, disks, disturbed }, options).run();
  if (isClean(report)) rmSync(logFolder, { recursive: true });
  else for (const [i, disk] of disks.entries()) keepNatsLog(disk, machines.ids[i]!, logFolder);
  await Promise.all(disks.map((disk) => disk.dispose()));
  removeFolders();
  return report;
}

function keepNatsLog({ via, directory }: PowerDisk, id: string, folder: string): void {
  const [program, ...words] = [...via, "sh", "-c", 'cat "$0/nats/nats-server.log" || true'];
  const log = execFileSync(program, [...words, directory], { maxBuffer: Infinity });
  writeFileSync(join(folder, `nats-${id}.log`), log);
}

interface Parts {
  readonly machines: Machines;
  readonly network: MachineNetwork;
  /** In the order of the machines. */
  readonly disks: readonly PowerDisk[];
  readonly disturbed: (text: string) => void;
}

class MachineCampaign {
  readonly #parts: Parts;
  readonly #options: MachineCampaignOptions;
  readonly #end = new AbortController();
  readonly #random: SeededRandom;
  readonly #load: ClusterLoad;
  readonly #counts: Record<string, number> = {};
  readonly #risked = { acknowledged: 0, lost: 0, faults: [] as string[] };

  constructor(parts: Parts, options: MachineCampaignOptions) {
    const { machines } = parts;
    const urls = machines.ids.map((id) => `${machines.hostOf(id)}:${machines.natsPort}`);
    this.#parts = parts;
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    this.#load = new ClusterLoad(machines.running, urls, options.seed, this.#end.signal);
  }

  async run(): Promise<ClusterReport> {
    const { signal } = this.#end;
    process.on("uncaughtException", (error) => this.#end.abort(error));
    const failed = sleep(this.#options.durationMs + EXTRA_MS_MAX, undefined, { signal })
      .catch(() => signal.throwIfAborted())
      .then(() => Promise.reject(new Error("The campaign did not end in time.")));
    const failures: string[] = [];
    const findings = await Promise.race([this.#disturbAndCheck(), failed]).catch(
      (error: unknown) => {
        failures.push(inspect(error));
        return { lost: 0, doubled: 0, strays: 0, faults: [] };
      },
    );
    this.#end.abort();
    const isChecked = this.#options.hasPorcupine && failures.length === 0;
    const linear = isChecked ? checkWithPorcupine(this.#load.histories) : undefined;
    return {
      ...findings,
      faults: [...findings.faults, ...this.#risked.faults, ...(linear?.faults ?? [])],
      disturbances: this.#counts,
      work: {
        ...this.#load.work,
        "messages acknowledged just before two disks were lost": this.#risked.acknowledged,
        "of these, lost as the recovery has said": this.#risked.lost,
      },
      linearized: linear?.checked ?? 0,
      failures,
    };
  }

  async #disturbAndCheck(): Promise<Findings> {
    const { durationMs } = this.#options;
    await this.#start(this.#parts.machines.ids);
    await this.#load.open();
    let isDisturbed = true;
    const faults = this.#disturb(durationMs * LOSSLESS_SHARE).finally(() => (isDisturbed = false));
    const clients = this.#load.start(() => isDisturbed && !this.#end.signal.aborted);
    await Promise.all([faults, ...clients.map(([, running]) => running)]);
    const findings = await this.#load.check();
    if (findings.lost > 0) return findings;
    const endMs = performance.now() + durationMs * (1 - LOSSLESS_SHARE);
    do await this.#loseTwoDisks();
    while (performance.now() < endMs);
    // Every recovery had all of this data.
    return this.#load.check();
  }

  /** Each round has every fault once, in a random order. The first round is completed, however long it takes. */
  async #disturb(durationMs: number): Promise<void> {
    const endMs = performance.now() + durationMs;
    const round: string[] = [];
    for (let done = 0; done < MACHINE_FAULTS.length || performance.now() < endMs; done++) {
      await sleep(this.#random.below(QUIET_MS_SPAN));
      if (round.length === 0) round.push(...MACHINE_FAULTS);
      const fault = round.splice(this.#random.below(round.length), 1)[0]!;
      const count = /\btwo\b/.test(fault) ? 2 : /\ball\b/.test(fault) ? 3 : 1;
      const ids = this.#someMachines().slice(0, count);
      // Another server that lacks data would make this the loss of two disks.
      if (fault.includes("disk")) await this.#untilWhole();
      this.#announce(fault, ids);
      const isCut = fault.includes("cut");
      if (isCut) {
        const [one = "", ...others] =
          ids.length > 1 ? ids : [...new Set([...ids, ...this.#parts.machines.ids])];
        const cuts = others.map((other) => this.#cutFor(CUT_MS_SPAN, [one, other]));
        for (const repair of await Promise.all(cuts)) repair();
      } else await this.#switchOff(ids, fault.includes("disk") ? "replace" : "cutPower");
      await sleep(this.#random.below(DOWN_MS_SPAN));
      if (!isCut) await this.#start(ids);
    }
  }

  async #loseTwoDisks(): Promise<void> {
    const { machines } = this.#parts;
    const [survivor = "", ...lost] = this.#someMachines();
    await this.#untilWhole();
    const round = this.#counts[TWO_DISKS] ?? 0;
    const writes = new RiskedWrites(`round${round}`, PARTITIONS, machines.node(lost[0]!).wire);
    await sleep(POLL_MS + this.#random.below(DOWN_MS_SPAN));
    this.#announce(TWO_DISKS, lost);
    // In every other round, the survivor has fallen behind.
    const cutMs = round % 2 === 0 ? CUT_MS_SPAN : 1;
    const repairs = await Promise.all(lost.map((id) => this.#cutFor(cutMs, [survivor, id])));
    await this.#switchOff(lost, "replace");
    await writes.stop();
    for (const repair of repairs) repair();
    const replacements = this.#start(lost);
    await machines.stop("SIGTERM", survivor);
    const said = await machines.recover(survivor);
    await Promise.all([replacements, this.#start([survivor])]);
    const found = await writes.check(said, machines.running, this.#end.signal);
    this.#risked.acknowledged += found.acknowledged;
    this.#risked.lost += found.lost;
    this.#risked.faults.push(...found.faults);
  }

  #announce(fault: string, ids: readonly string[]): void {
    this.#end.signal.throwIfAborted();
    this.#parts.disturbed(`${fault}: ${ids.join(", ")}`);
    this.#counts[fault] = (this.#counts[fault] ?? 0) + 1;
  }

  #someMachines(): string[] {
    const { ids } = this.#parts.machines;
    const from = this.#random.below(ids.length);
    return [...ids.slice(from), ...ids.slice(0, from)];
  }

  /** Cuts the link between two machines. Resolves after a random time with a function that repairs it. */
  async #cutFor(spanMs: number, ends: readonly string[]): Promise<() => void> {
    const [one = 0, other = 0] = ends.map((id) => this.#parts.machines.ids.indexOf(id));
    const repair = this.#parts.network.cut(one, other);
    await sleep(spanMs / 4 + this.#random.below(spanMs));
    return repair;
  }

  async #switchOff(ids: readonly string[], harm: "cutPower" | "replace"): Promise<void> {
    const { machines, disks } = this.#parts;
    await machines.stop("SIGKILL", ...ids);
    await Promise.all(ids.map((id) => disks[machines.ids.indexOf(id)]![harm]()));
  }

  /** A node that does not start, or ends by itself, fails the campaign. */
  async #start(ids: readonly string[]): Promise<void> {
    const { machines } = this.#parts;
    await machines.start(...ids);
    for (const node of ids.map((id) => machines.node(id))) {
      void node.server.ended.then(({ code, signal }) => {
        if (machines.running.get(node.id) !== node) return;
        this.#end.abort(new Error(`${node.id} ended by itself with ${signal ?? code}.`));
      });
    }
  }

  /** Resolves when all servers have all data. */
  async #untilWhole(): Promise<void> {
    const { machines } = this.#parts;
    const { id, server } = machines.node(machines.ids[0]!);
    const url = `http://${machines.hostOf(id)}:${server.restPort}/api/v1/cluster`;
    for (;;) {
      const answer = await fetch(url).catch(() => undefined);
      const { cluster } = ((await answer?.json()) ?? {}) as GetClusterResponse;
      if (cluster?.incompleteCopies.length === 0 && !cluster.storageUnavailable) return;
      await sleep(POLL_MS, undefined, { signal: this.#end.signal });
    }
  }
}
