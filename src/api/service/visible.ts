/**
 * The parts of answers that a caller may see. Lists leave out what is beyond the caller's scopes. Without contents.read, texts
 * that can have the data of users are hidden: messages, configuration values, and the reasons of failures.
 */
import { type AgentFilter, plainAddress } from "../../actors/index.ts";
import type { ListGrantsResponse } from "../../gen/caxton/v1/access.ts";
import type { Actor, ListActorsResponse } from "../../gen/caxton/v1/actor.ts";
import type {
  Agent,
  ListAgentsResponse,
  StreamAgentLogResponse,
} from "../../gen/caxton/v1/agent.ts";
import type { ListDeadLettersResponse } from "../../gen/caxton/v1/dead_letter.ts";
import {
  Message,
  type TraceEvent,
  type TraceMessageResponse,
} from "../../gen/caxton/v1/message.ts";
import { type GetStatusResponse, NodeStatus } from "../../gen/caxton/v1/node.ts";
import type { ListVersionsResponse, Rollout } from "../../gen/caxton/v1/release.ts";
import {
  type GetTreeResponse,
  type SupervisorNode,
  SupervisorNodeKind,
} from "../../gen/caxton/v1/supervisor.ts";
import type { ListTokensResponse } from "../../gen/caxton/v1/token.ts";
import type { Rights } from "../auth/rights.ts";
import { parseScope, reachOf, type Resource, resourceAt, SERVER } from "../auth/scope.ts";

const HIDDEN = "(needs contents.read)";

interface AgentName {
  readonly namespace: string;
  readonly name: string;
}

const hidden = (text: string): string => (text === "" ? "" : HIDDEN);
const hiddenValues = (values: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.keys(values).map((key) => [key, HIDDEN]));
const reads = (rights: Rights, { namespace, name }: AgentName): boolean =>
  rights.allows("contents.read", { namespace, agent: name });

/** Returns the resource of a sender or receiver with a plain address. A client belongs to no namespace, whatever its name is. */
function partyOf(address: string): Resource {
  return address.includes("/") ? resourceAt(address) : SERVER;
}

/** Narrows the request for a list of actors or dead letters to those that the caller may view. */
export function viewable<T>(
  rights: Rights,
  filter: AgentFilter,
  addressOf: (item: T) => string,
): { filter: AgentFilter; shows: ((item: T) => boolean) | undefined } {
  const namespaces = new Set(rights.scopesOf("agents.view").map(({ namespace }) => namespace));
  const [only] = namespaces.size === 1 ? namespaces : [];
  const narrowed = only === undefined ? filter : { namespace: only, ...filter };
  if (rights.allows("agents.view", narrowed)) return { filter: narrowed, shows: undefined };
  return {
    filter: narrowed,
    shows: (item) => rights.allows("agents.view", partyAt(addressOf(item))),
  };
}

/** Like `partyOf`, for an escaped address. */
export function partyAt(escaped: string): Resource {
  return partyOf(plainAddress(escaped));
}

function agentFor(agent: Agent, rights: Rights): Agent {
  const { manifest } = agent;
  if (manifest === undefined || reads(rights, agent)) return agent;
  const config = hiddenValues(manifest.config);
  const egress = manifest.egress.map((rule) => ({ ...rule, headers: hiddenValues(rule.headers) }));
  const tools = manifest.tools.map((tool) => ({ ...tool, content: "" }));
  const reason = hidden(agent.reason);
  return { ...agent, reason, manifest: { ...manifest, config, egress, tools } };
}

export function agentAnswer<A extends { agent?: Agent | undefined }>(answer: A, rights: Rights): A {
  return { ...answer, agent: answer.agent && agentFor(answer.agent, rights) };
}

export function agents(answer: ListAgentsResponse, rights: Rights): ListAgentsResponse {
  const own = answer.agents.filter(({ namespace, name }) =>
    rights.allows("agents.view", { namespace, agent: name }),
  );
  return { agents: own.map((agent) => agentFor(agent, rights)) };
}

