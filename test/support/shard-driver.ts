/**
 * Runs one real shard with the real executor, step by step. The shard works only during `run`, and frames become
 * durable only with `commit`. The log is kept when `restart` replaces the shard, so that the new shard recovers from
 * the log.
 */
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { mailboxLevelsBytes } from "../../src/actors/partition/state/mailbox-levels.ts";
import { createHash } from "node:crypto";
import { hashAddressText, partitionOf, splitAgent } from "../../src/actors/message/address.ts";
import { compileManifest } from "../../src/actors/agent/manifest.ts";
import type { AgentManifest } from "../../src/actors/agent/manifest.ts";
import type { Control } from "../../src/actors/partition/control.ts";
import type { PartitionProcessor } from "../../src/actors/partition/processor.ts";
import type { Query } from "../../src/actors/partition/query-protocol.ts";
import { PartitionRecovery } from "../../src/actors/partition/checkpoint/recovery.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import type { SendTicket } from "../../src/actors/partition/state/routed-sends.ts";
import { actorCountsBytes } from "../../src/actors/worker/quotas/actor-counts.ts";
import { SubmissionRows, unpackResults } from "../../src/actors/worker/client-rows.ts";
import { Shard } from "../../src/actors/worker/shard.ts";
import {
  FLAG_CLIENT,
  FLAG_REPLY,
  FLAG_WANTS_REPLY,
} from "../../src/actors/message/envelope-codes.ts";
import { decodeMessage, encodeEnvelope } from "../../src/actors/message/envelope.ts";
import { TIMERS_FEATURE } from "../../src/actors/message/large-bodies.ts";
import { askOf } from "../../src/actors/message/event-token.ts";
import { rewriteModule } from "../../src/actors/wasm/rewrite/rewriter.ts";
import { sandboxHost } from "../../src/compile/pipeline/sandbox-imports.ts";
import { WasmInstance } from "../../src/actors/wasm/instance.ts";
import type { LoadedModule } from "../../src/actors/wasm/loaded-module.ts";
import { deltaOf } from "../../src/actors/wasm/memory-delta.ts";
import type { MemoryDelta } from "../../src/actors/wasm/memory-delta.ts";
import { WasmExecutor } from "../../src/actors/wasm/wasm-executor.ts";
import { Packer } from "../../src/actors/worker/packed-bytes.ts";
import type { FromWorker } from "../../src/actors/worker/from-worker.ts";
import type { OpenPartition, ToWorker } from "../../src/actors/worker/to-worker.ts";
import { readFrameHeader } from "../../src/storage/frame-codec.ts";
import { checkpointOf } from "../../src/storage/frame-entries.ts";
import type { NodeLimits, SnapshotConfig } from "../../src/base/config/config-schema.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import { loadConfig } from "../../src/base/config/config.ts";

const INCARNATION = 7;

export interface DrivenAgent {
  /** Name of the agent in the namespace `default`, or `namespace/name`. */
  readonly name: string;
  /** Code of the agent: the bytes of an upload, or a loaded module. */
  readonly wasm: Uint8Array | LoadedModule;
  /** The field `spec` of the manifest, as YAML. */
  readonly spec?: string;
  /** False for an agent that was deployed before traces existed. */
  readonly carriesTrace?: boolean;
  /** True to treat the code as one whose memory can't be copied. */
  readonly replayOnly?: boolean;
  /** Set to let the partition know that the code has promises. */
  readonly guestKind?: "quickjs";
  /** True if the host carries its variables and timers, instead of its own export and import. */
  readonly isCarried?: boolean;
  /** Equal for revisions that run on each other's memory, although their limits give them different modules. */
  readonly memoryKey?: string;
}

/** Result of a client's request. A reply includes its text. */
export interface Told {
  readonly kind: "accepted" | "refused" | "reply" | "failure";
  readonly requestId: number;
  readonly duplicate?: boolean;
  readonly frame?: number | undefined;
  readonly code?: string;
  readonly text?: string;
}

export interface Relayed {
  readonly destination: number;
  readonly n: number;
  readonly text: string;
}

type Group = Extract<FromWorker, { kind: "group" }>;

