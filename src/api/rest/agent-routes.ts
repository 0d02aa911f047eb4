/**
 * Passes HTTP requests from outside to agents, by the routes of their manifests (spec.http). A request becomes an ask, and
 * the reply of the agent becomes the response.
 *
 * Owns the number of requests that agents have not answered yet. A request counts until the agent replies, also when its
 * sender no longer waits. So strangers can't fill a mailbox.
 */
import type { IncomingMessage } from "node:http";
import {
  type AskInput,
  type HttpRoute,
  matchRoute,
  type Message,
  WEBHOOK_CLIENT,
} from "../../actors/index.ts";
import { asCaxtonError, CaxtonError, ensureError } from "../../base/errors.ts";
import { RateLimiter } from "../../base/rate-limiter.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { actorAt, resourceAt } from "../auth/scope.ts";
import { refuseForeignPages } from "../http/web-pages.ts";
import { checkSignature } from "../http/webhook-signature.ts";
import { type Access, withoutCause } from "../pipeline.ts";
import {
  type ApiContext,
  type IncomingCall,
  nodeIsStopping,
  type RequestRecord,
} from "../request.ts";
import { admitRequest, strangerCall } from "./admit-request.ts";
import { type AgentAnswer, answerOf } from "./agent-answer.ts";
import { headerOf, messageOf, type RouteTarget } from "./agent-message.ts";
import { receive } from "./request-body.ts";
import { MethodNotAllowed, unescaped } from "./router.ts";

const PREFIX = "/agents/";
/** Longest time for which an unanswered request counts. */
const COUNTED_MS_MAX = 86_400_000;
/**
 * Time for which an answered request of a public route counts. So requestsMax also limits their rate. Otherwise strangers
 * could use up the message ids that a partition can remember.
 */
const COUNTED_AFTER_MS = 1000;
const RETRY_AFTER_MS = 1000;
const SECRET_RETRY_AFTER_MS = 10_000;

export function isAgentPath({ pathname }: URL): boolean {
  return pathname.startsWith(PREFIX);
}

export class AgentRoutes {
  readonly #api: ApiContext;
  /** Number of requests that count against `requestsMax`, by agent and route. */
  readonly #counted = new Map<string, number>();
  /** Limits the log lines about secrets that can't be read. */
  readonly #unreadSecrets = new RateLimiter(SECRET_RETRY_AFTER_MS);

  constructor(api: ApiContext) {
    this.#api = api;
  }

  async answer(url: URL, request: IncomingMessage, record: RequestRecord): Promise<AgentAnswer> {
    const { method = "" } = request;
    const target = this.#find(url.pathname, method);
    const call = await this.#admit(target.route, request, record);
    const body = await this.#receive(request, target);
    if (this.#api.openCalls.isDraining) throw nodeIsStopping({ retryAfterMs: RETRY_AFTER_MS });
    const { pipeline } = this.#api;
    const permission = isOpen(target.route) ? undefined : "messages.send";
    const access: Access = { kind: "message", permission, resource: resourceAt(target.agent) };
    await this.#checkSignature(target, request, body).catch((error: unknown) =>
      pipeline.refuse(access, call, error),
    );
    const sent = { method, query: url.search.slice(1), headers: request.headers, body };
    const message = messageOf(target, sent, this.#api.gate);
    const { traceparent } = record;
    const headers = { ...message.headers, ...(traceparent !== undefined && { traceparent }) };
    const client = call.caller.name || WEBHOOK_CLIENT;
    // Strangers beyond requestsMax must not use up the agent's rate.
    if (isOpen(target.route)) this.#checkRequests(target);
    const reply = await pipeline.run({ ...access, resource: actorAt(message.receiver) }, call, () =>
      this.#ask(target, { ...message, client, headers }),
    );
    return answerOf(reply, target);
  }

  #find(pathname: string, verb: string): RouteTarget {
    const [namespace = "", name = "", ...rest] = pathname.slice(PREFIX.length).split("/");
    const path = `/${rest.join("/")}`;
    const manifests = this.#api.kernel.agents.manifests();
    const manifest = manifests.find((each) => each.namespace === namespace && each.name === name);
    const method = verb === "HEAD" ? "GET" : verb;
    const others: string[] = [];
    for (const route of manifest?.http ?? []) {
      const parameters = matchRoute(route, path);
      if (parameters === undefined) continue;
      if (route.method === method) {
        const agent = `${namespace}/${name}`;
        const { messageBytesMax } = manifest!.limits;
        const bodyBytesMax = Math.min(route.bodyBytesMax ?? Infinity, messageBytesMax);
        return {
          ...{ agent, base: PREFIX + agent, path, route, bodyBytesMax },
          parameters: new Map([...parameters].map(([key, value]) => [key, unescaped(value)])),
        };
      }
      others.push(route.method);
    }
    if (others.length > 0) throw new MethodNotAllowed(verb, "This route", others);
    throw new CaxtonError("UNKNOWN_PATH", "No agent has a route for this path.");
  }

