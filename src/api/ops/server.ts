/** The HTTP listener for operators: liveness, readiness and metrics. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { asCaxtonError, ERRORS } from "../../base/errors.ts";
import type { LiveConfig } from "../../base/config/live-config.ts";
import { newTraceId } from "../../base/tracing/trace.ts";
import { SERVER } from "../auth/scope.ts";
import { addressOfRequest, credentialsIn } from "../http/origin.ts";
import type { Access, Pipeline } from "../pipeline.ts";
import { closeHttp, createHttpServer, headerOptionsOf, listenHttp } from "../http/listen.ts";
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
const METRICS: Access = { kind: "read", permission: "server.view", resource: SERVER };

export interface HttpOptions {
  readonly config: LiveConfig;
  readonly metrics: ApiMetrics;
  readonly readiness: ReadinessProbe;
  /** Resolves when the storage is open. Requests for metrics wait until then. */
  readonly pipeline: Promise<Pipeline>;
  readonly certificate: ServerCertificate | undefined;
}

export async function startHttp(options: HttpOptions): Promise<HttpListener> {
  const sizes = headerOptionsOf(options.config.current);
  const server = createHttpServer(options.certificate, sizes, (request, response) => {
    answer(request, options).then(
      (answered) => respond(response, answered),
      () => respond(response, { status: 500, contentType: TEXT, body: "internal error\n" }),
    );
  });
  const port = await listenHttp(server, "api.http", options.config.current.api.http);
  return { port, stop: () => closeHttp(server, STOP_TIMEOUT_MS) };
}

async function answer(request: IncomingMessage, options: HttpOptions): Promise<TextResponse> {
  const { readiness } = options;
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
    case "/metrics":
      return answerMetrics(request, options).catch((thrown: unknown) => {
        const { code, message } = asCaxtonError(thrown);
        const { http: status, hint } = ERRORS[code];
        return { status, contentType: TEXT, body: `${message} ${hint}\n` };
      });
    default:
      return {
        status: 404,
        contentType: TEXT,
        body: "Not found; the paths are /livez, /readyz and /metrics\n",
      };
  }
}

/** Only metrics pass the pipeline: health checks reveal nothing, and load balancers use any host name for them. */
async function answerMetrics(
  request: IncomingMessage,
  options: HttpOptions,
): Promise<TextResponse> {
  const { config, metrics, readiness } = options;
  const pipeline = await options.pipeline;
  const address = addressOfRequest(request, config.current);
  const origin = {
    protocol: "metrics",
    method: "Metrics",
    address,
    traceId: newTraceId(),
  } as const;
  try {
    refuseForeignPages(request, config.current, pipeline.gate.needsToken);
  } catch (error) {
    return pipeline.turnAway(origin, error);
  }
  const caller = await pipeline.admit(credentialsIn(request), origin);
  return pipeline.run(METRICS, { caller, origin }, async () => {
    const { kernel } = readiness;
    const [status, agents, uses, queues] = await Promise.all([
      kernel?.node.status().catch(() => undefined),
      kernel?.node.agentCounts().catch(() => undefined),
      kernel?.quotas.useOnNode(),
      kernel?.queues.list(true).catch(() => undefined),
    ]);
    return {
      status: 200,
      contentType: metrics.contentType,
      body: await metrics.render(status, agents, uses, queues),
    };
  });
}

function respond(response: ServerResponse, { status, contentType, body }: TextResponse): void {
  response.writeHead(status, {
    "content-type": contentType,
    "cache-control": "no-store",
    ...(status === 401 && { "www-authenticate": "Bearer" }),
  });
  response.end(response.req.method === "HEAD" ? undefined : body);
}
