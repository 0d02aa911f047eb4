import { expect, test } from "vitest";
import { unavailable } from "../../../src/actors/pool/unavailable.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { type AnswerPorts, createAnswer } from "../../../src/cluster/answers.ts";
import { Router, type RouterPorts } from "../../../src/cluster/router.ts";

const microtasks = () => new Promise(setImmediate);
const message = (id: string) => ({ id, receiver: "default/a/b", content: new Uint8Array() });

const routerWith = (table: object, request: unknown, ports: object) =>
  new Router({
    ...{ self: "entrance", partitions: 1, transport: { request }, placement: { table } },
    ...{ clock: systemClock, random: new SeededRandom(1), isAlive: () => true },
    forwarded: () => undefined,
    ...ports,
  } as unknown as RouterPorts);

test("messages wait for those in flight to the previous owner, and follow their repeats", async () => {
  const table = { partitions: [{ owner: "old" }] };
  const timers: (() => void)[] = [];
  const sent: string[] = [];
  const failures: (() => void)[] = [];
  const request = (to: string, _kind: string, { input }: { input: { id: string } }) => {
    sent.push(`${input.id} to ${to}`);
    return new Promise((_, reject) => failures.push(() => reject(unavailable(0))));
  };
  const router = routerWith(table, request, {
    scheduler: { after: (_ms: number, run: () => void) => timers.push(run) },
  });
  const passTime = async () => {
    await microtasks();
    for (const run of timers.splice(0)) run();
    await microtasks();
  };
  for (const id of ["1", "2"]) void router.send(message(id));
  table.partitions[0]!.owner = "new";
  void router.send(message("3"));
  for (const fail of failures.slice()) {
    await passTime();
    fail();
  }
  await passTime();
  expect(sent).toEqual(["1 to old", "2 to old", "1 to new", "2 to new", "3 to new"]);
});

test("the waiting calls of a stream fail with a send that has waited too long, and no others", async () => {
  const table: { partitions: { owner?: string }[] } = { partitions: [{}] };
  const [arrived, timers] = [[] as object[], [] as (() => void)[]];
  const request = async (_to: string, _kind: string, { input }: { input: object }) =>
    arrived.push(input);
  let nowMs = 0;
  const router = routerWith(table, request, {
    clock: { monotonicMs: () => nowMs },
    scheduler: { after: (_ms: number, run: () => void) => timers.push(run) },
  });
  const passTime = async (ms: number) => {
    await microtasks();
    nowMs += ms;
    for (const run of timers.splice(0)) run();
    await microtasks();
  };
  const attempts = new AbortController();
  const calls: Promise<unknown>[] = [
    router.ask({ ...message("1"), attempts }),
    router.send({ ...message("2"), attempts }),
  ];
  await passTime(10_000);
  calls.push(router.send({ ...message("3"), attempts }));
  calls.push(router.send({ ...message("other"), attempts: new AbortController() }));
  const codes = Promise.all(
    calls.map((call) =>
      call.then(
        () => "OK",
        (error: unknown) => (error as { code: string }).code,
      ),
    ),
  );
  await passTime(5000);
  // The earlier ask has begun another wait, but fails in the same response.
  await expect(calls[0]).rejects.toThrow("has waited too long");
  table.partitions[0]!.owner = "new";
  await passTime(100);
  expect(await codes).toEqual([...Array<string>(3).fill("PARTITION_UNAVAILABLE"), "OK"]);
  expect(arrived).toEqual([message("other")]);
});

test.for([
  [undefined, undefined],
  ["old", true],
] as const)(
  "an ask counts as repeated only after an attempt that had an owner: %s",
  async ([owner, isRepeated]) => {
    const table: { partitions: { owner: string | undefined }[] } = { partitions: [{ owner }] };
    const request = (to: string) =>
      to === "old" ? Promise.reject(unavailable(0)) : Promise.resolve({ duplicate: true });
    const router = routerWith(table, request, {
      scheduler: { after: (_ms: number, run: () => void) => setImmediate(run) },
    });
    const asked = router.ask(message("again"));
    await microtasks();
    table.partitions[0]!.owner = "new";
    expect((await asked).isRepeatedByNode).toBe(isRepeated);
  },
);

test("a node that stops repeats a query only after a pause, and not without an owner", async () => {
  const table: { partitions: { owner: string | undefined }[] } = { partitions: [{ owner: "old" }] };
  let [nowMs, requests] = [0, 0];
  const request = () => (requests++, Promise.reject(unavailable(0)));
  const router = routerWith(table, request, {
    clock: { monotonicMs: () => nowMs++ },
    scheduler: {
      after: (_ms: number, run: () => void) => {
        if (requests === 2) table.partitions[0]!.owner = undefined;
        setImmediate(run);
      },
    },
  });
  router.close();
  await expect(router.query({ kind: "agents", partition: 0 })).rejects.toMatchObject({
    code: "NOT_READY",
  });
  expect(requests).toBe(2);
});

test("a query that waits for an owner when its node stops goes to the one that is known by then", async () => {
  const table: { partitions: { owner: string | undefined }[] } = {
    partitions: [{ owner: undefined }],
  };
  const request = (to: string) => Promise.resolve(to);
  const router = routerWith(table, request, {
    scheduler: { after: () => () => undefined },
  });
  const answer = router.query({ kind: "agents", partition: 0 });
  await microtasks();
  table.partitions[0]!.owner = "new";
  router.close();
  expect(await answer).toBe("new");
});

test("a new owner takes no message before an earlier one that waits for the placement", async () => {
  const read = Promise.withResolvers<undefined>();
  const placement = {
    version: 1,
    followUpTo: () => (placement.version < 2 ? read.promise : undefined),
  };
  const taken: string[] = [];
  const own = { send: ({ id }: { id: string }) => taken.push(id) };
  const partitions = { partition: () => ({ untilOpen: () => undefined }) };
  const answer = createAnswer({ host: { own, partitions }, placement } as unknown as AnswerPorts);
  const send = (id: string) => answer("send", { partition: 0, version: 2, input: message(id) });
  const first = send("1");
  placement.version = 2;
  const second = send("2");
  await microtasks();
  read.resolve(undefined);
  await Promise.all([first, second]);
  expect(taken).toEqual(["1", "2"]);
});

test("waits longer for the dry run of an upgrade than for other queries", async () => {
  const request = (_to: string, _kind: string, _query: unknown, timeoutMs: number) =>
    Promise.resolve(timeoutMs);
  const router = routerWith({ partitions: [{ owner: "other" }] }, request, {});
  const timeoutOf = (kind: string) =>
    router.query({ kind, partition: 0 } as never) as Promise<number>;
  expect(await timeoutOf("rehearse")).toBeGreaterThan(10 * (await timeoutOf("list")));
});
