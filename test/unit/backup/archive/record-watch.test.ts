import { expect, test, vi } from "vitest";
import { RecordWatch } from "../../../../src/backup/archive/upload/record-watch.ts";
import { recordsInMemory } from "../../../support/records-in-memory.ts";

test("notes all changes that a failed read has interrupted", async () => {
  const stored = recordsInMemory();
  const read = (key: string) => stored.get(key);
  const get = vi.fn(read);
  let written = (_key: string): void => undefined;
  const watch = (listener: typeof written) => {
    written = listener;
    return () => undefined;
  };
  const records = new RecordWatch({ ...stored, get, watch }, () => 1000);
  await records.look();
  for (const key of ["agents/a", "tokens", "secrets"]) {
    await stored.put(key, Buffer.from("changed"), null);
    written(key);
  }
  get.mockImplementationOnce(read).mockRejectedValueOnce(new Error("can't read"));
  await expect(records.look()).rejects.toThrow("can't read");
  await records.look();
  const keys = records.pending.flatMap(({ values }) => [...values.keys()]);
  expect(keys).toEqual(["agents/a", "tokens", "secrets"]);
});
