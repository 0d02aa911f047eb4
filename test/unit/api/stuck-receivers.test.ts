import { expect, test, vi } from "vitest";
import { StuckReceivers, type StuckReceiversPorts } from "../../../src/api/nats/stuck-receivers.ts";
import type { ErrorCode } from "../../../src/base/errors.ts";

const RECEIVER = "shop/orders/a~2Fb";

function waiting() {
  const world = { agent: "running", actor: "open", isPaused: false, ready: true };
  const kernel = {
    agents: { get: async () => ({ status: world.agent }) },
    actors: {
      get: async (address: string) => ({ "shop/orders/a/b": { status: world.actor } })[address],
    },
    node: { status: async () => world },
    pause: world,
  };
  const ports = { kernel, stuckMs: 30_000, hungMs: 600_000 } as unknown as StuckReceiversPorts;
  const stuck = new StuckReceivers(ports);
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  const skip = (seconds: number) => now.mockReturnValue(performance.now() + seconds * 1000);
  const wait = async (seconds: number, code: ErrorCode = "MAILBOX_FULL") => {
    for (let s = 0; s < seconds; s++) {
      stuck.waits(RECEIVER, code);
      skip(1);
      await stuck.check();
    }
    return stuck.waits(RECEIVER, code);
  };
  return { world, stuck, wait, skip };
}

test("a receiver hangs after ten minutes without progress", async () => {
  const { stuck, wait } = waiting();
  expect(await wait(599)).toBeUndefined();
  expect(await stuck.check()).toBe("Messages wait for shop/orders/a/b (busy).");
  stuck.progressed(RECEIVER);
  expect(await stuck.check()).toBeUndefined();
  expect(await wait(599)).toBeUndefined();
  expect(await wait(1)).toBe("hung");
});

test.each([{ agent: "suspended" }, { actor: "quarantined" }])(
  "a receiver with %o is stuck after 30 s, and no longer when it runs again",
  async (change) => {
    const { world, wait } = waiting();
    const before = { ...world };
    Object.assign(world, change);
    expect(await wait(29)).toBeUndefined();
    expect(await wait(1)).toBe("stopped");
    expect(await wait(3600)).toBe("stopped");
    Object.assign(world, before);
    expect(await wait(599)).toBeUndefined();
  },
);

test.each([{ isPaused: true }, { ready: false }])(
  "the time in which the node has %o does not count",
  async (change) => {
    const { world, wait } = waiting();
    const before = { ...world };
    Object.assign(world, change);
    expect(await wait(3600)).toBeUndefined();
    Object.assign(world, before);
    expect(await wait(500)).toBeUndefined();
  },
);

test("a full log stops a receiver only while it lasts", async () => {
  const { wait } = waiting();
  expect(await wait(100)).toBeUndefined();
  expect(await wait(29, "STORAGE_FULL")).toBeUndefined();
  expect(await wait(3600, "STORAGE_FULL")).toBe("stopped");
  expect(await wait(0)).toBeUndefined();
});

test("a receiver for which nothing has waited for a minute is forgotten", async () => {
  const { stuck, wait, skip } = waiting();
  expect(await wait(600)).toBe("hung");
  skip(61);
  expect(await wait(0)).toBeUndefined();
  expect(await wait(600)).toBe("hung");
  skip(61);
  expect(await stuck.check()).toBeUndefined();
});
