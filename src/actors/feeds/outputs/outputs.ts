/** Provides the API with the WebSocket messages and streamed responses of actors, wherever they run. Signs the log positions that clients get. */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { CaxtonError } from "../../../base/errors.ts";
import type { Following, OutputOperations, OutputReader } from "../../contract/outputs.ts";
import { escapeAddress } from "../../message/address.ts";
import type { PartitionAccess } from "../../pool/calls/partition-access.ts";
import { type FollowerPorts, PartitionFollower } from "./partition-follower.ts";
import { leave, type Member, positionOf } from "./reader-group.ts";
import type { RecentOutputs } from "./recent-outputs.ts";

const HOLDER_BYTES = 9;
const MAC_BYTES = 9;
const RADIX = 36;

export interface OutputsPorts extends Pick<
  FollowerPorts,
  "log" | "tombstones" | "clock" | "scheduler"
> {
  readonly partitions: Pick<PartitionAccess, "of" | "query">;
  readonly recent: Pick<RecentOutputs, "holders">;
  /** Key for signing positions, so that clients can't invent one and force a scan of the whole log. The same on all nodes; changed by a restore. */
  readonly key: string;
}

export class Outputs implements OutputOperations {
  readonly holder = randomBytes(HOLDER_BYTES).toString("base64url");
  readonly #ports: OutputsPorts;
  readonly #followers = new Map<number, PartitionFollower>();
  /** Caches the last signed position of each partition, because most readers ask for the same one. */
  readonly #signed = new Map<number, readonly [position: number, text: string]>();
  #isClosed = false;

  constructor(ports: OutputsPorts) {
    this.#ports = ports;
  }

  async position(actor: string): Promise<string> {
    const partition = this.#ports.partitions.of(escapeAddress(actor));
    return this.#textOf(partition, await this.#followerOf(partition).position());
  }

  follow(written: string, after: string, reader: OutputReader): Following {
    const actor = escapeAddress(written);
    const partition = this.#ports.partitions.of(actor);
    const position = this.#positionIn(partition, after);
    const member: Member = { actor, reader, position, group: undefined, hasCaughtUp: false };
    const follower = this.#followerOf(partition);
    follower.add(member);
    const textOf = (): string => this.#textOf(partition, positionOf(member));
    return {
      get position() {
        return textOf();
      },
      sync: () => follower.sync(member),
      leave: () => leave(member),
    };
  }

  precedes(position: string, other: string): boolean {
    return Number.parseInt(position, RADIX) < Number.parseInt(other, RADIX);
  }

  isStreaming(actor: string, stream: string): Promise<boolean> {
    const { partitions } = this.#ports;
    const address = escapeAddress(actor);
    return partitions.query({
      kind: "answers",
      partition: partitions.of(address),
      address,
      stream,
    });
  }

  holders(partition: number, withinMs: number): ReadonlySet<string> | undefined {
    return this.#ports.recent.holders(partition, withinMs);
  }

  close(): void {
    this.#isClosed = true;
    for (const follower of this.#followers.values()) follower.close();
  }

  #followerOf(partition: number): PartitionFollower {
    const known = this.#followers.get(partition);
    if (known !== undefined) return known;
    const { holder } = this;
    const { partitions } = this.#ports;
    const follower = new PartitionFollower({
      ...this.#ports,
      partition,
      ask: (after, waits) => partitions.query({ kind: "outputs", partition, after, waits, holder }),
      textOf: (position) => this.#textOf(partition, position),
    });
    if (this.#isClosed) follower.close();
    this.#followers.set(partition, follower);
    return follower;
  }

  #textOf(partition: number, position: number): string {
    const signed = this.#signed.get(partition);
    if (signed?.[0] === position) return signed[1];
    const mac = createHmac("sha256", this.#ports.key).update(`${partition} ${position}`).digest();
    const text = `${position.toString(RADIX)}-${mac.toString("base64url", 0, MAC_BYTES)}`;
    this.#signed.set(partition, [position, text]);
    return text;
  }

  #positionIn(partition: number, text: string): number {
    const position = Number.parseInt(text, RADIX);
    const [given, expected] = [Buffer.from(text), Buffer.from(this.#textOf(partition, position))];
    if (given.length === expected.length && timingSafeEqual(given, expected)) return position;
    throw new CaxtonError("INVALID_ARGUMENT", "The position was not issued for this actor.");
  }
}