export class ShardDriver {
  readonly told: Told[] = [];
  readonly relayed: Relayed[] = [];
  /** Numbers of the messages of the NATS stream that the shard reported as settled. */
  readonly streamSettled: number[] = [];
  /** Texts that agents logged, and texts that the node logged about agents. */
  readonly logged: string[] = [];
  readonly refetches: { readonly source: number; readonly n: number }[] = [];
  /** Acknowledgements that the shard sent to other partitions for their messages. */
  readonly acknowledged: { readonly source: number; readonly n: number }[] = [];
  /** Durable frames of each partition. */
  readonly log = new Map<number, Buffer[]>();
  /** Number of ranges that were read from the log. */
  reads = 0;
  /** Called for each frame that is read. */
  frameRead: (sequence: number, bytes: number) => void = () => undefined;
  /**
   * Maximum memory for frames that are kept until their actors are replayed. A change takes effect with the next
   * restart.
   */
  replayBytesMax = 128 * 1024 * 1024;
  readonly blobs = new Map<string, Buffer>();
  /** Whether the next restart finds the log full. */
  isLogFull = false;
  /** The accepted loss with which the next restart opens the partition. */
  loss: Pick<OpenPartition, "skip" | "unfinished"> = {};
  /** If true, requests to store blobs are ignored. */
  holdBlobs = false;
  /** If set, the answers to requests for blobs wait here. */
  delayed: (() => void)[] | undefined;
  /** Number of reads from blobs. */
  fetches = 0;
  /** Called after each task of the shard. */
  onStep: () => void = () => undefined;
  /** Reports of damaged data. */
  readonly damage: string[] = [];
  /** If true, the shard gets the modules of later announcements, and all after a restart, only through `supply`. */
  loadsOnDemand = false;
  /** Revisions whose modules the shard has requested and not got yet. */
  moduleRequests: number[] = [];
  private readonly modules = new Map<number, Extract<ToWorker, { kind: "module" }>>();
  /** Runs the shard's next sweep of idle actors and unused modules. */
  sweep: () => void = () => undefined;
  readonly closed: number[] = [];
  /** Trims of the log, with the blobs that were deleted. */
  readonly trims: Extract<FromWorker, { kind: "trim" }>[] = [];
  private readonly partitions: number;
  /** A change takes effect with the next restart. Agents keep the limits that they were deployed with. */
  limits: NodeLimits;
  private readonly deployedLimits: NodeLimits;
  private readonly snapshots: SnapshotConfig;
  /** Agents in the order of their revision numbers, which begin at 1. */
  private announced: DrivenAgent[];
  private shard!: Shard;
  private tasks: (() => void)[] = [];
  /** Groups of frames in flight, the oldest first. */
  private groups: Group[] = [];
  private readonly answers = new Map<number, unknown>();
  private lastRequest = 0;
  /** Time that the wall clock and the monotonic clock show. */
  nowMs = 1_000_000;
  /** Time by which the wall clock is ahead of `nowMs`. */
  clockAheadMs = 0;
  /** Times by which the wall clocks of other nodes are ahead of the clock of the next shard. */
  othersAheadMs: number[] = [];
  /** Time that passes with each read of the monotonic clock, to simulate a slow machine. */
  lookMs = 0;
  private elapsedMs = 0;

  /** Creates a shard that owns partition 0 of `partitions`. Deploys all agents there. */
  constructor(
    agents: readonly DrivenAgent[],
    partitions = 1,
    limits: Partial<NodeLimits> = {},
    snapshots: Partial<SnapshotConfig> = {},
  ) {
    this.announced = [...agents];
    this.partitions = partitions;
    this.snapshots = { ...loadConfig({}).snapshots, ...snapshots };
    this.limits = { ...loadConfig({}).limits, ...limits };
    this.deployedLimits = this.limits;
    this.log.set(0, []);
    this.start();
    agents.forEach(({ name }, i) => {
      this.control({
        kind: "deploy",
        agent: fullName(name),
        revision: i + 1,
        resetMemory: false,
      });
    });
    this.settle();
  }

