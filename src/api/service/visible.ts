/** The parts of answers that a caller may see. Lists leave out what is beyond its scopes. All contents pass its Sight. */
import type { AgentFilter } from "../../actors/contract/index.ts";
import { plainAddress } from "../../actors/message/index.ts";
import type { ListGrantsResponse } from "../../gen/caxton/v1/access.ts";
import type { Actor, ListActorsResponse } from "../../gen/caxton/v1/actor.ts";
import type {
  Agent,
  DeployAgentResponse,
  GetAgentResponse,
  ListAgentsResponse,
  StreamAgentLogResponse,
} from "../../gen/caxton/v1/agent.ts";
import type { ListDeadLettersResponse } from "../../gen/caxton/v1/dead_letter.ts";
import type { RehearseAgentResponse } from "../../gen/caxton/v1/history.ts";
import {
  Message,
  type TraceEvent,
  type TraceMessageResponse,
} from "../../gen/caxton/v1/message.ts";
import {
  type GetDiagnosticsResponse,
  type GetStatusResponse,
  NodeStatus,
} from "../../gen/caxton/v1/node.ts";
import type { RehearsalReport } from "../../gen/caxton/v1/rehearsal.ts";
import type { ListVersionsResponse, Rollout } from "../../gen/caxton/v1/release.ts";
import {
  type GetTreeResponse,
  type SupervisorNode,
  SupervisorNodeKind,
} from "../../gen/caxton/v1/supervisor.ts";
import type { ListTokensResponse } from "../../gen/caxton/v1/token.ts";
import type { Rights } from "../auth/rights.ts";
import { parseScope, reachOf, type Resource, resourceAt, SERVER } from "../auth/scope.ts";
import { type Sight, WITHHELD } from "../sight.ts";
import { mapContentLines, mapContents } from "./visible-manifest.ts";

const agentOf = ({ namespace, name }: { namespace: string; name: string }): Resource => ({
  namespace,
  agent: name,
});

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

function manifestFor<M extends object>(manifest: M, sight: Sight, agent: Resource): M {
  return mapContents(manifest, (value) =>
    value === "" || value === undefined || sight.shows(agent) ? value : WITHHELD,
  );
}

function agentFor(agent: Agent, sight: Sight): Agent {
  const owner = agentOf(agent);
  const manifest = agent.manifest && manifestFor(agent.manifest, sight, owner);
  // The content of a tool is JSON, which the note is not.
  for (const tool of manifest?.tools ?? []) if (tool.content === WITHHELD) tool.content = "";
  return { ...agent, reason: sight.text(owner, agent.reason), manifest };
}

export function agentAnswer<A extends { agent?: Agent | undefined }>(answer: A, sight: Sight): A {
  return { ...answer, agent: answer.agent && agentFor(answer.agent, sight) };
}

export function inspection(answer: GetAgentResponse, sight: Sight): GetAgentResponse {
  const whole = JSON.parse(answer.compiledManifest!) as object;
  const compiledManifest = JSON.stringify(manifestFor(whole, sight, agentOf(answer.agent!)));
  return { ...agentAnswer(answer, sight), compiledManifest };
}

export function agents(answer: ListAgentsResponse, sight: Sight): ListAgentsResponse {
  const own = answer.agents.filter((agent) => sight.rights.allows("agents.view", agentOf(agent)));
  return { agents: own.map((agent) => agentFor(agent, sight)) };
}

export function deployment(answer: DeployAgentResponse, sight: Sight): DeployAgentResponse {
  const { upgrade, rehearsal: report } = answer;
  const owner = agentOf(answer.agent!);
  const lines = (text: string): string =>
    mapContentLines(text, (value) => sight.text(owner, value));
  return {
    ...rolloutAnswer(agentAnswer(answer, sight), sight),
    upgrade: upgrade && {
      ...upgrade,
      notes: upgrade.notes.map((note) => ({ ...note, text: sight.text(owner, note.text) })),
    },
    rehearsal: report && reportFor(report, sight, owner),
    differences: answer.differences.map((each) =>
      each.name === "manifest"
        ? { ...each, before: lines(each.before), after: lines(each.after) }
        : each,
    ),
  };
}

function reportFor(report: RehearsalReport, sight: Sight, agent: Resource): RehearsalReport {
  return report.findings.length === 0 || sight.shows(agent) ? report : { ...report, findings: [] };
}

export function rehearsal(
  { report }: RehearseAgentResponse,
  sight: Sight,
  _request: unknown,
  agent: Resource,
): RehearseAgentResponse {
  return { report: report && reportFor(report, sight, agent) };
}

function actorFor(actor: Actor, sight: Sight): Actor {
  const owner = partyOf(actor.address);
  const upgradeFailure = sight.text(owner, actor.upgradeFailure);
  return { ...actor, reason: sight.text(owner, actor.reason), upgradeFailure };
}

