/** The HTTP listener for operators: liveness, readiness and metrics. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Config } from "../../base/config/config-schema.ts";
import { asCaxtonError, ERRORS } from "../../base/errors.ts";
import type { LiveConfig } from "../../base/config/live-config.ts";
import type { Gate } from "../auth/gate.ts";
import { closeHttp, createHttpServer, listenHttp } from "../http/listen.ts";
import type { ApiMetrics } from "../metrics/api-metrics.ts";
import type { ReadinessProbe } from "../readiness.ts";
import { refuseForeignPages } from "../http/web-pages.ts";
import type { ServerCertificate } from "../../base/tls/server-certificate.ts";

export interface HttpListener {
  readonly port: number;
  stop(): Promise<void>;
}

interface TextResponse {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
}

const STOP_TIMEOUT_MS = 500;
const TEXT = "text/plain; charset=utf-8";

export interface HttpOptions {
  readonly config: LiveConfig;
  readonly metrics: ApiMetrics;
  readonly readiness: ReadinessProbe;
  /** Resolves when the storage is open. Requests for metrics wait until then. */
  readonly gate: Promise<Gate>;
  readonly certificate: ServerCertificate | undefined;
}

export async function startHttp(options: HttpOptions): Promise<HttpListener> {
  const server = createHttpServer(options.certificate, {}, (request, response) => {
    answer(request, options).then(
      (answered) => respond(response, answered),
      () => respond(response, { status: 500, contentType: TEXT, body: "internal error\n" }),
    );
  });
  const port = await listenHttp(server, "api.http", options.config.current.api.http);
  return { port, stop: () => closeHttp(server, STOP_TIMEOUT_MS) };
}

async function answer(
  request: IncomingMessage,
  { config, metrics, readiness, gate }: HttpOptions,
): Promise<TextResponse> {
  if (request.method !== "GET" && request.method !== "HEAD") {
    return { status: 405, contentType: TEXT, body: "Method not allowed; use GET or HEAD\n" };
  }
  switch (request.url?.split("?")[0]) {
    case "/livez":
      return { status: 200, contentType: TEXT, body: "alive\n" };
    case "/readyz": {
      const { ready, reasons } = await readiness.read();
      const body = ready ? "ready\n" : `not ready\n${reasons.map((r) => `- ${r}\n`).join("")}`;
      return { status: ready ? 200 : 503, contentType: TEXT, body };
    }
    case "/metrics": {
      const refusal = refusalOf(request, config.current, await gate);
      if (refusal !== undefined) return refusal;
      const { kernel } = readiness;
      const [status, agents] = await Promise.all([
        kernel?.node.status().catch(() => undefined),
        kernel?.node.agentCounts().catch(() => undefined),
      ]);
      const body = await metrics.render(status, agents);
      return { status: 200, contentType: metrics.contentType, body };
    }
    default:
      return {
        status: 404,
        contentType: TEXT,
        body: "Not found; the paths are /livez, /readyz and /metrics\n",
      };
  }
}

/**
 * Returns a refusal if the request has no valid token or comes from a foreign web page. Only metrics are protected:
 * health checks reveal nothing, and load balancers use any host name for them.
 */
function refusalOf(request: IncomingMessage, config: Config, gate: Gate): TextResponse | undefined {
  try {
    refuseForeignPages(request, config, gate.needsToken);
    gate.admit(request.headers.authorization);
    return undefined;
  } catch (thrown) {
    const { code, message } = asCaxtonError(thrown);
    const { http: status, hint } = ERRORS[code];
    return { status, contentType: TEXT, body: `${message} ${hint}\n` };
  }
}

function respond(response: ServerResponse, { status, contentType, body }: TextResponse): void {
  response.writeHead(status, {
    "content-type": contentType,
    "cache-control": "no-store",
    ...(status === 401 && { "www-authenticate": "Bearer" }),
  });
  response.end(response.req.method === "HEAD" ? undefined : body);
}
