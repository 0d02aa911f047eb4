/** Roles and namespaces wait until no node of the previous release is left, because such a node would ignore them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { fixturePath, manifest } from "../support/wire.ts";
import { command, temporaryDirectory } from "./nodes.ts";
import { launcherOf, CLUSTER_VERSION_3 } from "./versions.ts";

test("a mixed cluster refuses what only new nodes enforce, and earlier tokens are admins", async () => {
  const earlier = launcherOf(CLUSTER_VERSION_3);
  const cluster = await TestCluster.start([]);
  onTestFinished(() => cluster.dispose());
  const old = await cluster.add("old", undefined, earlier);
  const token = (await command(earlier, ["auth", "token", "create", "before"], old)).trim();
  const { server } = await cluster.add("new");
  const caxton = (...args: string[]) =>
    runCommand(args, { CAXTON_ENDPOINT: server.endpoint, CAXTON_TOKEN: token });
  const closed = join(temporaryDirectory(), "agent.yaml");
  writeFileSync(closed, manifest("echo", "{callers: []}"));
  const changes = [
    ["namespace", "create", "shop"],
    ["auth", "token", "create", "viewer", "--role", "viewer", "--scope", "shop"],
    ["auth", "grant", "token:viewer", "reader", "shop"],
    ["agent", "deploy", fixturePath("echo"), "--manifest", closed],
  ];

  for (const args of changes) {
    expect((await caxton(...args)).stderr, args.join(" ")).toContain("needs cluster version 4");
  }
  expect((await caxton("namespace", "list", "--output", "json")).stdout).toBe("[]\n");

  await cluster.add("old", await cluster.stop("old", "SIGTERM"));
  await expect.poll(async () => (await caxton(...changes[0]!)).stderr).toBe("");
  for (const args of changes.slice(1)) {
    expect(await caxton(...args), args.join(" ")).toMatchObject({ code: 0 });
  }
  expect((await caxton("auth", "whoami")).stdout).toMatch(/admin +\*/);
});
