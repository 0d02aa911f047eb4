/** The commands that commands.test.ts does not run itself. */
const backups = [
  "backup create",
  "backup verify",
  "backup restore",
  "backup resume",
  "backup status",
];
const cluster = [
  ...["nodes", "partitions", "drain", "undrain"],
  ...["rebalance", "transfer-leadership", "watch", "remove", "recover"],
];
const elsewhere = [
  ...["grant", "revoke-grant", "grants", "whoami", "can-i", "token for-user"].map(
    (name) => `auth ${name}`,
  ),
  ...["list", "set", "delete"].map((name) => `auth role ${name}`),
  ...["login", "logout", "tls init", "tls server", "tls client"],
  ...["list", "use", "set", "remove"].map((name) => `context ${name}`),
  ...["server", "demo", "migrate", "storage", "apply", "agent init", "agent test", ...backups],
  ...cluster.map((name) => `cluster ${name}`),
  ...["list", "export", "verify"].map((name) => `audit ${name}`),
  ...["set", "list", "remove", "report"].map((name) => `flag ${name}`),
  ...["history", "eval", "replay", "export", "find"].map((name) => `actor ${name}`),
  ...["agent versions", "agent rollback", "actor delete", "actor pin", "actor unpin", "advise"],
  ...["status", "pause", "resume", "promote", "abort"].map((name) => `rollout ${name}`),
  ...["serve", "queues", "list"].map((name) => `task ${name}`),
  ...["actor revert", "actor fork", "console"],
];
const byBash = ["completion", "__complete"];
export const TESTED_ELSEWHERE = [...elsewhere, ...byBash];
