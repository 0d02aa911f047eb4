/** One row for each method of the API: the permission that it needs, and a request about the team `pay`. */
import type { JsonObject } from "@bufbuild/protobuf";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import type { Permission } from "../../src/base/access/permissions.ts";
import { agentManifest, namespaceManifest, PRIVATE } from "../support/teams.ts";

export interface Row {
  /** `login`: any caller that has logged in. `nothing`: anybody. */
  readonly needs: Permission | "login" | "nothing";
  readonly request?: JsonObject | ((admin: CaxtonClient) => Promise<JsonObject>);
  /** The error with which the method itself answers this request. */
  readonly fails?: string;
  /** True if the request names no namespace, so that another team gets its own part of the answer. */
  readonly isFiltered?: true;
  /** True if the permission must be granted for everything. */
  readonly isForAll?: true;
}

export const ACTOR = "pay/ledger/main";
const agent = { namespace: "pay", name: "ledger" };
const actor = { address: ACTOR };
const selected = { namespace: "pay", agent: "ledger" };
const schedule = { ...selected, name: "yearly" };
const flag = { ...selected, name: "prompt" };
const message = { message: { receiver: ACTOR } };
const grant = { subject: "group:pay", role: "nothing", scope: "pay" };
const queue = { namespace: "pay", queue: "bank" };
const node = { node: "absent" };

async function deadLetter(admin: CaxtonClient): Promise<JsonObject> {
  await admin.ask("pay/ledger/failing", `fail ${PRIVATE}`).catch(() => undefined);
  const { deadLetters } = await admin.deadLetters.listDeadLetters({ namespace: "pay" });
  return { id: deadLetters.at(-1)!.id };
}

const before =
  (prepare: (admin: CaxtonClient) => Promise<unknown>, request: JsonObject) =>
  async (admin: CaxtonClient) => {
    await prepare(admin);
    return request;
  };

