/**
 * The test files that `npm test` and CI leave out to stay within their times, by suite. `npm run test:slow` runs them.
 * A file belongs here if it takes long, and if files that stay try the usual cases of the same feature.
 */
export const SLOW_TESTS: Readonly<Record<string, readonly string[]>> = {
  integration: [
    "test/integration/bad-input/after-a-crash.test.ts",
    "test/integration/bad-input/storage-full.test.ts",
    "test/integration/nats/account-limits.test.ts",
    "test/integration/nats/gateway-events.test.ts",
    "test/integration/nats/gateway-kill.test.ts",
    "test/integration/nats/gateway-order.test.ts",
    "test/integration/nats/gateway-topics.test.ts",
    "test/integration/nats/moved-leaders.test.ts",
    "test/integration/nats/node.test.ts",
    "test/integration/nats/operator-settings.test.ts",
    "test/integration/nats/server-cluster.test.ts",
    "test/integration/storage-copy.test.ts",
  ],
  python: [
    "test/python/frameworks.test.ts",
    "test/python/history-property.test.ts",
    "test/python/releases.test.ts",
    "test/python/sdks.test.ts",
    "test/python/templates.test.ts",
  ],
  access: ["test/access/nats-cluster.test.ts"],
  web: ["test/web/rooms-faults.test.ts"],
  history: [
    "test/backup/archive-kills.test.ts",
    "test/backup/history-from-archive.test.ts",
    "test/backup/restore-drill.test.ts",
    "test/history/revert-kills.test.ts",
  ],
  upgrade: [
    "test/upgrade/deployments.test.ts",
    "test/upgrade/migration.test.ts",
    "test/upgrade/teams.test.ts",
    "test/upgrade/web.test.ts",
  ],
};
