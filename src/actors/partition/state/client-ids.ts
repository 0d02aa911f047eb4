/**
 * Stores the ids of client messages with the first result of each message, so that a repeated message gets the same
 * result. Different clients may use the same id, and so may one client for different receivers. Therefore the key of an
 * entry consists of the receiver, the client and the id.
 *
 * Part of the partition's state: every change follows from a log entry.
 * 1. An id is kept for `dedupWindowMs` after the message was accepted. For an ask, the window starts again at its outcome,
 *    because a client that has lost its connection meanwhile retries the ask to get the outcome.
 * 2. The reply to a webhook is kept for longer (see answered-webhooks.ts).
 * 3. The number of ids and their total size are limited. When a limit is reached, messages with new ids are refused (but see `hasReserve`).
 *    Nothing else depends on the limits, because a recovery may hold more ids than live processing did: it takes each id's time from its frame,
 *    so it can't know exactly which ids had expired.
 * 4. Of a large reply, only the stub is stored. The log keeps its parts during the window.
 * 5. The next id of a series replaces the previous id, because the client already has that result (see id-series.ts). A late copy of the previous
 *    message is recognised by its lower number, for at least as long as its own entry would have been kept.
 */
import { minOf, sum } from "../../../base/collections/long-lists.ts";
import { hasCode } from "../../../base/errors.ts";
import { isOverShare, RESERVED_SHARE } from "../../../base/reserved-share.ts";
import { namespaceOf } from "../../message/address.ts";
import { isStub, partsOf } from "../../message/content-parts.ts";
import { AnsweredWebhooks } from "./answered-webhooks.ts";
import {
  type ClientMessage,
  erasedKeyOf,
  isErased,
  isKeyOfActor,
  isKeyOfAgent,
  isUnscoped,
  unscopedKeyOf,
  withoutReceiver,
} from "./client-message.ts";
import { SeriesTable, type SeriesEntry, type SeriesPlace, seriesPlaceOf } from "./id-series.ts";
import { RoutedSends } from "./routed-sends.ts";
import { type StateSettings, UNLIMITED } from "./state-settings.ts";
import { SupersededAsks } from "./superseded-asks.ts";
import { sequenceOf } from "./turn-index.ts";

export type ClientOutcome =
  | { readonly kind: "reply"; readonly envelope: Buffer }
  | { readonly kind: "failure"; readonly code: string; readonly reason: string };

/** The answer to a repeated ask whose large reply the log no longer has. */
export const REPLY_GONE = {
  code: "REPLY_NOT_KEPT",
  reason: "The ask was handled, but the log no longer has its large reply.",
} as const;

export interface ClientEntry {
  key: string;
  digest: number;
  wantsReply: boolean;
  /** Start of the `dedupWindowMs` window: the time when the message was accepted, replaced by the time of the outcome once there is one. */
  keptFromMs: number;
  /** Frame that accepted the message, replaced by the reply's frame once there is one. Checkpoints of earlier releases always have the accepting frame. */
  frame: number;
  outcome: ClientOutcome | undefined;
}

interface NamespaceUse {
  /** The start of the namespace's keys. */
  readonly prefix: string;
  count: number;
  bytes: number;
}

const ENTRY_BYTES = 64;
/** `hasReserve` is false once the namespaces together use this share of `clientIdBytesMax`, counting each one only up to the size of its reserve. */
const RESERVES_SHARE_MAX = 0.5;

function stubOf({ outcome }: ClientEntry): Buffer | undefined {
  return outcome?.kind === "reply" && isStub(outcome.envelope, 0) ? outcome.envelope : undefined;
}

export class ClientIds {
  readonly routed = new RoutedSends();
  readonly webhooks = new AnsweredWebhooks();
  /** Called when an entry expires. Set by the owner of the partition, and must not change the state. `endMs` is the end of the entry's window. */
  onExpired: ((entry: ClientEntry, endMs: number) => void) | undefined;
  /** Entries in the order of `keptFromMs`, except for asks that are still pending after their window. */
  private readonly entries = new Map<string, ClientEntry>();
  private readonly series = new SeriesTable();
  private readonly superseded = new SupersededAsks();
  /** No entry expires before this time. Cached, because finding a Map's first entry is slow after many deletions. */
  private expiresFromMs = 0;
  private bytes = 0;
  /** Number and total size of the entries, by namespace. */
  private readonly used = new Map<string, NamespaceUse>();
  /** Caches the last value read from `used`. Consecutive keys usually have the same namespace, and a map look-up with a new string is slow. */
  private lastUsed: NamespaceUse | undefined;
  /** Whether any entry has ever had an unscoped key. If not, `get` skips the look-up of the key's unscoped form. */
  private hasUnscoped = false;
  /** Whether any entry has ever belonged to a deleted actor. If not, `get` skips the key's erased form, which costs a hash for each new id. */
  private hasErased = false;
  /** False if no reply is a stub, so that `oldestFrame` need not scan the entries. */
  private mayHaveStubs = false;
  private settings: StateSettings = UNLIMITED;

