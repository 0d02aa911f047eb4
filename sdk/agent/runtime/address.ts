/** Returns an address as programs write it, with the key unescaped. The host uses addresses with an escaped key. */
import { host } from "./host.ts";

export function address(namespace: string, agent: string, key: string): string {
  return `${namespace}/${agent}/${key}`;
}

/**
 * Converts an address of the host to the form that programs use. The name of a client has no slash and is returned
 * unchanged.
 */
export function plainAddress(escaped: string): string {
  if (!escaped.includes("~") || !escaped.includes("/")) return escaped;
  const bytes: number[] = [];
  for (let i = 0; i < escaped.length; i++) {
    if (escaped[i] !== "~") {
      bytes.push(escaped.charCodeAt(i));
      continue;
    }
    bytes.push(Number.parseInt(escaped.slice(i + 1, i + 3), 16));
    i += 2;
  }
  return host.decode(Uint8Array.from(bytes));
}
