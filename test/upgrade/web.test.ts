/** Streams, WebSockets and the new keys of routes wait until no node of an earlier release is left. */
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { manifest } from "../support/wire.ts";
import { launcherOf, CLUSTER_VERSION_3 } from "./versions.ts";

const AGENT = `
let count = 0;
export default {
  fetch(_, ctx) {
    const pull = async (controller) => {
      await ctx.sleep(1);
      controller.enqueue(new TextEncoder().encode(String(++count)));
      controller.close();
    };
    return new Response(new ReadableStream({ pull }));
  },
};`;

test("a mixed cluster answers with whole responses, and streams them after the last upgrade", async () => {
  const cluster = await TestCluster.start([]);
  onTestFinished(() => cluster.dispose());
  await cluster.add("old", undefined, launcherOf(CLUSTER_VERSION_3));
  const { wire, server } = await cluster.add("new");
  const deploy = (more: object) => {
    const route = { method: "GET", path: "/{id}", key: "{id}", public: true, ...more };
    const spec = JSON.stringify({ http: [route] });
    return wire.deployTypeScript(manifest("site", spec), { "index.ts": AGENT });
  };
  const keys = Array.from({ length: 8 }, (_, i) => i);
  const read = (node: string) =>
    Promise.all(
      keys.map(async (key) => {
        const { restPort } = cluster.node(node).server;
        const response = await fetch(`http://127.0.0.1:${restPort}/agents/default/site/${key}`);
        return `${await response.text()} ${response.headers.has("caxton-stream") ? "streamed" : "whole"}`;
      }),
    );

  const newKeys = [{ method: "ANY" }, { streamMs: 5 }, { users: true }, { websocket: true }];
  for (const more of newKeys) await expect(deploy(more)).rejects.toThrow("cluster version 5");
  await deploy({});
  await runCommand(["cluster", "rebalance", "--wait"], { CAXTON_ENDPOINT: server.endpoint });
  expect(await read("new")).toEqual(keys.map(() => "1 whole"));
  expect(await read("old")).toEqual(keys.map(() => "2 whole"));

  await cluster.add("old", await cluster.stop("old", "SIGTERM"));
  await expect.poll(() => deploy({ streamMs: 60_000 }).then(() => true)).toBe(true);
  expect(await read("new")).toEqual(keys.map(() => "3 streamed"));
});
