import { expect, test } from "vitest";
import type { PartitionFrames } from "../../../../src/actors/pool/calls/message-feed.ts";
import { storageForKernels } from "../../../support/joined-kernels.ts";

/** Starts two kernels. The first owns the partition, but passes its calls to the second. */
async function twoNodes() {
  const start = await storageForKernels();
  const taken: PromiseWithResolvers<void> = Promise.withResolvers();
  const next = await start();
  const { kernel, host } = await start(() => ({
    calls: next.host.own,
    lost: () => {
      taken.resolve();
      return false;
    },
  }));
  await host.partitions.assign(["owner"]);
  const takeOver = async (): Promise<void> => {
    await next.host.partitions.assign(["owner"]);
    host.partitions.probe();
    await taken.promise;
  };
  return { kernel, host, takeOver };
}

// The NATS gateway reads the send stream for the reported partitions. A partition drops these messages while it is
// recovered, so the gateway has to start again when the partition is open again.
test("reports a partition as closed when another node has taken it over", async () => {
  const { kernel, host, takeOver } = await twoNodes();
  const reports: number[][] = [];
  kernel.messages.watchPartitions((open) => reports.push([...open]));
  await takeOver();
  await host.partitions.assign(["owner"]);
  expect(reports).toEqual([[0], [], [0]]);
});

test("gives the gateway a position in the send stream only while the partition works on this node", async () => {
  const { kernel, host, takeOver } = await twoNodes();
  const ignore = (): void => undefined;
  const ingress = kernel.messages.openIngress({ settled: ignore, refused: ignore, lost: ignore });
  await takeOver();
  await expect(ingress.position(0)).rejects.toMatchObject({ code: "PARTITION_UNAVAILABLE" });
  expect(await ingress.knownPosition(0)).toMatchObject({ floor: 0 });
  await host.partitions.assign(["owner"]);
  expect(await ingress.position(0)).toMatchObject({ floor: 0 });
});

test("gives new watchers no frame number of a partition that another node has taken over", async () => {
  const { host, takeOver } = await twoNodes();
  const watch = (): Promise<PartitionFrames> =>
    new Promise((began) => host.watchMessages({ began, published: () => undefined }));
  expect(await watch()).toEqual([[0, expect.any(Number)]]);
  await takeOver();
  expect(await watch()).toEqual([]);
});
