import { assert, startNode, test } from "caxton/test";

const CHAT = "/agents/default/chat/chats/first";

/** Joins the words of an answer's events. */
async function textOf(response: Response): Promise<string> {
  const events = (await response.text()).match(/(?<=^data: ).*/gm) ?? [];
  return events.map((event) => (JSON.parse(event) as { text: string }).text).join("");
}

test("streams an answer, and finishes it after a crash", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  // Without its config, the agent uses the stand-in, also when agent.yaml names a real model.
  await node.deploy(".", { name: "chat", config: {} });
  const ask = (body: string) => node.fetch(`${CHAT}/messages`, { method: "POST", body });

  // The response begins with the first word. The browser then leaves, and the node crashes.
  const asked = await ask("Are you there?");
  assert.equal(asked.status, 200);
  await asked.body!.cancel();
  assert.equal((await ask("Hello?")).status, 409);
  await node.restart();

  const answer = await textOf(await node.fetch(`${CHAT}/answer`));
  assert.match(answer, /^That was your question number 1\. .* I go on\.$/);
  assert.deepEqual(await (await node.fetch(`${CHAT}/messages`)).json(), {
    messages: [
      { role: "user", content: "Are you there?" },
      { role: "assistant", content: answer },
    ],
    isAnswering: false,
  });
  assert.equal((await ask(" ")).status, 400);
});
