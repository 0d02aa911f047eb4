import { expect, test } from "vitest";
import { PartitionAccess } from "../../../../src/actors/pool/calls/partition-access.ts";

test("a page goes on behind hidden items that fill a partition's answer", async () => {
  const read = (_: number, after: string): Promise<number[]> =>
    Promise.resolve(Number(after) < 3 ? [Number(after) + 1] : []);
  const request = { pageSize: 10, shows: (item: number) => item === 3 };
  const page = await new PartitionAccess({} as never, 1).page(request, read, String, () => 2 ** 30);
  expect(page.items).toEqual([3]);
});
