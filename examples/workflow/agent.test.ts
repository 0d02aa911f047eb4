import { assert, startNode, test } from "caxton/test";

test("waits for approvals through a crash, and undoes a rejected order", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  // Without its config, the agent calls no service.
  await node.deploy(".", { name: "workflow", config: {} });

  async function ask(order: string, content: unknown): Promise<string> {
    const reply = await node.ask(`default/workflow/${order}`, content);
    const { status, steps } = reply.json<{ status: string; steps: string[] }>();
    return `${status}: ${steps.join(", ")}`;
  }

  await ask("1", { item: "pen", price: 2 });
  await ask("2", { item: "desk", price: 900 });
  await ask("3", { item: "piano", price: 9000 });
  assert.equal(await ask("1", "status"), "done: reserve, charge, ship");
  assert.equal(await ask("2", "status"), "waiting: reserve");

  await node.restart();
  assert.equal(await ask("2", "approve"), "done: reserve, charge, ship");
  assert.equal(await ask("3", "reject"), "cancelled: reserve, release");
  await assert.rejects(ask("3", "approve"), { code: "AGENT_REFUSED" });
  await assert.rejects(ask("4", "a desk, please"), { code: "AGENT_REFUSED" });

  // Nobody decides for three days.
  await ask("5", { item: "sofa", price: 1200 });
  await node.advance(3 * 24 * 60 * 60 * 1000);
  assert.equal(await ask("5", "status"), "cancelled: reserve, release");
});
