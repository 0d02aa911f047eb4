/** Answers requests for WebSockets: admits the client like any request of a route, opens or resumes its socket, and shakes hands. */
import { type IncomingMessage, STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import { type ServerOptions, type WebSocket, WebSocketServer } from "ws";
import { SOCKET_OPENED, SOCKET_UNKNOWN, STATUS_HEADER } from "../../../actors/message/index.ts";
import type { StoredSocket } from "../../../actors/partition/index.ts";
import {
  asCaxtonError,
  CaxtonError,
  ERRORS,
  hasCode,
  isInconclusive,
  retryFactsOf,
} from "../../../base/errors.ts";
import { countAsWebSocket } from "../../http/connection-limit.ts";
import { AGENT_ROUTE, type ApiContext, nodeIsStopping, RequestRecord } from "../../request.ts";
import { PROBLEM_TYPE, problemOf } from "../../rest/problem.ts";
import { admitToRoute, isOpen, type RouteCall, routeCallOf } from "../admit-to-route.ts";
import { RouteAsker } from "../ask-route.ts";
import { agentUrlOf, findRoute, noSocketRoute, type RouteTarget } from "../find-route.ts";
import type { HeldSocket } from "./held-socket.ts";
import { eventHeaders } from "./socket-events.ts";
import type { SocketTable } from "./socket-table.ts";
import * as wire from "./wire.ts";

/** Time for a client to answer a close frame. */
const CLOSE_MS_MAX = 2000;

interface Admitted extends RouteCall {
  readonly target: RouteTarget;
  /** Undefined for a plain client. */
  readonly hello: wire.Hello | undefined;
}

interface Opened {
  readonly socket: HeldSocket;
  readonly greeting: wire.Frame;
}

export class Upgrades {
  readonly #api: ApiContext;
  readonly #table: SocketTable;
  readonly #asker: RouteAsker;

  constructor(api: ApiContext, table: SocketTable) {
    this.#api = api;
    this.#table = table;
    this.#asker = new RouteAsker(api);
  }

  async answer(request: IncomingMessage, stream: Duplex, head: Buffer): Promise<void> {
    const record = new RequestRecord(this.#api, AGENT_ROUTE, request.headers.traceparent);
    const protocols = wire.offeredProtocols(request.headers["sec-websocket-protocol"]);
    const isOurs = protocols.includes(wire.SUBPROTOCOL);
    let handshake: Handshake | undefined;
    try {
      const admitted = await this.#admit(
        request,
        record,
        isOurs ? wire.helloIn(protocols) : undefined,
      );
      countAsWebSocket(request.socket);
      const bytesMax = admitted.target.bodyBytesMax + (isOurs ? wire.HEAD_BYTES_MAX : 0);
      handshake = checkHandshake(request, stream, head, bytesMax);
      if (handshake === undefined)
        throw new CaxtonError("INVALID_ARGUMENT", "The handshake is malformed.");
      const { socket, greeting } = await this.#open(admitted);
      const connection = handshake();
      if (connection === undefined) socket.lose();
      else socket.attach(connection, stream, greeting);
      record.succeeded();
    } catch (thrown) {
      const error = asCaxtonError(thrown);
      record.failed(error);
      if (!stream.writable) return;
      if (!isOurs) {
        refuse(stream, error, record);
        return;
      }
      // Pages can't read the answer to a refused handshake, but they get the code and the reason of a close.
      const connection = (handshake ?? checkHandshake(request, stream, head, 1))?.();
      const { code, reason } = wire.closeFor(error);
      connection?.on("error", () => undefined).close(code, reason);
    }
  }

  async #admit(
    request: IncomingMessage,
    record: RequestRecord,
    hello: wire.Hello | undefined,
  ): Promise<Admitted> {
    const target = this.#find(request);
    // A route that is not for end users takes tokens of the node.
    if (hello?.token !== undefined && !isOpen(target.route))
      request.headers.authorization = `Bearer ${hello.token}`;
    const admitted = await admitToRoute(this.#api, target, request, record, hello?.token);
    const { access, call, message } = routeCallOf(this.#api, admitted, Buffer.alloc(0));
    // Messages are logged, and the hello has secrets.
    const isHidden = (name: string): boolean =>
      name.startsWith("sec-websocket-") &&
      (hello !== undefined || name !== "sec-websocket-protocol");
    const headers = Object.entries(message.headers!).filter(([name]) => !isHidden(name));
    return {
      target,
      hello,
      access,
      call,
      message: { ...message, headers: Object.fromEntries(headers) },
    };
  }

  #find(request: IncomingMessage): RouteTarget {
    const parsed = URL.parse(request.url ?? "/", "http://localhost");
    const url = parsed && agentUrlOf(this.#api, parsed, request);
    if (!url) throw noSocketRoute();
    return findRoute(this.#api, url, "GET", true);
  }

  async #open(admitted: Admitted): Promise<Opened> {
    const { kernel, openCalls, config } = this.#api;
    const { target, hello, access, call, message } = admitted;
    const { receiver: actor, client = "" } = message;
    const user = message.headers!["http-user"];
    // Also shows the partition's owner that this process lives, before the actor names it as a holder.
    const present = await kernel.outputs.position(actor);
    if (openCalls.isDraining) throw nodeIsStopping();
    const secret = hello?.resume?.secret ?? wire.newSecret(present);
    const at = hello?.resume?.after ?? wire.BEFORE_OPENING + present;
    const id = wire.socketIdOf(secret, actor, call.caller.subject, user);
    const wasHere = this.#table.find(id) !== undefined;
    const { agent, origin, base, path, route, bodyBytesMax } = target;
    const isResumable = hello !== undefined;
    const socket = this.#table.add({
      id,
      actor,
      agent,
      url: { agent, origin, base, path, query: "" },
      route,
      bodyBytesMax,
      access,
      call,
      client,
      user,
      isResumable,
    });
    if (hello?.resume === undefined) await this.#begin(admitted, socket, at);
    else await this.#resume(admitted, socket, hello.resume, wasHere);
    const open = { id, secret, pingMs: config.current.api.socketPingMs, bytesMax: bodyBytesMax };
    return { socket, greeting: wire.controlFrame({ open, at }) };
  }

  async #begin(admitted: Admitted, socket: HeldSocket, after: string): Promise<void> {
    try {
      socket.follow(after);
      await this.#ask(admitted, socket, "open");
    } catch (thrown) {
      const error = asCaxtonError(thrown);
      // A handler that has failed after its first turn, or that runs late, has listed the socket.
      if (mayBeHandled(error)) socket.disconnect("refused", wire.closeFor(error));
      else socket.drop("refused");
      throw error;
    }
  }

  /** A position is valid for a whole partition, so a client may have one from before it connected to this room. */
  #positionOf({ secret, after }: wire.Resume): string {
    const opening = wire.openingIn(secret);
    if (opening === undefined) return after;
    if (this.#api.kernel.outputs.precedes(wire.withoutOpeningMark(after), opening))
      throw new CaxtonError("SOCKET_EXPIRED", "The position is from before the socket was opened.");
    // A client can remove the mark, which is not signed. Only this position is known to precede the turn that opened the socket.
    return after === opening ? wire.BEFORE_OPENING + after : after;
  }

  async #resume(
    admitted: Admitted,
    socket: HeldSocket,
    resume: wire.Resume,
    wasHere: boolean,
  ): Promise<void> {
    try {
      const { access, call } = admitted;
      const read = (): Promise<StoredSocket | undefined> => socket.stored();
      let stored = wasHere ? await this.#api.pipeline.run(access, call, read) : undefined;
      if (stored?.holder === socket.facts.holder) socket.isListed = true;
      else {
        await this.#ask(admitted, socket, "resume");
        stored = socket.isListed ? await read() : undefined;
      }
      const after = this.#positionOf(resume);
      socket.isClosing ||= stored?.closing === true;
      if (socket.isClosing) await socket.requireCloseAfter(after);
      // Only now, so that strangers can't make the node read its log.
      socket.follow(after);
    } catch (thrown) {
      const error = asCaxtonError(thrown);
      // Only a socket that was here, or whose `resume` was handled or may still be, keeps a place in the table.
      if (hasCode(thrown, "SOCKET_EXPIRED") || !(wasHere || socket.isListed || mayBeHandled(error)))
        socket.drop("refused");
      else socket.refused(error);
      throw error;
    }
  }

  async #ask(admitted: Admitted, socket: HeldSocket, event: "open" | "resume"): Promise<void> {
    const { target, access, call, message } = admitted;
    const headers = { ...message.headers, ...eventHeaders(socket.facts, event) };
    const reply = await this.#asker.ask(target, { access, call, message: { ...message, headers } });
    const { [STATUS_HEADER]: status = "200" } = reply.headers;
    socket.isListed = status === SOCKET_OPENED;
    if (status === SOCKET_UNKNOWN && event === "resume") throw new CaxtonError("SOCKET_EXPIRED");
    if (Number(status) < 300) return;
    throw new CaxtonError(
      "AGENT_REFUSED",
      `The agent has refused the socket with the status ${Number(status)}.`,
    );
  }
}

