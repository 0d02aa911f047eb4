/** Finds the WebSockets that the kits keep in key-value state, without a pass over all actors. */
import type { ListedSocket } from "../../contract/kernel.ts";
import { plainAddress } from "../../message/address.ts";
import { SOCKET_KEY_PREFIX } from "../../message/socket-headers.ts";
import type { Actor } from "./actor.ts";

const UTF8 = new TextDecoder();

export class SocketKeys {
  /** Keys by address. May have keys that no longer exist, such as those of a deleted agent. */
  readonly #keys = new Map<string, Set<string>>();

  changed({ address }: Actor, key: string, exists: boolean): void {
    if (!key.startsWith(SOCKET_KEY_PREFIX)) return;
    if (exists) this.#keys.set(address, (this.#keys.get(address) ?? new Set<string>()).add(key));
    else this.#remove(address, key);
  }

  has({ address }: Actor): boolean {
    return this.#keys.has(address);
  }

  /** Returns the sockets whose holder begins with `process`. */
  list(actorAt: (address: string) => Actor | undefined, process: string): ListedSocket[] {
    const found: ListedSocket[] = [];
    for (const [address, keys] of this.#keys) {
      const [actor, state] = [plainAddress(address), actorAt(address)?.state];
      for (const key of keys) {
        const holder = holderIn(state?.get(key));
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

export function holderIn(value: Uint8Array | undefined): string | undefined {
  return socketIn(value)?.holder;
}

/** The value of a socket's key. `Entry` in sdk/agent/runtime/web/sockets.ts explains the fields. */
type StoredSocket = { readonly holder: string } & Readonly<
  Partial<Record<"number" | "message" | "closing", unknown>>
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
