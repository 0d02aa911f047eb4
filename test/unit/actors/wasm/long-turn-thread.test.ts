import type { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import type { LongTurnOutcome } from "../../../../src/actors/wasm/long-turns/job.ts";
import { LongTurnThread } from "../../../../src/actors/wasm/long-turns/long-turn-thread.ts";

test("a crash of the thread ends its turn as a failure of the host, and the next turn gets another thread", async () => {
  const liveInstances = { actorsMax: 1, bytesMax: 1e9 };
  const thread = new LongTurnThread({
    askChainMax: 1,
    eventKey: "",
    liveInstances,
  });
  const started: Worker[] = [];
  const note = (worker: Worker) => started.push(worker);
  process.on("worker", note);
  onTestFinished(() => void process.off("worker", note));
  const actor = { state: [], handlers: [], asks: [], timers: [], inbox: [], agent: {} };
  const message = { ownBytes: () => Buffer.alloc(0) };
  const turn = { actor, message, revision: { moduleSha256: "a" } };
  for (const count of [1, 2]) {
    // A request without a memory makes the thread throw.
    const outcome = await new Promise<LongTurnOutcome>((ended) => {
      thread.run(turn as never, {} as never, undefined as never, ended);
    });
    expect(outcome).toMatchObject({ failure: undefined, hostFailure: expect.any(String) });
    expect([thread.isBusy, started.length]).toEqual([false, count]);
  }
});
