import { expect, test } from "vitest";
import { coalesce } from "../../../src/base/coalesce.ts";
import { Mutex } from "../../../src/base/mutex.ts";

test("a mutex runs work in order, and continues after a failure", async () => {
  const mutex = new Mutex();
  const first = Promise.withResolvers<undefined>();
  const order: string[] = [];
  const failed = mutex.run(() => first.promise.finally(() => order.push("first")));
  void mutex.run(() => Promise.resolve(order.push("second")));
  first.reject(new Error("failed"));
  await mutex.idle();
  expect(order).toEqual(["first", "second"]);
  await expect(failed).rejects.toThrow("failed");
});

test("coalesced calls during a run share the next run", async () => {
  const [begun, end] = [Promise.withResolvers<undefined>(), Promise.withResolvers<undefined>()];
  let runs = 0;
  const run = coalesce(() => {
    runs++;
    begun.resolve(undefined);
    return end.promise;
  });
  void run();
  await begun.promise;
  const later = [run(), run()];
  expect(runs).toBe(1);
  end.resolve(undefined);
  await Promise.all(later);
  expect(runs).toBe(2);
});
