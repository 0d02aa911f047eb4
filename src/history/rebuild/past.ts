/**
 * Rebuilds past moments of actors from stored data. It works on copies: it writes nothing, sends nothing, and needs no
 * running partition. Each job has a `Past` of its own, and closes it.
 */
import { setImmediate as yieldThread } from "node:timers/promises";
import { systemClock } from "../../base/clock.ts";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import { type AgentRevision, templateKeyOf } from "../../actors/agent/index.ts";
import type { HistoryReach, PastMoment } from "../../actors/contract/index.ts";
import {
  EffectRing,
  hashAddressText,
  namespaceOf,
  partitionOf,
} from "../../actors/message/index.ts";
import { type Actor, releaseActor, TurnBatch } from "../../actors/partition/index.ts";
import { WasmExecutor } from "../../actors/wasm/index.ts";
import { ActorPast, RETRIES_MAX } from "./actor-past.ts";
import { type CursorPorts, PartitionCursor } from "./partition-cursor.ts";
import type { PastCode } from "./past-code.ts";
import type { PastMemoryPorts } from "./past-memory.ts";
import { sleepersOf } from "./past-sleepers.ts";
import { type HistoryBounds, type Life, Seek } from "./seek.ts";
import type { HistoryStart, PastSource } from "./source.ts";

/** Limits on a job's WebAssembly instances. A job uses few at a time, but the byte limit also bounds those that await garbage collection. */
const LIVE_INSTANCES = { actorsMax: 256, bytesMax: 512 * 1024 * 1024 };

/** Sleeping actors that `present` has in memory at a time. */
const LOADED_SLEEPERS = 32;

export interface PastPorts extends CursorPorts {
  readonly limits: NodeLimits;
  /** Secret key for event tokens, which replays must reproduce. */
  readonly eventKey: string;
  bounds(address: string): Promise<HistoryBounds>;
  readonly giveWay?: () => Promise<void>;
}

export class Past {
  readonly ports: PastPorts;
  readonly code: PastCode;
  readonly executor: WasmExecutor;
  readonly #cursors = new Set<PartitionCursor>();
  readonly #lives = new Map<string, Life>();

  constructor(ports: PastPorts) {
    const { code, eventKey, limits } = ports;
    this.ports = ports;
    this.code = code;
    const nothing = (): void => undefined;
    const host = {
      revision: code.revision,
      findRevision: (id: number) => code.findLoaded(id),
      module: (revision: AgentRevision) => code.modules.get(templateKeyOf(revision)),
      leaving: nothing,
      schedulePump: nothing,
    };
    const batch = new TurnBatch(new EffectRing());
    const options = { askChainMax: limits.askChainMax, eventKey, liveInstances: LIVE_INSTANCES };
    this.executor = new WasmExecutor(batch, systemClock, host, options);
    this.executor.turn.isInspecting = true;
  }

  /**
   * Returns an actor at a point of its history. `address` is escaped. Rejects with HISTORY_UNAVAILABLE if the point is
   * older than the history, and with POINT_NOT_FOUND if the actor has no such turn or message.
   */
  async open(address: string, point: PastMoment, triesLeft = RETRIES_MAX): Promise<ActorPast> {
    const { source, partitions } = this.ports;
    const partition = partitionOf(hashAddressText(address), partitions);
    const namespace = namespaceOf(address);
    const [{ cursor, starts }, bounds] = await Promise.all([
      this.#cursor(partition, address),
      this.ports.bounds(address),
    ]);
    const life = point.kind === "now" ? undefined : await this.#lifeOf(address, point);
    const seek = new Seek(cursor, starts, address, bounds, life);
    const ports = this.#memoryPorts((...part) => source.blobs.readRange(...part));
    const reopen = async (
      error: unknown,
      at: PastMoment,
      tries = RETRIES_MAX,
    ): Promise<ActorPast> => {
      if (!hasCode(error, "HISTORY_UNAVAILABLE")) throw error;
      // Retrying helps only if retention has deleted one of the starting states since they were listed.
      const kept = new Set((await source.starts(partition, namespace)).map(({ sha256 }) => sha256));
      if (starts.every(({ sha256 }) => kept.has(sha256))) throw error;
      const other = await this.open(address, at, tries);
      // Fails if a gap in the log has moved the new cursor past the requested position.
      if (at.kind === "position" && other.position !== at.position) throw error;
      // Stops tracking the old cursor, which the caller closes. Otherwise a long job would keep every abandoned state in memory.
      this.#cursors.delete(cursor);
      return other;
    };
    const past = new ActorPast(address, { timeMs: seek.earliestMs }, cursor, ports, reopen);
    try {
      past.step = await seek.to(point);
      if (past.actor !== undefined && !this.#lives.has(address)) {
        const until = point.kind === "now" ? Infinity : past.position;
        this.#lives.set(address, { from: past.actor.firstPosition, until });
      }
      return past;
    } catch (error) {
      await past.close();
      if (triesLeft === 0) throw error;
      return reopen(error, point, triesLeft - 1);
    }
  }

