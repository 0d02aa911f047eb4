/**
 * Measures the streams of the engine, and the space that the disk, the account and the blob stream have left.
 *
 * Owns the last known size of each stream. A cluster has a log stream for each partition, so a measurement reads only the blob stream and
 * one of the other streams, in turn.
 */
import { sum } from "../../base/collections/long-lists.ts";
import type { Subjects } from "../../base/nats/subjects.ts";
import type { StorageSpace } from "../port.ts";
import type { AccountInfo, JetStreamApi } from "./client/jetstream-api.ts";
import type { LayoutOptions } from "./layout.ts";

type FreeSpace = Pick<StorageSpace, "bytesFree" | "boundBy">;

export class SpaceMeter {
  readonly #api: JetStreamApi;
  readonly #subjects: Subjects;
  readonly #hasOwnServers: boolean;
  /** The log streams and the record stream. The one that is read next is first. */
  readonly #streams: string[];
  readonly #sizes = new Map<string, number>();

  constructor(api: JetStreamApi, { subjects, partitions, hasOwnServers }: LayoutOptions) {
    this.#api = api;
    this.#subjects = subjects;
    this.#hasOwnServers = hasOwnServers;
    const logs = subjects.logStreams(partitions).map(({ stream }) => stream);
    this.#streams = [...logs, subjects.recordStream];
  }

  async measure(): Promise<StorageSpace> {
    const { blobStream } = this.#subjects;
    const next = this.#streams.shift()!;
    this.#streams.push(next);
    const due = this.#streams.filter((stream) => stream === next || !this.#sizes.has(stream));
    const [{ config, state }, account] = await Promise.all([
      this.#api.streamInfo(blobStream),
      // The account of the nodes' own servers has no limit.
      this.#hasOwnServers ? undefined : this.#api.accountInfo(),
      Promise.all(due.map((stream) => this.#readSize(stream))),
    ]);
    const bounds: FreeSpace[] = [
      { boundBy: "disk", bytesFree: this.#api.link.space.bytesFree() },
      { boundBy: "stream", bytesFree: bytesFreeOf(config.max_bytes, state.bytes) },
      {
        boundBy: "account",
        bytesFree: account ? bytesFreeIn(account, config.num_replicas) : Infinity,
      },
    ];
    return {
      bytes: sum([...this.#sizes.values()]) + state.bytes,
      lagMeasurements: this.#streams.length - 1,
      ...bounds.reduce((least, each) => (each.bytesFree < least.bytesFree ? each : least)),
    };
  }

  async #readSize(stream: string): Promise<void> {
    this.#sizes.set(stream, (await this.#api.streamInfo(stream)).state.bytes);
  }
}

/** An account's usage includes all replicas. Its limit does too, unless it has a limit for each number of replicas (a tier). */
export function bytesFreeIn(account: AccountInfo, replicas: number): number {
  const tier = account.tiers?.[`R${replicas}`];
  if (tier !== undefined) return bytesFreeOf(tier.limits.max_storage, tier.storage / replicas);
  return bytesFreeOf(account.limits.max_storage / replicas, account.storage / replicas);
}

/** JetStream reports a negative limit if there is none. */
function bytesFreeOf(bytesMax: number, bytes: number): number {
  return bytesMax < 0 ? Infinity : Math.max(0, Math.floor(bytesMax - bytes));
}
