import { constants } from "node:crypto";
import {
  createServer,
  type RequestListener,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import type { Server as TlsServer, TlsOptions } from "node:tls";
import type { Config, ListenerConfig } from "../../base/config/config-schema.ts";
import { CaxtonError } from "../../base/errors.ts";
import { hostPort } from "../../base/host-port.ts";
import type { CertificateAndKey, ServerCertificate } from "../../base/tls/server-certificate.ts";

/** Common causes by a part of their error text, with the setting to change. */
const LISTEN_PROBLEMS = [
  [/EADDRINUSE/, "it is in use", "port"],
  [/EACCES/, "the node's user may not open this port", "port"],
  [/EADDRNOTAVAIL/, "this machine does not have the address", "host"],
  [/ENOTFOUND|EAI_AGAIN|Name resolution/, "the name has no address", "host"],
] as const;

/**
 * Returns the error for a listener that can't start. `section` has its settings, such as `api.rest`. The message contains
 * the address and the setting to change.
 */
export function listenFailed(section: string, address: string, cause: Error): CaxtonError {
  const known = LISTEN_PROBLEMS.find(([sign]) => sign.test(cause.message));
  const [, why, option] = known ?? [undefined, cause.message, "port"];
  const text = `Can't listen on ${address}: ${why}. The option is ${section}.${option}.`;
  return new CaxtonError("LISTEN_FAILED", text, { cause });
}

/** With authorities, a listener asks clients for a certificate, but accepts each connection. The gate refuses the calls. */
export function tlsOptionsOf(pem: CertificateAndKey): TlsOptions {
  if (pem.ca === undefined) return pem;
  // A resumed session would lack the client's intermediate certificates.
  const secureOptions = constants.SSL_OP_NO_TICKET;
  return { ...pem, requestCert: true, rejectUnauthorized: false, secureOptions };
}

/**
 * Keeps the connection of a client whose certificate has a wrong signature, so that the gate can say why it refuses. Node.js leaves
 * OpenSSL's error in a queue, and the next read would fail with it. Reading the certificate clears the queue.
 */
export function keepRefusedClients(server: TlsServer): void {
  server.prependListener("secureConnection", (socket) => {
    if (!socket.authorized) socket.getPeerCertificate();
  });
}

/** Makes space for a token of 64 KiB, which is about the most that HTTP/2 carries. Tokens with many groups are large. */
export function headerOptionsOf({ auth }: Config): ServerOptions {
  return auth.issuers.length > 0 ? { maxHeaderSize: 80 * 1024 } : {};
}

/** Creates an HTTP server, which uses TLS if the node has a certificate. */
export function createHttpServer(
  certificate: ServerCertificate | undefined,
  options: ServerOptions,
  answer: RequestListener,
): Server {
  if (certificate === undefined) return createServer(options, answer);
  const server = createTlsServer({ ...options, ...tlsOptionsOf(certificate.current) }, answer);
  if (certificate.paths.ca !== undefined) keepRefusedClients(server);
  certificate.onChange((changed) => server.setSecureContext(tlsOptionsOf(changed)));
  return server;
}

/** Answers that are not sent completely yet, by server. */
const unsentAnswers = new WeakMap<Server, Set<ServerResponse>>();

/** Starts to listen. Resolves with the port. */
export function listenHttp(
  server: Server,
  section: string,
  { host, port }: ListenerConfig,
): Promise<number> {
  const unsent = new Set<ServerResponse>();
  unsentAnswers.set(server, unsent);
  server.on("request", (_, response: ServerResponse) => {
    unsent.add(response);
    response.once("close", () => unsent.delete(response));
  });
  return new Promise((resolve, reject) => {
    server.once("error", (error) => reject(listenFailed(section, hostPort(host, port), error)));
    server.listen(port, host, () => resolve((server.address() as AddressInfo).port));
  });
}

/**
 * Closes an HTTP server. The server accepts connections until `drained` resolves and all answers are sent. Connections
 * that are still busy after `timeoutMs` are closed. Resolves when no connection is left.
 */
export async function closeHttp(
  server: Server,
  timeoutMs: number,
  drained?: Promise<void>,
): Promise<void> {
  const timer = setTimeout(() => server.closeAllConnections(), timeoutMs);
  await drained;
  // Node.js counts a connection as idle when its answer is written, and would cut off an answer that is still being sent.
  const unsent = [...(unsentAnswers.get(server) ?? [])];
  await Promise.all(unsent.map((answer) => new Promise((sent) => answer.once("close", sent))));
  await new Promise<void>((resolve) => {
    server.close(() => resolve());
    server.closeIdleConnections();
  });
  clearTimeout(timer);
}
