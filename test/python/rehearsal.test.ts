/** New code in Python on the logged inputs of real actors. */
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { AgentFolders, NO_DIFFERENCE } from "../history/rehearsal-folders.ts";
import { startServerProcess } from "../support/server.ts";

test("compares code in Python with the log, on the server and as an exported test", async () => {
  const root = mkdtempSync(join(tmpdir(), "caxton-rehearsal-"));
  const model = createServer((_, response) => {
    response.write("one\n");
    setTimeout(() => response.end("two\n"), 10);
  });
  await new Promise<void>((resolve) => model.listen(0, "127.0.0.1", resolve));
  const origin = `http://127.0.0.1:${(model.address() as AddressInfo).port}`;
  const server = await startServerProcess({ sets: ["egress.allowedAddresses=127.0.0.1"] });
  const client = connect({ endpoint: server.endpoint });
  onTestFinished(async () => {
    client.close();
    model.close();
    await server.dispose();
    rmSync(root, { recursive: true });
  });
  const code = `
import asyncio, random, time, uuid
said = []

async def handle(message, ctx):
    said.append(message.text)
    async with asyncio.timeout(60):
        await asyncio.sleep(0.005)
        response = await ctx.fetch("${origin}/chat", method="POST", json=said, stream=True)
        async for line in response.lines():
            ctx.write(line)
    return {"said": len(said), "id": str(uuid.uuid4()), "at": time.time(), "pick": random.random()}
`;
  const spec = { egress: [{ host: origin }] };
  const agents = new AgentFolders(root, { CAXTON_ENDPOINT: server.endpoint }, "agent.py");
  await agents.deploy("chat", code, spec);
  for (const id of ["a", "b", "c"]) await client.ask("default/chat/x", id, { id });

  const upgraded = agents.write("chat", `unused = []${code}`, spec);
  const same = await agents.replay("chat/x", upgraded, "--since", "b");
  expect(same).toMatchObject(NO_DIFFERENCE);
  expect(same.turnsCompared).toBeGreaterThanOrEqual(6);

  await agents.ok("actor", "export", "default/chat/x", join(upgraded, "c.test.yaml"), "--at", "c");
  const changed = agents.write("chat", code.replace("len(said)", "len(said) + 1"), spec);
  const { hasPassed, output } = await agents.test(changed);
  expect(hasPassed).toBe(false);
  expect(output).toMatch(/- reply: {"said": ?3(.*)\n.*\+ reply: {"said": ?4\1/);
});
