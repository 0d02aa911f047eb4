import { expect, test } from "vitest";
import { storedSource } from "../../../src/history/rebuild/stored-source.ts";
import { encodeJson } from "../../../src/storage/index.ts";

test("the past of a namespace begins with none of another one's excerpts", async () => {
  const excerpts = [{ namespace: "pay", stateFrameNo: 1, lastFrameNo: 5, blobs: [["hash", 1]] }];
  const value = encodeJson({ starts: [{ stateFrameNo: 5, isWhole: true, logFloor: 1 }], excerpts });
  const stores = { log: { scan: () => [] }, records: { get: async () => ({ value }) } };
  const framesOf = async (namespace: string) =>
    (await storedSource(stores as never).starts(0, namespace)).map((each) => each.stateFrameNo);
  expect([await framesOf("pay"), await framesOf("shop")]).toEqual([[1, 5], [5]]);
});
