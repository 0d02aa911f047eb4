/**
 * Remembers the replies to webhooks, after the ids of other clients are forgotten. Services send a webhook again for days if
 * they have got no answer.
 *
 * Part of the partition's state. The number and the size of the replies are limited. Beyond a limit, the namespace that has the
 * most forgets its oldest, because anonymous callers may send webhooks. Failures are not remembered, so that a webhook is handled when it is repeated.
 * A reply whose status asks the sender to try again is a failure too.
 */
import { namespaceOf } from "../../message/address.ts";
import { findHeader } from "../../message/envelope.ts";
import { STATUS_HEADER, STREAM_STATUS_HEADER } from "../../message/web-headers.ts";
import type { ClientEntry } from "./client-ids.ts";
import { clientIn, isErased, isKeyOfAgent } from "./client-message.ts";
import type { StateSettings } from "./state-settings.ts";

/** Client name of all callers that use the HTTP route of an agent without a token. */
export const WEBHOOK_CLIENT = "http";
const TRY_AGAIN = /^(408|429|5\d\d)$/;

export function isKeyOfWebhook(key: string): boolean {
  return clientIn(key) === WEBHOOK_CLIENT;
}

interface NamespaceShare {
  /** The oldest first. */
  readonly entries: Set<ClientEntry>;
  bytes: number;
}

export class AnsweredWebhooks {
  private readonly entries = new Map<string, ClientEntry>();
  private readonly shares = new Map<string, NamespaceShare>();
  private bytes = 0;
  private countMax = Infinity;
  private bytesMax = Infinity;
  private windowMs = Infinity;

  configure({ webhookIdsMax, clientIdBytesMax, webhookWindowMs }: StateSettings): void {
    this.countMax = webhookIdsMax;
    this.bytesMax = clientIdBytesMax / 4;
    this.windowMs = webhookWindowMs;
  }

  get(key: string): ClientEntry | undefined {
    return this.entries.size === 0 ? undefined : this.entries.get(key);
  }

  values(): IterableIterator<ClientEntry> {
    return this.entries.values();
  }

  /** Called when the id of a client's message expires. Keeps the entry if it is the reply to a webhook. */
  keep(entry: ClientEntry): void {
    if (!isKeyOfWebhook(entry.key) || !isFinal(entry)) return;
    this.forget(entry);
    this.entries.set(entry.key, entry);
    const namespace = namespaceOf(entry.key);
    const share = this.shares.get(namespace) ?? { entries: new Set(), bytes: 0 };
    this.shares.set(namespace, share);
    share.entries.add(entry);
    share.bytes += bytesOf(entry);
    this.bytes += bytesOf(entry);
    while (this.bytes > this.bytesMax) this.evict(({ bytes }) => bytes);
    while (this.entries.size > this.countMax) this.evict(({ entries }) => entries.size);
  }

  /** The name decides between equal namespaces, because a checkpoint does not keep their order. */
  private evict(measure: (share: NamespaceShare) => number): void {
    const [, largest] = this.shares.entries().reduce((a, b) => {
      const excess = measure(b[1]) - measure(a[1]);
      return excess > 0 || (excess === 0 && b[0] < a[0]) ? b : a;
    });
    this.forget(largest.entries.values().next().value!);
  }

  forget({ key }: ClientEntry): void {
    const entry = this.entries.get(key);
    if (entry === undefined) return;
    this.entries.delete(key);
    const share = this.shares.get(namespaceOf(key))!;
    share.entries.delete(entry);
    share.bytes -= bytesOf(entry);
    this.bytes -= bytesOf(entry);
    if (share.entries.size === 0) this.shares.delete(namespaceOf(key));
  }

  expire(nowMs: number): void {
    if (this.entries.size === 0) return;
    for (const entry of this.entries.values()) {
      if (entry.keptFromMs + this.windowMs > nowMs) return;
      this.forget(entry);
    }
  }

  forgetAgent(agent: string): void {
    for (const entry of this.entries.values())
      if (isKeyOfAgent(entry.key, agent)) this.forget(entry);
  }
}

/** A repeat of a webhook must not bring the data of a deleted actor back, so its failure is final too. */
function isFinal({ key, outcome }: ClientEntry): boolean {
  if (outcome?.kind !== "reply") return isErased(key);
  const header = (name: string): string | undefined => findHeader(outcome.envelope, 0, name);
  return !TRY_AGAIN.test(header(STATUS_HEADER) ?? header(STREAM_STATUS_HEADER) ?? "");
}

function bytesOf({ key, outcome }: ClientEntry): number {
  return key.length + (outcome?.kind === "reply" ? outcome.envelope.length : 0);
}