  /**
   * Replaces the shard with a new shard, which recovers from the durable frames. If `agents` is given, the new shard
   * uses their code.
   */
  restart(agents: readonly DrivenAgent[] = this.announced): void {
    this.announced = [...agents];
    this.tasks = [];
    this.delayed = undefined;
    this.groups = [];
    this.moduleRequests = [];
    this.start();
  }

  private start(): void {
    const clock = {
      wallMs: () => this.nowMs + this.clockAheadMs,
      monotonicMs: () => (this.elapsedMs += this.lookMs) + this.nowMs,
    };
    const { limits, partitions } = this;
    const shared = new SharedArrayBuffer(8);
    const suspects = new SharedArrayBuffer(4);
    const { askChainMax } = limits;
    const liveInstances = { actorsMax: limits.liveActorsMax, bytesMax: limits.liveActorBytesMax };
    const identity = {
      worker: 0,
      partitions,
      incarnation: INCARNATION,
      eventKey: "",
      sendNoMin: 1,
    };
    const { snapshots } = this;
    const start = {
      ...identity,
      limits,
      snapshots,
      liveInstances,
      replayBytesMax: this.replayBytesMax,
      indexCacheBytesMax: 1024 * 1024,
      slowTurnMs: 0,
      tracing: false,
      shared,
      suspects,
      mailboxLevels: new SharedArrayBuffer(mailboxLevelsBytes(partitions)),
      actorCounts: new SharedArrayBuffer(actorCountsBytes(partitions)),
    };
    this.shard = new Shard(start, {
      clock,
      scheduler: {
        soon: (run) => void this.tasks.push(run),
        after: (delayMs, run) => {
          if (delayMs === snapshots.idleMs) this.sweep = run;
          return () => undefined;
        },
      },
      seed: 1,
      post: (message) => {
        this.posted(message);
      },
      createExecutor: (batch, source) =>
        new WasmExecutor(batch, clock, source, { askChainMax, eventKey: "", liveInstances }),
    });
    this.announced.forEach((agent, i) => {
      this.announceAs(i + 1, agent);
    });
    const frames = this.log.get(0)!.map((frame, i) => ({ sequence: i + 1, frame }));
    const named = frames.length === 0 ? 0 : readFrameHeader(frames.at(-1)!.frame).checkpointFrameNo;
    const checkpoint = named === 0 ? undefined : checkpointOf(frames[named - 1]!.frame);
    if (checkpoint !== undefined) {
      const { sha256 } = checkpoint;
      const content = this.blobs.get(sha256)!;
      this.handle({ kind: "checkpoint", partition: 0, sha256, content });
    }
    const from = checkpoint?.stateFrameNo ?? 0;
    this.handle({ kind: "frames", partition: 0, frames: frames.slice(from), isStandby: false });
    this.handle({ kind: "log-end", partition: 0, clocksAheadMs: this.othersAheadMs });
    this.run();
    const { isLogFull, loss } = this;
    this.handle({ kind: "open", partition: 0, wasClean: true, isLogFull, ...loss });
    this.settle();
  }

  /** Announces agents to the shard; returns their revision numbers. */
  announce(agents: readonly DrivenAgent[]): number[] {
    const first = this.announced.length + 1;
    this.announced.push(...agents);
    agents.forEach((agent, i) => {
      this.announceAs(first + i, agent);
    });
    return agents.map((_, i) => first + i);
  }

  private announceAs(id: number, agent: DrivenAgent): void {
    const { name, wasm, spec, guestKind, carriesTrace = true } = agent;
    const metadata = JSON.stringify(splitAgent(fullName(name)));
    const text = `apiVersion: caxton/v1\nkind: Agent\nmetadata: ${metadata}\nspec: {${spec ?? ""}}`;
    const manifest = compileManifest(text, this.deployedLimits);
    const module = wasm instanceof Uint8Array ? rewritten(wasm, manifest) : wasm;
    const replayOnly = agent.replayOnly === true || module.replayOnly === true;
    // Agents with the same code and the same limits share a module.
    const code = this.announced.findIndex((other) => other.wasm === wasm);
    const start = createHash("sha256")
      .update(`${String(code)} ${JSON.stringify(manifest.limits)}`)
      .digest("hex");
    this.modules.set(id, { kind: "module", sha256: start, module });
    if (!this.loadsOnDemand) this.handle(this.modules.get(id)!);
    const revision = { id, agent: fullName(name), version: String(id), manifest, replayOnly };
    const hooks = agent.isCarried
      ? { migrations: [], hasHeapUpgrades: true, features: [TIMERS_FEATURE] }
      : { exportsState: true, importsState: true };
    const starts = {
      ...hooks,
      ...(guestKind && { guestKind }),
      memoryKey: agent.memoryKey,
      moduleSha256: start,
      templateSha256: undefined,
    };
    this.handle({ kind: "revision", revision: { ...revision, ...starts, carriesTrace } });
  }

