/**
 * Asks the actor of a route, and makes a response of its reply.
 *
 * Owns the number of requests that agents have not answered yet. A request counts until the agent replies, also when its
 * sender no longer waits. So strangers can't fill a mailbox.
 */
import type { AskInput } from "../../actors/index.ts";
import { asCaxtonError, CaxtonError } from "../../base/errors.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { withoutCause } from "../pipeline.ts";
import type { ApiContext } from "../request.ts";
import { isOpen, type RouteCall } from "./admit-to-route.ts";
import type { RouteTarget } from "./find-route.ts";
import { type AgentAnswer, answerOf } from "./response-head.ts";

/** Longest time for which an unanswered request counts. */
const COUNTED_MS_MAX = 86_400_000;
/**
 * Time for which an answered request of a public route counts. So requestsMax also limits their rate. Otherwise strangers
 * could use up the message ids that a partition can remember.
 */
const COUNTED_AFTER_MS = 1000;
const RETRY_AFTER_MS = 1000;

export class RouteAsker {
  readonly #api: ApiContext;
  /** Number of requests that count against `requestsMax`, by agent and route. */
  readonly #counted = new Map<string, number>();

  constructor(api: ApiContext) {
    this.#api = api;
  }

  async answer(target: RouteTarget, { access, call, message }: RouteCall): Promise<AgentAnswer> {
    // Strangers beyond requestsMax must not use up the agent's rate.
    if (isOpen(target.route)) this.#checkRequests(target);
    return this.#api.pipeline.run(access, call, () => this.#ask(target, message));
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

  async #ask(target: RouteTarget, message: AskInput): Promise<AgentAnswer> {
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
    if (answer !== undefined) return answerOf(answer.reply, target);
    throw new CaxtonError("ASK_TIMEOUT", `${agent} did not reply within ${timeoutMs} ms.`);
  }
}
