/**
 * Keeps the memory of the process below `limits.memoryBytesMax`. Each part of the server has its own limit, but the
 * process can use more than the sum of these limits: some memory waits for the garbage collector, and many guests may
 * use all of their memory at once.
 *
 * The state changes at these shares of `limits.memoryBytesMax`:
 *
 *     ample ── 90 % ──> scarce ── 100 % ──> full
 *     ample <── 85 % ── scarce <── 95 % ─── full
 *
 * While memory is scarce, workers unload idle actors. If it stays scarce, the node warns. If it also keeps reaching 95 %, it is nearly full
 * until it is ample, and growth-guard.ts refuses new actors. While memory is full, the node refuses all new messages.
 * Both refusals also end after some time below the share at which they began, because memory may never fall further.
 */
import type { Logger } from "../../../base/log/log.ts";
import { MIB } from "../../../base/quantities/units.ts";
import type { Tasks } from "../../../base/tasks.ts";

type State = "ample" | "scarce" | "full";

const CHECK_MS = 200;
/**
 * Time between two requests to unload actors. The garbage collector needs this time to free the memory of the unloaded
 * actors.
 */
const RELIEF_MS = 1000;
/** Time after which the requests to unload actors have had their effect. */
const RELIEVED_MS = 3 * RELIEF_MS;
const SCARCE_FROM = 0.9;
const SCARCE_TO = 0.85;
const NEARLY_FULL = 0.95;
/** Time below `NEARLY_FULL` after which new actors are accepted although memory is still scarce. */
const STABLE_MS = 30_000;
/** A garbage collection is forced when the buffers dropped since the last one exceed this share of `bytesMax`, unless memory use is low (see below). */
const GARBAGE_SHARE = 0.06;
/** While memory use is below this share of `bytesMax`, no collection is forced, because V8's own collections can partly run on other threads. */
const COLLECTED_FROM = 0.5;

export interface MemoryPorts {
  readonly bytesMax: number;
  readonly log: Logger;
  /** Resident memory of the process in bytes. */
  usedBytes(): number;
  /** Frees memory that isn't needed at once, such as the memory of idle actors. */
  relieve(): void;
  /** Collects the garbage of this thread. */
  collectGarbage(): void;
  /** Returns the memory that all threads have freed to the system. */
  trim(): void;
  /** Called when `isNearlyFull` has changed. */
  changed(): void;
}

export class MemoryWatch {
  isNearlyFull = false;
  private readonly ports: MemoryPorts;
  private state: State = "ample";
  private sinceRelief = Infinity;
  private sinceAmple = 0;
  /** Time since memory use was last at the limit or above it. */
  private sinceLimit = Infinity;
  /** Total time at `NEARLY_FULL` or above in the present shortage, and the time since the last such sample. */
  private highMs = 0;
  private sinceHigh = Infinity;
  private usedBytes = 0;
  /** Bytes of the buffers that this thread dropped since the last garbage collection. */
  private droppedBytes = 0;

  constructor(ports: MemoryPorts) {
    this.ports = ports;
  }

  get isFull(): boolean {
    return this.state === "full";
  }

  /** Set while memory is full, or is still scarce although idle actors were unloaded. */
  get warning(): string | undefined {
    if (!this.isFull && this.sinceAmple <= RELIEVED_MS) return undefined;
    const [used, max] = [this.usedBytes, this.ports.bytesMax].map((n) => Math.round(n / MIB));
    const state = this.isFull ? "full, so new messages are refused" : "scarce";
    return `memory is ${state}: the node uses ${used!} MiB, and limits.memoryBytesMax is ${max!} MiB`;
  }

  /** Counts the bytes of dropped buffers, so that `check` can force a garbage collection. On a small machine, V8 would collect them too late. */
  dropped(bytes: number): void {
    this.droppedBytes += bytes;
  }

  start(tasks: Tasks): void {
    tasks.every("watching the memory", CHECK_MS, () => this.check());
  }

  check(): void {
    const { bytesMax, log } = this.ports;
    // Trims one check after the relief, when the workers have collected their garbage.
    if (this.sinceRelief === 0) this.ports.trim();
    const usedBytes = this.ports.usedBytes();
    const before = this.state;
    this.usedBytes = usedBytes;
    this.sinceLimit = usedBytes >= bytesMax ? 0 : this.sinceLimit + CHECK_MS;
    const isRelieved = before === "full" && this.sinceLimit > RELIEVED_MS;
    this.state = nextState(isRelieved ? "scarce" : before, usedBytes / bytesMax);
    this.sinceAmple = this.state === "ample" ? 0 : this.sinceAmple + CHECK_MS;
    this.checkNearlyFull(usedBytes / bytesMax);
    if ((this.state === "full") !== (before === "full")) {
      if (this.isFull) log.warn({ usedBytes, bytesMax }, "memory is full: refusing new messages");
      else log.info({ usedBytes, bytesMax }, "memory has space again");
    }
    this.sinceRelief += CHECK_MS;
    const needsRelief = this.state !== "ample" && this.sinceRelief >= RELIEF_MS;
    if (needsRelief) {
      this.sinceRelief = 0;
      this.ports.relieve();
    }
    const hasGarbage =
      this.droppedBytes > bytesMax * GARBAGE_SHARE && usedBytes > bytesMax * COLLECTED_FROM;
    if (needsRelief || hasGarbage) {
      this.droppedBytes = 0;
      this.ports.collectGarbage();
    }
  }

  /** Adds up the high samples, because garbage collections make the use swing by a tenth. */
  private checkNearlyFull(share: number): void {
    this.sinceHigh = share >= NEARLY_FULL ? 0 : this.sinceHigh + CHECK_MS;
    if (this.state === "ample" || this.sinceHigh > STABLE_MS) this.highMs = 0;
    else if (this.sinceHigh === 0) this.highMs += CHECK_MS;
    const isNearlyFull = this.highMs > RELIEF_MS && this.sinceAmple > RELIEVED_MS;
    if (isNearlyFull === this.isNearlyFull) return;
    this.isNearlyFull = isNearlyFull;
    this.ports.changed();
  }
}

function nextState(state: State, share: number): State {
  if (share >= 1 || (state === "full" && share >= NEARLY_FULL)) return "full";
  if (share >= SCARCE_FROM || (state !== "ample" && share >= SCARCE_TO)) return "scarce";
  return "ample";
}
