import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import { type PartitionHost, startKernel } from "../../../../src/actors/index.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { openEmbeddedStorage } from "../../../../src/storage/index.ts";

// The NATS gateway reads the send stream for the reported partitions. A partition drops these messages while it is
// recovered, so the gateway has to start again when the partition is open again.
test("reports a partition as closed when another node has taken it over", async () => {
  const directory = mkdtempSync(join(tmpdir(), "caxton-taken-"));
  const sets = [`storage.directory=${directory}`, "workers.count=1", "partitions.count=1"];
  const config = loadConfig({ sets });
  const storage = await openEmbeddedStorage(config.storage);
  const taken = Promise.withResolvers<number>();
  const hosts: PartitionHost[] = [];
  const start = () =>
    startKernel({
      storage,
      config,
      log: pino({ level: "silent" }),
      join: (host) => {
        hosts.push(host);
        return {
          calls: host.own,
          watchMessages: () => () => undefined,
          durable: () => undefined,
          clocksAheadMs: () => [],
          unreachable: () => [],
          release: async () => false,
          evidence: async () => ({ others: [], frameNo: 0, isLossAccepted: false }),
          changed: () => undefined,
          lost: (partition) => {
            taken.resolve(partition);
            return false;
          },
        };
      },
    });
  const kernels = [await start(), await start()];
  onTestFinished(async () => {
    for (const kernel of kernels) await kernel.stop();
    await storage.close();
    rmSync(directory, { recursive: true, force: true });
  });
  const reports: number[][] = [];
  kernels[0]!.messages.watchPartitions((open) => reports.push([...open]));

  await hosts[0]!.partitions.assign(["owner"]);
  await hosts[1]!.partitions.assign(["owner"]);
  hosts[0]!.partitions.probe();
  await taken.promise;
  await hosts[0]!.partitions.assign(["owner"]);

  expect(reports).toEqual([[], [0], [], [0]]);
});