/** Whether the actor may have handled an ask that has failed, or may still do so. */
function mayBeHandled(error: CaxtonError): boolean {
  // Refusals for load don't count, or anonymous callers could fill the table of sockets.
  const wasPassedOn = ["ABORTED", "DEADLINE_EXCEEDED", "UNAVAILABLE"].includes(
    ERRORS[error.code].grpc,
  );
  const waits = error.isAfterEffect && isInconclusive(error);
  return waits || (wasPassedOn && !retryFactsOf(error).noEffect);
}

/** Completes a handshake. Returns undefined if the client has left. */
type Handshake = () => WebSocket | undefined;

/** Returns undefined if the request is malformed. It has been answered then. */
function checkHandshake(
  request: IncomingMessage,
  stream: Duplex,
  head: Buffer,
  bytesMax: number,
): Handshake | undefined {
  let accept: ((isAccepted: boolean) => void) | undefined;
  let connection: WebSocket | undefined;
  // A server for each request, because the limit of a frame belongs to the server. It keeps nothing.
  const options: ServerOptions & { readonly closeTimeout: number } = {
    noServer: true,
    clientTracking: false,
    maxPayload: Math.max(1, bytesMax),
    closeTimeout: CLOSE_MS_MAX,
    verifyClient: (_, done) => void (accept = done),
    handleProtocols: (offered) =>
      offered.has(wire.SUBPROTOCOL) ? wire.SUBPROTOCOL : [...offered][0]!,
  };
  new WebSocketServer(options).handleUpgrade(request, stream, head, (made) => (connection = made));
  if (accept === undefined) return undefined;
  return () => {
    accept!(true);
    return connection;
  };
}

function refuse(stream: Duplex, error: CaxtonError, { traceId }: RequestRecord): void {
  const problem = problemOf(error, traceId);
  const body = JSON.stringify(problem);
  const lines = [
    `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}`,
    "connection: close",
    `content-type: ${PROBLEM_TYPE}`,
    `content-length: ${Buffer.byteLength(body)}`,
    ...(error.retryAfterMs === undefined
      ? []
      : [`retry-after: ${Math.ceil(error.retryAfterMs / 1000)}`]),
  ];
  stream.end(`${lines.join("\r\n")}\r\n\r\n${body}`, () => stream.destroy());
}
