/**
 * Collects the messages from the worker to the main thread, and sends them packed together.
 *
 * Owns the messages of the current round of the worker's loop, and the pending requests for log ranges and blobs.
 */
import { copyOf } from "../../base/bytes.ts";
import { InFlight } from "../../base/collections/in-flight.ts";
import type { Span } from "../../base/tracing/trace.ts";
import type { FrameRange } from "../../storage/index.ts";
import { LOG_ERROR } from "../contract/watch.ts";
import { LogQuota } from "./log-quota.ts";
import { committedMessages } from "../message/frame-messages.ts";
import type { BlobPart } from "../partition/state/blob-ports.ts";
import type { PendingAsk } from "../partition/state/actor.ts";
import { unavailabilityOf } from "../partition/state/availability.ts";
import type { ClientResult } from "../partition/state/client-result.ts";
import type { SealedFrame } from "../partition/frames/frame-pipeline.ts";
import { TURN_FAILED, type TurnBatch } from "../partition/turns/turn-batch.ts";
import { idOf } from "../message/envelope.ts";
import { traceOf } from "../partition/turns/message-trace.ts";
import { packResults } from "./client-rows.ts";
import { Packer } from "./packed-bytes.ts";
import type { PackedRelay } from "./worker-protocol.ts";
import type {
  CommittedMessages,
  FromWorker,
  HttpEnded,
  HttpRequested,
  PostedFrame,
  PostedLogLine,
  PostedRefused,
  PostedSettled,
  PostedSlowTurn,
} from "./from-worker.ts";
import { hasFlags } from "../partition/state/flags/agent-flags.ts";

export type Post = (message: FromWorker, transfer: readonly ArrayBuffer[]) => void;

interface OutgoingRelays {
  readonly packer: Packer;
  readonly relays: PackedRelay[];
}

interface StoringBlob {
  readonly length: number;
  readonly stored: (sha256: string) => void;
}

/** While at least this many bytes of blobs are not durable yet, checkpoints wait, and actors are unloaded without a snapshot. */
const STORING_BYTES_MAX = 16 * 1024 * 1024;

export class ShardOutput {
  readonly post: Post;
  private readonly logQuota: LogQuota;
  private results: ClientResult[] = [];
  private activations: number[] = [];
  private spans: Span[] = [];
  private settled: PostedSettled[] = [];
  private refused: PostedRefused[] = [];
  private readonly relays = new Map<number, OutgoingRelays>();
  private readonly reads = new InFlight<(pieces: Buffer[]) => void>();
  private storingBytes = 0;
  private readonly stores = new InFlight<StoringBlob>();
  private readonly fetches = new InFlight<(bytes: Buffer | undefined) => void>();

  /** `logRateBytesMax` is the maximum number of bytes that one agent may log in a second. */
  constructor(post: Post, logRateBytesMax: number) {
    this.post = post;
    this.logQuota = new LogQuota(logRateBytesMax);
  }

  result(result: ClientResult): void {
    this.results.push(result);
  }

  streamed(settled: PostedSettled): void {
    this.settled.push(settled);
  }

  streamRefused(refused: PostedRefused): void {
    this.refused.push(refused);
  }

  activated(tookMs: number): void {
    this.activations.push(tookMs);
  }

  span(span: Span): void {
    this.spans.push(span);
  }

  /** Sends a message to a partition of another worker. Copies the bytes. */
  relay(
    source: number,
    destination: number,
    n: number,
    bytes: Buffer,
    offset: number,
    length: number,
  ): void {
    let outgoing = this.relays.get(source);
    if (outgoing === undefined) {
      outgoing = { packer: new Packer(), relays: [] };
      this.relays.set(source, outgoing);
    }
    const copy = copyOf(bytes, offset, length);
    outgoing.relays.push({ destination, n, ...outgoing.packer.add(copy, 0, length) });
  }

  flush(): void {
    if (this.results.length > 0) this.flushResults();
    if (this.settled.length + this.refused.length > 0) {
      this.post({ kind: "streamed", settled: this.settled, refused: this.refused }, []);
      this.settled = [];
      this.refused = [];
    }
    if (this.activations.length > 0) {
      this.post({ kind: "activated", tookMs: this.activations }, []);
      this.activations = [];
    }
    if (this.spans.length > 0) {
      this.post({ kind: "spans", spans: this.spans }, []);
      this.spans = [];
    }
    for (const [source, { packer, relays }] of this.relays) {
      const bytes = packer.finish();
      this.post({ kind: "relay", source, relays, bytes }, [bytes.buffer]);
    }
    if (this.relays.size > 0) this.relays.clear();
  }

  private flushResults(): void {
    const packed = packResults(this.results);
    this.results = [];
    this.post(packed, [packed.bytes.buffer]);
  }

  /**
   * Sends frames to the main thread, which appends them to the log together. When all of them are durable, the main thread sends the
   * answers to clients, makes the actors' HTTP requests, and publishes the messages to subscribers. `observation` is 0 if there are no
   * subscribers.
   */
  group(
    group: number,
    sealed: readonly SealedFrame[],
    observation: number,
    partitions: number,
  ): void {
    const frames = sealed.map(({ results: _, requests: __, ...frame }): PostedFrame => frame);
    const waiting = sealed.flatMap(({ results }) => results);
    const results = waiting.length === 0 ? undefined : packResults(waiting);
    const requests = sealed.flatMap(({ partition, requests }) =>
      requests.map((ask) =>
        isAwaited(ask) ? httpRequested(partition, ask) : httpEnded(partition, ask),
      ),
    );
    const observed = observation === 0 ? [] : sealed;
    const messages = observed.map((frame) => messagesOf(frame, observation, partitions));
    const packed = results === undefined ? messages : [results, ...messages];
    const transfer = packed.map(({ bytes }) => bytes.buffer);
    this.post({ kind: "group", group, frames, results, requests, messages }, transfer);
  }