  /** Rejects if the route needs a token and the request has none. */
  async #admit(
    route: HttpRoute,
    request: IncomingMessage,
    record: RequestRecord,
  ): Promise<IncomingCall> {
    const stranger = strangerCall(this.#api, "route", request, record);
    if (isOpen(route)) return stranger;
    const { gate, config, pipeline } = this.#api;
    try {
      refuseForeignPages(request, config.current, gate.needsToken);
    } catch (error) {
      return pipeline.turnAway(stranger.origin, error);
    }
    return admitRequest(this.#api, "route", request, record);
  }

  #receive(request: IncomingMessage, { route, bodyBytesMax }: RouteTarget): Promise<Buffer> {
    const checkBytes = (bytes: number): void => {
      if (bytes <= bodyBytesMax) return;
      const limit = bodyBytesMax === route.bodyBytesMax ? "bodyBytesMax" : "limits.messageBytesMax";
      const text = `The body has more than ${bodyBytesMax} bytes (${limit}).`;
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

  /** Throws OVERLOADED if the route can't take another request. Returns the name under which its requests count. */
  #checkRequests({ agent, route }: RouteTarget): string {
    const { requestsMax } = route;
    const name = `${agent} ${route.method} ${route.path}`;
    const counted = this.#counted.get(name) ?? 0;
    if (counted >= requestsMax) {
      const text = `${agent} has ${counted} requests of this route, requestsMax is ${requestsMax}.`;
      throw new CaxtonError("OVERLOADED", text, { retryAfterMs: RETRY_AFTER_MS });
    }
    return name;
  }

  async #ask(target: RouteTarget, message: AskInput): Promise<Message> {
    const { agent, route } = target;
    const { timeoutMs } = route;
    const name = this.#checkRequests(target);
    const { kernel, openCalls } = this.#api;
    const asking = kernel.messages
      .ask({ ...message, timeoutMs: COUNTED_MS_MAX })
      .catch((error: unknown) => {
        throw isOpen(route) ? withoutCause(asCaxtonError(error)) : error;
      });
    this.#counted.set(name, (this.#counted.get(name) ?? 0) + 1);
    const forget = (): void => {
      const left = this.#counted.get(name)! - 1;
      if (left > 0) this.#counted.set(name, left);
      else this.#counted.delete(name);
    };
    const answered = (): void => {
      if (route.public) setTimeout(forget, COUNTED_AFTER_MS).unref();
      else forget();
    };
    asking.then(answered, answered);
    const answer = await openCalls.untilStopped(withTimeout(timeoutMs, asking));
    if (answer !== undefined) return answer.reply;
    throw new CaxtonError("ASK_TIMEOUT", `${agent} did not reply within ${timeoutMs} ms.`);
  }
}

/** Returns true if strangers may send requests to the route, with or without a signature. */
function isOpen(route: HttpRoute): boolean {
  return route.public || route.signature !== undefined;
}
