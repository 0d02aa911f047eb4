import { assert, expect, onTestFinished, test, vi } from "vitest";
import type { PartitionFrames } from "../../../../src/actors/pool/calls/message-feed.ts";
import { WorkerPool } from "../../../../src/actors/pool/worker-pool.ts";
import { storageForKernels } from "../../../support/joined-kernels.ts";
import { fixtureModule, manifest } from "../../../support/wire.ts";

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
    host.partitions.probe(true);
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

test("quarantines no actor whose snapshot was deleted after a takeover", async () => {
  const start = await storageForKernels();
  const ask = { receiver: "default/adder/a", content: Buffer.from("1"), contentType: "text/plain" };
  const first = await start();
  const { blobs, log } = first.storage;
  await first.host.partitions.assign(["owner"]);
  const source = { kind: "module", bytes: fixtureModule("adder") } as const;
  await first.kernel.agents.deploy({ manifest: manifest("adder"), source, resetMemory: false });
  const modules = await blobs.list();
  await first.kernel.messages.ask(ask);
  assert(first.host.partitions instanceof WorkerPool);
  const trim = vi.spyOn(first.host.partitions.retention, "add");
  first.host.partitions.partition(0).post("request-checkpoint");
  await expect.poll(() => trim).toHaveResolved();
  await first.kernel.stop();

  const [stale, next] = [await start(), await start()];
  await stale.host.partitions.assign(["owner"]);
  await next.host.partitions.assign(["owner"]);
  for (const sha256 of await blobs.list())
    if (!modules.includes(sha256)) await blobs.delete(sha256);

  // An append would show the takeover too. After a lost connection, the answer to a read can come first.
  const connected: PromiseWithResolvers<void> = Promise.withResolvers();
  onTestFinished(() => connected.resolve());
  const append = log.append.bind(log);
  vi.spyOn(log, "append").mockImplementation((...frame) =>
    connected.promise.then(() => append(...frame)),
  );
  const read = vi.spyOn(blobs, "readRange");
  const waiting = stale.kernel.messages.ask(ask).catch((error: unknown) => error);
  await expect.poll(() => read).toHaveResolvedWith(undefined);
  const moved = { code: "PARTITION_UNAVAILABLE" };
  await expect(stale.kernel.messages.ask(ask)).rejects.toMatchObject(moved);
  expect(await waiting).toMatchObject(moved);
});
