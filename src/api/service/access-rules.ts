/** The permission and the resource of each method of the API. A method without a rule does not compile. */
import { declaredAgent, compileNamespace } from "../../actors/agent/index.ts";
import type { Permission } from "../../base/access/permissions.ts";
import type { AccessServiceService } from "../../gen/caxton/v1/access.ts";
import type { ActorServiceService } from "../../gen/caxton/v1/actor.ts";
import type { AgentServiceService } from "../../gen/caxton/v1/agent.ts";
import type { AuditServiceService } from "../../gen/caxton/v1/audit.ts";
import type { BackupServiceService } from "../../gen/caxton/v1/backup.ts";
import type { ClusterServiceService } from "../../gen/caxton/v1/cluster.ts";
import type { DeadLetterServiceService } from "../../gen/caxton/v1/dead_letter.ts";
import type { FlagServiceService } from "../../gen/caxton/v1/flag.ts";
import type { HistoryServiceService } from "../../gen/caxton/v1/history.ts";
import type { LoginServiceService } from "../../gen/caxton/v1/login.ts";
import type { MessageServiceService, OutgoingMessage } from "../../gen/caxton/v1/message.ts";
import type { NamespaceServiceService } from "../../gen/caxton/v1/namespace.ts";
import type { NodeServiceService } from "../../gen/caxton/v1/node.ts";
import type { ReleaseServiceService } from "../../gen/caxton/v1/release.ts";
import type { ScheduleServiceService } from "../../gen/caxton/v1/schedule.ts";
import type { SecretServiceService } from "../../gen/caxton/v1/secret.ts";
import type { StateServiceService } from "../../gen/caxton/v1/state.ts";
import type { SupervisorServiceService } from "../../gen/caxton/v1/supervisor.ts";
import type { ServeTasksRequest, TaskServiceService } from "../../gen/caxton/v1/task.ts";
import type { TokenServiceService } from "../../gen/caxton/v1/token.ts";
import type { Grant } from "../auth/rights.ts";
import { actorAt, type Resource, resourceAt, SERVER } from "../auth/scope.ts";
import type { Access } from "../pipeline.ts";
import type { ApiContext } from "../request.ts";
import type { AccessRule, AccessRules } from "./guard.ts";
import { pointText } from "./replacement-methods.ts";
import * as visible from "./visible.ts";

type Needed = Permission | "none";
type On<Q> = AccessRule<Q, unknown>["on"];
type PlainRule<Q> = Omit<AccessRule<Q, unknown>, "filter">;

const read = <Q>(permission: Needed, on: On<Q>): PlainRule<Q> => ({ kind: "read", permission, on });
const change = <Q>(permission: Needed, on: On<Q>): PlainRule<Q> => ({
  kind: "change",
  permission,
  on,
});
/** A list or a stream of what the caller may see of the resource. */
const list = <Q>(permission: Needed, on: On<Q>): PlainRule<Q> => ({
  ...read(permission, on),
  isPartEnough: true,
});

const server = (): Resource => SERVER;
const inNamespace = ({ namespace }: { namespace: string }): Resource => ({ namespace });
const agent = ({ namespace, name }: { namespace: string; name: string }): Resource => ({
  namespace,
  agent: name,
});
const ofAgent = ({ namespace, agent: name }: { namespace: string; agent: string }): Resource =>
  agent({ namespace, name });
const actor = ({ address }: { address: string }): Resource => actorAt(address);
/** The resource of a request whose empty names select all. */
const selected = ({ namespace, agent: name }: { namespace: string; agent?: string }): Resource =>
  namespace === "" ? SERVER : { namespace, agent: name === "" ? undefined : name };
const declared = async ({ manifest }: { manifest: string }, { config }: ApiContext) =>
  agent(declaredAgent(manifest, config.current.limits));
const named = ({ name }: { name: string }): string => name;

const agentAnswer = { filter: visible.agentAnswer };
const actorAnswer = { filter: visible.actorAnswer };
const rolloutAnswer = { filter: visible.rolloutAnswer };

