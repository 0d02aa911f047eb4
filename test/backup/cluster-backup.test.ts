import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readBackupFile } from "../../src/base/backup-format.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { SeededRandom } from "../../src/base/random.ts";
import { openEmbeddedStorage } from "../../src/storage/index.ts";
import { ClusterClient } from "../crash/cluster-client.ts";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { manifest, Wire } from "../support/wire.ts";
import { BANK_SOURCE, DrillBank } from "./drill-bank.ts";
import { restore } from "./restore-support.ts";

const ends: (() => unknown)[] = [removeFolders];
afterAll(async () => {
  for (const end of ends.reverse()) await end();
});

test("a backup of a cluster that trims and deletes all the time has all the money", async () => {
  const cluster = await TestCluster.start(
    ["a", "b"],
    ["snapshots.intervalMs=100", "retention.logMs=0"],
  );
  const [bank, load, folder] = [new DrillBank(20), new AbortController(), temporaryFolder()];
  ends.push(
    () => cluster.dispose(),
    () => load.abort(),
  );
  const client = new ClusterClient(cluster.nodes, 0, load.signal);
  await client.untilAnswered((wire) =>
    wire.deployTypeScript(manifest("bank"), { "index.ts": BANK_SOURCE }),
  );
  const running = Promise.allSettled(
    [1, 2, 3, 4].map((seed) => bank.run(client, new SeededRandom(seed))),
  );
  await until(() => bank.acknowledged > 200);
  const [file, directory, begunMs] = [
    join(folder, "cluster.backup"),
    join(folder, "data"),
    Date.now(),
  ];
  const endpoint = ["--endpoint", cluster.node("a").server.endpoint];
  expect(await runCommand([...endpoint, "backup", "create", file])).toMatchObject({
    code: EXIT.ok,
  });
  load.abort();
  await running;
  await cluster.dispose();

  expect(await restore([file, "--to-directory", directory, "--paused"])).toMatchObject({
    code: EXIT.ok,
  });
  const backedUp: string[] = [];
  for await (const { head } of readBackupFile(file))
    if (head.kind === "record") backedUp.push(head.key);
  expect(backedUp).toContain("cluster/placement");
  const storage = await openEmbeddedStorage({
    directory,
    sizeBytesMax: 67108864,
    onFailed: () => undefined,
  });
  const keys = (await storage.records.list("")).map(({ key }) => key);
  await storage.close();
  expect(keys).toContain("node/pause");
  expect(keys.filter((key) => /^(cluster|backup)\//.test(key))).toEqual([]);

  const server = await startServerProcess({ directory });
  const wire = new Wire(server.endpoint);
  ends.push(
    () => server.dispose(),
    () => wire.close(),
  );
  const nodes = new Map([["single", { id: "single", server, wire }]]);
  const audit = await bank.audit(new ClusterClient(nodes, 0, new AbortController().signal));
  expect(audit.faults).toEqual([]);
  expect(audit.firstMissingMs).toBeGreaterThanOrEqual(begunMs);
});