  logs(batch: TurnBatch, nowMs: number): void {
    if (batch.logs.length === 0) return;
    const lines = batch.logs.map(({ actor, level, text, turn }) => ({
      address: actor.address,
      level,
      text,
      rolledBack: !batch.hasResult(turn) || batch.status[turn] === TURN_FAILED,
      ...traceIdIn(batch, turn),
    }));
    this.postLines(lines, nowMs);
  }

  /** Logs an error of an actor that does not come from one of its turns. */
  logError(address: string, text: string, nowMs: number, level: number = LOG_ERROR): void {
    this.postLines([{ address, level, text, rolledBack: false }], nowMs);
  }

  private postLines(lines: readonly PostedLogLine[], nowMs: number): void {
    const passed = this.logQuota.pass(lines, nowMs);
    if (passed.length > 0) this.post({ kind: "logs", lines: passed }, []);
  }

  slowTurns(batch: TurnBatch, slowTurnMs: number): void {
    if (slowTurnMs === 0) return;
    const turns: PostedSlowTurn[] = [];
    for (let i = 0; i < batch.ran; i++) {
      const tookMs = batch.tookMs[i]!;
      if (tookMs <= slowTurnMs || !batch.hasResult(i)) continue;
      const { agent, address } = batch.actors[i]!;
      const { bytes, offset } = batch.messages[i]!;
      turns.push({
        agent: agent.name,
        actor: address,
        message: idOf(bytes, offset),
        fuel: batch.fuel[i]!,
        tookMs: Math.round(tookMs),
        ...traceIdIn(batch, i),
      });
    }
    if (turns.length > 0) this.post({ kind: "slow", turns }, []);
  }

  readLog(
    partition: number,
    ranges: readonly FrameRange[],
    done: (pieces: Buffer[]) => void,
  ): void {
    const requestId = this.reads.add(done);
    const packed = new Float64Array(ranges.length * 3);
    ranges.forEach(({ sequence, offset, length }, i) => {
      packed[i * 3] = sequence;
      packed[i * 3 + 1] = offset;
      packed[i * 3 + 2] = length;
    });
    this.post({ kind: "read", requestId, partition, ranges: packed }, [packed.buffer]);
  }

  rangesRead(requestId: number, bytes: Buffer, lengths: readonly number[]): void {
    const done = this.reads.take(requestId);
    let at = 0;
    done?.(lengths.map((length) => bytes.subarray(at, (at += length))));
  }

  get canStore(): boolean {
    return this.storingBytes < STORING_BYTES_MAX;
  }

  /**
   * Stores a blob, and calls `stored` when the blob is durable. The blob's buffer is transferred to the main thread,
   * unless the buffer is shared memory.
   */
  store(content: Buffer, stored: (sha256: string) => void): void {
    const { length } = content;
    this.storingBytes += length;
    const requestId = this.stores.add({ length, stored });
    const { buffer } = content;
    const transfer = buffer instanceof ArrayBuffer ? [buffer] : [];
    this.post({ kind: "store", requestId, content, bytes: length }, transfer);
  }

  /** Called when a blob is durable. Returns its size, which the caller reports as memory that can now be collected. */
  stored(requestId: number, sha256: string): number {
    const { length, stored } = this.stores.take(requestId)!;
    this.storingBytes -= length;
    stored(sha256);
    return length;
  }

  /** Reads a part of a blob that the partition references. */
  fetch(partition: number, part: BlobPart, done: (bytes: Buffer | undefined) => void): void {
    const requestId = this.fetches.add(done);
    const { sha256, offset, length, isRetry } = part;
    this.post({ kind: "fetch", requestId, partition, sha256, offset, length, isRetry }, []);
  }

  fetched(requestId: number, bytes: Buffer | undefined): void {
    this.fetches.take(requestId)?.(bytes);
  }
}

/** Returns false if the actor has the response, or has stopped waiting for it. */
function isAwaited(ask: PendingAsk): boolean {
  return ask.actor.asks.get(ask.number) === ask;
}

export function httpRequested(partition: number, ask: PendingAsk): HttpRequested {
  const { number, actor } = ask;
  const { isEphemeral } = actor.agent;
  const revision = actor.revision.id;
  const { envelope, mayHaveLeft, turnNowMs } = ask.request!;
  const isPaused = unavailabilityOf(actor.agent, actor) !== undefined;
  const request = { revision, isEphemeral, isPaused, envelope, mayHaveLeft, turnNowMs };
  return {
    kind: "http-request",
    partition,
    ask: number,
    hasFlags: hasFlags(actor.agent),
    ...request,
  };
}

export function httpEnded(partition: number, { number: ask }: PendingAsk): HttpEnded {
  return { kind: "http-ended", partition, ask };
}

/** Packs a frame's messages for subscribers. The result is sent even if it has no messages, so that the main thread can detect missing frames. */
export function messagesOf(
  { partition, frameNo, frame }: SealedFrame,
  observation: number,
  partitions: number,
): CommittedMessages {
  const packer = new Packer();
  const messages = committedMessages(frame, partition, partitions).map(({ offset, length }) =>
    packer.add(frame, offset, length),
  );
  const bytes = packer.finish();
  return { kind: "messages", observation, partition, frame: frameNo, messages, bytes };
}

function traceIdIn(batch: TurnBatch, i: number): { readonly traceId?: string } {
  const trace = traceOf(batch.messages[i]!, batch.handlers[i]);
  return trace === undefined ? {} : { traceId: trace.traceId };
}
