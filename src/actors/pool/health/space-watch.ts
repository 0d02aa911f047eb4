/**
 * Measures the storage, and decides when its free space is too short for growth.
 *
 * Owns the last measurement.
 * 1. Only the free space refuses anything. `storage.sizeBytesMax` bounds the log, so any amount of blobs may be stored beside it.
 * 2. The reserve is a share of the whole space. It does not follow the load. Each node measures its own space.
 * 3. The history counts as free for the refusals, because it is deleted when a write needs its space.
 * 4. Nothing is refused here without any free space. A write must fail then, because that makes the node unready and moves its partitions.
 * 5. While space is ample and no log grows, most checks read only the disk's free space, because measuring a NATS storage takes several requests.
 */
import { GIB, MIB } from "../../../base/quantities/units.ts";
import { segmentBytesOf, type Storage, type StorageSpace } from "../../../storage/index.ts";
import type { LogGrowth } from "./log-growth.ts";

/** Checkpoints and merges of the index write new blobs before they delete old ones, so they need more space as the data grows. */
const RESERVE_SHARE = 0.05;
const RESERVE_BYTES_MAX = GIB;
/** The node warns below this share of the space, or below this many reserves. */
const SCARCE_SHARE = 0.15;
const SCARCE_RESERVES = 2;
/** New actors are accepted again when this many reserves are free. */
const RECOVERED_RESERVES = 1.25;

/** An idle storage is measured at one of this many checks, because other programs can fill a NATS account too. */
const IDLE_CHECKS = 5;

const BOUNDS: Readonly<Record<StorageSpace["boundBy"], { name: string; fix: string }>> = {
  disk: { name: "the disk", fix: "enlarge the disk" },
  account: { name: "the NATS account", fix: "raise the account's limit" },
  stream: { name: "the stream of blobs", fix: "raise storage.sizeBytesMax" },
};

export interface SpacePorts {
  readonly storage: Pick<Storage, "space" | "bytesFree" | "freeReusable">;
  /** The setting `storage.sizeBytesMax`. */
  readonly logBytesMax: number;
  historyBytes(): number;
  readonly logGrowth: LogGrowth;
}

export class SpaceWatch {
  /** Undefined until the first measurement has ended. */
  measured: StorageSpace | undefined;
  /** Set while space is scarce, which includes all times of refusals. */
  warning: string | undefined;
  refusesNewActors = false;
  /** Set when not even a segment of the log fits, so that the rest is left for asks, which can delete data. */
  refusesSends = false;
  readonly #ports: SpacePorts;
  #isNearReserve = false;
  /** Free bytes below which space is scarce. Undefined unless the last measurement has found more. */
  #scarceBytes: number | undefined;
  /** Number of checks since a log has grown. */
  #idleChecks = 0;

  constructor(ports: SpacePorts) {
    this.#ports = ports;
  }

  async check(): Promise<void> {
    const ports = this.#ports;
    const scarceBefore = this.#isIdle() ? this.#scarceBytes : undefined;
    if (scarceBefore !== undefined && (await ports.storage.bytesFree()) >= scarceBefore) return;
    // Files that wait for reuse count as used, and nothing else frees them while sends are refused.
    if (this.#isNearReserve) await ports.storage.freeReusable?.();
    this.measured = await ports.storage.space();
    const { bytes, bytesFree, boundBy } = this.measured;
    const spaceBytes = bytes + bytesFree;
    const segmentBytes = segmentBytesOf(ports.logBytesMax);
    const shareBytes = Math.min(RESERVE_BYTES_MAX, spaceBytes * RESERVE_SHARE);
    const reserveBytes = Math.max(segmentBytes, shareBytes);
    const usableBytes = bytesFree + ports.historyBytes();
    const reserves = this.refusesNewActors ? RECOVERED_RESERVES : 1;
    this.refusesNewActors = bytesFree > 0 && usableBytes < reserves * reserveBytes;
    this.refusesSends = this.refusesNewActors && usableBytes < segmentBytes;
    this.#isNearReserve = bytesFree < SCARCE_RESERVES * reserveBytes;
    const scarceBytes = Math.max(SCARCE_RESERVES * reserveBytes, spaceBytes * SCARCE_SHARE);
    const { name, fix } = BOUNDS[boundBy];
    this.warning =
      bytesFree < scarceBytes
        ? `${name} has ${Math.floor(bytesFree / MIB)} MiB free, and the node needs ${Math.ceil(reserveBytes / MIB)} MiB in reserve: delete data, or ${fix}`
        : undefined;
    this.#scarceBytes = this.warning === undefined ? scarceBytes : undefined;
  }

  /** Called once for each check. Returns whether it may skip the measurement. */
  #isIdle(): boolean {
    this.#idleChecks = this.#ports.logGrowth.grewSinceLastCall() ? 0 : this.#idleChecks + 1;
    const checks = this.#idleChecks - (this.measured?.lagMeasurements ?? 0);
    return checks > 0 && checks % IDLE_CHECKS !== 0;
  }
}
