/** A deleted actor leaves the excerpts of the history too, with both engines. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type ExpectStatic, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { filesWith, hasErased } from "../support/erasure.ts";
import { startNatsServer } from "../support/nats-servers.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { CROWDED, deployTeller, flood, POLL } from "./crowded-node.ts";
import { turn } from "./reverted-agent.ts";

const SETS = [...CROWDED, "retention.logMs=500"];
const [GONE, KEPT] = ["pay/bank/gone", "pay/bank/kept"];

/** Deletes an actor, has its past replaced by excerpts during the round, and then lets these expire. */
async function eraseDuringFlood(expect: ExpectStatic, server: ServerProcess, directory: string) {
  const client = connect({ endpoint: server.endpoint });
  const places = () => filesWith("SECRET", directory);
  const notes = async (address: string) =>
    (await client.history.evaluateActor({ address, expression: "notes", at: turn(1) })).value!.json;
  try {
    await deployTeller(client, "pay/bank", { history: { keepMs: 3_600_000 } });
    await deployTeller(client, "shop/upload");
    await client.ask(GONE, "note SECRET");
    await client.ask(KEPT, "note stays");
    await client.actors.deleteActor({ address: GONE });
    await expect.poll(() => filesWith('"kind":"expire"', directory), POLL).not.toEqual([]);
    const [progress] = filesWith('"kind":"expire"', directory);
    const [, key] =
      /"key":"(\w{64})"/.exec(readFileSync(join(directory, progress!), "latin1")) ?? [];
    if (key !== undefined) expect(filesWith(`blob.${key}.head`, directory)).not.toEqual([]);
    await flood(server, client);
    const excerpts = places().filter((path) => path.endsWith("(excerpt)"));
    expect(await notes(KEPT)).toBe('["stays"]');
    await expect(notes(GONE)).rejects.toMatchObject({ code: "POINT_NOT_FOUND" });
    await client.ask(GONE, "note new");
    expect(await notes(GONE)).toBe('["new"]');
    expect(hasErased(server)).toBe(false);

    await deployTeller(client, "pay/bank");
    await expect.poll(() => hasErased(server), POLL).toBe(true);
    await expect.poll(places, POLL).toEqual([]);
    return { excerpts, key };
  } finally {
    client.close();
  }
}

test.concurrent("the embedded engine deletes the excerpts of a deleted actor", async ({
  expect,
  onTestFinished,
}) => {
  const server = await startServerProcess({ sets: SETS });
  onTestFinished(() => server.dispose());
  expect((await eraseDuringFlood(expect, server, server.directory)).excerpts).not.toEqual([]);
}, 240_000);

test.concurrent("NATS gets the excerpts of a deleted actor only under a key that the round removes", async ({
  expect,
  onTestFinished,
}) => {
  const nats = await startNatsServer({ storeBytesMax: 8 * 1024 ** 3 });
  const sets = [...SETS, "storage.engine=jetstream", `storage.nats.servers=${nats.url}`];
  const server = await startServerProcess({ sets });
  onTestFinished(() => server.dispose().finally(() => nats.dispose()));
  const { excerpts, key } = await eraseDuringFlood(expect, server, nats.directory);
  expect([excerpts, key]).toEqual([[], expect.any(String)]);
  await expect.poll(() => filesWith(`blob.${key}.head`, nats.directory), POLL).toEqual([]);
}, 240_000);
