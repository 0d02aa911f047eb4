/**
 * Translates grants into the permissions of a connection to the node's own nats-server. These decide what a client hears.
 * Sends and asks are left to the node, because it can name the missing permission and audit the refusal.
 */
import { type AgentManifest, topicOwnerOf } from "../../actors/agent/index.ts";
import { escapeKey } from "../../actors/message/index.ts";
import { pushAll } from "../../base/collections/long-lists.ts";
import {
  type ClientPermissions,
  INBOX_SUBJECTS,
  OPEN_PERMISSIONS,
  PUBLISHED_TOPIC_ROOT,
} from "../../base/nats/client-policy.ts";
import {
  ALL_EVENT_SUBJECTS,
  DEAD_LETTER_SUBJECT,
  ERROR_ROOT,
  ERROR_SUBJECTS,
  eventSubjectOf,
  TOPIC_SUBJECTS,
  topicSubjectOf,
} from "../../base/nats/subjects.ts";
import type { Scope } from "../auth/scope.ts";

/** Returns the prefix of the subjects that a user may name in `Caxton-Error-To`. */
export function errorRootOf(clientName: string): string {
  return `${ERROR_ROOT}${escapeKey(clientName)}.`;
}

/** `readable` are the scopes in which the user has contents.read. */
export function userPermissions(clientName: string, readable: readonly Scope[]): ClientPermissions {
  const allow = [INBOX_SUBJECTS, `${errorRootOf(clientName)}>`, ...readable.flatMap(subjectsIn)];
  return { pub: OPEN_PERMISSIONS.pub, sub: { allow: sorted(allow) } };
}

export interface SharedAccess {
  /** Namespaces that shared clients may not read. */
  readonly unreadable: readonly string[];
  /** Namespaces that they may not send to. */
  readonly unwritable: readonly string[];
  /** Set for a server that does not apply denials. Its clients may subscribe only to what these agents use. */
  readonly agents?: readonly AgentManifest[] | undefined;
}

export function sharedPermissions(access: SharedAccess): ClientPermissions {
  const { unreadable, unwritable, agents } = access;
  const { pub, sub } = OPEN_PERMISSIONS;
  // Other clients hear a topic message before the node sees it, so the server has to refuse it.
  const unpublished = sorted(unwritable.map((name) => `${PUBLISHED_TOPIC_ROOT}.${name}.>`));
  const unheard = sorted(unreadable.flatMap((namespace) => subjectsIn({ namespace })));
  return {
    pub: { allow: pub.allow, deny: [...pub.deny, ...unpublished] },
    sub:
      agents === undefined || unreadable.length === 0
        ? { allow: sub.allow, deny: [...sub.deny, ...unheard] }
        : { allow: subjectsInUse(agents, new Set(unreadable)) },
  };
}

function subjectsInUse(
  agents: readonly AgentManifest[],
  unreadable: ReadonlySet<string>,
): string[] {
  const subjects = [INBOX_SUBJECTS, ERROR_SUBJECTS, DEAD_LETTER_SUBJECT];
  for (const { namespace, subscribe = [], publish = [] } of agents) {
    const patterns = [...subscribe, ...publish];
    const words = patterns.map((pattern) => topicOwnerOf(pattern) ?? pattern);
    for (const word of [namespace, ...words]) {
      if (word === "*" || word === ">" || unreadable.has(word)) continue;
      pushAll(subjects, [...subjectsIn({ namespace: word }), topicSubjectOf(word)]);
    }
  }
  return sorted(subjects);
}

/** Returns the subjects with the contents of a scope. No subject can select the keys that begin with a text. */
function subjectsIn({ namespace, agent, key, isPrefix }: Scope): string[] {
  if (namespace === undefined) return [ALL_EVENT_SUBJECTS, TOPIC_SUBJECTS];
  if (agent === undefined) {
    // With `>`, a namespace named "dead-letter" would have the dead letters of all others.
    const actors = eventSubjectOf(namespace) === DEAD_LETTER_SUBJECT ? "*/*" : ">";
    return [
      eventSubjectOf(`${namespace}/${actors}`),
      `${DEAD_LETTER_SUBJECT}.${namespace}`,
      topicSubjectOf(`${namespace}.>`),
    ];
  }
  if (isPrefix === true) return [];
  return [eventSubjectOf(`${namespace}/${agent}/${key === undefined ? ">" : escapeKey(key)}`)];
}

/** Returns the namespace whose events, dead letters or topics a subject selects. Undefined if it has a wildcard there. */
export function namespaceIn(subject: string): string | undefined {
  return /^(?:_topic|caxton\.v1\.(?:topic|events(?:\.dead-letter)?))\.([a-z0-9-]{1,63})(?:\.|$)/.exec(
    subject,
  )?.[1];
}

/** Equal permissions must have the same text on all nodes, because connections are compared by its hash. */
function sorted(subjects: readonly string[]): string[] {
  return [...new Set(subjects)].sort();
}
