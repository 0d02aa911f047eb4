/**
 * Functions that web standards define completely. They run in the host, where they are faster and use no memory of
 * actors. Functions whose results may change with the version of Node.js don't belong here, because a replay would get
 * other results.
 */
import { createHash, type Hash } from "node:crypto";
import { trap } from "../host/turn-context.ts";

/** Returns the parts of a URL in the order that sdk/agent/runtime/web/url.ts expects. */
function partsOf(url: URL): string {
  const { href, origin, protocol, username, password, host } = url;
  const { hostname, port, pathname, search, hash } = url;
  const first = [href, origin, protocol, username, password, host];
  return [...first, hostname, port, pathname, search, hash].join("\n");
}

/** Returns the parts of a URL, one per line; undefined if the URL is invalid. No part contains a line break. */
export function parseUrl(url: string, base: string): string | undefined {
  const parsed = URL.parse(url, base === "" ? undefined : base);
  return parsed === null ? undefined : partsOf(parsed);
}

export function changeUrl(href: string, part: string, value: string): string {
  const url = URL.parse(href) ?? trap("HOST_CALL_INVALID", "the URL to change is not valid");
  Reflect.set(url, part, value);
  return partsOf(url);
}

export function digest(algorithm: string, data: Uint8Array): Uint8Array {
  let hash: Hash;
  try {
    hash = createHash(algorithm.replace("-", ""));
  } catch {
    return trap("HOST_CALL_INVALID", "the algorithm of the digest is unknown");
  }
  return hash.update(data).digest();
}
