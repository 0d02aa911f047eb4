import { expect, test } from "vitest";
import type { Past } from "../../../src/history/rebuild/past.ts";
import { stateChanges, trace } from "../../../src/history/traces/log-jobs.ts";
import { ShardDriver } from "../../support/shard-driver.ts";
import { fixtureModule } from "../../support/wire.ts";

const ACTOR = "default/sequence/a";

/** Returns a past whose scans lack one frame. */
function pastWithout(missing: number) {
  const driver = new ShardDriver([{ name: "sequence", wasm: fixtureModule("sequence") }]);
  for (let id = 0; id < 5; id++) driver.ask(ACTOR, `a ${id}`, `id-${id}`);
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
  const request = {
    root: { id: "id-4" },
    ranges: [range],
    tombstones: new Map(),
    timeoutMs: 60_000,
  };
  const { value } = await trace(past, request as unknown as Parameters<typeof trace>[1]).next();
  expect(value).toMatchObject({ complete });
});

test("a list of state changes begins after frames that were trimmed while it was read", async () => {
  const framesWithout = async (missing: number) => {
    const { past, range } = pastWithout(missing);
    const after = { frame: 0, ordinal: 0 };
    const request = { address: ACTOR, prefix: "", pageSize: 10, after, range };
    for await (const { items } of stateChanges(past, request))
      return items.map(({ frame }) => frame);
    return [];
  };
  const all = await framesWithout(0);
  expect(all).toHaveLength(5);
  expect(await framesWithout(all[2]!)).toEqual(all.slice(3));
});
