/**
 * The test files that CI leaves to `.ci/nightly`, by suite. `npm run test:slow` runs them. A file belongs here if it takes
 * long, and if files that stay try the same feature. Add no file that docs/reference/guarantees.md cites, and none that is
 * the only test of a failure.
 */
export const SLOW_TESTS: Readonly<Record<string, readonly string[]>> = {
  agents: [
    "test/agents/variables/conversion-matrix.test.ts",
    "test/agents/variables/migration-matrix.test.ts",
  ],
  integration: [
    "test/integration/nats/account-limits.test.ts",
    "test/integration/nats/gateway-events.test.ts",
    "test/integration/nats/gateway-kill.test.ts",
    "test/integration/nats/gateway-order.test.ts",
    "test/integration/nats/gateway-topics.test.ts",
    "test/integration/nats/operator-settings.test.ts",
    "test/integration/storage-copy.test.ts",
  ],
  python: [
    "test/python/conversion-matrix.test.ts",
    "test/python/frameworks.test.ts",
    "test/python/history-property.test.ts",
    "test/python/releases.test.ts",
    "test/python/sdks.test.ts",
    "test/python/stateful-packages.test.ts",
    "test/python/templates.test.ts",
  ],
  access: ["test/access/nats-cluster.test.ts"],
  "cluster-cases": [
    "test/cluster-cases/demo.test.ts",
    "test/cluster-cases/full-disk.test.ts",
    "test/cluster-cases/own-copy.test.ts",
    "test/cluster-cases/recipe.test.ts",
  ],
  history: ["test/backup/history-from-archive.test.ts"],
  upgrade: [
    "test/upgrade/deployments.test.ts",
    "test/upgrade/large-packages.test.ts",
    "test/upgrade/migration.test.ts",
    "test/upgrade/teams.test.ts",
    "test/upgrade/web.test.ts",
  ],
};
