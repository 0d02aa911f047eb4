/**
 * Decides what NATS clients may do, for the node's own nats-server and for the pipeline. client-policy.ts explains users and
 * shared clients.
 *
 * Owns the sessions of the users that are connected to the node's own server.
 * 1. A user has its grants and nothing else, as over gRPC.
 * 2. Shared clients need a grant only for a closed namespace: one that is declared, on a node that needs logins.
 * 3. The id of a session is random, and only the server and the node know it. So no header can claim the session of another.
 */
import { randomBytes } from "node:crypto";
import { topicOwnerOf } from "../../actors/agent/index.ts";
import type { Permission } from "../../base/access/permissions.ts";
import { CaxtonError } from "../../base/errors.ts";
import {
  type ClientPermissions,
  type ClientPolicy,
  PUBLISHED_TOPIC_ROOT,
  type SubjectViolation,
} from "../../base/nats/client-policy.ts";
import { topicSubjectOf } from "../../base/nats/subjects.ts";
import { newTraceId, parseTraceparent } from "../../base/tracing/trace.ts";
import type { Caller } from "../auth/caller.ts";
import { actorAt, type Resource, SERVER } from "../auth/scope.ts";
import type { Access, AdmittedCall } from "../pipeline.ts";
import type { ApiContext } from "../request.ts";
import { requireRoles } from "../service/granting.ts";
import { namespaceIn, sharedPermissions, userPermissions } from "./client-subjects.ts";

export interface NatsClient {
  readonly caller: Caller;
  /** Empty for shared clients, because a stream does not store it. */
  readonly address: string;
  /** True once another user has got the account of this one. That user would get the answers. */
  isReplaced?: boolean;
}

/** A message of a client, as the pipeline takes it. */
export interface ClientMessage {
  readonly access: Access;
  readonly call: AdmittedCall;
}

/** Time for which a session is kept without a connection. Its login or its last messages may be on their way. */
const SESSION_KEPT_MS = 15_000;
const USEFUL: readonly Permission[] = ["messages.send", "contents.read"];

export class ClientAccess implements ClientPolicy {
  readonly shared: NatsClient;
  readonly #api: ApiContext;
  readonly #sessions = new Map<string, NatsClient & { seenAtMs: number }>();
  /** The last user of each account. */
  readonly #holders = new Map<string, NatsClient | undefined>();

  constructor(api: ApiContext, account: string) {
    this.#api = api;
    this.shared = { caller: api.gate.admitNats(account), address: "" };
  }

  needsLogins(): boolean {
    return this.#api.gate.needsToken;
  }

  isClosed(namespace: string | undefined): boolean {
    const isDeclared = namespace !== undefined && this.#api.kernel.namespaces.find(namespace);
    return Boolean(isDeclared) && this.needsLogins();
  }

  accessOf({ caller }: NatsClient, resource: Resource, detail?: string): Access {
    const isOpen = caller === this.shared.caller && !this.isClosed(resource.namespace);
    return { kind: "message", permission: isOpen ? undefined : "messages.send", resource, detail };
  }

  /** `receiver` is a plain address. */
  sendOf(client: NatsClient, receiver: string, traceparent: string | undefined): ClientMessage {
    const access = this.accessOf(client, actorAt(receiver));
    return { access, call: callOf(client, "SendMessage", traceparent) };
  }

  /** A topic counts as a part of the namespace with which it begins. */
  topicMessageOf(
    client: NatsClient,
    topic: string,
    traceparent: string | undefined,
  ): ClientMessage {
    const access = this.accessOf(client, { namespace: topicOwnerOf(topic) }, `topic ${topic}`);
    return { access, call: callOf(client, "PublishTopic", traceparent) };
  }

  async openSession(token: string, address: string): Promise<string> {
    const { pipeline, gate } = this.#api;
    const origin = { protocol: "nats", method: "Login", address, traceId: newTraceId() } as const;
    const authorization = token === "" ? undefined : `Bearer ${token}`;
    const caller = await pipeline.admit({ authorization }, origin);
    const rights = gate.rightsOf(caller);
    // Refuses a login that would be of no use, because it would take one of the accounts.
    const permission = USEFUL.find((each) => rights.grantWithin(each, SERVER)) ?? USEFUL[0];
    const access = { kind: "read", permission, resource: SERVER, isPartEnough: true } as const;
    return pipeline.run(access, { caller, origin }, () => {
      // Earlier nodes would take the sends of users for those of shared clients.
      requireRoles(this.#api, "A token on NATS");
      const session = randomBytes(16).toString("hex");
      this.#sessions.set(session, { caller, address, seenAtMs: performance.now() });
      return Promise.resolve(session);
    });
  }

  accountTaken(session: string, account: string): void {
    const previous = this.#holders.get(account);
    if (previous !== undefined) previous.isReplaced = true;
    this.#holders.set(account, this.#sessions.get(session));
  }

  userOf(session: string): NatsClient | undefined {
    return this.#sessions.get(session);
  }

  userPermissions(session: string): ClientPermissions | undefined {
    const { gate } = this.#api;
    const caller = this.#sessions.get(session)?.caller;
    if (caller === undefined || !gate.needsToken || gate.refusalOf(caller)) return undefined;
    return userPermissions(caller.name, gate.rightsOf(caller).scopesOf("contents.read"));
  }

  sharedPermissions(appliesDenials: boolean): ClientPermissions {
    const { gate, kernel } = this.#api;
    const rights = gate.rightsOf(this.shared.caller);
    const closed = gate.needsToken ? kernel.namespaces.declared().map(({ name }) => name) : [];
    const without = (permission: Permission): string[] =>
      closed.filter((namespace) => !rights.allows(permission, { namespace }));
    return sharedPermissions({
      unreadable: without("contents.read"),
      unwritable: without("messages.send"),
      agents: appliesDenials ? undefined : kernel.agents.manifests(),
    });
  }

  violated({ session, address, isPublish, subject }: SubjectViolation): void {
    const { caller } = this.#sessions.get(session) ?? this.shared;
    const resource = { namespace: namespaceIn(subject) };
    const shown = subject.replace(`${PUBLISHED_TOPIC_ROOT}.`, topicSubjectOf(""));
    const access = {
      kind: "read",
      permission: undefined,
      resource,
      detail: `subject ${shown}`,
    } as const;
    const call = callOf({ caller, address }, isPublish ? "Publish" : "Subscribe");
    // The server has told the client.
    this.#api.pipeline
      .refuse(access, call, new CaxtonError("PERMISSION_DENIED"))
      .catch(() => undefined);
  }

  keepSessions(connected: ReadonlySet<string>): void {
    const nowMs = performance.now();
    for (const [id, session] of this.#sessions) {
      if (connected.has(id)) session.seenAtMs = nowMs;
      else if (nowMs - session.seenAtMs > SESSION_KEPT_MS) this.#sessions.delete(id);
    }
  }
}

function callOf({ caller, address }: NatsClient, method: string, traceparent = ""): AdmittedCall {
  const traceId = parseTraceparent(traceparent)?.traceId ?? "";
  return { caller, origin: { protocol: "nats", method, address, traceId } };
}