  /** The new windows also apply to the ids that are stored already. */
  configure(settings: StateSettings): void {
    this.settings = settings;
    this.expiresFromMs = 0;
    this.series.setWindow(settings.dedupWindowMs);
    this.superseded.windowMs = settings.dedupWindowMs;
    this.webhooks.configure(settings);
  }

  get size(): number {
    return this.entries.size + this.series.entries.size;
  }

  get(key: string, place = seriesPlaceOf(key)): ClientEntry | undefined {
    const entry =
      this.series.find(key, place) ??
      (this.isSuperseded({ place }) ? this.superseded.get(key) : undefined) ??
      this.find(key) ??
      (this.hasErased ? this.find(erasedKeyOf(key)) : undefined) ??
      this.webhooks.fromReceipt(key);
    return entry ?? (this.hasUnscoped ? this.entries.get(unscopedKeyOf(key)) : undefined);
  }

  /** Whether a later id of the message's series was accepted. */
  isSuperseded({ place }: Pick<ClientMessage, "place">): boolean {
    return place !== undefined && place.n < (this.series.newest(place)?.n ?? 0);
  }

  /** Looks up exactly this key. Unlike `get`, ignores webhook replies, superseded asks, and the erased and unscoped forms of the key. */
  private own(key: string, place = seriesPlaceOf(key)): ClientEntry | undefined {
    return this.series.find(key, place) ?? this.plain(key);
  }

  private find(key: string): ClientEntry | undefined {
    return this.plain(key) ?? this.webhooks.get(key);
  }

  /** Checks the size first, because V8 hashes the key even for a look-up in an empty map. */
  private plain(key: string): ClientEntry | undefined {
    return this.entries.size === 0 ? undefined : this.entries.get(key);
  }

  /** Returns the entries in the order in which a checkpoint restores them. */
  *values(): Generator<ClientEntry> {
    yield* this.webhooks.values();
    yield* this.superseded.entries;
    yield* this.series.entries.values();
    yield* this.entries.values();
  }

  /** Returns the oldest frame from `logFloor` on that begins a reply which is within its window and younger than `ageMsMax`, or Infinity. */
  oldestFrame(nowMs: number, ageMsMax: number, logFloor: number): number {
    if (!this.mayHaveStubs) return Infinity;
    // The client of a superseded ask has its reply.
    const kept = [...this.series.entries.values(), ...this.entries.values()].flatMap((entry) => {
      const [stub, ageMs] = [stubOf(entry), nowMs - entry.keptFromMs];
      if (stub === undefined || ageMs >= this.settings.dedupWindowMs) return [];
      const frame = sequenceOf(partsOf(stub, 0)[0]!.position);
      return frame < logFloor ? [] : [{ frame, ageMs }];
    });
    this.mayHaveStubs = kept.length > 0;
    return minOf(kept.filter(({ ageMs }) => ageMs < ageMsMax).map(({ frame }) => frame));
  }

  /** Replaces the stubs among the replies with whole envelopes. Called before a split, whose heirs lack the log. */
  async loadReplies(read: (stub: Buffer) => Promise<Buffer | undefined>): Promise<void> {
    for (const entry of [...this.values()]) {
      const stub = stubOf(entry);
      if (stub === undefined) continue;
      // One damaged reply must not fail the split. It counts as gone, so its ask is still not handled again.
      const envelope = await read(stub).catch((error: unknown) => {
        if (!hasCode(error, "STORAGE_CORRUPT")) throw error;
        return undefined;
      });
      entry.outcome = envelope ? { kind: "reply", envelope } : { kind: "failure", ...REPLY_GONE };
    }
  }

  /** Deletes expired ids. Returns whether there is space for a new id. */
  hasSpace(nowMs: number): boolean {
    this.expire(nowMs);
    return this.size < this.settings.clientIdsMax && this.bytes < this.settings.clientIdBytesMax;
  }

