/**
 * Tells stuck receivers from slow ones, for the send stream and the topic stream. All receivers share a stream, so the messages
 * of a stuck one become dead letters when they fill it. A slow one only makes the publishers wait.
 *
 * A receiver makes progress when it accepts a message that had to wait. Other messages prove nothing: a small one may fit a
 * mailbox that is never emptied.
 */
import { type NodeKernel, parseAddress, plainAddress } from "../../actors/index.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { StreamSizes } from "./streams.ts";

export interface StuckReceiversPorts extends Pick<StreamSizes, "stuckMs" | "hungMs"> {
  readonly kernel: Pick<NodeKernel, "agents" | "actors" | "node" | "pause">;
}

/** "stopped": the receiver may run no turns. "hung": it may, but makes no progress. */
export type Stall = "stopped" | "hung";

interface Wait {
  sinceMs: number;
  lastMs: number;
  isLogFull: boolean;
  stall: Stall | undefined;
}

/** Time without a waiting message after which a receiver is forgotten. */
const FORGET_MS = 60_000;

export class StuckReceivers {
  readonly #ports: StuckReceiversPorts;
  /** By the escaped address of the receiver. */
  readonly #waits = new Map<string, Wait>();

  constructor(ports: StuckReceiversPorts) {
    this.#ports = ports;
  }

  /** Called every few seconds while a message waits, with the code of its refusal if that is known. Returns a stall if the receiver is stuck. */
  waits(receiver: string, code?: ErrorCode): Stall | undefined {
    const [lastMs, isLogFull] = [performance.now(), code === "STORAGE_FULL"];
    const known = this.#waits.get(receiver);
    // The time in which the log was full is not the receiver's fault.
    if (known?.isLogFull === isLogFull && lastMs - known.lastMs <= FORGET_MS) {
      known.lastMs = lastMs;
      return known.stall;
    }
    this.#waits.set(receiver, { sinceMs: lastMs, lastMs, isLogFull, stall: undefined });
    return undefined;
  }

  /** Called when the receiver has accepted a message that had to wait. */
  progressed(receiver: string): void {
    this.#waits.delete(receiver);
  }

  /** Called every second. Returns a text for the operator if a receiver has made no progress for `stuckMs`. */
  async check(): Promise<string | undefined> {
    const nowMs = performance.now();
    const late: string[] = [];
    for (const [receiver, wait] of [...this.#waits]) {
      if (nowMs - wait.lastMs > FORGET_MS) this.#waits.delete(receiver);
      else if (nowMs - wait.sinceMs >= this.#ports.stuckMs) {
        wait.stall = await this.#stallOf(receiver, wait, nowMs);
        late.push(`${plainAddress(receiver)} (${wait.stall ?? "busy"})`);
      }
    }
    return late.length > 0 ? `Messages wait for ${late.join(", ")}.` : undefined;
  }

  async #stallOf(receiver: string, wait: Wait, nowMs: number): Promise<Stall | undefined> {
    const { kernel, hungMs } = this.#ports;
    // A full log stops all turns, and the events that fill it may need space in the stream.
    if (wait.isLogFull || (await this.#isStopped(receiver))) return "stopped";
    // The receiver is not to blame for the time in which it was stopped, or in which the node held its work.
    if (wait.stall === "stopped" || kernel.pause.isPaused || !(await kernel.node.status()).ready)
      wait.sinceMs = nowMs;
    return nowMs - wait.sinceMs >= hungMs ? "hung" : undefined;
  }

  /** Whether the receiver is known to be suspended or quarantined. It may not exist, and its node may be unreachable. */
  async #isStopped(receiver: string): Promise<boolean> {
    const { agents, actors } = this.#ports.kernel;
    const { namespace, agent } = parseAddress(receiver);
    try {
      if ((await agents.get(namespace, agent)).status === "suspended") return true;
      return (await actors.get(plainAddress(receiver))).status === "quarantined";
    } catch {
      return false;
    }
  }
}
