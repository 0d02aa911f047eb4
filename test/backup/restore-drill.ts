/**
 * Runs a bank on three nodes that are killed, and then loses all of them with their disks. Restores the end of the archive to a
 * new cluster, and random times to single nodes.
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "../../src/base/random.ts";
import { IDS, Machines } from "../cluster-cases/machines.ts";
import { ClusterClient } from "../crash/cluster-client.ts";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { startServerProcess } from "../support/server.ts";
import { manifest, Wire } from "../support/wire.ts";
import { BANK_SOURCE, type BankAudit, DrillBank } from "./drill-bank.ts";
import { restore, startOffline, toTime } from "./restore-support.ts";

export interface DrillPlan {
  readonly accounts: number;
  readonly clients: number;
  readonly kills: number;
  /** Number of transfers before each kill, while the node is down, and before the loss of all nodes. */
  readonly transfers: number;
  readonly restores: number;
  readonly seed: number;
  /** Settings of all nodes. */
  readonly sets: readonly string[];
  readonly report: (line: string) => void;
}

export interface DrillResult {
  readonly faults: readonly string[];
  /** Time from the first acknowledgement that the new cluster lacks to the loss of the old one. */
  readonly missedMs: number;
}

const SIZE = "storage.sizeBytesMax=1073741824";
const NEVER = new AbortController().signal;

export async function runRestoreDrill(plan: DrillPlan): Promise<DrillResult> {
  const drill = new RestoreDrill(plan);
  try {
    return await drill.run();
  } finally {
    await drill.dispose();
  }
}

class RestoreDrill {
  readonly #plan: DrillPlan;
  readonly #random: SeededRandom;
  readonly #bank: DrillBank;
  readonly #archive = temporaryFolder();
  readonly #old = new Machines();
  readonly #new = new Machines(["d", "e", "f"]);
  readonly #load = new AbortController();
  readonly #faults: string[] = [];

