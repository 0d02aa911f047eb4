/**
 * Passes HTTP requests from outside to agents, by the routes of their manifests (spec.http). A request becomes an ask, and
 * the reply of the agent becomes the response.
 */
import type { IncomingMessage } from "node:http";
import { LENGTH_HEADER } from "../../actors/message/index.ts";
import { CaxtonError, ensureError } from "../../base/errors.ts";
import { Throttle } from "../../base/throttle.ts";
import { resourceAt } from "../auth/scope.ts";
import { checkSignature } from "../http/webhook-signature.ts";
import type { Access } from "../pipeline.ts";
import { type ApiContext, nodeIsStopping, type RequestRecord } from "../request.ts";
import { receive } from "../rest/request-body.ts";
import { admitToRoute, routeCallOf } from "./admit-to-route.ts";
import { RouteAsker } from "./ask-route.ts";
import { cancelRequest } from "./cancel-request.ts";
import { type AgentUrl, findRoute, type RouteTarget } from "./find-route.ts";
import { bodyLimitOf } from "./large-bodies.ts";
import { headerOf } from "./request-message.ts";
import type { AgentAnswer } from "./response-head.ts";
import type { StreamedAnswer } from "./send-stream.ts";

const RETRY_AFTER_STOP_MS = 1000;
const SECRET_RETRY_AFTER_MS = 10_000;

export class AgentRoutes {
  readonly #api: ApiContext;
  readonly #asker: RouteAsker;
  /** Limits the log lines about secrets that can't be read. */
  readonly #unreadSecrets = new Throttle(SECRET_RETRY_AFTER_MS);

  constructor(api: ApiContext) {
    this.#api = api;
    this.#asker = new RouteAsker(api);
  }

  async answer(
    url: AgentUrl,
    request: IncomingMessage,
    record: RequestRecord,
  ): Promise<AgentAnswer | StreamedAnswer> {
    const api = this.#api;
    const target = findRoute(api, url, request.method ?? "");
    const admitted = await admitToRoute(api, target, request, record);
    const body = await this.#receive(request, target);
    if (api.openCalls.isDraining) throw nodeIsStopping({ retryAfterMs: RETRY_AFTER_STOP_MS });
    await this.#checkSignature(target, request, body).catch((error: unknown) => {
      const access: Access = {
        kind: "message",
        permission: undefined,
        resource: resourceAt(url.agent),
      };
      return api.pipeline.refuse(access, admitted.call, error);
    });
    const call = routeCallOf(api, admitted, body);
    const answer = await (cancelRequest(api, target.route, call, this.#asker.bodies) ??
      this.#asker.answer(target, call));
    return request.method === "HEAD" && "body" in answer ? answerToHead(answer) : answer;
  }

  #receive(request: IncomingMessage, target: RouteTarget): Promise<Buffer> {
    const limit = bodyLimitOf(this.#api, target);
    const checkBytes = (bytes: number): void => {
      if (bytes <= limit.bytes) return;
      const text = `The body has more than ${limit.bytes} bytes (${limit.name}).`;
      throw new CaxtonError("MESSAGE_TOO_LARGE", text);
    };
    checkBytes(Number(request.headers["content-length"] ?? 0));
    return receive(request, this.#api.receiving, checkBytes);
  }

  async #checkSignature(
    { agent, route: { signature } }: RouteTarget,
    request: IncomingMessage,
    body: Buffer,
  ): Promise<void> {
    if (signature === undefined) return;
    const { secret: name } = signature;
    const secret = await this.#api.kernel.secrets.read(agent, name).catch((error: unknown) => {
      // The sender is a stranger, who must not learn where the node looks for secrets.
      if (this.#unreadSecrets.isDue(performance.now())) {
        const reason = ensureError(error).message;
        this.#api.log.warn({ agent, secret: name, reason }, "refused webhook without its secret");
      }
      const text = "The node can't read the secret of this route now.";
      throw new CaxtonError("NOT_READY", text, { retryAfterMs: SECRET_RETRY_AFTER_MS });
    });
    const header = (each: string) => headerOf(request.headers, each);
    checkSignature(signature, secret, { header, body, nowMs: Date.now() });
  }
}

/** Frameworks answer HEAD without the body, so its length is unknown unless the agent names it. */
function answerToHead(answer: AgentAnswer): AgentAnswer {
  const { "content-length": counted, [LENGTH_HEADER]: named, ...headers } = answer.headers;
  const length = answer.body.length > 0 ? counted : named;
  const isKnown = counted !== undefined && /^\d{1,15}$/.test(String(length));
  return { ...answer, headers: isKnown ? { ...headers, "content-length": length! } : headers };
}
