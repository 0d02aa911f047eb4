/** An agent of the time when its handler got all requests keeps that over its edits. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { LAUNCHER } from "../support/server.ts";
import { manifest } from "../support/wire.ts";
import { command, startNode, temporaryDirectory } from "./nodes.ts";
import { CLUSTER_VERSION_1, launcherOf, PREVIOUS } from "./versions.ts";

function guarded(word: string, more = ""): string {
  const folder = temporaryDirectory();
  const spec = `{http: [{method: GET, path: /report, public: true}], ${more}}`;
  writeFileSync(join(folder, "agent.yaml"), manifest("guarded", spec));
  const source = `export default { fetch: () => new Response("the report") };
    export const onMessage = () => "${word}";`;
  writeFileSync(join(folder, "index.ts"), source);
  return folder;
}

test("a handler that guards an app still gets the requests after edits and a kill", async () => {
  const launcher = launcherOf(CLUSTER_VERSION_1);
  const options = { directory: temporaryDirectory() };
  let node = await startNode({ ...options, launcher });
  await command(launcher, ["agent", "deploy", guarded("refused")], node);
  for (const word of ["denied", "forbidden"]) {
    await node.server.kill("SIGKILL");
    node = await startNode(options);
    await command(LAUNCHER, ["agent", "deploy", guarded(word)], node);
    const url = `http://127.0.0.1:${node.server.restPort}/agents/default/guarded/report`;
    expect(await (await fetch(url)).text()).toBe(word);
  }
});

test("an agent of the last release keeps its app, until its manifest alone chooses the handler", async () => {
  const launcher = launcherOf(PREVIOUS);
  const options = { directory: temporaryDirectory() };
  let node = await startNode({ ...options, launcher });
  const report = async () =>
    (await fetch(`http://127.0.0.1:${node.server.restPort}/agents/default/guarded/report`)).text();
  await command(launcher, ["agent", "deploy", guarded("refused")], node);
  expect(await report()).toBe("the report");
  await node.server.kill("SIGTERM");
  node = await startNode(options);
  await command(LAUNCHER, ["agent", "deploy", guarded("refused", "attemptsMax: 2")], node);
  expect(await report()).toBe("the report");
  await command(LAUNCHER, ["agent", "deploy", guarded("refused", "requestsTo: handler")], node);
  expect(await report()).toBe("refused");
});
