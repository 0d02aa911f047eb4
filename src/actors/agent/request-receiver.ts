/**
 * Decides whether the requests of routes go to the app or to the handler of messages, in an agent that has both. Early SDKs
 * gave them all to the handler, which may check them before it calls an app. So such an agent keeps that over its edits.
 */
import type { Finding } from "../../base/errors.ts";
import { APP_FEATURE, BOTH_FEATURE, LARGE_BODIES_FEATURE } from "../message/large-bodies.ts";
import type { AgentRevision } from "./agent-revision.ts";
import type { AgentManifest } from "./manifest.ts";

type RequestReceiver = "app" | "handler";

export function requestReceiverOf({ manifest, keepsHandler }: AgentRevision): RequestReceiver {
  return manifest.requestsTo ?? (keepsHandler === true ? "handler" : "app");
}

/** Whether the handler of a revision gets the requests although there could be an app. The next revision inherits that. */
export function givesRequestsToHandler(revision: AgentRevision): boolean {
  const { guestKind = "core", features = [], manifest } = revision;
  const isScript = guestKind !== "core" && guestKind !== "component";
  // The SDKs that serve apps are those that take large bodies.
  if (isScript && !features.includes(LARGE_BODIES_FEATURE)) return manifest.http.length > 0;
  const hasOnlyApp = features.includes(APP_FEATURE) && !features.includes(BOTH_FEATURE);
  return !hasOnlyApp && requestReceiverOf(revision) === "handler";
}

/** Whether the code of a revision may ignore a changed choice of the manifest, because its SDK is too old to ask. */
export function ignoresChoice(
  { features = [], manifest }: AgentRevision,
  { requestsTo }: AgentManifest,
): boolean {
  if (requestsTo === manifest.requestsTo) return false;
  const fixed = features.includes(LARGE_BODIES_FEATURE) ? "app" : "handler";
  return requestsTo !== undefined && requestsTo !== fixed && !features.includes(BOTH_FEATURE);
}

export function receiverWarnings(revision: AgentRevision): Finding[] {
  const { manifest, features = [] } = revision;
  const isOpen = manifest.requestsTo === undefined && manifest.http.length > 0;
  if (!isOpen || !features.includes(BOTH_FEATURE)) return [];
  const effect =
    requestReceiverOf(revision) === "app"
      ? "requests go to the app, past any check in the handler"
      : "requests go to the handler, as in the agent's earlier versions";
  const message = `is not set, and the agent has an app and a handler of messages: ${effect}`;
  return [{ at: "spec.requestsTo", message, hint: "Set it to app or to handler." }];
}
