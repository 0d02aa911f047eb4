/** Large contents stay within the limits of lists, of an agent's memory and of streams. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { parseTarGzip } from "nanotar";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { runCommand } from "../support/command-line.ts";
import { digestOf, MIB, PASSER } from "../support/large-contents.ts";
import { until } from "../support/until.ts";
import { ANY_ROUTE, KitNode } from "./kit-node.ts";

const node = new KitNode(["storage.sizeBytesMax=2147483648", "limits.memoryBytesMax=6442450944"]);

beforeAll(() => node.start());
afterAll(() => node.stop());

describe("dead letters", { timeout: 120_000 }, () => {
  const content = randomBytes(16 * MIB);
  const keys = ["a1", "a2", "a3", "a4", "a5", "a6", "a7"];
  const caxton = (...args: string[]) => runCommand(["--endpoint", node.server.endpoint, ...args]);

  beforeAll(async () => {
    await node.deploy("passer", PASSER, { attemptsMax: 1 });
    for (const key of keys) {
      const asked = node.client.ask(`default/passer/${key}`, content, { headers: { do: "fail" } });
      await expect(asked).rejects.toMatchObject({ code: "AGENT_FAILED" });
    }
  }, 120_000);

  test("are listed whole, in pages that end at 32 MiB", async () => {
    const pages: string[][] = [];
    const partitions = new Set<number>();
    let pageToken = "";
    do {
      const page = await node.client.deadLetters.listDeadLetters({ pageToken });
      for (const { message, partition } of page.deadLetters) {
        expect(digestOf(message!.content)).toBe(digestOf(content));
        partitions.add(partition);
      }
      pages.push(page.deadLetters.map(({ message }) => message!.receiver.split("/")[2]!));
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
    expect(partitions.size).toBe(2);
    expect(pages.map(({ length }) => length)).toEqual([2, 2, 2, 1]);
    expect(pages.flat().sort()).toEqual(keys);
  });

  test("are all in the command's list and in a support bundle", async () => {
    const { stdout } = await caxton("dead-letter", "list");
    for (const key of keys) expect(stdout).toContain(`passer/${key}`);
    const path = join(node.server.directory, "bundle.tar.gz");
    const { code, stderr } = await caxton("support", "bundle", "--file", path);
    expect(code, stderr).toBe(0);
    const files = await parseTarGzip(readFileSync(path));
    const { text } = files.find(({ name }) => name.endsWith("dead-letters.json"))!;
    expect(JSON.parse(text)).toHaveLength(keys.length);
  });
});

test("an agent streams an upload that exceeds its memory", { timeout: 120_000 }, async () => {
  const outside = createServer((request, response) => {
    void buffer(request).then(({ length }) => response.end(String(length)));
  });
  await once(outside.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => outside.close().closeAllConnections());
  const url = `http://127.0.0.1:${(outside.address() as AddressInfo).port}`;
  const code = `
export async function onMessage() {
  let left = 24 * 16;
  const pull = (stream) => (left-- > 0 ? stream.enqueue(new Uint8Array(65536)) : stream.close());
  const body = new ReadableStream({ pull });
  return (await fetch("${url}", { method: "POST", body, duplex: "half" })).text();
}`;
  const limits = { memoryPagesMax: 256 };
  await node.deploy("uploader", code, { attemptsMax: 1, egress: [{ host: url }], limits });
  const reply = await node.client.ask("default/uploader/a", "", { timeoutMs: 110_000 });
  expect(reply.text).toBe(String(24 * MIB));
});

test("a full storage quota refuses large asks and uploads, but no small ask", async () => {
  const spec = { attemptsMax: 1, http: [ANY_ROUTE], quota: { storedBytesMax: MIB } };
  await node.deploy("full", PASSER, spec);
  const [to, body] = ["default/full/default", randomBytes(2 * MIB)];
  const codeOf = (call: Promise<unknown>) =>
    call.catch((error: unknown) => (error as { code: string }).code);
  expect(await codeOf(node.client.ask(to, body, { headers: { do: "fail" } }))).toBe("AGENT_FAILED");
  await until(async () => (await codeOf(node.client.send(to, ""))) === "STORAGE_QUOTA_EXCEEDED");
  expect(await codeOf(node.client.ask(to, body))).toBe("STORAGE_QUOTA_EXCEEDED");
  const response = await node.fetch("full/any", { method: "POST", body });
  expect(await response.json()).toMatchObject({ code: "STORAGE_QUOTA_EXCEEDED" });
  expect((await node.client.ask(to, "small")).text).toBe("done");
});