  /**
   * Returns the part of the log in which the job searches for the actor. An address may have had several actors, whose turns have the same numbers.
   * A job is about the present one. If there is none, it is about the actor at the first time or message that it opens.
   */
  async #lifeOf(address: string, point: PastMoment): Promise<Life | undefined> {
    if (this.#lives.has(address)) return this.#lives.get(address);
    const now = await this.open(address, { kind: "now" });
    const none = { from: now.position, until: Infinity };
    await now.close();
    return this.#lives.get(address) ?? (point.kind === "turn" ? none : undefined);
  }

  /**
   * Yields all actors of an agent in their current state, partition by partition. A yielded actor can't advance, and is
   * closed when the next one is requested. Its `reach` is that of its partition. Of each partition's sleepers, yields at most `sleepersMax`. Calls `skipped`
   * for each sleeper that can't be read, or with the agent's name for a damaged part of the index.
   */
  async *present(
    agent: string,
    skipped: (address: string, error: CaxtonError) => void,
    sleepersMax = Infinity,
  ): AsyncGenerator<ActorPast, undefined> {
    const { source, partitions } = this.ports;
    for (let partition = 0; partition < partitions; partition++) {
      const { cursor, starts } = await this.#cursor(partition);
      await cursor.begin(starts.at(-1)!);
      await cursor.advance({});
      const [{ state }, reach] = [cursor, { timeMs: starts[0]!.timeMs }];
      const share = state.agents.get(agent);
      yield* this.#each([...(share?.actors ?? [])], reach, cursor, wholePacks(source));
      let left = sleepersMax;
      const pages =
        share && sleepersOf(source.blobs, state, share, (error) => skipped(agent, error));
      for await (const page of pages ?? []) {
        for (let at = 0; at < page.length && left > 0;) {
          const addresses = page.slice(at, (at += Math.min(left, LOADED_SLEEPERS)));
          left -= addresses.length;
          const load = (address: string): Promise<void> =>
            cursor.load([address]).catch((error: unknown) => {
              if (!hasCode(error, "HISTORY_UNAVAILABLE")) throw error;
              skipped(address, error);
            });
          await Promise.all(addresses.map(load));
          const actors = addresses.flatMap((address) => state.actorByAddress(address) ?? []);
          yield* this.#each(actors, reach, cursor, (...part) => source.blobs.readRange(...part));
          for (const actor of actors) releaseActor(state, actor);
        }
        if (left === 0) break;
      }
      this.#cursors.delete(cursor);
    }
  }

  async *#each(
    actors: readonly Actor[],
    reach: HistoryReach,
    cursor: PartitionCursor,
    readPack: PastMemoryPorts["readPack"],
  ): AsyncGenerator<ActorPast, undefined> {
    const ports = this.#memoryPorts(readPack);
    for (const { address } of actors.toSorted((a, b) => packOf(a) - packOf(b))) {
      const past = new ActorPast(address, reach, cursor, ports);
      yield past;
      await past.close();
      this.ports.signal?.throwIfAborted();
    }
  }

  /** Lets other jobs run. Rejects if the job was cancelled. Jobs call this in long loops that yield no items to their caller. */
  async pause(): Promise<void> {
    await (this.ports.giveWay ?? yieldThread)();
    this.ports.signal?.throwIfAborted();
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.#cursors].map((cursor) => cursor.close()));
    this.#cursors.clear();
  }

  async #cursor(
    partition: number,
    subject?: string,
  ): Promise<{ cursor: PartitionCursor; starts: readonly HistoryStart[] }> {
    const starts = await this.ports.source.starts(partition, subject && namespaceOf(subject));
    if (starts.length === 0) {
      throw new CaxtonError("HISTORY_UNAVAILABLE", `Partition ${partition} has no history.`);
    }
    const cursor = new PartitionCursor(this.ports, partition, starts, subject);
    this.#cursors.add(cursor);
    return { cursor, starts };
  }

  #memoryPorts(readPack: PastMemoryPorts["readPack"]): PastMemoryPorts {
    return { executor: this.executor, code: this.code, readPack, pause: () => this.pause() };
  }
}

const packOf = ({ image }: Actor): number => image?.ref.pack.number ?? 0;

/** Returns a reader that loads a whole pack, and serves ranges from the last pack loaded. Suits callers that read most snapshots, pack by pack. */
function wholePacks({ blobs }: PastSource): PastMemoryPorts["readPack"] {
  let newest: { sha256: string; content: Uint8Array | undefined } | undefined;
  return async (sha256, offset, length) => {
    if (newest?.sha256 !== sha256) newest = { sha256, content: await blobs.get(sha256) };
    return newest.content?.subarray(offset, offset + length);
  };
}
