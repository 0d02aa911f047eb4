import { expect, test } from "vitest";
import type { Past } from "../../../../src/actors/past/past.ts";
import { stateChanges, trace } from "../../../../src/actors/past/views/log-jobs.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

const ACTOR = "default/adder/a";

/** Returns a past whose scans lack one frame. */
function pastWithout(missing: number) {
  const driver = new ShardDriver([{ name: "adder", wasm: fixtureModule("adder") }]);
  for (let id = 0; id < 5; id++) driver.ask(ACTOR, "1", `id-${id}`);
  const frames = driver.log.get(0)!;
  async function* scan(_: number, from: number) {
    for (let sequence = from; sequence <= frames.length; sequence++)
      if (sequence !== missing) yield { sequence, frame: frames[sequence - 1]! };
  }
  const ports = { source: { log: { scan } }, bounds: () => Promise.resolve({ position: 0 }) };
  const past = { ports, pause: () => Promise.resolve() } as unknown as Past;
  return { past, range: { partition: 0, first: 1, last: frames.length } };
}

test.each([
  ["before it begins is complete", 1, true],
  ["while it reads is not complete", 3, false],
])("a trace whose log is trimmed %s", async (_, missing, complete) => {
  const { past, range } = pastWithout(missing);
  const request = { root: { id: "id-4" }, ranges: [range], marks: new Map(), timeoutMs: 60_000 };
  const { value } = await trace(past, request as unknown as Parameters<typeof trace>[1]).next();
  expect(value).toMatchObject({ complete });
});

test("a list of state changes fails if the log is trimmed while it is read", async () => {
  const { past, range } = pastWithout(3);
  const after = { frame: 0, ordinal: 0 };
  const changes = stateChanges(past, { address: ACTOR, prefix: "", pageSize: 10, after, range });
  await expect(changes.next()).rejects.toMatchObject({ code: "HISTORY_UNAVAILABLE" });
});
