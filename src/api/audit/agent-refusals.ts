/** Records what agents were refused. They make no calls of the API, so the pipeline does not see that. */
import { type AgentRefusal, namespaceOf } from "../../actors/message/index.ts";
import { resourceAt } from "../auth/scope.ts";
import type { Audit } from "./port.ts";

export function auditRefusal(audit: Audit, { agent, code, target, count }: AgentRefusal): void {
  const isSecret = code === "SECRET_NOT_SHARED";
  // A message belongs to the namespace that has refused it, as a call of the API does.
  const hasReceiver = !isSecret && target !== "*";
  const method = isSecret ? "UseSecret" : "SendMessage";
  const access = {
    origin: { protocol: "agent", method, address: "", traceId: "" },
    caller: `agent:${agent}`,
    kind: "message",
    permission: undefined,
    resource: hasReceiver ? resourceAt(target) : { namespace: namespaceOf(agent) },
    detail: hasReceiver ? undefined : isSecret ? target : "several receivers",
    grant: undefined,
    repairs: false,
  } as const;
  void audit.refused(access, code, count);
}
