/**
 * Limits the bytes of clients' messages that are in flight to each worker (limits.inflightBytesMax), and keeps a share for small namespaces.
 *
 * Large messages have their own lane to each worker, so that they leave space for small ones.
 */
import type { NodeLimits } from "../../../base/config/config-schema.ts";
import { SMALL_MESSAGE_BYTES_MAX } from "../../../base/config/limit-bounds.ts";
import { isOverShare } from "../../../base/reserved-share.ts";
import { refusalError } from "./result-errors.ts";

export interface NamespaceLoad {
  readonly name: string;
  /** Bytes of this namespace's messages in flight, by lane. */
  readonly lanes: (number | undefined)[];
}

export interface BytesInFlightPorts {
  readonly limits: NodeLimits;
  hasAgentsOutside(namespace: string): boolean;
}

export class BytesInFlight {
  readonly #ports: BytesInFlightPorts;
  readonly #lanes: (number | undefined)[] = [];
  readonly #namespaces = new Map<string, NamespaceLoad>();

  constructor(ports: BytesInFlightPorts) {
    this.#ports = ports;
  }

  /** The caller may keep the load until its next call of `forgetIdle`. */
  loadOf(name: string): NamespaceLoad {
    return this.#namespaces.getOrInsert(name, { name, lanes: [] });
  }

  forgetIdle(): void {
    for (const { name, lanes } of this.#namespaces.values())
      if (!lanes.some(Boolean)) this.#namespaces.delete(name);
  }

  /** Counts the bytes as in flight, and returns their lane. Throws OVERLOADED if it has no space. */
  reserve(worker: number, namespace: NamespaceLoad, bytes: number): number {
    const { limits } = this.#ports;
    const isLarge = bytes > SMALL_MESSAGE_BYTES_MAX && limits.largeInflightBytesMax > 0;
    const lane = 2 * worker + Number(isLarge);
    const inFlight = this.#lanes[lane] ?? 0;
    const name = isLarge ? "largeInflightBytesMax" : "inflightBytesMax";
    const max = limits[name];
    const own = namespace.lanes[lane] ?? 0;
    if (inFlight + bytes > max && inFlight > 0) {
      const text = `${inFlight} bytes are in flight; limits.${name} is ${max}.`;
      throw refusalError("OVERLOADED", text);
    }
    if (isOverShare(inFlight + bytes, own, max) && this.#ports.hasAgentsOutside(namespace.name)) {
      const text = `${own} bytes are in flight to the namespace ${namespace.name}. The rest of limits.${name} is left to other namespaces.`;
      throw refusalError("OVERLOADED", text);
    }
    this.#lanes[lane] = inFlight + bytes;
    namespace.lanes[lane] = own + bytes;
    return lane;
  }

  release(lane: number, namespace: NamespaceLoad, bytes: number): void {
    this.#lanes[lane]! -= bytes;
    namespace.lanes[lane]! -= bytes;
  }
}
