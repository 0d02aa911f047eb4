/**
 * Keeps the newest id of each series. `OutgoingMessage.id` in message.proto describes series.
 *
 * Part of ClientIds, which counts these entries against its limits. An entry is updated in place, because a busy client replaces it
 * many times a second. The entries are therefore not sorted by age, and expiry scans all of them, at most once per second.
 */
import { FNV_OFFSET, FNV_PRIME, plainAddress } from "../../message/address.ts";
import type { ClientEntry } from "./client-ids.ts";

export interface SeriesPlace {
  /** Identifies the series: the client's name, and the id without its final number. */
  readonly series: string;
  readonly n: number;
}

export interface SeriesEntry extends ClientEntry {
  readonly series: string;
  n: number;
}

const IN_SERIES = /\0[^\0]*\0cx\.[0-9a-f]{24}\.[1-9]\d{0,14}$/y;
const SERIES_DIGITS = 24;
const HASH_DIGITS = 8;
const HEX_DIGITS = "0123456789abcdef";
const EXPIRY_STEP_MS = 1000;

/** Parses the series and the number from the key of a client's message. Returns undefined if the id does not belong to a series. */
export function seriesPlaceOf(key: string): SeriesPlace | undefined {
  const from = key.indexOf("\0");
  IN_SERIES.lastIndex = from;
  if (!IN_SERIES.test(key)) return undefined;
  let [dot, n] = [key.length - 1, 0];
  for (let unit = 1; key[dot] !== "."; unit *= 10) n += unit * (key.charCodeAt(dot--) - 0x30);
  return { series: key.slice(from, dot), n };
}

/**
 * Whether the series was made for the key's receiver, whose address hash it must contain. If not, a program has reused the id of
 * another message, so the id says nothing about whether the client has the results of the series' earlier ids.
 */
export function isSeriesOfReceiver(key: string, { series }: SeriesPlace): boolean {
  // Uses plain loops, because lastIndexOf and parseInt are slow calls into V8's runtime, and this runs for each message.
  const end = key.indexOf("\0");
  const tilde = key.indexOf("~");
  const isEscaped = tilde >= 0 && tilde < end;
  const address = isEscaped ? Buffer.from(plainAddress(key.slice(0, end))).toString("latin1") : key;
  let hash = FNV_OFFSET;
  for (let at = 0, length = isEscaped ? address.length : end; at < length; at++) {
    hash = Math.imul(hash ^ address.charCodeAt(at), FNV_PRIME);
  }
  const digitsAt = end + series.length - SERIES_DIGITS;
  for (let at = digitsAt + HASH_DIGITS - 1; at >= digitsAt; at--, hash >>>= 4) {
    if (key[at] !== HEX_DIGITS[hash & 0xf]) return false;
  }
  return true;
}

export class SeriesTable {
  readonly #entries = new Map<string, SeriesEntry>();
  /** The last look-up. Each message needs several, and V8 is slow to compare a series, which is a slice of its key. */
  #lastPlace: SeriesPlace | undefined;
  #lastEntry: SeriesEntry | undefined;
  #windowMs = Infinity;
  /** No entry expires before this time. */
  #expiresFromMs = Infinity;

  get entries(): ReadonlyMap<string, SeriesEntry> {
    return this.#entries;
  }

  /** Returns the entry of the newest id of the series. */
  newest(place: SeriesPlace): SeriesEntry | undefined {
    if (place !== this.#lastPlace) {
      this.#lastPlace = place;
      this.#lastEntry = this.#entries.get(place.series);
    }
    return this.#lastEntry;
  }

  delete(series: string): void {
    this.#entries.delete(series);
    this.#lastPlace = undefined;
  }

  setWindow(windowMs: number): void {
    this.#windowMs = windowMs;
    this.#expiresFromMs = 0;
  }

  /** Returns the entry of the message with this key, if it is the newest of its series. */
  find(key: string, place: SeriesPlace | undefined): SeriesEntry | undefined {
    const newest = place && this.newest(place);
    return newest?.n === place?.n && newest?.key === key ? newest : undefined;
  }

  /** Adds the first entry of a series. */
  begin({ key, digest, wantsReply, keptFromMs, frame }: ClientEntry, place: SeriesPlace): void {
    // Copies the string, because `place.series` is a slice of the key, and V8 compares sliced strings slowly.
    const series = Buffer.from(place.series, "latin1").toString("latin1");
    const entry = {
      key,
      digest,
      wantsReply,
      keptFromMs,
      frame,
      outcome: undefined,
      series,
      n: place.n,
    };
    this.#entries.set(series, entry);
    this.#lastPlace = undefined;
    this.#expiresFromMs = Math.min(this.#expiresFromMs, this.#endOf(keptFromMs));
  }

  /** Calls `expired` for each entry whose window has passed. An ask that is still pending does not expire, and is checked again later. */
  expire(nowMs: number, expired: (entry: SeriesEntry) => void): void {
    if (nowMs < this.#expiresFromMs) return;
    this.#expiresFromMs = Infinity;
    for (const entry of this.#entries.values()) {
      const isPending = entry.wantsReply && entry.outcome === undefined;
      const endMs = this.#endOf(isPending ? nowMs : entry.keptFromMs);
      if (endMs <= nowMs) expired(entry);
      else this.#expiresFromMs = Math.min(this.#expiresFromMs, endMs);
    }
  }

  #endOf(keptFromMs: number): number {
    return Math.ceil((keptFromMs + this.#windowMs) / EXPIRY_STEP_MS) * EXPIRY_STEP_MS;
  }
}
