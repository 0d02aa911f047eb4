import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { deployNotes, filesWith, hasErased, plant, QUICK } from "../support/erasure.ts";
import { startServerProcess } from "../support/server.ts";
import { agentBuilder } from "../support/wasm-builder.ts";

const POLL = { timeout: 60_000, interval: 250 };
const [ANNA, FORK, STUCK] = ["default/notes/anna~ä", "default/notes/fork", "default/stuck/a"];

test("a quarantined fork delays no erasure, and an actor without images is named", async () => {
  const server = await startServerProcess({ sets: QUICK });
  const client = connect({ endpoint: server.endpoint });
  onTestFinished(async () => {
    client.close();
    await server.dispose();
  });
  const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
  const diagnostics = () => client.node.getDiagnostics({});
  const logged = async () => (await diagnostics()).logLines.join("\n");
  await deployNotes(server, "notes");
  const builder = agentBuilder();
  builder.global("externref", true, [0xd0, 0x6f]);
  await client.agents.deployAgent({
    manifest: JSON.stringify({
      apiVersion: "caxton/v1",
      kind: "Agent",
      metadata: { name: "stuck" },
    }),
    source: { $case: "module", value: builder.build() },
  });
  await client.send(STUCK, "x");
  await plant(client, ANNA, "SECRET");
  await plant(client, "default/notes/ben", "KEPT");
  await client.actors.forkActor({ address: "default/notes/ben", key: "fork", release: false });
  expect(await logged()).toContain("SECRET");

  for (const args of [
    ["delete", ANNA],
    ["revert", "default/notes/ben", "--to", "1"],
  ]) {
    const { code, stderr } = await caxton("actor", ...args);
    expect([code, stderr]).toEqual([2, expect.stringContaining("Add --yes")]);
  }
  expect(await client.actors.deleteActor({ address: ANNA })).toMatchObject({ existed: true });
  expect(await logged()).toContain("KEPT");
  expect(await logged()).not.toContain("SECRET");

  const status = async () => (await caxton("node", "status")).stdout;
  await expect.poll(status, POLL).toContain("some actors hold up the erasure");
  expect((await diagnostics()).metrics).toMatch(/^caxton_warnings 1$/m);
  await expect
    .poll(() => server.log().flatMap((line) => line["actors"] ?? []), POLL)
    .toContain(STUCK);
  await client.actors.deleteActor({ address: STUCK });
  await expect.poll(() => hasErased(server), POLL).toBe(true);
  await expect.poll(() => filesWith("SECRET", server.directory), POLL).toEqual([]);
  await expect.poll(status, POLL).not.toContain("erasure");
  expect(await logged()).not.toContain("SECRET");

  expect((await client.actors.getActor({ address: FORK })).actor!.status).toContain("QUARANTINED");
  await caxton("actor", "release", FORK);
  expect((await client.ask(FORK, "read")).text).toBe("notes: KEPT");
});
