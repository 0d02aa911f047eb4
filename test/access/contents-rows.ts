/** An agent with a marked text in each kind of contents, and for each method of the API the marks that it can return. */
import type { JsonObject } from "@bufbuild/protobuf";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { agentManifest } from "../support/teams.ts";
import { ACTOR } from "./matrix-rows.ts";

/** The source has no whole mark, because those who deploy may compare sources. */
export const SOURCE = `
const mark = (kind) => ["MARK", kind].join("-");
const notes = [];
export async function onMessage(message, ctx) {
  const [word, rest] = message.text.split(" ");
  if (word.includes("fail")) throw new Error(mark("exception"));
  if (word === "ask") return ctx.ask(rest, "fail").catch(({ code, message }) => code + " " + message);
  if (word === "fetch") return (await (await fetch(rest)).text()).length;
  if (word === "task") return ctx.task("bank", "", { retryDelayMs: 3600000 });
  if (word === "wait") {
    const { path, message: settled } = ctx.event("go", { timeoutMs: 600000 });
    ctx.state.put("event", path);
    ctx.log.info(path, encodeURIComponent(path));
    ctx.send("pay/ledger/mailer", { link: "https://example.com" + path });
    ctx.reply("waits");
    return void (await settled);
  }
  notes.push(mark("variable"));
  ctx.state.put("last", mark("state"));
  ctx.log.info(mark("log"), ctx.config("note"));
  return mark("reply");
}`;

export const FAILING_MIGRATION = `${SOURCE}
export const migrations = [{ name: "check", run() { throw new Error(mark("migration")); } }];`;

export const specWith = (host: string) => ({
  attemptsMax: 1,
  config: { note: "MARK-config" },
  flags: { prompt: { split: { long: 50, short: 50 }, keys: { "MARK-flag": "long" } } },
  egress: [{ host, headers: { "x-plain": "MARK-header", "x-key": "{{secrets.key}}" } }],
  schedules: [{ name: "yearly", cron: "0 0 1 1 *", content: { deep: ["MARK-schedule"] } }],
  tools: [
    { name: "note", description: "Notes.", key: "main", content: "MARK-tool" },
    { name: "fail", description: "Fails.", key: "main", content: "fail" },
  ],
  http: [
    { path: "/closed", key: "main" },
    { path: "/open", key: "main", public: true },
    { path: "/users", key: "main", users: true },
    { method: "GET", path: "/socket", key: "failing", public: true, websocket: true },
  ],
  callers: ["pay", "shop"],
});

export const bundleOf = (source: string) => ({
  language: "typescript",
  files: { "index.ts": source },
});

export interface ContentsRow {
  /** The marks that an admin gets. They prove that the requests reach the contents. */
  readonly marks: string;
  /** An answer may also lack them. */
  readonly isUncertain?: true;
  /** Default: the request in matrix-rows.ts. */
  readonly requests?: readonly JsonObject[];
  /** Causes an event, for a stream that does not end. */
  readonly causeEvent?: (admin: CaxtonClient) => Promise<unknown>;
}

const deploying = (agent: string, source: string, spec: object = {}) => ({
  manifest: agentManifest(agent, spec),
  bundle: bundleOf(source),
});
const OTHER_REPLY = SOURCE.replace('return mark("reply")', 'return "other"');
const PAUSED = { namespace: "pay", name: "paused" };
const STUCK = { address: "pay/stuck/main" };
const WAITING = { address: "pay/ledger/waiting" };
const MAIN = { address: ACTOR };
const ASKS = [
  { receiver: ACTOR },
  { receiver: ACTOR, content: btoa("fail") },
  { receiver: "pay/paused/main" },
].map((message) => ({ message }));
const BATCHES = ASKS.map((ask) => ({ calls: [{ ...ask, ask: true }] }));
const MANIFEST = "config header tool";

