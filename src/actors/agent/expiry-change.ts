/** Tells an operator that another version of an agent removes its idle actors sooner. */
import type { Finding } from "../../base/errors.ts";
import type { AgentManifest } from "./manifest.ts";

/** Returns no finding if `next` keeps idle actors at least as long as `present`. */
export function soonerExpiry(present: AgentManifest, next: AgentManifest): Finding[] {
  const { expireAfterIdleMs = Infinity } = next;
  if (expireAfterIdleMs >= (present.expireAfterIdleMs ?? Infinity)) return [];
  const message = `removes all actors that have been idle for ${expireAfterIdleMs} ms, also those that are idle already`;
  const hint = `See them with 'caxton actor list --namespace ${next.namespace} --agent ${next.name} --order oldest'.`;
  return [{ at: "spec.expireAfterIdleMs", message, hint }];
}
