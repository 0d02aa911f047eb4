/** All kinds of records, with what backups do with each. docs/internals/storage-format.md describes their values. */

export interface RecordPolicy {
  /**
   * When the archive gets a change. Records that change while nothing happens wait for another change. Those that describe only
   * this copy of the data are never archived.
   */
  readonly archived: "at once" | "with others" | "never";
  /**
   * Whether a restore writes the record. A backup that cuts the logs lacks those marked "with whole logs": it makes agents and
   * revisions from the logs, and has no history. Those marked "never" are about the nodes of the old server.
   */
  readonly restored: "always" | "with whole logs" | "never";
}

const DATA: RecordPolicy = { archived: "at once", restored: "always" };
const AGENTS: RecordPolicy = { archived: "at once", restored: "with whole logs" };
const HISTORY: RecordPolicy = { archived: "never", restored: "with whole logs" };
const OF_NODES: RecordPolicy = { archived: "at once", restored: "never" };
const OF_COPY: RecordPolicy = { archived: "never", restored: "never" };

/** By key, or by a prefix that ends with a slash. A key has precedence over its prefix. */
const KINDS = {
  "node/identity": DATA,
  "node/pause": DATA,
  "node/resumed": OF_NODES,
  "node/restoring": DATA,
  "node/repartition": OF_COPY,
  "restore/erasures/": DATA,
  "agents/": AGENTS,
  "environments/": AGENTS,
  "newest-revision": DATA,
  "deploying/": OF_COPY,
  "retired/": HISTORY,
  "history/": HISTORY,
  namespaces: DATA,
  "auth/": DATA,
  "egress/secrets": DATA,
  "erasure/marks/": DATA,
  "erasure/progress": DATA,
  "events/": DATA,
  "nats-proof-key": DATA,
  "audit/": DATA,
  "audit/writers": { ...DATA, archived: "with others" },
  "cluster/": OF_NODES,
  "cluster/witness": { ...OF_NODES, archived: "with others" },
  "backup/": OF_COPY,
} as const satisfies Record<string, RecordPolicy>;

type Kind = keyof typeof KINDS;

/** A new kind of record does not compile until the table has it. */
export type RecordKey = Kind | `${Extract<Kind, `${string}/`>}${string}`;

const PREFIXES = (Object.keys(KINDS) as Kind[]).filter((kind) => kind.endsWith("/"));

/** A record that this release does not know is kept. */
export function policyOf(key: string): RecordPolicy {
  const kind = Object.hasOwn(KINDS, key)
    ? (key as Kind)
    : PREFIXES.find((prefix) => key.startsWith(prefix));
  return kind === undefined ? DATA : KINDS[kind];
}
