/**
 * The port between the logins of the node's own nats-server and the gateway, which decides what clients may do.
 *
 * A user is a client that logs in with a token. It gets a session, and its messages go to the node of its server. All other
 * clients are shared clients: they have one caller, and publish straight into the streams.
 */
import {
  ALL_ASK_SUBJECTS,
  ALL_EVENT_SUBJECTS,
  ALL_SEND_SUBJECTS,
  CLIENT_SUBJECTS,
} from "./subjects.ts";

interface SubjectRule {
  readonly allow: readonly string[];
  readonly deny?: readonly string[];
}

export interface ClientPermissions {
  readonly pub: SubjectRule;
  readonly sub: SubjectRule;
}

export const INBOX_SUBJECTS = "_INBOX.>";
/**
 * Prefix to which a client's account maps the topic messages that the client publishes. Otherwise the client would get
 * them twice if it subscribes: from its own account, and from the stream. Permissions apply to the mapped subject.
 */
export const PUBLISHED_TOPIC_ROOT = "_topic";

/**
 * Permissions of shared clients while no namespace is closed to them. They can't use the node's own subjects (_caxton.>) or
 * the JetStream API. They also can't publish events, and can't read or answer the requests that others send to agents.
 */
export const OPEN_PERMISSIONS = {
  pub: {
    allow: [CLIENT_SUBJECTS, INBOX_SUBJECTS, "$SRV.>", `${PUBLISHED_TOPIC_ROOT}.>`],
    deny: [ALL_EVENT_SUBJECTS],
  },
  sub: { allow: [CLIENT_SUBJECTS, INBOX_SUBJECTS], deny: [ALL_SEND_SUBJECTS, ALL_ASK_SUBJECTS] },
} as const;

/** A subject that the server has refused to a client. */
export interface SubjectViolation {
  readonly session: string;
  readonly address: string;
  /** False for a subscription. */
  readonly isPublish: boolean;
  readonly subject: string;
}

export interface ClientPolicy {
  /** False while every client is a shared client with the open permissions. */
  needsLogins(): boolean;
  /** Returns the id of a new session. Rejects with a retryable error if the token can't be checked now. */
  openSession(token: string, address: string): Promise<string>;
  /** Called before a user gets its account. Answers to the account's previous user must not be published from then on. */
  accountTaken(session: string, account: string): void;
  /** Returns undefined if the session is unknown, or if its token is no longer valid. */
  userPermissions(session: string): ClientPermissions | undefined;
  /** `appliesDenials` is false for a server that passes denied messages to some subscriptions with wildcards. */
  sharedPermissions(appliesDenials: boolean): ClientPermissions;
  /** Called about a second after the own server has refused a subject. */
  violated(violation: SubjectViolation): void;
  /** Called after each check of the own server, with the sessions that have a connection. */
  keepSessions(connected: ReadonlySet<string>): void;
}

export interface OwnServerClients {
  /** Prefix of the subjects on which the messages of this server's users reach the node. */
  readonly userRoot: string;
  /** Applies a policy to all later logins. Resolves when the connections that were open have been checked. */
  enforce(policy: ClientPolicy): Promise<void>;
  /** Closes the connections whose permissions are outdated. Their clients reconnect. Never rejects. */
  check(): Promise<void>;
}

/** Returns the session in the name under which the server knows a connection. */
export function sessionOf(connectionName: string): string {
  return connectionName.split(".", 1)[0]!;
}