  /** Whether only the reserved space is left, and the namespace has too many ids to get any of it. */
  isOverShare(namespace: string): boolean {
    const { count = 0, bytes = 0 } = this.used.get(namespace) ?? {};
    const { clientIdsMax, clientIdBytesMax } = this.settings;
    return (
      isOverShare(this.size, count, clientIdsMax) ||
      isOverShare(this.bytes, bytes, clientIdBytesMax)
    );
  }

  /**
   * Whether a namespace that uses little may add an id although `hasSpace` is false. This reserve is needed because another namespace can
   * push the total beyond `clientIdBytesMax`: the size of a reply is counted only after its ask was accepted.
   */
  hasReserve(namespace: string): boolean {
    const { clientIdsMax, clientIdBytesMax } = this.settings;
    const ownMax = clientIdBytesMax * RESERVED_SHARE;
    if (this.size >= clientIdsMax || (this.used.get(namespace)?.bytes ?? 0) >= ownMax) return false;
    const reserved = Array.from(this.used.values(), ({ bytes }) => Math.min(bytes, ownMax));
    return sum(reserved) < clientIdBytesMax * RESERVES_SHARE_MAX;
  }

  private count(key: string, count: number, bytes: number): void {
    if (this.lastUsed === undefined || !key.startsWith(this.lastUsed.prefix)) {
      const namespace = namespaceOf(key);
      this.lastUsed = this.used.get(namespace) ?? { prefix: `${namespace}/`, count: 0, bytes: 0 };
      this.used.set(namespace, this.lastUsed);
    }
    this.lastUsed.count += count;
    this.lastUsed.bytes += bytes;
    if (this.lastUsed.count === 0) {
      this.used.delete(namespaceOf(key));
      this.lastUsed = undefined;
    }
    this.bytes += bytes;
  }

  accept(message: ClientMessage, nowMs: number, frame: number): void {
    const { key, digest, wantsReply, place } = message;
    // Deletes an older entry with the same key. Such an entry can exist only during recovery, which expires ids
    // slightly later than live processing did.
    const before = this.own(key, place);
    if (before !== undefined) this.forget(before);
    this.count(key, 1, ENTRY_BYTES + key.length);
    const newest = place && this.series.newest(place);
    if (newest !== undefined && newest.n < place!.n) {
      this.replace(newest, message, nowMs, frame);
    } else
      this.add(
        { key, digest, wantsReply, keptFromMs: nowMs, frame, outcome: undefined },
        newest ? undefined : place,
      );
    const { clientIdsMax, clientIdBytesMax } = this.settings;
    this.superseded.fit(clientIdsMax - this.size, clientIdBytesMax - this.bytes, nowMs);
  }

  /** Stores a new entry. If `place` is given, the entry becomes the first one of a series. */
  private add(entry: ClientEntry, place: SeriesPlace | undefined): void {
    const { key, keptFromMs } = entry;
    if (place !== undefined) this.series.begin(entry, place);
    else this.entries.set(key, entry);
    this.expiresFromMs = Math.min(this.expiresFromMs, keptFromMs + this.settings.dedupWindowMs);
    this.hasUnscoped ||= isUnscoped(key);
    this.hasErased ||= isErased(key);
  }

  private replace(entry: SeriesEntry, next: ClientMessage, nowMs: number, frame: number): void {
    this.superseded.keep(entry, this.uncount(entry), nowMs);
    entry.key = next.key;
    entry.digest = next.digest;
    entry.wantsReply = next.wantsReply;
    entry.n = next.place!.n;
    entry.keptFromMs = nowMs;
    entry.frame = frame;
    entry.outcome = undefined;
  }

  /**
   * Stores the outcome of a message. Later outcomes of the same message are ignored.
   * Returns the key, if possible as the string object that was stored when the message was accepted, because V8 finds that one faster in a map.
   */
  complete(key: string, outcome: ClientOutcome, nowMs: number, frame?: number): string {
    const entry = this.own(key);
    if (entry === undefined || entry.outcome !== undefined) return key;
    entry.outcome = outcome;
    this.mayHaveStubs ||= stubOf(entry) !== undefined;
    if (frame !== undefined) entry.frame = frame;
    this.count(key, 0, outcomeBytes(outcome));
    entry.keptFromMs = Math.max(entry.keptFromMs, nowMs);
    if (!("series" in entry)) this.moveToEnd(entry);
    return entry.key;
  }

  /**
   * Called when a dead letter is retried. Removes the stored failure, so that repeats of the message get the new
   * outcome. Stores the id again if it was forgotten.
   */
  reopen(message: ClientMessage, nowMs: number): void {
    // A recovery may still hold expired ids that live processing had already deleted. Deletes them first, so that both get the same result.
    this.expire(nowMs);
    const entry = this.own(message.key);
    // The message is durable already, so repeats need not wait for a frame.
    if (entry === undefined) this.accept(message, nowMs, 0);
    if (entry?.outcome === undefined) return;
    this.count(entry.key, 0, -outcomeBytes(entry.outcome));
    entry.outcome = undefined;
  }

