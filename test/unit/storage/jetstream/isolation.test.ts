import dns from "node:dns";
import { expect, onTestFinished, test, vi } from "vitest";
import { isIsolated } from "../../../../src/storage/jetstream/nats-server/isolation.ts";

test("a DNS server that does not answer is no sign that the machine is cut off", async () => {
  const lookup = vi.spyOn(dns, "lookup").mockImplementation(() => undefined);
  onTestFinished(() => lookup.mockRestore());
  expect(await isIsolated(["a.invalid:6222", "b.invalid:6222", "c.invalid:6222"])).toBe(false);
  expect(lookup).toHaveBeenCalledTimes(3);
});