export const rowsFor = (isCluster: boolean): Readonly<Record<string, Row>> => {
  const steering = {
    needs: "server.operate",
    request: node,
    fails: isCluster ? "NODE_NOT_FOUND" : "CLUSTER_DISABLED",
  } as const;
  const noRollout = { request: agent, fails: "ROLLOUT_NOT_FOUND" };
  return {
    DeployAgent: {
      needs: "agents.deploy",
      request: { manifest: agentManifest("pay/other"), module: "AAAA" },
      fails: "INVALID_MODULE",
    },
    ListAgents: { needs: "agents.view", isFiltered: true },
    GetActivity: { needs: "agents.view", isFiltered: true },
    GetAgent: { needs: "agents.view", request: agent },
    DeleteAgent: {
      needs: "agents.deploy",
      request: { ...agent, name: "absent" },
      fails: "AGENT_NOT_FOUND",
    },
    SuspendAgent: {
      needs: "agents.operate",
      request: { ...agent, name: "absent" },
      fails: "AGENT_NOT_FOUND",
    },
    ResumeAgent: { needs: "agents.operate", request: agent },
    StreamAgentLog: { needs: "contents.read", request: agent },
    ListVersions: { needs: "agents.view", request: agent },
    RollBackAgent: { needs: "agents.deploy", request: agent, fails: "VERSION_NOT_FOUND" },
    GetRollout: { needs: "agents.view", ...noRollout },
    PauseRollout: { needs: "agents.operate", ...noRollout },
    ResumeRollout: { needs: "agents.deploy", ...noRollout },
    PromoteRollout: { needs: "agents.deploy", ...noRollout },
    AbortRollout: { needs: "agents.operate", ...noRollout },
    PinActor: { needs: "agents.deploy", request: actor },
    UnpinActor: { needs: "agents.deploy", request: actor },
    SendMessage: { needs: "messages.send", request: message },
    Ask: { needs: "messages.send", request: message },
    CancelMessage: { needs: "messages.send", request: { receiver: ACTOR, id: "absent" } },
    BatchMessages: { needs: "messages.send", request: { calls: [message] } },
    ExchangeMessages: { needs: "messages.send", request: { calls: [message] } },
    SubscribeMessages: { needs: "contents.read", request: { address: "pay" } },
    TraceMessage: { needs: "contents.read", request: { messageId: "first" }, isFiltered: true },
    ListActors: { needs: "agents.view", isFiltered: true },
    GetActor: { needs: "agents.view", request: actor },
    ReleaseActor: { needs: "agents.operate", request: actor },
    DeleteActor: {
      needs: "agents.deploy",
      request: { address: "pay/ledger/absent" },
      fails: "ACTOR_NOT_FOUND",
    },
    DeleteActors: {
      needs: "agents.deploy",
      request: { namespace: "pay", agent: "ledger", keyPrefix: "absent" },
    },
    // Both also need contents.read.
    RevertActor: {
      needs: "agents.operate",
      request: { ...actor, to: { turn: 0 } },
      fails: "PERMISSION_DENIED",
    },
    ForkActor: {
      needs: "agents.operate",
      request: { ...actor, key: "copy" },
      fails: "PERMISSION_DENIED",
    },
    ResetActor: { needs: "agents.operate", request: { address: "pay/ledger/failing" } },
    GetState: { needs: "contents.read", request: { ...actor, key: "last" } },
    ListState: { needs: "contents.read", request: actor },
    ListStateChanges: { needs: "contents.read", request: actor },
    StreamActorHistory: { needs: "contents.read", request: actor },
    GetPastActor: { needs: "contents.read", request: actor },
    EvaluateActor: { needs: "contents.read", request: { ...actor, expression: "1" } },
    ReplayActor: { needs: "contents.read", request: { ...actor, eval: "1" } },
    FindActors: { needs: "contents.read", request: { ...selected, where: "true" } },
    RehearseAgent: {
      needs: "agents.deploy",
      request: { manifest: agentManifest("pay/ledger"), module: "AAAA" },
    },
    ExportActor: { needs: "contents.read", request: actor },
    ListDeadLetters: { needs: "agents.view", isFiltered: true },
    RetryDeadLetter: { needs: "agents.operate", request: deadLetter },
    DropDeadLetter: { needs: "agents.operate", request: deadLetter },
    ListSchedules: { needs: "agents.view", isFiltered: true },
    PauseSchedule: { needs: "agents.operate", request: schedule },
    ResumeSchedule: { needs: "agents.operate", request: schedule },
    TriggerSchedule: { needs: "agents.operate", request: schedule },
    ListFlags: { needs: "agents.view", isFiltered: true },
    SetFlag: { needs: "agents.deploy", request: { ...flag, variant: "long" } },
    RemoveFlag: { needs: "agents.deploy", request: flag },
    GetFlagReport: { needs: "agents.view", request: flag },
    ServeTasks: {
      needs: "tasks.serve",
      request: { ...queue, program: "p", stream: 1, slots: 1, draining: true },
    },
    ListQueues: { needs: "agents.view", isFiltered: true },
    ListTasks: { needs: "contents.read", request: queue },
    GetTree: { needs: "agents.view", isFiltered: true },
    GetStatus: { needs: "login" },
    ListNodes: { needs: "server.view" },
    GetConfig: { needs: "server.view" },
    ReloadConfig: { needs: "server.operate" },
    GetDiagnostics: { needs: "server.operate" },
    CreateBackup: { needs: "server.backup" },
    GetPause: { needs: "server.backup" },
    ResumeServer: { needs: "server.backup" },
    GetBackupStatus: { needs: "server.view" },
    GetAdvice: { needs: "agents.view", isFiltered: true },
    GetVersion: { needs: "login" },
    GetCluster: { needs: "server.view" },
    DrainNode: steering,
    UndrainNode: steering,
    RemoveNode: steering,
    TransferLeadership: steering,
    CreateToken: {
      needs: "access.grant",
      request: { name: "pay-new", role: "nothing", scope: "pay" },
    },
    CreateUserToken: { needs: "messages.send", request: { ...actor, user: "ada" } },
    ListTokens: { needs: "access.grant", isFiltered: true },
    RevokeToken: {
      needs: "access.grant",
      request: before(
        ({ tokens }) => tokens.createToken({ name: "pay-old", role: "nothing", scope: "pay" }),
        { name: "pay-old" },
      ),
    },
    SetSecret: { needs: "secrets.change", request: { ...agent, value: PRIVATE } },
    ListSecrets: { needs: "agents.view", isFiltered: true },
    RemoveSecret: {
      needs: "secrets.change",
      request: before(({ secrets }) => secrets.setSecret({ ...agent, value: PRIVATE }), agent),
    },
    GetCaller: { needs: "login" },
    CheckPermission: {
      needs: "access.grant",
      request: { permission: "agents.view", resource: "pay", subjects: ["group:pay"] },
    },
    CreateGrant: { needs: "access.grant", request: grant },
    ListGrants: { needs: "access.grant", isFiltered: true },
    RevokeGrant: {
      needs: "access.grant",
      request: before(({ access }) => access.createGrant(grant), grant),
    },
    SetRole: { needs: "server.configure", request: { name: "nothing" } },
    ListRoles: { needs: "login" },
    DeleteRole: { needs: "server.configure", request: { name: "absent" }, fails: "ROLE_NOT_FOUND" },
    SetNamespace: { needs: "server.configure", request: { manifest: namespaceManifest("pay") } },
    GetNamespace: { needs: "agents.view", request: { name: "pay" } },
    ListNamespaces: { needs: "agents.view", isFiltered: true },
    DeleteNamespace: {
      needs: "server.configure",
      request: { name: "pay" },
      fails: "NAMESPACE_NOT_EMPTY",
    },
    ListIssuers: { needs: "nothing" },
    ListAuditRecords: { needs: "audit.read", request: { namespace: "pay" } },
    StreamAuditRecords: { needs: "audit.read", request: { namespace: "pay" } },
    VerifyAudit: { needs: "audit.read", isForAll: true },
  };
};