export const AGENT_RULES: AccessRules<AgentServiceService> = {
  deployAgent: { ...change("agents.deploy", declared), filter: visible.deployment },
  listAgents: { ...list("agents.view", selected), filter: visible.agents },
  getActivity: list("agents.view", server),
  getAgent: { ...read("agents.view", agent), filter: visible.inspection },
  deleteAgent: change("agents.deploy", agent),
  suspendAgent: { ...change("agents.operate", agent), ...agentAnswer },
  resumeAgent: { ...change("agents.operate", agent), ...agentAnswer },
  streamAgentLog: {
    ...list("contents.read", (request) => ({ ...agent(request), key: request.key || undefined })),
    filter: visible.logLine,
  },
};

export const RELEASE_RULES: AccessRules<ReleaseServiceService> = {
  listVersions: { ...read("agents.view", agent), filter: visible.versions },
  rollBackAgent: {
    ...change("agents.deploy", agent),
    detail: ({ to }) => to && `to ${to}`,
  },
  getRollout: { ...read("agents.view", agent), ...rolloutAnswer },
  pauseRollout: { ...change("agents.operate", agent), ...rolloutAnswer },
  resumeRollout: { ...change("agents.deploy", agent), ...rolloutAnswer },
  promoteRollout: { ...change("agents.deploy", agent), ...rolloutAnswer },
  abortRollout: { ...change("agents.operate", agent), ...rolloutAnswer },
  pinActor: {
    ...change("agents.deploy", actor),
    ...actorAnswer,
    detail: ({ version }) => version && `to ${version}`,
  },
  unpinActor: { ...change("agents.deploy", actor), ...actorAnswer },
};

const SENDING = { kind: "message", permission: "messages.send" } as const;
const sending: PlainRule<{ message?: OutgoingMessage | undefined }> = {
  ...SENDING,
  on: ({ message }) => actorAt(message?.receiver ?? ""),
};

const RECEIVERS_MAX = 10_000;
const RECEIVER_LENGTH_MAX = 256;
const sendingByReceiver = new Map<string, Access>();

/** Returns the access of a call in a batch. Calls to the same receiver share it. */
export function sendingTo(receiver: string): Access {
  const known = sendingByReceiver.get(receiver);
  if (known !== undefined) return known;
  const access = { ...SENDING, resource: actorAt(receiver) };
  if (sendingByReceiver.size === RECEIVERS_MAX) sendingByReceiver.clear();
  if (receiver.length <= RECEIVER_LENGTH_MAX) sendingByReceiver.set(receiver, access);
  return access;
}

export const MESSAGE_RULES: AccessRules<MessageServiceService> = {
  sendMessage: sending,
  ask: sending,
  cancelMessage: {
    kind: "change",
    permission: ({ sender }) => (sender === "" ? "messages.send" : "agents.operate"),
    on: ({ receiver }) => actorAt(receiver),
    detail: ({ id, sender }) => (sender === "" ? id : `${id} from ${sender}`),
  },
  subscribeMessages: {
    ...list("contents.read", ({ address, repliesFrom }) =>
      repliesFrom === "" ? resourceAt(address.replace(/\/$/, "")) : actorAt(repliesFrom),
    ),
    // With `repliesFrom`, the subscription has only the messages of one actor to the caller itself.
    permission: ({ repliesFrom }) => (repliesFrom === "" ? "contents.read" : "messages.send"),
    filter: (event, sight, { repliesFrom }) =>
      repliesFrom !== "" || visible.showsMessage(event.message, sight) ? event : undefined,
  },
  traceMessage: { ...list("contents.read", server), filter: visible.trace },
};

export const ACTOR_RULES: AccessRules<ActorServiceService> = {
  // The method leaves out foreign actors itself, so that pages are full and their tokens name none.
  listActors: { ...list("agents.view", selected), filter: visible.actors },
  getActor: { ...read("agents.view", actor), ...actorAnswer },
  releaseActor: { ...change("agents.operate", actor), ...actorAnswer },
  deleteActor: change("agents.deploy", actor),
  deleteActors: {
    ...change("agents.deploy", ofAgent),
    detail: ({ keyPrefix }) => `keys that begin with ${keyPrefix}`,
  },
  resetActor: { ...change("agents.operate", actor), ...actorAnswer },
  revertActor: {
    ...change("agents.operate", actor),
    reads: actor,
    detail: ({ to }) => `to ${pointText(to)}`,
  },
  forkActor: {
    ...change("agents.operate", ({ address, key }) => ({ ...actorAt(address), key })),
    reads: actor,
    detail: ({ address, at }) => `of ${address} at ${pointText(at)}`,
  },
};