  /**
   * Called when an agent is deleted. Deletes the ids of messages to this agent, so that a later agent with the same
   * name does not inherit them.
   */
  forgetAgent(agent: string): void {
    this.superseded.forgetAll((key) => isKeyOfAgent(key, agent));
    for (const entry of [...this.series.entries.values(), ...this.entries.values()]) {
      if (!isKeyOfAgent(entry.key, agent)) continue;
      this.forget(entry);
      this.keepNumber(entry);
    }
    this.webhooks.forgetAgent(agent);
  }

  /**
   * Called when an actor is deleted. Replaces the replies to its messages by a failure, and their keys by hashes. The ids are
   * kept for another window, so that a repeated message does not create the actor again.
   */
  eraseActor(address: string, failure: ClientOutcome, nowMs: number): void {
    // A recovery may still hold expired ids that live processing had already deleted. Deletes them first, so that they don't get another window.
    this.expire(nowMs);
    this.superseded.forgetAll((key) => isKeyOfActor(key, address));
    for (const entry of [...this.values().filter(({ key }) => isKeyOfActor(key, address))]) {
      const key = erasedKeyOf(entry.key);
      this.hasErased = true;
      if (this.own(entry.key) === entry) {
        this.forget(entry);
        this.accept({ ...entry, key }, nowMs, entry.frame);
        if (entry.wantsReply) this.complete(key, failure, nowMs);
        this.keepNumber(entry);
      } else {
        this.webhooks.forget(entry);
        this.webhooks.keep({ ...entry, key, keptFromMs: nowMs, outcome: failure });
      }
    }
  }

  /** Deletes the ids whose keys fail the test. */
  keepOnly(isKept: (key: string) => boolean): void {
    this.superseded.forgetAll((key) => !isKept(key));
    for (const entry of [...this.series.entries.values(), ...this.entries.values()])
      if (!isKept(entry.key)) this.forget(entry);
    for (const entry of this.webhooks.values()) if (!isKept(entry.key)) this.webhooks.forget(entry);
  }

  /** Keeps a series' newest number under a key without the deleted receiver, so that a late copy of an earlier message still has no effect. */
  private keepNumber(entry: ClientEntry): void {
    if (!("series" in entry)) return;
    const key = withoutReceiver(entry.key);
    const message = { key, digest: 0, wantsReply: false, place: seriesPlaceOf(key) };
    this.accept(message, entry.keptFromMs, 0);
  }

  private readonly forget = (entry: ClientEntry | SeriesEntry): void => {
    if ("series" in entry) this.series.delete(entry.series);
    else this.entries.delete(entry.key);
    this.uncount(entry);
  };

  /** Subtracts the entry from the usage counts, and returns the entry's size in bytes. */
  private uncount({ key, outcome }: ClientEntry): number {
    const bytes = ENTRY_BYTES + key.length + (outcome ? outcomeBytes(outcome) : 0);
    this.count(key, -1, -bytes);
    return bytes;
  }

  private moveToEnd(entry: ClientEntry): void {
    this.entries.delete(entry.key);
    this.entries.set(entry.key, entry);
  }

  /** Deletes the entries whose window has passed. Entries with a pending ask are moved to the end instead. */
  expire(nowMs: number): void {
    this.webhooks.expire(nowMs);
    this.superseded.expire(nowMs);
    this.series.expire(nowMs, this.forget);
    if (nowMs < this.expiresFromMs) return;
    let looks = this.entries.size;
    for (const entry of this.entries.values()) {
      this.expiresFromMs = entry.keptFromMs + this.settings.dedupWindowMs;
      if (looks-- === 0 || this.expiresFromMs > nowMs) return;
      if (isPending(entry)) this.moveToEnd(entry);
      else {
        this.forget(entry);
        this.webhooks.keep(entry);
        this.onExpired?.(entry, this.expiresFromMs);
      }
    }
    if (this.entries.size === 0) this.expiresFromMs = Infinity;
  }
}

function isPending({ wantsReply, outcome }: ClientEntry): boolean {
  return wantsReply && outcome === undefined;
}

function outcomeBytes(outcome: ClientOutcome): number {
  return outcome.kind === "reply" ? outcome.envelope.length : outcome.reason.length;
}