  moduleKey(revision: number): string {
    return this.modules.get(revision)!.sha256;
  }

  /** Sends the module of a revision, or the `reason` why it can't be loaded, and settles all work. */
  supply(revision: number, reason?: string): void {
    this.moduleRequests = this.moduleRequests.filter((id) => id !== revision);
    this.handle(
      reason === undefined
        ? this.modules.get(revision)!
        : { kind: "module-failed", revision, reason },
    );
    this.settle();
  }

  /** Makes the shard read the clock and handle everything that is due. */
  tick(): void {
    this.query({ kind: "status", partition: 0 });
    this.settle();
  }

  handle(message: ToWorker): void {
    this.shard.handle(message);
  }

  /** Runs the shard until it waits for something. */
  run(): void {
    for (let task = this.tasks.shift(); task !== undefined; task = this.tasks.shift()) {
      task();
      this.onStep();
    }
  }

  /** Runs one task of the shard, or commits if there is none. */
  step(): void {
    const task = this.tasks.shift();
    if (task === undefined) this.commit();
    else {
      task();
      this.onStep();
    }
  }

  /** Makes the oldest frame group in flight durable. Returns false if there is none. */
  commit(): boolean {
    const group = this.groups.shift();
    if (group === undefined) return false;
    for (const { partition, frame } of group.frames) {
      this.log.get(partition)!.push(Buffer.from(frame));
    }
    this.handle({ kind: "committed", group: group.group });
    if (group.results !== undefined) this.posted(group.results);
    return true;
  }

  /** Runs and commits until nothing is left to do. */
  settle(): void {
    do this.run();
    while (this.commit());
  }

  /** Returns the address of an actor of this agent in the partition. */
  addressIn(partition: number, agent: string): string {
    for (let i = 0; ; i++) {
      const address = `default/${agent}/k${String(i)}`;
      if (partitionOf(hashAddressText(address), this.partitions) === partition) return address;
    }
  }

  /** Sends a client message. Returns the id of the request. An `id` in the options counts as chosen by the client. */
  submit(
    receiver: string,
    text: string,
    options: {
      id?: string;
      client?: string;
      wantsReply?: boolean;
      isLookup?: boolean;
      ticket?: SendTicket;
      headers?: Record<string, string>;
    } = {},
  ) {
    const requestId = ++this.lastRequest;
    const id = options.id ?? `m-${String(requestId)}`;
    const wantsReply = options.wantsReply ?? false;
    const bytes = encodeEnvelope({
      flags: FLAG_CLIENT | (wantsReply ? FLAG_WANTS_REPLY : 0),
      id,
      sender: options.client ?? "client",
      receiver,
      contentType: "text/plain",
      content: Buffer.from(text),
      headers: options.headers,
    });
    const chosenId = options.id !== undefined;
    const rows = new SubmissionRows();
    rows.add(0, { ...options, requestId, chosenId, wantsReply, envelope: bytes });
    this.handle(rows.finish());
    return requestId;
  }

  /** Posts to the path of an event. Returns the id of the request. */
  post(path: string, text: string, sender = "client"): number {
    const requestId = ++this.lastRequest;
    const [, receiver = "", id = ""] = /^\/events\/(.+)\/(.+)$/.exec(path)!;
    const head = { flags: FLAG_REPLY, id, sender, receiver, correlation: BigInt(askOf(id)) };
    const envelope = encodeEnvelope({ ...head, content: Buffer.from(text) });
    const rows = new SubmissionRows();
    rows.add(0, { requestId, chosenId: true, wantsReply: false, envelope });
    this.handle(rows.finish());
    return requestId;
  }

