/**
 * Makes undici fail a body that has neither a length nor chunks if its connection is reset (RFC 9112, section 8). It would take
 * ECONNRESET for the end of the body. Other responses keep that code, with which undici still delivers what has arrived.
 */
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import type { DiagnosticsChannel } from "undici";

const FRAMING_HEADER = /^(content-length|transfer-encoding)$/i;

const sockets = new WeakMap<object, Socket>();

subscribe("undici:client:sendHeaders", (message) => {
  const { request, socket } = message as DiagnosticsChannel.ClientSendHeadersMessage;
  sockets.set(request, socket);
});

subscribe("undici:request:headers", (message) => {
  const { request, response } = message as DiagnosticsChannel.RequestHeadersMessage;
  const { statusCode } = response;
  // Node's own fetch publishes here too, and has an object of headers with HTTP/2.
  if (!Array.isArray(response.headers)) return;
  // These responses have no body, and their connection may be used again.
  if (statusCode < 200 || statusCode === 204 || statusCode === 304 || request.method === "HEAD")
    return;
  // Names and values alternate.
  const names = (response.headers as readonly Buffer[]).filter((_, i) => i % 2 === 0);
  if (names.some((name) => FRAMING_HEADER.test(name.toString()))) return;
  sockets.get(request)?.prependListener("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "ECONNRESET") error.code = "ECONNABORTED";
  });
});
