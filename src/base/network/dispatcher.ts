import type { LookupFunction } from "node:net";
import { getCACertificates } from "node:tls";
import { type Dispatcher, EnvHttpProxyAgent } from "undici";
import type { NetworkSettings } from "./network-settings.ts";

/**
 * Returns a pool of connections, through the proxy except for the hosts in `noProxy`. `lookup` resolves the names of direct
 * connections. The caller limits the time of its requests.
 */
export function openDispatcher(
  { ca, proxy, noProxy, proxyLogin }: NetworkSettings,
  connectTimeoutMs: number,
  lookup?: LookupFunction,
): Dispatcher {
  const trusted = ca === undefined ? {} : { ca: [...getCACertificates("default"), ca] };
  const connect = { ...trusted, timeout: connectTimeoutMs, allowH2: false };
  // All three proxy options are set, so the variables of the environment are not read.
  return new EnvHttpProxyAgent({
    httpProxy: proxy,
    httpsProxy: proxy,
    noProxy,
    ...(proxyLogin !== undefined && {
      token: `Basic ${Buffer.from(proxyLogin).toString("base64")}`,
    }),
    connect: { ...connect, ...(lookup && { lookup }) },
    proxyTls: connect,
    headersTimeout: 0,
    bodyTimeout: 0,
    allowH2: false,
  });
}
