/** An agent that puts a text wherever it can, and a search for that text in files. */
import { join } from "node:path";
import { zstdDecompressSync } from "node:zlib";
import { expect } from "vitest";
import {
  decompressed,
  dictionariesOf,
} from "../../src/actors/partition/state/image-compression.ts";
import type { connect } from "../../sdk/client-ts/index.ts";
import { filesIn, readIfPresent } from "./files-in.ts";
import type { ServerProcess } from "./server.ts";

export type Client = ReturnType<typeof connect>;

/** Settings with which a round of erasure takes seconds. */
export const QUICK = ["retention.logMs=500", "snapshots.intervalMs=200", "partitions.count=2"];

const CODE = `
const notes: string[] = [];
export async function onMessage(message: any, ctx: any) {
  const [verb, text] = message.text.split(" ");
  if (verb === "fail") throw new Error(text);
  if (verb === "wait") await ctx.event("never", { timeoutMs: 3_600_000 }).message;
  if (verb === "ask") return ctx.ask(text, "wait").catch((error: any) => error.code);
  if (verb === "note") {
    notes.push(text);
    ctx.state.put("note", text);
    ctx.log.info(text);
    ctx.emit("notes", text);
    setTimeout(() => notes.push(text), 3_600_000);
  }
  return "notes: " + notes.join();
}`;

export async function deployNotes(
  { restPort }: ServerProcess,
  name: string,
  more: object = {},
): Promise<void> {
  const spec = { attemptsMax: 1, publish: ["notes"], ...more };
  const manifest = JSON.stringify({
    apiVersion: "caxton/v1",
    kind: "Agent",
    metadata: { name },
    spec,
  });
  const bundle = { language: "typescript", files: { "index.ts": CODE } };
  const response = await fetch(`http://127.0.0.1:${restPort}/api/v1/agents`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ manifest, bundle }),
  });
  expect(response.status, await response.text()).toBe(200);
}

/** Leaves the text in the actor's memory, state, timer, log lines, events, remembered reply and dead letter. */
export async function plant(client: Client, address: string, text: string): Promise<void> {
  await client.ask(address, `note ${text}`, { id: `note-${text}` });
  await expect(client.ask(address, `fail ${text}`)).rejects.toMatchObject({ code: "AGENT_FAILED" });
}

/**
 * Returns the files that have the text. A file that has it in a compressed image is also listed with " (compressed)",
 * and one that has it in an excerpt of the history or an index of sleepers with " (excerpt)" or " (index)".
 */
export function filesWith(text: string, ...directories: string[]): string[] {
  return directories.flatMap((directory) =>
    filesIn(directory).flatMap((name) => {
      const bytes = readIfPresent(join(directory, name));
      return [
        ...(bytes.includes(text) ? [name] : []),
        ...(imagesHave(bytes, text) ? [`${name} (compressed)`] : []),
        ...(indexHas(bytes, text) ? [`${name} (index)`] : []),
        ...(excerptsHave(bytes, text) ? [`${name} (excerpt)`] : []),
      ];
    }),
  );
}

/** Searches the compressed images of all packs in the bytes. */
export function imagesHave(bytes: Buffer, text: string): boolean {
  for (let at = bytes.indexOf("CXZ1"); at >= 0; at = bytes.indexOf("CXZ1", at + 1)) {
    const pack = bytes.lastIndexOf("CXP1", at);
    const [range] = dictionariesOf(bytes.subarray(at)) ?? [];
    if (pack < 0 || range === undefined) continue;
    const dictionary = bytes.subarray(pack + range.offset, pack + range.offset + range.length);
    if (decompressed(bytes.subarray(at), dictionary)?.includes(text) === true) return true;
  }
  return false;
}

export function indexHas(bytes: Buffer, text: string): boolean {
  const zstd = Buffer.from("28b52ffd", "hex");
  const from = bytes.indexOf("CXI1");
  for (
    let at = from < 0 ? -1 : bytes.indexOf(zstd, from);
    at >= 0;
    at = bytes.indexOf(zstd, at + 1)
  ) {
    if (frameHas(bytes.subarray(at), text)) return true;
  }
  return false;
}

function frameHas(frame: Buffer, text: string): boolean {
  try {
    return zstdDecompressSync(frame).includes(text);
  } catch {
    // Random bytes have the magic too.
    return false;
  }
}

function excerptsHave(bytes: Buffer, text: string): boolean {
  for (let at = bytes.indexOf("CXE1"); at >= 0; at = bytes.indexOf("CXE1", at + 1)) {
    if (frameHas(bytes.subarray(at + 24), text)) return true;
  }
  return false;
}

export function hasErased(server: ServerProcess): boolean {
  return server.log().some((line) => line["msg"] === "erased the data of deleted actors");
}

export const KEYS = ["gone-first", "b", "c", "d", "e", "f", "gone-last"];
export const GONE = KEYS.filter((key) => key.startsWith("gone"));

/** Plants SECRET in the actors that are in GONE, and KEPT in others. The first image of a pack is the dictionary of the others. */
export async function plantAll(client: Client): Promise<void> {
  await Promise.all(
    KEYS.map((key) =>
      plant(client, `default/notes/${key}`, `${GONE.includes(key) ? "SECRET" : "KEPT"}-${key}`),
    ),
  );
}
