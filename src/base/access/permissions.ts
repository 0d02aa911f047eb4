/** The permissions that a role can have, and the built-in roles. docs/security/access.md explains them. */

/** Permissions that count for a namespace, an agent or an actor, as far as the scope of the grant reaches. */
const SCOPED = [
  "agents.view",
  "contents.read",
  "messages.send",
  "tasks.serve",
  "agents.deploy",
  "agents.operate",
  "secrets.change",
  "access.grant",
  "audit.read",
] as const;

/** Permissions that count only in a grant for everything. */
const SERVER_WIDE = ["server.view", "server.operate", "server.backup", "server.configure"] as const;

export const PERMISSIONS = [...SCOPED, ...SERVER_WIDE] as const;
export type Permission = (typeof PERMISSIONS)[number];

export function isPermission(text: string): text is Permission {
  return PERMISSIONS.some((each) => each === text);
}

export function isServerWide(permission: Permission): boolean {
  return SERVER_WIDE.some((each) => each === permission);
}

export const ADMIN = "admin";
/** The scope of a grant for everything. */
export const EVERYTHING = "*";

/** Built-in roles that a release has lacked. A custom role may have such a name, and then takes its place. */
export const REPLACEABLE_ROLES: ReadonlySet<string> = new Set(["task-runner"]);

const VIEWER = ["agents.view", "server.view"] as const;
const READER = [...VIEWER, "contents.read"] as const;

export const BUILT_IN_ROLES: ReadonlyMap<string, readonly Permission[]> = new Map<
  string,
  readonly Permission[]
>([
  ["viewer", VIEWER],
  ["reader", READER],
  ["caller", ["messages.send"]],
  ["task-runner", ["tasks.serve"]],
  // Deployed code can read and send all that its agent can, so this role would gain nothing by lacking these permissions.
  [
    "deployer",
    [
      ...READER,
      "messages.send",
      "tasks.serve",
      "agents.deploy",
      "agents.operate",
      "secrets.change",
    ],
  ],
  ["operator", [...VIEWER, "agents.operate", "server.operate"]],
  [ADMIN, PERMISSIONS],
]);