  /** Asks, settles all work, and returns the result that the client got. */
  ask(receiver: string, text: string, id?: string): Told | undefined {
    const options = id === undefined ? { wantsReply: true } : { id, wantsReply: true };
    const requestId = this.submit(receiver, text, options);
    this.settle();
    return this.resultOf(requestId);
  }

  resultOf(requestId: number): Told | undefined {
    return this.told.find((one) => one.requestId === requestId);
  }

  /** Returns an empty recovery of the partition. */
  newRecovery(): PartitionRecovery {
    const identity = { id: 0, partitions: this.partitions, incarnation: INCARNATION };
    return new PartitionRecovery(identity, (id) => this.revision(id));
  }

  /**
   * Delivers a message from another partition. `n` is the number of the message in the sequence between the two
   * partitions.
   */
  relay(source: number, n: number, receiver: string, text: string, replyWith?: Uint8Array): void {
    const envelope = encodeEnvelope({
      flags: replyWith === undefined ? 0 : FLAG_WANTS_REPLY,
      replyWith,
      id: `r-${String(n)}`,
      sender: "default/elsewhere/one",
      receiver,
      contentType: "text/plain",
      content: Buffer.from(text),
    });
    this.relayEnvelope(source, n, envelope);
  }

  relayEnvelope(source: number, n: number, envelope: Buffer): void {
    const packer = new Packer();
    const relays = [{ destination: 0, n, ...packer.add(envelope, 0, envelope.length) }];
    this.handle({ kind: "relay", source, relays, bytes: packer.finish() });
  }

  /** Delivers a message of the NATS stream. */
  stream(
    n: number,
    receiver: string,
    text: string,
    chosen?: { id: string; storedS: number },
  ): void {
    const bytes = encodeEnvelope({
      flags: FLAG_CLIENT,
      id: chosen?.id ?? `s-${String(n)}`,
      sender: "client",
      receiver,
      contentType: "text/plain",
      content: Buffer.from(text),
    });
    const place = { partition: 0, offset: 0, length: bytes.length };
    const messages = [
      { ...place, n, storedS: chosen?.storedS ?? 1, chosenId: chosen !== undefined },
    ];
    this.handle({ kind: "stream", messages, bytes, disposed: [], abandoned: [] });
  }

  /** Returns a function that reads the answer. */
  control(control: Control): () => unknown {
    const requestId = ++this.lastRequest;
    this.handle({ kind: "control", requestId, partition: 0, control });
    return () => this.answers.get(requestId);
  }

  query(query: Query): unknown {
    return this.startQuery(query)();
  }

  /** Like `query`, for an answer that may come later. Returns a function that returns the answer so far. */
  startQuery(query: Query, work = (): void => this.settle()): () => unknown {
    const requestId = ++this.lastRequest;
    this.handle({ kind: "query", requestId, query });
    work();
    return () => this.answers.get(requestId);
  }

