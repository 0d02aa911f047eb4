import { assert, expect, test } from "vitest";
import { historyRecord } from "../../../../src/actors/log/kept-starts.ts";
import { WorkerPool } from "../../../../src/actors/pool/worker-pool.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { storageForKernels } from "../../../support/joined-kernels.ts";

test("lists the start of the log when a new cluster raises its version", async () => {
  const { host, storage } = await (await storageForKernels())();
  const listed = async () => (await historyRecord(0).read(storage)).value?.starts;
  await host.partitions.assign(["owner"]);
  // Ends the work that follows the opening, which would see the new version by chance.
  assert(host.partitions instanceof WorkerPool);
  const { retention } = host.partitions;
  await retention.unlistedRevisions(0);
  await retention.release();
  expect(await listed()).toBeUndefined();
  host.partitions.raiseClusterVersion(CLUSTER_VERSION);
  await expect.poll(listed).toMatchObject([{ stateFrameNo: 0, isWhole: true }]);
});
