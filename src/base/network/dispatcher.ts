import { subscribe } from "node:diagnostics_channel";
import type { LookupFunction, Socket } from "node:net";
import { type Dispatcher, EnvHttpProxyAgent } from "undici";
import { type NetworkSettings, trustedAuthorities } from "./network-settings.ts";

// undici takes ECONNRESET for the end of a body that has no length. Such a body is incomplete (RFC 9112, section 8).
subscribe("undici:client:connected", (message) => {
  (message as { socket: Socket }).socket.prependListener(
    "error",
    (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNRESET") error.code = "ECONNABORTED";
    },
  );
});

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
