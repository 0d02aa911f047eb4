/**
 * The audit log of a node. The pipeline reports each access to it. docs/security/audit.md has the promises.
 *
 * Owns the node's chains, one for each kind of access, and the timer of their upkeep.
 * 1. A change runs only after its intent is durable, unless it repairs the server. Its result then replaces the intent.
 * 2. Answers wait for their records only for a bounded time. Records that can't be stored wait in memory.
 * 3. Reads and messages never wait.
 */
import { type AuditEntry, UNKNOWN_RESULT } from "../../base/audit/record.ts";
import { auditBytesMax } from "../../base/config/config-audit.ts";
import type { Config } from "../../base/config/config-schema.ts";
import { itemsOf } from "../../base/config/setting-types.ts";
import { CaxtonError, ERRORS } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { type TaskLog, Tasks } from "../../base/tasks.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { bytesOf, ChainWriter } from "./chain-writer.ts";
import { type AccessFacts, boundedFacts, factsOf, REFUSALS } from "./entry.ts";
import { GroupCommit, type Pace } from "./group-commit.ts";
import type { Audit, AuditedAccess } from "./port.ts";
import { AuditReader } from "./reading.ts";
import { type Allowances, Repeats } from "./repeats.ts";
import type { Records } from "./stored-chain.ts";
import { chainName, type Kind, KINDS, Writers } from "./writers.ts";

/** Replicated streams need up to 12 s to elect a leader. */
const INTENT_WAIT_MS = 15_000;
const ANSWER_WAIT_MS = 2000;
/** Size of the intents of running changes. They must fit into the head. */
const INTENT_BYTES_MAX = 512 * 1024;
const UPKEEP_MS = 10_000;
const UPKEEP = "maintaining the audit log";
/** Interval of the upkeep for nodes that are gone. There may be many. */
const FOREIGN_UPKEEP_MS = 3_600_000;
const RETRY = { retryAfterMs: 1000 };
/** Changes that free space or save the data. They run on a full disk, and their records follow. */
const NEEDED_WHEN_FULL = new Set(["DeleteAgent", "CreateBackup"]);
const READS_CONTENTS = new Set<string | undefined>(["contents.read", "audit.read"]);

const PROMPT: Pace = { timeShare: 0.05, delayMsMin: 0, delayMsMax: 500 };
const BATCHED: Pace = { timeShare: 0.005, delayMsMin: 3000, delayMsMax: 5000 };
const MANY: Allowances = { caller: 600, chain: 6000 };

/** `share` is the chain's part of audit.bytesMax. */
const CHAINS: Record<Kind, { share: number; pace: Pace; allowances: Allowances }> = {
  changes: { share: 0.4, pace: { ...PROMPT, timeShare: 0.5 }, allowances: MANY },
  refusals: { share: 0.15, pace: PROMPT, allowances: { caller: 1, chain: 600 } },
  strangers: { share: 0.1, pace: PROMPT, allowances: { caller: 1, chain: 60 } },
  reads: { share: 0.2, pace: BATCHED, allowances: MANY },
  messages: { share: 0.15, pace: BATCHED, allowances: MANY },
};

export interface AuditOptions {
  readonly records: Records;
  readonly config: { readonly current: Pick<Config, "audit" | "node" | "cluster" | "storage"> };
  readonly log: Pick<Logger, "error"> & TaskLog;
  readonly revealsToken: (text: string) => boolean;
  readonly now: () => number;
}

/** Counts since the node started, and the present state. */
export interface ChainStatus {
  accesses: number;
  summarized: number;
  evicted: number;
  dropped: number;
  readonly isFailing: boolean;
}

interface Chain {
  readonly writer: ChainWriter;
  readonly commits: GroupCommit;
  readonly repeats: Repeats;
  readonly status: ChainStatus;
}