  constructor(plan: DrillPlan) {
    this.#plan = plan;
    this.#random = new SeededRandom(plan.seed);
    this.#bank = new DrillBank(plan.accounts);
    const sets = [SIZE, `backup.url=${this.#archive}`, ...plan.sets];
    for (const { options } of [this.#old, this.#new]) {
      for (const [id, own] of options) options.set(id, { ...own, sets });
    }
  }

  async run(): Promise<DrillResult> {
    const { fromMs, lostMs } = await this.#runAndLose();
    const reachedMs = await this.#restoreCluster();
    const audit = await this.#bank.audit(new ClusterClient(this.#new.running, 0, NEVER));
    await this.#new.dispose();
    this.#check("the new cluster", reachedMs, audit);
    for (let n = 0; n < this.#plan.restores; n++) {
      await this.#restoreNode(fromMs + this.#random.below(reachedMs - fromMs));
    }
    if (this.#faults.length > 0) {
      const kept = mkdtempSync(join(tmpdir(), "caxton-drill-archive-"));
      cpSync(this.#archive, kept, { recursive: true });
      this.#plan.report(`the archive is kept in ${kept}`);
    }
    return { faults: this.#faults, missedMs: Math.max(0, lostMs - audit.firstMissingMs) };
  }

  async dispose(): Promise<void> {
    this.#load.abort();
    await Promise.all([this.#old.dispose(), this.#new.dispose()]);
    removeFolders();
  }

  async #runAndLose(): Promise<{ fromMs: number; lostMs: number }> {
    const { clients, kills, report } = this.#plan;
    const [old, bank, { signal }] = [this.#old, this.#bank, this.#load];
    await old.setAddresses(61);
    await old.start(...IDS);
    const clientOf = (first: number) => new ClusterClient(old.running, first, signal);
    await clientOf(0).untilAnswered((wire) =>
      wire.deployTypeScript(manifest("bank"), { "index.ts": BANK_SOURCE }),
    );
    // The span of the archive begins when each partition has a base.
    while ((await restore(["--from", this.#archive, "--dry-run"])).code !== 0) await sleep(200);
    const fromMs = Date.now();
    const load = Array.from({ length: clients }, (_, i) =>
      bank.run(clientOf(i), this.#random).catch((error: unknown) => {
        if (!signal.aborted) this.#load.abort(error);
      }),
    );
    for (let kill = 1; kill <= kills; kill++) {
      await this.#moreTransfers();
      const id = IDS[this.#random.below(IDS.length)]!;
      await old.stop("SIGKILL", id);
      await this.#moreTransfers();
      await old.start(id);
      report(`kill ${kill} of ${kills}: node ${id} is back, ${bank.acknowledged} transfers`);
    }
    await this.#moreTransfers();
    const lostMs = Date.now();
    await old.stop("SIGKILL", ...IDS);
    this.#load.abort();
    await Promise.all(load);
    for (const { directory } of old.options.values()) rmSync(directory, { recursive: true });
    report(
      `lost all nodes and disks after ${bank.acknowledged} transfers in ${lostMs - fromMs} ms`,
    );
    return { fromMs, lostMs };
  }

  async #moreTransfers(): Promise<void> {
    const wanted = this.#bank.acknowledged + this.#plan.transfers;
    while (this.#bank.acknowledged < wanted) await sleep(50, undefined, this.#load);
  }

  /** Follows the steps of docs/operate/backup.md. Resolves with the time that was reached. */
  async #restoreCluster(): Promise<number> {
    const machines = this.#new;
    await machines.setAddresses(64);
    const [first, ...others] = machines.ids.map((id) => machines.optionsOf(id));
    const serving = others.map(({ directory, sets = [], env }) =>
      startOffline(["storage", "serve"], [...sets, `storage.directory=${directory!}`], env),
    );
    const args = [
      "--from",
      this.#archive,
      "--to",
      "jetstream",
      "--to-directory",
      first!.directory!,
    ];
    const { code, output } = await restore(args, first!.sets, first!.env);
    for (const { child } of serving) child.kill("SIGTERM");
    await Promise.all(serving.map(({ finished }) => finished));
    if (code !== 0) throw new Error(`the restore to a new cluster failed:\n${output}`);
    await machines.start(...machines.ids);
    return Date.parse(/ as of (\S+)/.exec(output)![1]!);
  }

  async #restoreNode(toMs: number): Promise<void> {
    const directory = join(temporaryFolder(), "data");
    // A takeover on a slow machine delays the copy of the streams, which the bank does not use.
    const { code, output } = await restore(
      ["--from", this.#archive, ...toTime(toMs), "--accept-old-copy", "--to-directory", directory],
      [SIZE],
    );
    if (code !== 0)
      throw new Error(`the restore to ${new Date(toMs).toISOString()} failed:\n${output}`);
    const server = await startServerProcess({ directory, sets: [SIZE, ...this.#plan.sets] });
    const wire = new Wire(server.endpoint);
    try {
      const nodes = new Map([["single", { id: "single", server, wire }]]);
      this.#check(
        "a single node",
        toMs,
        await this.#bank.audit(new ClusterClient(nodes, 0, NEVER)),
      );
    } finally {
      wire.close();
      await server.dispose();
      rmSync(directory, { recursive: true });
    }
  }

  #check(target: string, toMs: number, audit: BankAudit): void {
    const name = `${target} as of ${new Date(toMs).toISOString()}`;
    const faults = [...audit.faults];
    if (audit.firstMissingMs < toMs) {
      faults.push(
        `it lacks a transfer that was acknowledged ${toMs - audit.firstMissingMs} ms before`,
      );
    }
    // All nodes have the same clock, so nothing makes the cut go further.
    if (audit.newestMs > toMs)
      faults.push(`it has a transfer from ${audit.newestMs - toMs} ms later`);
    this.#plan.report(
      `${name}: ${audit.transfers} transfers, ${faults.join("; ") || "exact total"}`,
    );
    this.#faults.push(...faults.map((fault) => `${name}: ${fault}`));
  }
}
