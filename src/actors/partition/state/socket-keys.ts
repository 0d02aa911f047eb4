/**
 * Indexes the WebSockets that the SDKs record in key-value state, so that listing them needs no scan of all actors. Also deduplicates their messages.
 *
 * Part of the partition's state. Owns the number of each socket's newest accepted message, for as long as the socket's key-value entry exists.
 * The SDKs store such a number too, but it is not enough for deduplication, because a failed turn undoes its update.
 */
import type { ListedSocket } from "../../contract/actors.ts";
import { plainAddress } from "../../message/address.ts";
import { findHeader } from "../../message/envelope.ts";
import {
  SOCKET_HEADER,
  SOCKET_KEY_PREFIX,
  SOCKET_NUMBER_HEADER,
} from "../../message/socket-headers.ts";
import type { Actor } from "./actor.ts";
import type { ClientEntry } from "./client-ids.ts";

const UTF8 = new TextDecoder();
/** Marks a socket's number in a checkpoint's list of client ids. It follows the address, and can't occur in a real id's key, because no id is empty. */
const NUMBER_MARK = "\0\0\0";

type ActorAt = (address: string) => Actor | undefined;

export class SocketKeys {
  /** Newest message number of each socket, by actor address and state key. May contain keys that no longer exist, such as those of a deleted agent. */
  readonly #keys = new Map<string, Map<string, number>>();

  changed({ address }: Actor, key: string, exists: boolean): void {
    if (!key.startsWith(SOCKET_KEY_PREFIX)) return;
    const numbers = this.#keys.get(address) ?? new Map<string, number>();
    if (exists) this.#keys.set(address, numbers.set(key, numbers.get(key) ?? 0));
    else this.#remove(address, key);
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** Called for each message of a client that the partition accepts. */
  accepted({ address }: Actor, bytes: Buffer, offset: number): void {
    const number = this.#keys.has(address) && findHeader(bytes, offset, SOCKET_NUMBER_HEADER);
    if (number) this.#raise(address, socketKeyOf(bytes, offset), Number(number));
  }

  /** Whether a client's message comes from a WebSocket, and was accepted before. */
  isRepeat({ address }: Actor, envelope: Buffer): boolean {
    const numbers = this.#keys.get(address);
    const number = numbers && findHeader(envelope, 0, SOCKET_NUMBER_HEADER);
    return number !== undefined && Number(number) <= (numbers!.get(socketKeyOf(envelope, 0)) ?? 0);
  }

  /** Yields the sockets' message numbers, encoded as entries for a checkpoint's list of client ids. */
  *entries(actorAt: ActorAt): Generator<ClientEntry> {
    const unused = { digest: 0, wantsReply: false, keptFromMs: 0, frame: 0, outcome: undefined };
    for (const [address, numbers] of this.#keys) {
      const state = actorAt(address)?.state;
      for (const [key, number] of numbers) {
        if (number > 0 && state?.has(key) === true)
          yield { key: `${address}${NUMBER_MARK}${key}\0${number}`, ...unused };
      }
    }
  }

  /** Restores a socket's number from a key that `entries` wrote. The actors must be restored first. Returns false if the entry is a real client id. */
  restore(entryKey: string): boolean {
    if (!entryKey.startsWith(NUMBER_MARK + SOCKET_KEY_PREFIX, entryKey.indexOf("\0"))) return false;
    const [address, , , key, number] = entryKey.split("\0");
    this.#raise(address!, key!, Number(number));
    return true;
  }

  #raise(address: string, key: string, number: number): void {
    const numbers = this.#keys.get(address);
    if (number > (numbers?.get(key) ?? Infinity)) numbers!.set(key, number);
  }

  has({ address }: Actor): boolean {
    return this.#keys.has(address);
  }

  /** Returns the sockets whose `holder` begins with `process`, the name of the server process that holds the connection. */
  list(actorAt: ActorAt, process: string): ListedSocket[] {
    const found: ListedSocket[] = [];
    for (const [address, keys] of this.#keys) {
      const [actor, state] = [plainAddress(address), actorAt(address)?.state];
      for (const key of keys.keys()) {
        const holder = socketIn(state?.get(key))?.holder;
        if (holder === undefined) this.#remove(address, key);
        else if (holder.startsWith(process))
          found.push({ actor, id: key.slice(SOCKET_KEY_PREFIX.length), holder });
      }
    }
    return found;
  }

  #remove(address: string, key: string): void {
    const keys = this.#keys.get(address);
    if (keys?.delete(key) === true && keys.size === 0) this.#keys.delete(address);
  }
}

/** Returns the key of the socket that an event is about. */
export function socketKeyOf(bytes: Buffer, offset: number): string {
  return `${SOCKET_KEY_PREFIX}${findHeader(bytes, offset, SOCKET_HEADER)}`;
}

/** The value of a socket's key. `Entry` in sdk/agent/runtime/web/sockets.ts explains the fields. */
export type StoredSocket = { readonly holder: string } & Readonly<
  Partial<Record<"number" | "message" | "closing" | "inherited", unknown>>
>;

/** Parses the value of a socket's key. An agent may have put anything there. */
export function socketIn(value: Uint8Array | undefined): StoredSocket | undefined {
  try {
    const socket = JSON.parse(UTF8.decode(value)) as StoredSocket;
    return typeof socket.holder === "string" ? socket : undefined;
  } catch {
    return undefined;
  }
}
