/** Reads from an HTTP request who sends it. */
import type { IncomingMessage } from "node:http";
import { isIP, type Socket } from "node:net";
import type { Config } from "../../base/config/config-schema.ts";
import { isFromBrowser } from "./web-pages.ts";

/**
 * Returns the address of a client. Behind a proxy, it is the last address of X-Forwarded-For, which the proxy has added. Clients can
 * write the others.
 */
export function clientAddress(peer: string, forwarded: unknown, { api }: Config): string {
  const last = api.tls.proxy && typeof forwarded === "string" ? forwarded.split(",").at(-1)! : "";
  return last !== "" && isIP(last.trim()) !== 0 ? last.trim() : peer;
}

export function addressOfRequest({ socket, headers }: IncomingMessage, config: Config): string {
  return clientAddress(socket.remoteAddress ?? "", headers["x-forwarded-for"], config);
}

export function credentialsIn({ headers, socket }: IncomingMessage): {
  authorization: string | undefined;
  socket: Socket;
  isFromBrowser: boolean;
} {
  return { authorization: headers.authorization, socket, isFromBrowser: isFromBrowser(headers) };
}
