/** The real server of the test of features together: one node on its own disk, or a cluster on JetStream. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import { restore, startOffline } from "../backup/restore-support.ts";
import { runCommand } from "../support/command-line.ts";
import { type NatsServer, startNatsServer } from "../support/nats-servers.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { LIMITS, type Limits } from "./operations.ts";

const ERROR_LEVEL = 50;
const PARTITIONS_MAX = 16;

interface Node {
  readonly server: ServerProcess;
  readonly client: CaxtonClient;
  readonly limits: Limits;
}

export class Nodes {
  readonly count: number;
  readonly #folder = mkdtempSync(join(tmpdir(), "caxton-model-"));
  readonly #running = new Map<number, Node>();
  readonly #started: ServerProcess[] = [];
  #nats: NatsServer | undefined;
  /** Counts the restores. Each gets new folders. */
  #generation = 0;
  #partitions = 4;
  #backups = 0;
  #called = 0;

  constructor(count: number) {
    this.count = count;
  }

  /** Each operation calls another node, which must know what the one before has acknowledged. */
  rotate(): void {
    this.#called++;
  }

  get #node(): Node {
    return [...this.#running.values()][this.#called % this.#running.size]!;
  }

  get client(): CaxtonClient {
    return this.#node.client;
  }

  /** Address of the agent's routes, without a scheme. */
  get routes(): string {
    return `127.0.0.1:${this.#running.size > 0 ? this.#node.server.restPort : 1}/agents/default/list`;
  }

  hasAny(limits: Limits): boolean {
    return this.#running.values().some((node) => node.limits === limits);
  }

  /** The errors that any node has logged, except those of actors. */
  get errors(): unknown[] {
    const lines = this.#started.flatMap((server) => server.log());
    return lines.filter(({ level, actor }) => Number(level) >= ERROR_LEVEL && actor === undefined);
  }

  #directoryOf(index: number): string {
    return join(this.#folder, `data-${this.#generation}-${index}`);
  }

  get #storageSets(): string[] {
    // The default log is too small for large contents once it is split among 16 streams.
    const sizes = [`partitions.count=${this.#partitions}`, "storage.sizeBytesMax=1073741824"];
    if (this.#nats === undefined) return sizes;
    return [
      ...sizes,
      "storage.engine=jetstream",
      `storage.nats.servers=${this.#nats.url}`,
      "cluster.enabled=true",
    ];
  }

  async startAll(): Promise<void> {
    await this.#startNats();
    // A single node gets sleepy only by a later start, so that some of its recoveries replay the whole log.
    const limits = this.count > 1 ? "sleepy" : "usual";
    const starts = Array.from({ length: this.count }, (_, i) => this.start(i, limits));
    // Waits for all, so that none runs on after a failure.
    await Promise.allSettled(starts);
    await Promise.all(starts);
  }

  async #startNats(): Promise<void> {
    if (this.count > 1) this.#nats ??= await startNatsServer({ storeBytesMax: 8 * 1024 ** 3 });
  }

  async start(index: number, limits: Limits): Promise<void> {
    const sets = [...this.#storageSets, `node.id=n${index}`, ...LIMITS[limits]];
    const server = await startServerProcess({ directory: this.#directoryOf(index), sets });
    this.#started.push(server);
    this.#running.set(index, { server, client: connect({ endpoint: server.endpoint }), limits });
  }

  /** Resolves when each node has its partitions. Other operations overlap with the moves. */
  async settled(): Promise<void> {
    if (this.count === 1) return;
    await until(async () => {
      const { partitions } = (await this.client.cluster.getCluster({})).cluster!;
      const isStill = partitions.every(({ open, nextOwner }) => open && nextOwner === "");
      return isStill && new Set(partitions.map(({ owner }) => owner)).size === this.count;
    });
  }

  async kill(index: number, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const { server, client } = this.#running.get(index)!;
    this.#running.delete(index);
    await server.kill(signal);
    client.close();
  }

  async #killAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((index) => this.kill(index)));
    await this.#nats?.dispose();
    this.#nats = undefined;
  }

  get canSplit(): boolean {
    return this.#partitions < PARTITIONS_MAX;
  }

  /** Whether the next split gives the actor another partition. */
  splitMoves(address: string): boolean {
    return partitionOf(hashAddressText(address), 2 * this.#partitions) >= this.#partitions;
  }

  /** Doubles the partitions. A later restore splits a backup that has fewer. */
  async split(): Promise<void> {
    // The lease of a killed node would lock the storage of a cluster.
    const signal = this.count > 1 ? "SIGTERM" : "SIGKILL";
    await Promise.all([...this.#running.keys()].map((index) => this.kill(index, signal)));
    const sets = [...this.#storageSets, `storage.directory=${this.#directoryOf(0)}`];
    this.#partitions *= 2;
    const args = ["storage", "repartition", "--partitions", String(this.#partitions)];
    const { code, output } = await startOffline(args, sets).finished;
    expect(code, output).toBe(0);
    await this.startAll();
  }

  /** Resolves with the file. */
  async backUp(): Promise<string> {
    const file = join(this.#folder, `backup-${++this.#backups}`);
    const env = { CAXTON_ENDPOINT: this.#node.server.endpoint };
    expect(await runCommand(["backup", "create", file], env)).toMatchObject({ code: 0 });
    return file;
  }

  async restore(file: string): Promise<void> {
    await this.#killAll();
    this.#generation++;
    await this.#startNats();
    const to = this.count > 1 ? ["--to", "jetstream"] : [];
    const args = [file, ...to, "--to-directory", this.#directoryOf(0)];
    const { code, output } = await restore(args, this.#storageSets);
    expect(code, output).toBe(0);
    await this.startAll();
  }

  async dispose(): Promise<void> {
    await this.#killAll();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