const WITHOUT_CONTENTS = `
  GetActivity DeleteAgent ListVersions RollBackAgent GetRollout PauseRollout ResumeRollout PromoteRollout AbortRollout SendMessage
  DeleteActor DeleteActors ResetActor RetryDeadLetter DropDeadLetter ListSchedules PauseSchedule ResumeSchedule TriggerSchedule GetFlagReport GetTree
  GetStatus ListNodes GetConfig ReloadConfig GetPause ResumeServer GetBackupStatus GetAdvice GetVersion GetCluster DrainNode UndrainNode
  RemoveNode TransferLeadership CreateToken CreateUserToken ListTokens RevokeToken SetSecret ListSecrets RemoveSecret GetCaller
  CheckPermission CreateGrant ListGrants RevokeGrant SetRole ListRoles DeleteRole SetNamespace GetNamespace ListNamespaces DeleteNamespace
  ListIssuers ListAuditRecords VerifyAudit RevertActor ForkActor CancelMessage ServeTasks ListQueues`;

export const CONTENTS_ROWS: Readonly<Record<string, ContentsRow>> = {
  ...Object.fromEntries(WITHOUT_CONTENTS.match(/\w+/g)!.map((name) => [name, { marks: "" }])),
  DeployAgent: {
    marks: `${MANIFEST} flag migration reply schedule`,
    requests: [
      deploying("pay/ledger", FAILING_MIGRATION),
      deploying("pay/ledger", OTHER_REPLY, { upgrade: { rehearse: {} } }),
      deploying("pay/ledger", OTHER_REPLY, { upgrade: { rehearse: { stopOn: "differences" } } }),
      deploying("pay/stuck", FAILING_MIGRATION, { attemptsMax: 2 }),
    ].map((request) => ({ ...request, dryRun: true })),
  },
  RehearseAgent: { marks: "reply", requests: [deploying("pay/ledger", OTHER_REPLY)] },
  ListAgents: { marks: `${MANIFEST} suspension` },
  GetAgent: { marks: `${MANIFEST} flag schedule suspension`, requests: [PAUSED] },
  SuspendAgent: {
    marks: `${MANIFEST} suspension`,
    requests: [{ ...PAUSED, reason: "MARK-suspension" }],
  },
  ResumeAgent: { marks: MANIFEST },
  StreamAgentLog: { marks: "config event exception log" },
  PinActor: { marks: "" },
  // It clears the failure, and may answer before the next attempt has failed.
  UnpinActor: { marks: "migration", isUncertain: true, requests: [MAIN, STUCK] },
  Ask: { marks: "exception reply suspension", requests: ASKS },
  BatchMessages: { marks: "exception reply suspension", requests: BATCHES },
  ExchangeMessages: { marks: "exception reply suspension", requests: BATCHES },
  SubscribeMessages: {
    marks: "message",
    requests: [{ address: "pay" }, {}],
    causeEvent: (admin) => admin.send(ACTOR, "MARK-message"),
  },
  TraceMessage: {
    marks: "event exception message reply",
    requests: ["first", "failed", "waits"].map((messageId) => ({ messageId })),
  },
  ListActors: { marks: "migration" },
  GetActor: { marks: "migration", requests: [STUCK] },
  ReleaseActor: { marks: "" },
  GetState: {
    marks: "event state",
    requests: [
      { ...MAIN, key: "last" },
      { ...WAITING, key: "event" },
    ],
  },
  ListState: { marks: "event state", requests: [MAIN, WAITING] },
  ListStateChanges: { marks: "event state", requests: [MAIN, WAITING] },
  StreamActorHistory: {
    marks: "config event log message reply state",
    requests: [{ address: "pay/ledger/fetching" }, WAITING],
  },
  GetPastActor: { marks: "event state variable", requests: [MAIN, WAITING] },
  EvaluateActor: { marks: "variable", requests: [{ ...MAIN, expression: "notes" }] },
  ReplayActor: { marks: "variable", requests: [{ address: "pay/ledger/fetching", eval: "notes" }] },
  FindActors: {
    marks: "variable",
    requests: [{ namespace: "pay", agent: "ledger", where: "true", select: "notes" }],
  },
  ExportActor: { marks: "message reply state", requests: [{ address: "pay/ledger/fetching" }] },
  ListDeadLetters: { marks: "exception message" },
  ListTasks: { marks: "exception message" },
  ListFlags: { marks: "flag" },
  SetFlag: { marks: "" },
  RemoveFlag: { marks: "flag" },
  GetDiagnostics: { marks: "exception log" },
  CreateBackup: { marks: "config state" },
  StreamAuditRecords: {
    marks: "",
    causeEvent: ({ agents }) => agents.suspendAgent({ ...PAUSED, reason: "MARK-suspension" }),
  },
};
