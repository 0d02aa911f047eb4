/** A server with too few open files, and a server whose clients open too many connections. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { EXIT } from "../../../src/base/exit-codes.ts";
import { runServerToItsEnd, startServerProcess } from "../../support/server.ts";
import { until } from "../../support/until.ts";
import { fixtureModule, manifest, Wire } from "../../support/wire.ts";

/** Returns a command that runs another one with a limit. */
function limited(limit: string): string[] {
  return ["sh", "-c", `ulimit ${limit}; exec "$@"`, "sh"];
}

test.each([
  ["-n 256", "limit of open files is 256; a node needs 1024"],
  ["-v 4000000", "address space is limited to 4000000 KiB"],
])("does not start with ulimit %s, and names the limit", async (limit, said) => {
  const { code, stderr } = await runServerToItsEnd({ via: limited(limit) });
  expect(code).toBe(EXIT.conflict);
  expect(stderr).toContain(said);
  expect(stderr).toMatch(/fix: .*ulimit/);
  expect(stderr).toContain("code: PROCESS_LIMIT");
});

test("names the reason when its worker threads can't start", async () => {
  const folder = mkdtempSync(join(tmpdir(), "caxton-process-limits-"));
  const broken = join(folder, "broken.cjs");
  const isWorker = 'require("node:worker_threads").isMainThread === false';
  writeFileSync(broken, `if (${isWorker}) throw new Error("too many open files");`);
  const { code, stderr } = await runServerToItsEnd({ env: { NODE_OPTIONS: `-r ${broken}` } });
  rmSync(folder, { recursive: true });
  expect(code).toBe(EXIT.unavailable);
  expect(stderr).toContain("error: Worker 0 crashed during a recovery: too many open files");
  expect(stderr).toContain("code: WORKER_FAILED");
});

const LISTENERS = ["grpcPort", "httpPort", "restPort"] as const;

test("a listener refuses connections when it has a quarter of the open files", async () => {
  const server = await startServerProcess({
    via: limited("-n 1024"),
    // Starts its own build process, to show that the open files are enough for that.
    env: { SUITES_BUILDS_SOCKET: "" },
  });
  for (const listener of LISTENERS) {
    const sockets = Array.from({ length: 300 }, () => connect(server[listener], "127.0.0.1"));
    for (const socket of sockets) socket.on("error", () => undefined);
    const refused = (): number => sockets.filter(({ closed }) => closed).length;
    await until(() => refused() >= 300 - 256);
    expect(refused()).toBe(300 - 256);
    for (const socket of sockets) socket.destroy();
  }
  const wire = new Wire(server.endpoint);
  await wire.deploy(manifest("adder"), fixtureModule("adder"));
  expect(await wire.askText("default/adder/kept", "1")).toBe("1 1");
  wire.close();
  await server.dispose();
});