export class AuditLog implements Audit {
  readonly reader: AuditReader;
  readonly #options: AuditOptions;
  readonly #writers: Writers;
  readonly #chains: Record<Kind, Chain>;
  #intentBytes = 0;
  /** The setting audit.include, and its items. */
  #included = { text: "", items: new Set<string>() };
  readonly #tasks: Tasks;
  #foreignUpkeepMs = 0;

  constructor(options: AuditOptions) {
    const { records, config, now } = options;
    const { cluster, node } = config.current;
    this.#options = options;
    this.#tasks = new Tasks(options.log);
    this.#writers = new Writers(records, cluster.enabled ? node.id : "", now);
    this.reader = new AuditReader(records, this.#writers);
    const chains = KINDS.map((kind) => [kind, this.#chainOf(kind)]);
    this.#chains = Object.fromEntries(chains) as Record<Kind, Chain>;
  }

  start(): this {
    void this.upkeep();
    this.#tasks.every(UPKEEP, UPKEEP_MS, () => this.#keepUp());
    return this;
  }

  /** Stores what waits in memory, if the storage answers in time. */
  async stop(): Promise<void> {
    void this.#tasks.stop();
    const stopping = Object.values(this.#chains).map(({ repeats, commits }) => {
      if (repeats.close()) void commits.request();
      return commits.stop();
    });
    await withTimeout(ANSWER_WAIT_MS, Promise.all(stopping));
    const records = Object.values(this.#chains).reduce((sum, { writer }) => sum + writer.queued, 0);
    if (records > 0) this.#options.log.error({ records }, "lost audit records at the stop");
  }

  statusOf(kind: Kind): Readonly<ChainStatus> {
    return this.#chains[kind].status;
  }

  async beginChange(access: AuditedAccess): Promise<(result: string) => Promise<void>> {
    const { writer, commits, status } = this.#chains.changes;
    const facts = factsOf(access);
    const intent = this.#entryOf(facts, UNKNOWN_RESULT);
    const bytes = bytesOf([intent]);
    const withdraw = (): Promise<unknown> => {
      if (writer.open.delete(intent)) this.#intentBytes -= bytes;
      return commits.request();
    };
    const failure = await this.#storeIntent(intent, bytes, access.repairs);
    if (failure !== undefined) {
      const { code, message } = failure;
      if (!access.repairs && !(code === "STORAGE_FULL" && NEEDED_WHEN_FULL.has(facts.method))) {
        void withdraw();
        void this.#add("refusals", facts, code);
        const text = `The change was not made, because its audit record can't be stored. ${message}`;
        throw new CaxtonError(code, text, ERRORS[code].retryable ? RETRY : {});
      }
      this.#options.log.warn({ access: intent }, "began a change before its audit record");
    }
    return async (result) => {
      const written = withdraw();
      if (REFUSALS.has(result)) return this.refused(access, result);
      status.accesses++;
      if (!writer.append({ ...intent, timeMs: this.#options.now(), result })) status.dropped++;
      return this.#stored("changes", written);
    };
  }

  async refused(access: AuditedAccess, result: string, count = 1): Promise<void> {
    const kind = access.caller === "" ? "strangers" : "refusals";
    await this.#stored(kind, this.#add(kind, factsOf(access), result, count));
  }

  get includesMessages(): boolean {
    return this.#includedItems().has("messages");
  }

  #includedItems(): ReadonlySet<string> {
    const { include } = this.#options.config.current.audit;
    if (include !== this.#included.text) {
      this.#included = { text: include, items: new Set(itemsOf(include)) };
    }
    return this.#included.items;
  }

  allowed(access: AuditedAccess, result: string): void {
    const items = this.#includedItems();
    const kind = access.kind === "message" ? "messages" : "reads";
    if (items.has(kind) || (items.has("contents") && READS_CONTENTS.has(access.permission))) {
      void this.#add(kind, factsOf(access), result);
    }
  }

  /** Chains the counts of the last minute and deletes old records, also those of nodes that are gone. Never rejects. */
  upkeep(): Promise<void> {
    return this.#tasks.run(UPKEEP, () => this.#keepUp());
  }

  async #keepUp(): Promise<void> {
    const chains = Object.values(this.#chains);
    const nowMs = this.#options.now();
    for (const { repeats } of chains) repeats.turn(nowMs);
    const isForeignDue = Math.abs(nowMs - this.#foreignUpkeepMs) > FOREIGN_UPKEEP_MS;
    if (isForeignDue) this.#foreignUpkeepMs = nowMs;
    for (const { number, isOwn, hasLapsed } of await this.#writers.all()) {
      if (isOwn) await Promise.all(chains.map(({ commits }) => commits.request()));
      else if (hasLapsed && isForeignDue) {
        for (const kind of KINDS) await this.#writerOf(kind, async () => number).write();
      }
    }
  }

  async #storeIntent(
    intent: AuditEntry,
    bytes: number,
    repairs: boolean,
  ): Promise<CaxtonError | undefined> {
    const { writer, commits } = this.#chains.changes;
    if (this.#intentBytes + bytes > INTENT_BYTES_MAX) {
      return new CaxtonError("OVERLOADED", `${writer.open.size} other changes are running.`);
    }
    this.#intentBytes += bytes;
    writer.open.add(intent);
    const waitMs = repairs ? ANSWER_WAIT_MS : INTENT_WAIT_MS;
    const endsAt = performance.now() + waitMs;
    for (let leftMs = waitMs; leftMs > 0; leftMs = endsAt - performance.now()) {
      const outcome = await withTimeout(leftMs, Promise.all([commits.request()]));
      if (outcome === undefined) break;
      if (outcome[0]?.code !== "STORAGE_UNAVAILABLE") return outcome[0];
    }
    return new CaxtonError("STORAGE_UNAVAILABLE");
  }

  #add(kind: Kind, facts: AccessFacts, result: string, count = 1): Promise<unknown> {
    const { repeats, commits, status } = this.#chains[kind];
    status.accesses += count;
    if (!repeats.add(facts, result, this.#options.now(), count)) status.summarized += count;
    return commits.request();
  }

  async #stored(kind: Kind, written: Promise<unknown>): Promise<void> {
    if (!this.#chains[kind].status.isFailing) await withTimeout(ANSWER_WAIT_MS, written);
  }

  #entryOf(facts: AccessFacts, result: string): AuditEntry {
    const { now, config, revealsToken } = this.#options;
    const timeMs = now();
    const { id: node } = config.current.node;
    const bounded = boundedFacts(facts, revealsToken);
    return { timeMs, startedMs: timeMs, node, ...bounded, result, count: 1 };
  }

  #chainOf(kind: Kind): Chain {
    const { pace, allowances } = CHAINS[kind];
    const writer = this.#writerOf(kind, () => this.#writers.own());
    const failed = (err: CaxtonError): void => {
      this.#options.log.warn({ chain: kind, err }, "failed to store audit records");
    };
    const commits = new GroupCommit(() => writer.write(), pace, failed);
    const repeats = new Repeats(writer, allowances, (facts, code) => this.#entryOf(facts, code));
    const status = {
      accesses: 0,
      summarized: 0,
      evicted: 0,
      dropped: 0,
      get isFailing() {
        return commits.failure !== undefined;
      },
    };
    return { writer, commits, repeats, status };
  }

  #writerOf(kind: Kind, number: () => Promise<number>): ChainWriter {
    const { records, config, now } = this.#options;
    return new ChainWriter({
      records,
      now,
      node: config.current.node.id,
      name: async () => chainName(await number(), kind),
      limits: () => ({
        keepMs: config.current.audit.keepMs,
        bytesMax: auditBytesMax(config.current) * CHAINS[kind].share,
      }),
      evicted: (count) => (this.#chains[kind].status.evicted += count),
    });
  }
}
