/** The console's port, who may call it, and the command that opens it. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { createServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { reachableUrl } from "../../cli/commands/console.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerOptions, startServerProcess } from "../support/server.ts";

async function start(options: ServerOptions) {
  const server = await startServerProcess(options);
  onTestFinished(async () => {
    await server.dispose();
  });
  const address = (...words: string[]) =>
    runCommand(["console", "--no-open", ...words], { CAXTON_ENDPOINT: server.endpoint });
  return { server, address };
}

async function answer(url: string, headers: Record<string, string> = {}) {
  const [response] = (await once(get(url, { headers }), "response")) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

/** Another program may hold the port already, and may free it before the server listens, as the servers of other tests do. */
async function startWithDefaultPortTaken() {
  for (;;) {
    const holder = createServer().listen(8476, "127.0.0.1");
    await once(holder, "listening").catch(() => undefined);
    onTestFinished(() => void holder.close());
    const started = await start({ hasDefaultConsole: true });
    if (holder.listening || new URL(started.server.consoleUrl).port !== "8476") return started;
    await started.server.dispose();
  }
}

test("yields its default port, but fails if a port that was set is taken", async () => {
  const { server, address } = await startWithDefaultPortTaken();
  const { port } = new URL(server.consoleUrl);
  expect(port).not.toBe("8476");
  await expect.poll(() => server.lines.join()).toContain("its default port is in use");
  expect((await address("a/b c")).stdout).toBe(`${server.consoleUrl}#/search?q=a%2Fb%20c\n`);
  await expect(start({ sets: [`api.console.port=${port}`] })).rejects.toThrow("LISTEN_FAILED");
});

test("can be turned off", async () => {
  const { server, address } = await start({ sets: ["api.console.enabled=false"] });
  expect((await address()).stderr).toContain("CONSOLE_UNAVAILABLE");
  expect(server.consoleUrl).toBe("");
});

test("shares its origin with no agent and no other page", async () => {
  const sets = ["api.console.url=https://ops.test/caxton/", "api.allowedHosts=ops.test"];
  const { server } = await start({ sets: [...sets, "api.rest.corsOrigins=*"] });
  const rest = `http://127.0.0.1:${server.restPort}`;
  expect(await answer(`${rest}/agents/a/b/`, { host: "ops.test" })).toContain("HOST_NOT_ALLOWED");
  const { server: plain } = await start({ sets: ["api.rest.corsOrigins=*"] });
  const api = `${plain.consoleUrl}api/v1/agents`;
  expect(await answer(api)).toMatch(/^200/);
  expect(await answer(api, { origin: rest })).toContain("ORIGIN_NOT_ALLOWED");
  expect(await answer(api, { host: "other.test" })).toContain("HOST_NOT_ALLOWED");
  expect(await answer(`${plain.consoleUrl}agents/a/b/`)).not.toContain("AGENT_NOT_FOUND");
});

test("the command names an address that this machine reaches", () => {
  const endpoint = "https://node.test:50051";
  expect(reachableUrl("https://0.0.0.0:8476/", endpoint).href).toBe("https://node.test:8476/");
  expect(() => reachableUrl("http://127.0.0.1:8476/", endpoint)).toThrow("only on loopback");
  expect(() => reachableUrl("file:///etc", endpoint)).toThrow(
    expect.objectContaining({ code: "CONSOLE_UNAVAILABLE" }),
  );
});
