import type { LookupFunction } from "node:net";
import { type Dispatcher, EnvHttpProxyAgent } from "undici";
import "./cut-bodies.ts";
import { type NetworkSettings, trustedAuthorities } from "./network-settings.ts";

/**
 * Returns a pool of connections, through the proxy except for the hosts in `noProxy`. `lookup` resolves the names of direct
 * connections. The caller limits the time of its requests.
 */
export function openDispatcher(
  network: NetworkSettings,
  connectTimeoutMs: number,
  lookup?: LookupFunction,
): Dispatcher {
  const { proxy, noProxy, proxyLogin } = network;
  const ca = trustedAuthorities(network);
  const connect = { ...(ca && { ca }), timeout: connectTimeoutMs, allowH2: false };
  // undici reads the variables of the environment only for the options that are missing.
  return new EnvHttpProxyAgent({
    ...(proxy !== undefined && { httpProxy: proxy, httpsProxy: proxy }),
    ...(noProxy !== undefined && { noProxy }),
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
