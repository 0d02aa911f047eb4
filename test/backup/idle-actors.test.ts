/** A restore keeps the versions that an upgrade needs, although no actor runs them and the agent no longer lists them. */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { startServerProcess } from "../support/server.ts";
import { manifest, Wire } from "../support/wire.ts";
import { restore } from "./restore-support.ts";

afterAll(removeFolders);

test("restored idle actors run a migration with its constants, and get their parked data back", async () => {
  const cluster = await TestCluster.start(["a"], ["snapshots.intervalMs=100", "retention.logMs=0"]);
  const { endpoint } = cluster.node("a").server;
  const wire = new Wire(endpoint);
  onTestFinished(() => (wire.close(), cluster.dispose()));
  const caxton = async (...args: string[]) =>
    expect(await runCommand(["--endpoint", endpoint, ...args])).toMatchObject({ code: 0 });
  const deploy = (max: number, migration = "") =>
    wire.deployTypeScript(manifest("shop"), {
      "index.ts": `let paid = 0; ${max > 0 ? `const day = { n: 0, max: ${max} };` : ""} const RATE = [${max}];
        export const migrations = [${migration}];
        export function onMessage({ text }) { ${max > 0 ? "" : "const day = {};"}
          if (text === "pay") paid += 100, day.n++;
          return [paid, day.n, day.max, RATE[0]].join();
        }`,
    });
  for (const max of [0, 1]) await deploy(max);
  await wire.askText("default/shop/a", "pay");
  await caxton("agent", "rollback", "shop");
  await wire.askText("default/shop/a", "show");
  for (let max = 2; max <= 10; max++)
    await deploy(max, `{ name: "a", run(v) { v.paid *= RATE[0]; } }`);

  const [file, directory] = [join(temporaryFolder(), "backup"), join(temporaryFolder(), "data")];
  await caxton("backup", "create", file);
  expect(await restore([file, "--to-directory", directory])).toMatchObject({ code: 0 });
  const server = await startServerProcess({ directory });
  const restored = new Wire(server.endpoint);
  onTestFinished(() => (restored.close(), server.dispose()));
  expect(await restored.askText("default/shop/a", "show")).toBe("200,1,10,10");
}, 300_000);