export function actorAnswer<A extends { actor?: Actor | undefined }>(answer: A, sight: Sight): A {
  return { ...answer, actor: answer.actor && actorFor(answer.actor, sight) };
}

export function actors(answer: ListActorsResponse, sight: Sight): ListActorsResponse {
  return { ...answer, actors: answer.actors.map((actor) => actorFor(actor, sight)) };
}

export function rolloutAnswer<A extends { rollout?: Rollout | undefined }>(
  answer: A,
  sight: Sight,
): A {
  const { rollout } = answer;
  if (rollout === undefined) return answer;
  return {
    ...answer,
    rollout: { ...rollout, reason: sight.text(agentOf(rollout), rollout.reason) },
  };
}

export function versions(
  answer: ListVersionsResponse,
  sight: Sight,
  _request: unknown,
  agent: Resource,
): ListVersionsResponse {
  const shown = answer.versions.map((each) => ({
    ...each,
    reason: sight.text(agent, each.reason),
  }));
  return { ...answer, versions: shown };
}

export function deadLetters(
  answer: ListDeadLettersResponse,
  sight: Sight,
): ListDeadLettersResponse {
  const letters = answer.deadLetters.map((letter) => {
    const { id, sender, receiver, performative } = letter.message!;
    const owner = partyOf(receiver);
    if (sight.shows(owner)) return letter;
    const message = Message.create({ id, sender, receiver, performative });
    return { ...letter, message, reason: sight.text(owner, letter.reason) };
  });
  return { ...answer, deadLetters: letters };
}

/** A message belongs to its sender and to its receiver. */
function ownersOf(message: Message | undefined): Resource[] {
  return message === undefined ? [] : [partyOf(message.sender), partyOf(message.receiver)];
}

function ownersOfEvent({ receiver, message }: TraceEvent): Resource[] {
  return [partyOf(receiver), ...ownersOf(message)];
}

/** Asks about all owners, so that each of their namespaces gets a record. */
function showsAny(owners: readonly Resource[], sight: Sight): boolean {
  return owners.filter((owner) => sight.shows(owner)).length > 0;
}

export function showsMessage(message: Message | undefined, sight: Sight): boolean {
  return showsAny(ownersOf(message), sight);
}

export function trace(answer: TraceMessageResponse, sight: Sight): TraceMessageResponse {
  return {
    ...answer,
    events: answer.events.filter((event) => showsAny(ownersOfEvent(event), sight)),
  };
}

export function logLine(
  line: StreamAgentLogResponse,
  sight: Sight,
  agent: { namespace: string; name: string },
): StreamAgentLogResponse | undefined {
  return sight.shows(agentOf(agent)) || sight.shows(partyOf(line.address)) ? line : undefined;
}

/** The node's log has what agents log, and why they fail. server.operate is enough for it. */
export function diagnostics(answer: GetDiagnosticsResponse, sight: Sight): GetDiagnosticsResponse {
  for (const line of answer.logLines) {
    const { actor, address } = JSON.parse(line) as Record<string, unknown>;
    const party = actor ?? address;
    const owner = typeof party === "string" ? partyOf(party) : SERVER;
    sight.discloses(owner, sight.rights.grantFor("server.operate", SERVER));
  }
  return answer;
}

export function tree({ root }: GetTreeResponse, { rights }: Sight): GetTreeResponse {
  const isShown = ({ kind, name }: SupervisorNode): boolean =>
    kind !== SupervisorNodeKind.AGENT || rights.allows("agents.view", resourceAt(name));
  const pruned = (node: SupervisorNode): SupervisorNode => ({
    ...node,
    children: node.children.filter(isShown).map(pruned),
  });
  return { root: root && pruned(root) };
}

/** Every caller may know whether the node is ready, and which limits it has. */
export function status(answer: GetStatusResponse, { rights }: Sight): GetStatusResponse {
  if (rights.allows("server.view", SERVER)) return answer;
  const { nodeId, version, ready, notReady, limits } = answer.status!;
  return { ...answer, status: NodeStatus.create({ nodeId, version, ready, notReady, limits }) };
}

function administers(rights: Rights, text: string): boolean {
  const scope = parseScope(text);
  return rights.allows("access.grant", typeof scope === "string" ? SERVER : reachOf(scope));
}

export function tokens(answer: ListTokensResponse, { rights }: Sight): ListTokensResponse {
  return { tokens: answer.tokens.filter(({ scope }) => administers(rights, scope)) };
}

export function grants(answer: ListGrantsResponse, { rights }: Sight): ListGrantsResponse {
  return { grants: answer.grants.filter(({ scope }) => administers(rights, scope)) };
}