export const STATE_RULES: AccessRules<StateServiceService> = {
  getState: read("contents.read", actor),
  listState: read("contents.read", actor),
  listStateChanges: read("contents.read", actor),
};

/** The audit log gets no expression, because an expression can have the data of users. */
export const HISTORY_RULES: AccessRules<HistoryServiceService> = {
  streamActorHistory: read("contents.read", actor),
  getPastActor: read("contents.read", actor),
  evaluateActor: read("contents.read", actor),
  replayActor: read("contents.read", actor),
  findActors: read("contents.read", ofAgent),
  rehearseAgent: { ...read("agents.deploy", declared), filter: visible.rehearsal },
  exportActor: read("contents.read", actor),
};

const disposing: PlainRule<{ id: string }> = {
  ...change("agents.operate", async ({ id }: { id: string }, { kernel }: ApiContext) =>
    visible.partyAt((await kernel.deadLetters.get(id)).message.receiver),
  ),
  shownAs: "the receiver of this dead letter",
  detail: ({ id }) => id,
};

export const DEAD_LETTER_RULES: AccessRules<DeadLetterServiceService> = {
  // As with actors, the method leaves out foreign dead letters itself.
  listDeadLetters: { ...list("agents.view", selected), filter: visible.deadLetters },
  retryDeadLetter: disposing,
  dropDeadLetter: disposing,
};

const scheduling = { ...change("agents.operate", ofAgent), detail: named };

export const SCHEDULE_RULES: AccessRules<ScheduleServiceService> = {
  listSchedules: {
    ...list("agents.view", selected),
    filter: ({ schedules }, { rights }) => ({
      schedules: schedules.filter((each) => rights.allows("agents.view", ofAgent(each))),
    }),
  },
  pauseSchedule: scheduling,
  resumeSchedule: scheduling,
  triggerSchedule: scheduling,
};

/** A queue belongs to all agents of its namespace, so a grant for one agent is not enough. */
export const TASK_RULES: AccessRules<TaskServiceService> = {
  listQueues: {
    ...list("agents.view", selected),
    filter: ({ queues }, { rights }) => ({
      queues: queues.filter((each) => rights.allows("agents.view", inNamespace(each))),
    }),
  },
  listTasks: read("contents.read", inNamespace),
};

/** Returns the access of a stream of ServeTasks. */
export function servingIn({ namespace, queue }: ServeTasksRequest): Access {
  return { kind: "read", permission: "tasks.serve", resource: { namespace }, detail: queue };
}

export const FLAG_RULES: AccessRules<FlagServiceService> = {
  listFlags: {
    ...list("agents.view", selected),
    filter: ({ flags }, { rights }) => ({
      flags: flags.filter((each) => rights.allows("agents.view", ofAgent(each))),
    }),
  },
  setFlag: {
    ...change("agents.deploy", ofAgent),
    detail: ({ name, variant, split, keys }) =>
      [
        name,
        variant,
        split.map((each) => `${each.name}=${each.weight}`).join(),
        ...Object.entries(keys).map(([key, own]) => `key ${key}=${own}`),
      ]
        .filter(Boolean)
        .join(" "),
  },
  removeFlag: { ...change("agents.deploy", ofAgent), detail: named },
  getFlagReport: read("agents.view", ofAgent),
};

export const SUPERVISOR_RULES: AccessRules<SupervisorServiceService> = {
  getTree: { ...list("agents.view", server), filter: visible.tree },
};

export const NODE_RULES: AccessRules<NodeServiceService> = {
  getStatus: { ...read("none", server), filter: visible.status },
  listNodes: read("server.view", server),
  getConfig: read("server.view", server),
  reloadConfig: { ...change("server.operate", server), repairs: true },
  getDiagnostics: { ...read("server.operate", server), filter: visible.diagnostics },
  createBackup: change("server.backup", server),
  getAdvice: {
    ...list("agents.view", selected),
    filter: (advice, { rights }) => ({
      agents: advice.agents.filter((each) => rights.allows("agents.view", agent(each))),
      server: rights.allows("server.view", SERVER) ? advice.server : undefined,
    }),
  },
  getVersion: read("none", server),
};

