/** Starts and stops the REST listener. */
import type { Server, ServerOptions } from "node:http";
import type { ListenerConfig } from "../../base/config/config-schema.ts";
import { closeHttp, createHttpServer, headerOptionsOf, listenHttp } from "../http/listen.ts";
import type { ApiContext } from "../request.ts";
import type { ApiService } from "../service/services.ts";
import { serveSockets, wantsWebSocket } from "../web/sockets/serve-sockets.ts";
import { restRoutes } from "./handler.ts";
import { answerBy, type Route } from "./routes.ts";

/** Bounds a request whose body the node does not read. request-body.ts ends the others sooner, if they are too slow. */
const REQUEST_TIMEOUT_MS = 3_600_000;
const HEADERS_TIMEOUT_MS = 10_000;
/**
 * Time for which an idle connection stays open. A proxy must be the side that closes it, or a request that crosses the close
 * fails with 502. By default nginx waits 60 s, Traefik 90 s and Caddy 120 s.
 */
const KEEP_ALIVE_MS = 130_000;
/** Time for clients to read their last answers when the node stops. */
const SLOW_READER_MS = 2000;

export interface RestListener {
  readonly port: number;
  /**
   * Closes the listener when `drained` resolves. A load balancer needs a moment to notice that the node stops. Until
   * then, its requests must get an answer, not a refused connection.
   */
  stop(drained: Promise<void>): Promise<void>;
}

export async function startRest(
  listener: ListenerConfig,
  api: ApiContext,
  services: readonly ApiService[],
): Promise<RestListener> {
  const options = { shouldUpgradeCallback: wantsWebSocket };
  const server = serverOf(api, () => restRoutes(api, services), options);
  const port = await listenHttp(server, "api.rest", listener);
  api.restPort = port;
  const stopSweep = serveSockets(server, api);
  return {
    port,
    stop: (drained) => {
      stopSweep();
      return closeWhen(drained, server, api);
    },
  };
}

/** Makes the routes with the first request, because they read the protocol files, and a start should be short. */
export function serverOf(
  api: ApiContext,
  makeRoutes: () => readonly Route[],
  options: ServerOptions = {},
): Server {
  let routes: readonly Route[] | undefined;
  const timeouts = { requestTimeout: REQUEST_TIMEOUT_MS, headersTimeout: HEADERS_TIMEOUT_MS };
  return createHttpServer(
    api.certificate,
    {
      ...timeouts,
      keepAliveTimeout: KEEP_ALIVE_MS,
      ...options,
      ...headerOptionsOf(api.config.current),
    },
    (request, response) => void answerBy((routes ??= makeRoutes()), api, request, response),
  );
}

export function closeWhen(drained: Promise<void>, server: Server, api: ApiContext): Promise<void> {
  return closeHttp(server, api.config.current.api.drainMs + SLOW_READER_MS, drained);
}
