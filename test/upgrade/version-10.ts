/** Data that only cluster version 10 writes: the parts and stubs of large contents. */
import { randomBytes } from "node:crypto";
import { expect } from "vitest";
import { digestOf, MIB, PASSER, seenBy } from "../support/large-contents.ts";
import { manifest } from "../support/wire.ts";
import { clientOf, type Node } from "./nodes.ts";

/** In one partition, all contents take turns. The sizes allow contents of 32 MiB. */
export const VERSION_10_SETS = [
  "partitions.count=1",
  "storage.sizeBytesMax=2147483648",
  "limits.memoryBytesMax=6442450944",
];

const [SHORT, LONG] = [randomBytes(MIB), randomBytes(16 * MIB)];
const at = (key: string): string => `default/passer/${key}`;
const ECHO = { headers: { do: "echo" } };

/** Called before the messages that cause checkpoints. Leaves a kept reply, and a message that waits. */
export async function fillVersion10(earlier: Node): Promise<void> {
  const client = clientOf(earlier);
  for (const name of ["passer", "paused"])
    await earlier.wire.deployTypeScript(manifest(name), { "index.ts": PASSER });
  await client.ask(at("early"), SHORT, { ...ECHO, id: "early" });
  await client.agents.suspendAgent({ namespace: "default", name: "paused" });
  await client.send("default/paused/a", SHORT);
}

/** Called just before the kill. A short content passes while a turn's long one is written, which the kill then leaves unfinished. */
export async function beginLongContent(earlier: Node): Promise<void> {
  const client = clientOf(earlier);
  await client.send(at("sender"), LONG, { headers: { do: "send", to: at("receiver") } });
  await client.ask(at("late"), SHORT, { ...ECHO, id: "late" });
}

export async function expectVersion10(upgraded: Node): Promise<void> {
  const client = clientOf(upgraded);
  for (const id of ["early", "late"]) {
    const { duplicate, bytes } = await client.ask(at(id), SHORT, { ...ECHO, id });
    expect([duplicate, digestOf(bytes)]).toEqual([true, digestOf(SHORT)]);
    expect(await seenBy(client, at(id))).toEqual([digestOf(SHORT)]);
  }
  await client.agents.resumeAgent({ namespace: "default", name: "paused" });
  expect(await seenBy(client, "default/paused/a")).toEqual([digestOf(SHORT)]);
  await expect
    .poll(() => seenBy(client, at("receiver")))
    .toEqual(["before", LONG, "after"].map(digestOf));
}