const steering: PlainRule<{ node: string }> = {
  ...change("server.operate", server),
  detail: ({ node }) => node,
  repairs: true,
};

export const CLUSTER_RULES: AccessRules<ClusterServiceService> = {
  getCluster: read("server.view", server),
  drainNode: steering,
  undrainNode: steering,
  removeNode: steering,
  transferLeadership: steering,
};

export const NAMESPACE_RULES: AccessRules<NamespaceServiceService> = {
  // The resource only names the target for the audit log: server.configure counts for everything, or not at all.
  setNamespace: change("server.configure", async ({ manifest }) => ({
    namespace: compileNamespace(manifest).name,
  })),
  getNamespace: read("agents.view", ({ name }) => ({ namespace: name })),
  listNamespaces: {
    ...list("agents.view", server),
    filter: ({ namespaces }, { rights }) => ({
      namespaces: namespaces.filter(({ name }) =>
        rights.allows("agents.view", { namespace: name }),
      ),
    }),
  },
  deleteNamespace: change("server.configure", ({ name }) => ({ namespace: name })),
};

export const SECRET_RULES: AccessRules<SecretServiceService> = {
  setSecret: { ...change("secrets.change", inNamespace), detail: named },
  listSecrets: {
    ...list("agents.view", server),
    filter: ({ secrets }, { rights }) => ({
      secrets: secrets.filter((each) => rights.allows("agents.view", inNamespace(each))),
    }),
  },
  removeSecret: { ...change("secrets.change", inNamespace), detail: named },
};

/** The methods check that the caller has all that it gives or takes away. A scope with `*` or `{sub}` is a part of its agent. */
const scoped = ({ scope }: { scope: string }): Resource => {
  const { namespace, agent: name } = resourceAt(scope);
  return { namespace, agent: name === "*" ? undefined : name };
};
const granting = { ...change("access.grant", scoped), isPartEnough: true };
const described = ({ subject, role, scope }: Grant): string => `${subject} ${role} ${scope}`;

export const TOKEN_RULES: AccessRules<TokenServiceService> = {
  createToken: {
    ...granting,
    detail: ({ name, role, scope, lifetimeMs }) =>
      described({ subject: `token:${name}`, role, scope }).trim() +
      (lifetimeMs === 0 ? "" : ` for ${lifetimeMs} ms`),
  },
  // No change: nothing is stored, and a backend asks for a token as often as it sends messages.
  createUserToken: {
    kind: "message",
    permission: "messages.send",
    on: actor,
    detail: ({ user }) => user,
  },
  listTokens: { ...list("access.grant", server), filter: visible.tokens },
  revokeToken: {
    ...change("access.grant", ({ name }, { gate }) =>
      scoped({ scope: gate.tokens.all.findLast((each) => each.name === name)?.scope ?? "" }),
    ),
    isPartEnough: true,
    shownAs: "the scope of this token",
    detail: ({ name }) => `token:${name}`,
  },
};

export const LOGIN_RULES: AccessRules<LoginServiceService> = {
  listIssuers: read("none", server),
};

export const ACCESS_RULES: AccessRules<AccessServiceService> = {
  getCaller: read("none", server),
  // The method needs access.grant if it checks for somebody else.
  checkPermission: read("none", ({ resource }) => resourceAt(resource)),
  createGrant: { ...granting, detail: described },
  listGrants: { ...list("access.grant", server), filter: visible.grants },
  revokeGrant: { ...granting, detail: described },
  setRole: {
    ...change("server.configure", server),
    detail: ({ name, permissions }) => `${name}: ${permissions.join(" ")}`,
  },
  listRoles: read("none", server),
  deleteRole: { ...change("server.configure", server), detail: named },
};

/** The methods leave out foreign records themselves, so that pages are full. */
export const BACKUP_RULES: AccessRules<BackupServiceService> = {
  getBackupStatus: read("server.view", server),
  getPause: read("server.backup", server),
  resumeServer: change("server.backup", server),
};

export const AUDIT_RULES: AccessRules<AuditServiceService> = {
  listAuditRecords: list("audit.read", selected),
  streamAuditRecords: list("audit.read", selected),
  verifyAudit: read("audit.read", server),
};
