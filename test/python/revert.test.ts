/** Reverts and forks of an agent in Python, on a real server. */
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { turn } from "../history/reverted-agent.ts";
import { startServerProcess } from "../support/server.ts";
import { agentManifest } from "../support/teams.ts";

const code = (version: number) => `
import asyncio, random, uuid

items = []

async def later():
    await asyncio.sleep(0.05)
    items.append("later")

async def handle(message, ctx):
    if message.text == "later":
        asyncio.create_task(later())
    elif message.text == "seed":
        random.seed(1)
        return {}
    elif message.text != "show":
        items.append(message.text)
    return {"self": ctx.self, "items": items, "version": ${version}, "drawn": [random.random(), str(uuid.uuid4())]}
`;

test("reverts and forks, also from an earlier version, and draws no random number twice", async () => {
  const server = await startServerProcess();
  const client = connect({ endpoint: server.endpoint });
  onTestFinished(async () => {
    client.close();
    await server.dispose();
  });
  const address = "default/notes/a";
  const deploy = (version: number) => {
    const value = { language: "python", files: { "agent.py": code(version) } };
    const manifest = agentManifest("default/notes");
    return client.deploy({ manifest, source: { $case: "bundle", value } });
  };
  const drawn: unknown[] = [];
  const ask = async (text: string, to = address) => {
    const answer = await client.ask(to, text, { timeoutMs: 120_000 });
    const reply = JSON.parse(answer.text) as { drawn?: unknown[]; items: string[] };
    drawn.push(...(reply.drawn ?? []));
    return reply;
  };

  await deploy(1);
  await ask("a");
  await ask("b");
  await client.actors.revertActor({ address, to: turn(1) });
  expect(await ask("c")).toMatchObject({ items: ["a", "c"] });
  await client.actors.forkActor({ address, key: "b", at: turn(1) });
  const fork = "default/notes/b";
  expect(await ask("later", fork)).toMatchObject({ self: fork, items: ["a"] });
  // A task that sleeps goes on in the copy.
  await client.actors.forkActor({ address: fork, key: "c", at: turn(2), release: true });
  const items = async () => (await ask("show", "default/notes/c")).items;
  await expect.poll(items, { timeout: 20_000 }).toEqual(["a", "later"]);

  await deploy(2);
  await ask("d");
  await client.actors.revertActor({ address, to: turn(2) });
  expect(await ask("show")).toMatchObject({ items: ["a", "b"], version: 2 });
  expect(new Set(drawn).size).toBe(drawn.length);

  await ask("seed");
  expect((await ask("show")).drawn![0]).toBe(0.13436424411240122);
});
