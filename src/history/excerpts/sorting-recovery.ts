/** A partition recovery that also reports which namespaces each log entry concerns. */
import type { UpgradeFields } from "../../storage/frame-codec.ts";
import type { EntryCursor } from "../../storage/frame-entries.ts";
import { isPart, namespaceOf } from "../../actors/message/index.ts";
import {
  type Control,
  decodeControl,
  type Delivery,
  type Located,
  type MessageReference,
  PartitionRecovery,
  type PendingMessage,
} from "../../actors/partition/index.ts";
import type { ExcerptDelivery } from "./excerpt-format.ts";
import { isUnwanted, receiverNamespace } from "./namespace-state.ts";

/** Owner of the entries that all namespaces need. */
export const ALL = "*";

export interface SortedEntry {
  /** The namespace that needs the entry's bytes, if there is one. */
  owner: string | undefined;
  handled: PendingMessage | undefined;
  /** The messages that the entry delivered, each with the namespace that needs it. */
  readonly deliveries: (ExcerptDelivery & { readonly receiver: string | undefined })[];
}

export class SortingRecovery extends PartitionRecovery {
  #entry!: SortedEntry;
  readonly #unwanted = new WeakSet<PendingMessage>();

  override begin(sha256: string, content: Buffer): void {
    super.begin(sha256, content);
    for (const each of this.state.undelivered()) this.#receiverOf(each);
  }

  /** Applies and classifies the next entry of the current frame. Returns undefined at the end of the frame. */
  sortNext(entries: EntryCursor): SortedEntry | undefined {
    this.#entry = { owner: undefined, handled: undefined, deliveries: [] };
    return this.applyNext(entries) ? this.#entry : undefined;
  }

  protected override deliver(
    frame: Buffer,
    offset: number,
    length: number,
    flags: number,
  ): Delivery {
    const delivery = super.deliver(frame, offset, length, flags);
    const envelope = frame.subarray(offset, offset + length);
    // A part takes no `seq`. It gets the next one, because 0 would say that the excerpt must skip it.
    const [seq, receiver] = isPart(frame, offset)
      ? [this.state.lastSeq + 1, receiverNamespace(frame, offset)]
      : [delivery.kind === "discarded" ? 0 : delivery.message.seq, this.#receiverOf(delivery)];
    this.#entry.deliveries.push({ receiver, seq, flags, offset, envelope });
    return delivery;
  }

  #receiverOf(delivery: Delivery): string | undefined {
    if (delivery.kind === "discarded") return undefined;
    if (delivery.kind === "enqueued") return delivery.actor.agent.namespace;
    const { message } = delivery;
    if (!isUnwanted(delivery)) return receiverNamespace(message.bytes, message.offset);
    this.#unwanted.add(message);
    return undefined;
  }

  /** Looks up a pending message. Unless it is unwanted, its receiver's namespace becomes the entry's owner. Called for every entry about a message. */
  protected override pending(seq: number): Located {
    const located = super.pending(seq);
    const { actor, message } = located;
    if (!this.#unwanted.has(message))
      this.#entry.owner =
        actor?.agent.namespace ?? receiverNamespace(message.bytes, message.offset);
    return located;
  }

  protected override take(reference: MessageReference): Located {
    const located = super.take(reference);
    this.#entry.handled = located.message;
    return located;
  }

  override upgrade(
    fields: UpgradeFields,
    address: string,
    ...range: [frame: Buffer, entry: number, from: number, to: number]
  ): void {
    this.#entry.owner = namespaceOf(address);
    super.upgrade(fields, address, ...range);
  }

  override control(json: string): void {
    this.#entry.owner = this.#ownerOf(decodeControl(json));
    super.control(json);
  }

  #ownerOf(control: Control): string | undefined {
    if ("agent" in control) return namespaceOf(control.agent);
    if ("actor" in control) return namespaceOf(control.actor);
    if ("queue" in control) return namespaceOf(control.queue);
    switch (control.kind) {
      case "flag-usage":
        return namespaceOf(control.address);
      case "restore-points-drop":
        return control.address === undefined ? ALL : namespaceOf(control.address);
      case "dead-letters-drop":
        return namespaceOf(control.deletedAgent);
      case "http-leaving":
        return this.state.asks.get(control.ask)?.actor.agent.namespace;
      case "dead-letter-retry":
      case "dead-letter-drop": {
        const letter = this.state.deadLetters.get(control.seq);
        return letter && receiverNamespace(letter.envelope, 0);
      }
      case "cluster-version":
      case "settings":
        return ALL;
      // No single namespace needs these entries. A "namespaces" entry has the rules of all namespaces, and the excerpts job splits it by namespace.
      case "namespaces":
      case "digest":
      case "clock-set":
      case "skip-lost":
      case "stream-begin":
      case "stream-wait":
      case "stream-done":
        return undefined;
    }
  }
}
