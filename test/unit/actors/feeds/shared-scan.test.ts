/** Several subscribers that resume at the same time. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { tombstoneIdOf } from "../../../../src/actors/log/tombstones.ts";
import { addresses, idsOf, Partitions, PARTITIONS } from "./subscribed-logs.ts";

test("subscribers that resume at once share their reads of the log", async () => {
  const partitions = new Partitions();
  const live = partitions.subscribe();
  const tokens = Array.from({ length: 200 }, (_, n) => {
    const token = partitions.subscriptions.resumeToken;
    partitions.commit(n % 2, n, [`a${n}`, `b${n}`])();
    return token;
  });
  let reads = 0;
  partitions.duringScan = () => reads++;
  const resumed = tokens.map((token) => partitions.subscribe(token));
  partitions.commit(0, 1000, ["last"])();
  for (const [n, { seen }] of resumed.entries()) {
    await expect.poll(() => idsOf(seen), { interval: 1 }).toEqual(idsOf(live.seen).slice(2 * n));
  }
  expect(reads).toBe(2 * PARTITIONS);
});

test("a subscriber that has missed little does not wait for those that have missed much", async () => {
  const partitions = new Partitions();
  const old = partitions.subscriptions.resumeToken;
  for (let n = 0; n < 300; n++) partitions.commit(0, n, [String(n)]);
  const recent = partitions.subscriptions.resumeToken;
  partitions.commit(0, 300, ["last"]);
  const slowRead = Promise.withResolvers<undefined>();
  partitions.duringScan = (from) => from === 1 && slowRead.promise;
  const far = Array.from({ length: 10 }, () => partitions.subscribe(old));
  const near = partitions.subscribe(recent);
  await expect.poll(() => idsOf(near.seen)).toEqual(["last"]);
  slowRead.resolve(undefined);
  await expect.poll(() => far.map(({ seen }) => seen.length)).toEqual(Array(10).fill(301));
});

/** Returns logs in which the next subscribers share one scan, because another one has just begun its own. */
function withRunningScan(ids: readonly (readonly string[])[]) {
  const partitions = new Partitions();
  const tokens = ids.map((frame, n) => {
    const token = partitions.subscriptions.resumeToken;
    partitions.commit(0, n, frame);
    return token;
  });
  partitions.subscribe(tokens.at(-1));
  return { partitions, tokens };
}

test("a subscriber that does not read holds up no other, and later gets the rest once", async () => {
  const { partitions, tokens } = withRunningScan([["a", "b"], ["c"]]);
  const [ids, reading] = [[] as string[], Promise.withResolvers<undefined>()];
  let space = 1;
  partitions.subscribe(tokens[0], {
    deliver: ({ message }) => space-- > 0 && ids.push(message.id) > 0,
    drained: () => reading.promise,
  });
  const quick = partitions.subscribe(tokens[0]);
  await expect.poll(() => idsOf(quick.seen)).toEqual(["a", "b", "c"]);
  expect(ids).toEqual(["a"]);
  space = Infinity;
  reading.resolve(undefined);
  await expect.poll(() => ids).toEqual(["a", "b", "c"]);
});

test("a trimmed frame ends only the subscriptions that lack it", async () => {
  const { partitions, tokens } = withRunningScan([["trimmed"], ["a"], ["b"]]);
  partitions.first = 2;
  const refused = Promise.withResolvers();
  const lacking = partitions.subscribe(tokens[0], { closed: refused.resolve });
  const whole = partitions.subscribe(tokens[1]);
  await expect.poll(() => idsOf(whole.seen)).toEqual(["a", "b"]);
  expect(lacking.seen).toEqual([]);
  expect(await refused.promise).toMatchObject({ code: "RESUME_TOKEN_EXPIRED" });
});

test("a long catch-up hides the messages of a deleted actor, although a short one has read newer frames", async () => {
  const partitions = new Partitions();
  const old = partitions.subscriptions.resumeToken;
  for (let n = 0; n < 300; n++) partitions.commit(0, 10, []);
  const slowRead = Promise.withResolvers<undefined>();
  partitions.duringScan = (from) => from === 1 && slowRead.promise;
  const far = partitions.subscribe(old);
  await setImmediate();
  partitions.commit(1, 20, ["deleted"])();
  const { tombstones } = partitions;
  await tombstones.change([tombstoneIdOf(addresses[1]!)], () => ({ atMs: 25, positions: {} }));
  const recent = partitions.subscriptions.resumeToken;
  partitions.commit(1, 30, ["last"])();
  const near = partitions.subscribe(recent);
  await expect.poll(() => idsOf(near.seen)).toEqual(["last"]);
  slowRead.resolve(undefined);
  await expect.poll(() => idsOf(far.seen).at(-1)).toBe("last");
  expect(idsOf(far.seen)).toEqual(["last"]);
});

test("a scan skips the frames that only an expired subscriber had asked for", async () => {
  const { partitions, tokens } = withRunningScan(
    Array.from({ length: 200 }, (_, n) => [String(n)]),
  );
  partitions.first = 2;
  const starts: number[] = [];
  partitions.duringScan = (from) => starts.push(from);
  partitions.subscribe(tokens[0], { closed: () => undefined });
  const { seen } = partitions.subscribe(tokens[198]);
  await expect.poll(() => idsOf(seen)).toEqual(["198", "199"]);
  expect(starts.slice(-2)).toEqual([1, 199]);
});