  private posted(message: FromWorker): void {
    switch (message.kind) {
      case "recovery-failed":
        throw new CaxtonError(message.code, message.reason);
      case "group":
        this.groups.push(message);
        return;
      case "results":
        for (const result of unpackResults(message)) {
          const reply = result.kind === "reply" ? decodeMessage(result.envelope, 0) : undefined;
          const text = reply && Buffer.from(reply.content).toString();
          this.told.push(text === undefined ? result : { ...result, text });
        }
        return;
      case "relay":
        for (const { destination, n, offset } of message.relays) {
          const { content } = decodeMessage(Buffer.from(message.bytes), offset);
          this.relayed.push({ destination, n, text: Buffer.from(content).toString() });
        }
        return;
      case "streamed":
        this.streamSettled.push(...message.settled.flatMap(({ settled }) => settled));
        return;
      case "logs":
        this.logged.push(...message.lines.map(({ text }) => text));
        return;
      case "acknowledged":
        this.acknowledged.push({ source: message.source, n: message.n });
        return;
      case "refetch":
        this.refetches.push({ source: message.source, n: message.n });
        return;
      case "answer":
        this.answers.set(message.requestId, message.failure ?? message.value);
        return;
      case "damaged":
        this.damage.push(message.reason);
        return;
      case "store": {
        const sha256 = createHash("sha256").update(message.content).digest("hex");
        if (this.holdBlobs) return;
        this.blobs.set(sha256, Buffer.from(message.content));
        (this.delayed ?? this.tasks).push(() => {
          this.handle({ kind: "stored", requestId: message.requestId, sha256 });
        });
        return;
      }
      case "fetch": {
        const { requestId, sha256, offset, length } = message;
        const found = this.blobs.get(sha256)?.subarray(offset, offset + length);
        const bytes = found?.length === length ? found : undefined;
        this.fetches++;
        (this.delayed ?? this.tasks).push(() => {
          this.handle({ kind: "fetched", requestId, bytes });
        });
        return;
      }
      case "closed":
        this.closed.push(message.partition);
        return;
      case "load-module":
        if (this.loadsOnDemand) this.moduleRequests.push(message.revision);
        else this.tasks.push(() => this.handle(this.modules.get(message.revision)!));
        return;
      case "trim":
        this.trims.push(message);
        for (const sha256 of message.blobs) this.blobs.delete(sha256);
        return;
      case "read":
        this.tasks.push(() => {
          this.read(message);
        });
        return;
      default:
    }
  }

  get processor(): PartitionProcessor {
    return this.shard["partitions"].get(0)!.processor;
  }

  get state(): PartitionState {
    return this.processor.state;
  }

  revision(id: number): AgentRevision {
    return this.shard.revision(id);
  }

  /** Drops the live memory of all idle actors. An actor that has run since the last sweep survives one. */
  unload(): void {
    this.sweep();
    this.sweep();
  }

  /** Answers the delayed requests, and delays no more. */
  release(): void {
    this.tasks.push(...this.delayed!);
    this.delayed = undefined;
    this.settle();
  }

  /** Advances the clock so that the shard takes a checkpoint. */
  checkpoint(): void {
    this.nowMs += this.snapshots.intervalMs;
    this.tick();
  }

  private read({ requestId, partition, ranges }: Extract<FromWorker, { kind: "read" }>): void {
    const pieces: Buffer[] = [];
    this.reads += ranges.length / 3;
    const frames = new Set(ranges.filter((_, i) => i % 3 === 0));
    for (const frame of frames) this.frameRead(frame, this.log.get(partition)![frame - 1]!.length);
    for (let i = 0; i < ranges.length; i += 3) {
      const frame = this.log.get(partition)![ranges[i]! - 1]!;
      pieces.push(frame.subarray(ranges[i + 1], ranges[i + 1]! + ranges[i + 2]!));
    }
    const lengths = pieces.map(({ length }) => length);
    this.handle({ kind: "ranges", requestId, bytes: Buffer.concat(pieces), lengths });
  }
}

function fullName(name: string): string {
  return name.includes("/") ? name : `default/${name}`;
}

function rewritten(wasm: Uint8Array, { limits }: AgentManifest): LoadedModule {
  const { bytes, info } = rewriteModule(wasm, limits);
  const module = new WebAssembly.Module(Uint8Array.from(bytes));
  const globals = info.mutableGlobals.map(({ exportName }) => exportName);
  const { replayOnly } = info;
  const code = { module, guestKind: "core", globals, replayOnly } as const;
  const template = replayOnly ? undefined : templateOf(code);
  return { ...code, bytes, template, sourceMap: undefined };
}

/** Creates the memory template in the same way as the sandbox during a deployment. */
function templateOf(code: ConstructorParameters<typeof WasmInstance>[0]): MemoryDelta {
  const host = sandboxHost(code.guestKind);
  const instance = new WasmInstance(code, host.imports);
  host.attach(instance);
  const fresh = instance.image().pages;
  instance.initialize(BigInt(1_000_000));
  instance.refresh();
  return deltaOf(fresh, instance.bytes, instance.globalValues());
}

export const lettersIn = (driver: ShardDriver) =>
  driver.query({ kind: "dead-letters", partition: 0, prefix: "", after: 0, max: 1000 }) as {
    id: string;
    code: string;
    attempts: number;
  }[];
