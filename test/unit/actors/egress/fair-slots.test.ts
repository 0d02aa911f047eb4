import { expect, test } from "vitest";
import { FairSlots } from "../../../../src/actors/egress/limits/fair-slots.ts";

const never = new AbortController().signal;

test("agents that wait take turns, within the limits of all and of each", async () => {
  const slots = new FairSlots(3, 2);
  const started: string[] = [];
  const releases: (() => void)[] = [];
  const ask = (name: string, signal = never): Promise<void> =>
    slots.acquire(name[0]!, signal).then((release) => {
      started.push(name);
      releases.push(release);
    });
  const releaseNext = async (): Promise<void> => {
    releases.shift()!();
    await new Promise(setImmediate);
  };
  const cancelled = new AbortController();
  const calls = ["a1", "a2", "a3", "a4", "a5", "b1", "b2", "c1"].map((name) => ask(name));
  const dropped = ask("b3", cancelled.signal);
  calls.push(ask("b4"));
  cancelled.abort(new Error("no longer needed"));
  await expect(dropped).rejects.toThrow("no longer needed");
  expect(started).toEqual(["a1", "a2", "b1"]);
  while (releases.length > 0) await releaseNext();
  await Promise.all(calls);
  expect(started).toEqual(["a1", "a2", "b1", "b2", "c1", "a3", "b4", "a4", "a5"]);
  await expect(slots.acquire("a", cancelled.signal)).rejects.toThrow("no longer needed");
});
