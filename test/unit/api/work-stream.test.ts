import { once } from "node:events";
import { expect, test } from "vitest";
import type { CallInfo } from "../../../src/api/request.ts";
import { workStream } from "../../../src/api/service/work-stream.ts";

test("aborts the work of a stream when its caller leaves, and ends without an error", async () => {
  const started = Promise.withResolvers<AbortSignal>();
  const ended = Promise.withResolvers<Error | undefined>();
  const method = workStream(async function* (_: undefined, signal) {
    yield "first";
    started.resolve(signal);
    await once(signal, "abort");
    signal.throwIfAborted();
  });
  const sink = { write: (_: string, sent: () => void) => sent(), ended: ended.resolve };
  const { leave } = method(undefined, sink, {} as CallInfo);
  const signal = await started.promise;
  expect(signal.aborted).toBe(false);
  leave!();
  expect(signal.aborted).toBe(true);
  expect(await ended.promise).toBeUndefined();
});
