/** Data that only cluster version 12 writes: tasks that wait, run, or wait for a retry, and their progress. */
import { expect } from "vitest";
import { TaskReport, TaskReportKind } from "../../src/gen/caxton/v1/task.ts";
import { RawProgram } from "../support/raw-program.ts";
import { TaskAgent } from "../support/task-agent.ts";
import { until } from "../support/until.ts";
import { clientOf, type Node } from "./nodes.ts";

const HOUR_MS = 3_600_000;

/** Called before the messages that cause checkpoints. Returns the function that checks the upgraded node. */
export async function fillVersion12(earlier: Node): Promise<(upgraded: Node) => Promise<void>> {
  const node = { client: clientOf(earlier) };
  const agent = new TaskAgent(node, "typescript");
  const listed = async (queue: string) =>
    (await node.client.tasks.listTasks({ namespace: "default", queue })).tasks[0];
  await agent.deploy();
  await agent.send({ queue: "waiting", inputs: ["input"], idempotencyKey: "own" });
  await agent.send({ queue: "running", watches: true });
  await agent.send({ queue: "failed", retryDelayMs: HOUR_MS });
  agent.serve("failed", () => Promise.reject(new Error("not now")));
  const offer = { queue: "running", leaseMs: HOUR_MS };
  const program = new RawProgram(earlier.server.endpoint, offer);
  const { lease } = await program.task();
  const [kind, content] = [TaskReportKind.PROGRESS, Buffer.from("half")];
  program.write({ reports: [TaskReport.create({ lease, kind, content })] });
  await until(async () => (await listed("running"))!.progress.length > 0);
  await until(async () => Boolean((await listed("failed"))?.lastError));

  return async (upgraded) => {
    node.client = clientOf(upgraded);
    const failed = (await listed("failed"))!;
    expect(failed).toMatchObject({ attempts: 1, lastError: expect.stringContaining("not now") });
    expect(failed.retryInMs).toBeGreaterThan(0);
    const again = new RawProgram(upgraded.server.endpoint, { ...offer, stream: 2, held: [lease] });
    expect(await again.succeed(lease, "whole")).toBe("accepted");
    expect(await agent.outcomes("running")).toMatchObject([
      { result: "whole", progress: ["half"] },
    ]);
    agent.serve("waiting", ({ text, idempotencyKey }) => `${text} ${idempotencyKey}`);
    expect(await agent.outcomes("waiting")).toMatchObject([{ result: "input own" }]);
  };
}
