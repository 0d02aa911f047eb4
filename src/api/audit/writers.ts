/**
 * Gives each node a number, which names its chains.
 *
 * A node renews its number every hour. A number that was not renewed for a day goes to the next new node, which continues the
 * chains. So nodes that come and go under new names leave no growing set of keys.
 */
import { JsonRecord } from "../../storage/index.ts";
import type { Records } from "./stored-chain.ts";

const RENEW_MS = 3_600_000;
const LAPSE_MS = 24 * RENEW_MS;

/** A node has one chain for each kind, so that a flood of one kind can't displace the others. */
export const KINDS = ["changes", "refusals", "strangers", "reads", "messages"] as const;
export type Kind = (typeof KINDS)[number];

interface Writer {
  readonly node: string;
  readonly renewedMs: number;
}

const WRITERS = new JsonRecord<readonly Writer[]>("audit/writers");

export class Writers {
  readonly #storage: { readonly records: Records };
  readonly #node: string;
  readonly #now: () => number;
  #own: { readonly number: number; readonly renewedMs: number } | undefined;

  /** `node` is empty without a cluster: one node has the storage, whatever its name is at this start. */
  constructor(records: Records, node: string, now: () => number) {
    this.#storage = { records };
    this.#node = node;
    this.#now = now;
  }

  /** Returns the number of this node. Takes or renews it if necessary. */
  async own(): Promise<number> {
    const own = this.#own;
    if (own !== undefined && Math.abs(this.#now() - own.renewedMs) <= RENEW_MS) return own.number;
    const isOwn = ({ node }: Writer): boolean => node === this.#node;
    const { value: writers = [] } = await WRITERS.update(this.#storage, (all = []) => {
      const places = [all.findIndex(isOwn), all.findIndex((writer) => this.#hasLapsed(writer))];
      const number = places.find((place) => place >= 0) ?? all.length;
      return all.toSpliced(number, 1, { node: this.#node, renewedMs: this.#now() });
    });
    const number = writers.findIndex(isOwn);
    this.#own = { number, renewedMs: writers[number]!.renewedMs };
    return number;
  }

  async all(): Promise<{ number: number; isOwn: boolean; hasLapsed: boolean }[]> {
    const { value: all = [] } = await WRITERS.read(this.#storage);
    return all.map((writer, number) => ({
      number,
      isOwn: writer.node === this.#node,
      hasLapsed: this.#hasLapsed(writer),
    }));
  }

  #hasLapsed({ renewedMs }: Writer): boolean {
    return this.#now() - renewedMs > LAPSE_MS;
  }
}

export function chainName(number: number, kind: Kind): string {
  return `${number}/${kind}`;
}
