/** The routes of the REST listener. */
import { readFileSync } from "node:fs";
import { asset } from "../../base/assets.ts";
import { MessageServiceService } from "../../gen/caxton/v1/message.ts";
import { a2aEndpoint } from "../a2a/a2a.ts";
import { resourceMetadata } from "../http/protected-resource.ts";
import { checkJsonValues, checkRequestBytes } from "../http/request-size.ts";
import { refuseForeignPages, refuseHostOfConsole } from "../http/web-pages.ts";
import { mcpEndpoint } from "../mcp/mcp.ts";
import { AGENT_ROUTE, type ApiContext, nodeIsStopping, type RequestRecord } from "../request.ts";
import type { GuardedMethods } from "../service/guard.ts";
import type { ApiService } from "../service/services.ts";
import { AgentRoutes } from "../web/agent-routes.ts";
import { isEventSource } from "../web/ask-route.ts";
import { sendBrowserClient, wantsBrowserClient } from "../web/browser-client.ts";
import { agentUrlOf } from "../web/find-route.ts";
import { allowPage, keepingVary } from "../web/route-origins.ts";
import { sendStream } from "../web/send-stream.ts";
import { admitRequest } from "./admit-request.ts";
import { ApiMethods, JSON_TYPE, RETRY_AFTER_STOP_MS } from "./api-methods.ts";
import { allowOrigin } from "./cors.ts";
import { answerHeaders } from "./refusal.ts";
import { receive } from "./request-body.ts";
import { MethodNotAllowed } from "./router.ts";
import { ANSWERED, recorded, type Route, verbOf } from "./routes.ts";
import { eventRoute } from "../web/settle-event.ts";

const BASE = "/api/v1";

export function restRoutes(api: ApiContext, services: readonly ApiService[]): Route[] {
  const { config, gate } = api;
  return [
    ({ url, request, response }) =>
      wantsBrowserClient(url, request) ? sendBrowserClient(response) : undefined,
    // Agents and events have their own rules for foreign pages.
    agentsRoute(new AgentRoutes(api)),
    ({ request, response }) =>
      allowOrigin(request, response, config.current) ? ANSWERED : undefined,
    eventRoute,
    ({ request }): undefined => {
      refuseForeignPages(request, config.current, gate.needsToken);
    },
    rpcRoute(services),
    pagesRoute(),
    new ApiMethods(api, services).route,
  ];
}

function agentsRoute(agents: AgentRoutes): Route {
  return (exchange) => {
    const { api, request, response } = exchange;
    const url = agentUrlOf(api, exchange.url, request);
    if (url === undefined) return undefined;
    refuseHostOfConsole(request, api.config.current);
    const work = async (record: RequestRecord): Promise<void> => {
      if (await allowPage(api, url, response, record)) return;
      const answer = await agents.answer(url, request, record);
      const headers = { ...answerHeaders(api, record), ...keepingVary(response, answer.headers) };
      if ("body" in answer) response.writeHead(answer.status, headers).end(answer.body);
      else await sendStream(api, { ...answer, headers }, response);
    };
    return recorded(
      exchange,
      AGENT_ROUTE,
      work,
      isEventSource(request.method, request.headers.accept),
    );
  };
}

/** Answers MCP and A2A. */
function rpcRoute(services: readonly ApiService[]): Route {
  const service = services.find(({ definition }) => definition === MessageServiceService);
  const messages = service!.methods as unknown as GuardedMethods<MessageServiceService>;
  return (exchange) => {
    const { api, url, request, response } = exchange;
    const endpoint = mcpEndpoint(url) ?? a2aEndpoint(url);
    if (endpoint === undefined) return undefined;
    const { name, protocol, verb, answer } = endpoint;
    const beganMs = performance.now();
    return recorded(exchange, name, async (record) => {
      const { method = "" } = request;
      if (method !== verb) throw new MethodNotAllowed(method, request.url ?? "", [verb]);
      const call = await admitRequest(api, protocol, request, record);
      const body = await receive(request, api.receiving, (bytes) => {
        checkRequestBytes("Ask", "json", bytes, api.config);
      });
      checkJsonValues("Ask", body, api.config);
      if (api.openCalls.isDraining) throw nodeIsStopping({ retryAfterMs: RETRY_AFTER_STOP_MS });
      await answer({ api, messages, call, body, beganMs, request, response });
    });
  };
}

/** Serves the descriptions of the API. */
function pagesRoute(): Route {
  const pages = new Map([
    [
      `${BASE}/openapi.json`,
      { type: JSON_TYPE, body: readFileSync(asset("src/gen/openapi.json")) },
    ],
    [
      `${BASE}/docs`,
      {
        type: "text/html; charset=utf-8",
        body: readFileSync(asset("src/api/rest/docs-page.html")),
      },
    ],
  ]);
  return ({ api, url: { pathname }, request, response }) => {
    const page = pages.get(pathname) ?? resourceMetadata(pathname, request, api.config.current);
    if (page === undefined || verbOf(request) !== "GET") return undefined;
    response.writeHead(200, { "content-type": page.type }).end(page.body);
    return ANSWERED;
  };
}