function actorFor(actor: Actor, rights: Rights): Actor {
  if (rights.allows("contents.read", partyOf(actor.address))) return actor;
  return { ...actor, reason: hidden(actor.reason), upgradeFailure: hidden(actor.upgradeFailure) };
}

export function actorAnswer<A extends { actor?: Actor | undefined }>(answer: A, rights: Rights): A {
  return { ...answer, actor: answer.actor && actorFor(answer.actor, rights) };
}

export function actors(answer: ListActorsResponse, rights: Rights): ListActorsResponse {
  return { ...answer, actors: answer.actors.map((actor) => actorFor(actor, rights)) };
}

export function rolloutAnswer<A extends { rollout?: Rollout | undefined }>(
  answer: A,
  rights: Rights,
): A {
  const { rollout } = answer;
  if (rollout === undefined || reads(rights, rollout)) return answer;
  return { ...answer, rollout: { ...rollout, reason: hidden(rollout.reason) } };
}

export function versions(
  answer: ListVersionsResponse,
  rights: Rights,
  agent: AgentName,
): ListVersionsResponse {
  if (reads(rights, agent)) return answer;
  return { versions: answer.versions.map((each) => ({ ...each, reason: hidden(each.reason) })) };
}

export function deadLetters(
  answer: ListDeadLettersResponse,
  rights: Rights,
): ListDeadLettersResponse {
  const letters = answer.deadLetters.map((letter) => {
    const { id, sender, receiver, performative } = letter.message!;
    if (rights.allows("contents.read", partyOf(receiver))) return letter;
    const message = Message.create({ id, sender, receiver, performative });
    return { ...letter, message, reason: hidden(letter.reason) };
  });
  return { ...answer, deadLetters: letters };
}

/** A message belongs to its sender and to its receiver. */
export function showsMessage(message: Message | undefined, rights: Rights): boolean {
  const parties = message === undefined ? [] : [message.sender, message.receiver];
  return parties.some((party) => rights.allows("contents.read", partyOf(party)));
}

export function showsTraceEvent({ receiver, message }: TraceEvent, rights: Rights): boolean {
  return rights.allows("contents.read", partyOf(receiver)) || showsMessage(message, rights);
}

export function trace(answer: TraceMessageResponse, rights: Rights): TraceMessageResponse {
  return { ...answer, events: answer.events.filter((event) => showsTraceEvent(event, rights)) };
}

export function logLine(
  line: StreamAgentLogResponse,
  rights: Rights,
  agent: AgentName,
): StreamAgentLogResponse | undefined {
  const isShown = reads(rights, agent) || rights.allows("contents.read", partyOf(line.address));
  return isShown ? line : undefined;
}

export function tree({ root }: GetTreeResponse, rights: Rights): GetTreeResponse {
  const isShown = ({ kind, name }: SupervisorNode): boolean =>
    kind !== SupervisorNodeKind.AGENT || rights.allows("agents.view", resourceAt(name));
  const pruned = (node: SupervisorNode): SupervisorNode => ({
    ...node,
    children: node.children.filter(isShown).map(pruned),
  });
  return { root: root && pruned(root) };
}

/** Every caller may know whether the node is ready, and which limits it has. */
export function status(answer: GetStatusResponse, rights: Rights): GetStatusResponse {
  if (rights.allows("server.view", SERVER)) return answer;
  const { nodeId, version, ready, notReady, limits } = answer.status!;
  return { ...answer, status: NodeStatus.create({ nodeId, version, ready, notReady, limits }) };
}

function administers(rights: Rights, text: string): boolean {
  const scope = parseScope(text);
  return rights.allows("access.grant", typeof scope === "string" ? SERVER : reachOf(scope));
}

export function tokens(answer: ListTokensResponse, rights: Rights): ListTokensResponse {
  return { tokens: answer.tokens.filter(({ scope }) => administers(rights, scope)) };
}

export function grants(answer: ListGrantsResponse, rights: Rights): ListGrantsResponse {
  return { grants: answer.grants.filter(({ scope }) => administers(rights, scope)) };
}
