/** Data that only cluster version 11 writes: the receivers of asks, cancelled handlers, and ids that were cancelled ahead. */
import { expect, onTestFinished } from "vitest";
import { CancelOutcome } from "../../src/gen/caxton/v1/message.ts";
import { CANCELLED, Jobs } from "../support/cancelled-jobs.ts";
import { clientOf, type Node } from "./nodes.ts";

export const VERSION_11_SETS = ["egress.allowedAddresses=127.0.0.1"];

/** Called before the messages that cause checkpoints. Returns the function that checks the upgraded node. */
export async function fillVersion11(earlier: Node): Promise<(upgraded: Node) => Promise<void>> {
  const node = { client: clientOf(earlier) };
  const jobs = new Jobs(node, "typescript");
  const { server } = jobs;
  await server.start();
  onTestFinished(() => server.stop());
  await jobs.deploy("job", { cancelGraceMs: 3_600_000 });
  await node.client.send("default/job/open-lead", "chain open 2", { id: "open" });
  await node.client.send("default/job/paying-lead", "shield paying", { id: "paying" });
  await Promise.all([server.called("hang/open"), server.called("hang/paying")]);
  expect(await jobs.cancel("paying")).toBe(CancelOutcome.STOPPING);
  expect(await jobs.cancel("ahead")).toBe(CancelOutcome.NOT_FOUND);

  return async (upgraded) => {
    node.client = clientOf(upgraded);
    expect(await jobs.start("chain ahead 0")).toMatchObject(CANCELLED);
    expect(await jobs.cancel("open")).toBe(CancelOutcome.STOPPING);
    await jobs.expectUndone("open", 3);
    (await server.called("hang/paying", 2)).end();
    const keys = server.calls("hang/paying").map(({ req }) => req.headers["idempotency-key"]);
    expect(keys).toEqual([expect.any(String), keys[0]]);
    // The actor answers only when its cancelled handler has ended.
    await jobs.notes("paying-lead");
    expect([await jobs.notes("paying"), server.calls("late/paying")]).toEqual([["paid"], []]);
  };
}
