/**
 * Measures the storage, and decides when its free space is too short for growth.
 *
 * Owns the last measurement. The reserve is the space that the present actors need to go on: for the log, and for the next
 * checkpoints and merges. The state changes when this much space is free:
 *
 *     ample ── 2 reserves, or 15 % of the space ──> scarce ── 1 reserve ──> short
 *                                                   scarce <─ 1.25 reserves ─ short
 */
import { MIB } from "../../../base/quantities/units.ts";
import type { Storage, StorageSpace } from "../../../storage/index.ts";
import type { Footprint } from "../../partition/footprint.ts";
import { workBytesOf } from "./work-bytes.ts";

/** The reserve for the log is as large as a segment of the embedded log: this share of the log's limit, up to a maximum. */
const BASE_SHARE = 1 / 8;
const BASE_BYTES_MAX = 64 * MIB;
const SCARCE_RESERVES = 2;
const SCARCE_SHARE = 0.15;
const SHORT_TO_RESERVES = 1.25;
/** Growth between two checks that the node allows for. Asking the partitions costs a pass over their actors, so it waits until such growth could matter. */
const GROWTH_BYTES_MAX = 256 * MIB;

const BOUNDS: Readonly<Record<StorageSpace["boundBy"], { name: string; fix: string }>> = {
  disk: { name: "the disk", fix: "enlarge the disk" },
  account: { name: "the NATS account", fix: "raise the account's limit" },
  stream: { name: "the stream of blobs", fix: "raise storage.sizeBytesMax" },
};

export interface SpacePorts {
  readonly storage: Pick<Storage, "space">;
  /** The setting `storage.sizeBytesMax`. */
  readonly logBytesMax: number;
  readonly partitions: number;
  /** Asks the partitions that are open on this node. */
  footprints(): Promise<Footprint[]>;
}

export class SpaceWatch {
  /** Undefined until the first measurement has ended. */
  measured: StorageSpace | undefined;
  /** Set while space is scarce or short. */
  warning: string | undefined;
  isShort = false;
  /** Free bytes beyond twice the reserve. The history must fit into these, so that it never causes a refusal. */
  spareBytes = Infinity;
  readonly #ports: SpacePorts;
  #workBytes = 0;
  /** Number of checks since `#workBytes` was computed. */
  #workAge = 0;

  constructor(ports: SpacePorts) {
    this.#ports = ports;
  }

  async check(): Promise<void> {
    const { storage, logBytesMax } = this.#ports;
    const space = await storage.space();
    const { bytes, bytesFree, boundBy } = space;
    const baseBytes = Math.min(BASE_BYTES_MAX, logBytesMax * BASE_SHARE);
    const slackBytes = bytesFree - SCARCE_RESERVES * (baseBytes + this.#workBytes);
    if (++this.#workAge * GROWTH_BYTES_MAX > slackBytes) {
      this.#workBytes = workBytesOf(await this.#ports.footprints(), this.#ports.partitions);
      this.#workAge = 0;
    }
    const reserveBytes = baseBytes + this.#workBytes;
    this.measured = space;
    this.spareBytes = Math.max(0, bytesFree - reserveBytes * SCARCE_RESERVES);
    this.isShort = bytesFree < reserveBytes * (this.isShort ? SHORT_TO_RESERVES : 1);
    const isScarce = this.spareBytes === 0 || bytesFree < (bytes + bytesFree) * SCARCE_SHARE;
    const { name, fix } = BOUNDS[boundBy];
    this.warning = isScarce
      ? `${name} has ${Math.floor(bytesFree / MIB)} MiB free, and the node needs ${Math.ceil(reserveBytes / MIB)} MiB in reserve: delete data, or ${fix}`
      : undefined;
  }
}
