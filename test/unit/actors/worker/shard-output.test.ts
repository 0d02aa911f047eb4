import { expect, test } from "vitest";
import { WorkerBlobs } from "../../../../src/actors/pool/workers/worker-blobs.ts";
import { ShardOutput } from "../../../../src/actors/worker/shard-output.ts";

test("no image is taken while the blobs that are being stored use much memory", () => {
  const requests: number[] = [];
  const output = new ShardOutput((message) => {
    if (message.kind === "store") requests.push(message.requestId);
  }, 1000);
  const hashes: string[] = [];
  for (let i = 0; i < 2; i++) {
    expect(output.canStore).toBe(true);
    output.store(Buffer.alloc(8 * 1024 * 1024), (sha256) => hashes.push(sha256));
  }
  expect(output.canStore).toBe(false);
  output.stored(requests[0]!, "first");
  expect(output.canStore).toBe(true);
  expect(hashes).toEqual(["first"]);
});

test("a blob of more than 4 GiB reaches the storage whole", async () => {
  // Nothing writes to the buffer, so it takes no memory.
  const content = Buffer.from(new ArrayBuffer(2 ** 32 + 5));
  const lengths: number[] = [];
  const storage = {
    blobs: { put: async ({ length }: Uint8Array) => String(lengths.push(length)) },
  };
  const nothing = () => undefined;
  const ports = { watcher: { stored: nothing }, faultPoint: nothing, dropped: nothing };
  const blobs = new WorkerBlobs(storage as never, {} as never, {} as never, ports as never);
  await new Promise((served) => {
    const output = new ShardOutput((message, transfer) => {
      if (message.kind === "store")
        served(blobs.serve(structuredClone(message, { transfer: [...transfer] })));
    }, 1000);
    output.store(content, nothing);
  });
  expect(lengths).toEqual([2 ** 32 + 5]);
});
