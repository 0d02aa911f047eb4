/** Lets the caller of a route cancel its own request. The node answers, because the actor may be busy with that request. */
import type { HttpRoute } from "../../actors/agent/index.ts";
import { REQUEST_ID_HEADER } from "../../actors/message/index.ts";
import type { ApiContext } from "../request.ts";
import { refusal } from "../service/validate.ts";
import type { RouteCall } from "./admit-to-route.ts";
import type { LargeBodies } from "./large-bodies.ts";
import type { AgentAnswer } from "./response-head.ts";

const CANCEL_HEADER = "caxton-cancel-request";
/** Anonymous callers all have the same name, so only an id that is hard to guess keeps their requests apart. */
const ID = /^[\w.-]{16,128}$/;

/** Returns undefined if the request is no cancellation. Throws INVALID_ARGUMENT if the route allows none, or for an invalid id in either header. */
export function cancelRequest(
  api: ApiContext,
  { cancellable }: HttpRoute,
  { access, call, message }: RouteCall,
  bodies: LargeBodies,
): Promise<AgentAnswer> | undefined {
  const { receiver, client, headers } = message;
  const id = headers?.[CANCEL_HEADER];
  if (cancellable !== true) {
    if (id === undefined) return undefined;
    const need = "needs a route with cancellable: true in the agent's manifest";
    throw refusal({ at: `header ${CANCEL_HEADER}`, message: need });
  }
  for (const name of [REQUEST_ID_HEADER, CANCEL_HEADER]) {
    const given = headers?.[name];
    if (given === undefined || ID.test(given)) continue;
    const rule = "must be 16 to 128 letters, digits, dots, hyphens or underscores";
    throw refusal({ at: `header ${name}`, message: rule });
  }
  if (id === undefined) return undefined;
  // Neither a rate limit nor requestsMax may keep a caller from stopping its work.
  return api.pipeline.run({ ...access, isUnmetered: true }, call, async () => {
    const input = { receiver, id, sender: client, isOfRoute: true };
    const hadUpload = bodies.cancel(message, id);
    // The upload may be the retry of a request that its actor has.
    const atActor = await api.openCalls.untilStopped(api.kernel.messages.cancel(input));
    const outcome = hadUpload && atActor === "not-found" ? "removed" : atActor;
    return {
      status: 200,
      headers: { "content-type": "application/json", "cache-control": "no-store" },
      body: Buffer.from(JSON.stringify({ outcome })),
    };
  });
}
