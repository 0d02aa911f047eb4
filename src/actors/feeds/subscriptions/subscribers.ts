/** Delivers events to live subscribers, indexed by the address that they watch. Removes those that are too slow. */
import { CaxtonError } from "../../../base/errors.ts";
import type { Subscriber } from "../../contract/watch.ts";

export interface Matching<F, E> {
  /** Returns the address or the address prefix that a subscriber watches, or "" if it watches all addresses. */
  prefixOf(filter: F): string;
  addressesOf(event: E): readonly string[];
  /** Whether an event matches the whole filter. Called only for events whose address matches `prefixOf`. */
  matches(filter: F, event: E): boolean;
}

export class Subscribers<F, E> {
  private readonly byPrefix = new Map<string, Set<Subscriber<F, E>>>();
  private readonly matching: Matching<F, E>;
  private count = 0;

  constructor(matching: Matching<F, E>) {
    this.matching = matching;
  }

  get size(): number {
    return this.count;
  }

  add(subscriber: Subscriber<F, E>): void {
    const prefix = this.matching.prefixOf(subscriber.filter);
    this.byPrefix.getOrInsertComputed(prefix, () => new Set()).add(subscriber);
    this.count++;
  }

  remove(subscriber: Subscriber<F, E>): boolean {
    const prefix = this.matching.prefixOf(subscriber.filter);
    const subscribers = this.byPrefix.get(prefix);
    if (subscribers?.delete(subscriber) !== true) return false;
    if (subscribers.size === 0) this.byPrefix.delete(prefix);
    this.count--;
    return true;
  }

  publish(event: E): void {
    if (this.count === 0) return;
    for (const prefix of prefixesOf(this.matching.addressesOf(event))) {
      for (const subscriber of this.byPrefix.get(prefix) ?? []) this.deliver(subscriber, event);
    }
  }

  private deliver(subscriber: Subscriber<F, E>, event: E): void {
    if (!this.matching.matches(subscriber.filter, event) || subscriber.deliver(event)) return;
    this.remove(subscriber);
    subscriber.closed(new CaxtonError("SUBSCRIBER_TOO_SLOW"));
  }

  close(error: CaxtonError | undefined): void {
    const all = [...this.byPrefix.values()].flatMap((subscribers) => [...subscribers]);
    this.byPrefix.clear();
    this.count = 0;
    for (const subscriber of all) subscriber.closed(error);
  }
}

/** Returns "", the addresses and all their parents. The parents of `a/b/c` are `a` and `a/b`. */
export function prefixesOf(addresses: readonly string[]): Set<string> {
  const prefixes = new Set([""]);
  for (const address of addresses) {
    for (let end = address.indexOf("/"); end >= 0; end = address.indexOf("/", end + 1)) {
      prefixes.add(address.slice(0, end));
    }
    prefixes.add(address);
  }
  return prefixes;
}
