/** How users reach the console and log in, and who else can't. */
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { startChromium } from "../support/chromium.ts";
import { TestCluster } from "../support/cluster.ts";
import { settled } from "../support/console.ts";
import { issuersSetting, startProvider, type TestProvider } from "../support/oidc.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { Callers, OPERATOR_TOKEN, WITH_OPERATOR } from "../support/teams.ts";
import { deploy } from "./shop.ts";
import { card, logIn, openWindow, textOf } from "./windows.ts";

const PAGE = `export const onMessage = () => "hello";
export default { fetch: () => new Response("<h1>Agent</h1>", { headers: { "content-type": "text/html" } }) };`;

let browser: Browser;
let provider: TestProvider;
let server: ServerProcess;
let callers: Callers;

beforeAll(async () => {
  [browser, provider] = await Promise.all([
    startChromium(),
    startProvider({ users: { ada: ["shop"] }, lifetimeSeconds: 8 }),
  ]);
  const sets = [issuersSetting(provider.issuer), "api.rest.corsOrigins=*"];
  server = await startServerProcess({ sets, env: WITH_OPERATOR });
  callers = new Callers(server);
  await deploy(callers.admin, "shop/page", PAGE, {
    http: [{ method: "GET", path: "/", public: true }],
  });
  await deploy(callers.admin, "pay/ledger", PAGE);
  await callers.admin.access.createGrant({ subject: "group:shop", role: "reader", scope: "shop" });
});

afterAll(async () => {
  callers.close();
  await Promise.all([browser.close(), server.dispose(), provider.stop()]);
});

/** Serves a console below /ops/caxton/, as nginx does by default: without that path, and with another Host. */
async function startProxy(target: () => string): Promise<string> {
  const proxy = createServer((incoming, response) => {
    const url = new URL(incoming.url!.replace("/ops/caxton/", ""), target());
    const options = { method: incoming.method, headers: { ...incoming.headers, host: url.host } };
    const outgoing = request(url, options, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
    incoming.pipe(
      outgoing.on("error", () =>
        response.headersSent ? response.destroy() : response.writeHead(502).end(),
      ),
    );
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void proxy.close());
  const { port } = proxy.address() as AddressInfo;
  return `http://127.0.0.1:${port}/ops/caxton/`;
}

test("logs in through OIDC, keeps the view, refreshes the token, and logs all tabs out", async () => {
  const page = await openWindow(browser, `${server.consoleUrl}#/agents`, {
    extraHTTPHeaders: { "test-user": "ada" },
  });
  await page.getByRole("button", { name: "Log in with 127.0.0.1" }).click();
  await textOf(page.locator("tbody a")).toBe("shop/page");
  expect(page.url()).toBe(`${server.consoleUrl}#/agents`);
  await textOf(page.locator("header")).toMatch(/ada/);
  const stored = () => page.evaluate("sessionStorage.getItem('caxton-login')");
  const first = await stored();
  await expect
    .poll(() => provider.requests.filter((path) => path === "/token").length)
    .toBeGreaterThan(1);
  await expect.poll(stored).not.toBe(first);
  const other = await page.context().newPage();
  await other.goto(`${server.consoleUrl}#/cluster`);
  await textOf(other.locator("main")).toMatch(/needs the permission server.view/);
  await other.getByRole("button", { name: "Log out" }).click();
  await page.getByLabel("Token").waitFor();
  expect(provider.requests).toContain("/token/revocation");
});

test("logs in through OIDC below the path of a proxy", async () => {
  const base = await startProxy(() => server.consoleUrl);
  const page = await openWindow(browser, `${base}#/agents`, {
    extraHTTPHeaders: { "test-user": "ada" },
  });
  await page.getByRole("button", { name: "Log in with 127.0.0.1" }).click();
  await textOf(page.locator("tbody a")).toBe("shop/page");
  expect(page.url()).toBe(`${base}#/agents`);
});

test("says why a login has failed or ended", async () => {
  const page = await openWindow(browser, server.consoleUrl, {
    extraHTTPHeaders: { "test-user": "" },
  });
  await page.getByRole("button", { name: "Log in with 127.0.0.1" }).click();
  await textOf(page.getByRole("alert")).toMatch(/The user declined[^]*LOGIN_FAILED/);
  await logIn(page, await callers.token("short", "viewer", "*"));
  await callers.admin.tokens.revokeToken({ name: "short" });
  await textOf(page.getByRole("alert")).toMatch(/UNAUTHENTICATED/);
  await logIn(page, OPERATOR_TOKEN);
});

test("a page of an agent can't reach the login of the console", async () => {
  const page = await logIn(await openWindow(browser, server.consoleUrl), OPERATOR_TOKEN);
  expect(await page.context().cookies()).toEqual([]);
  const agent = await page.context().newPage();
  // At its own host name, a page has no sandbox.
  const origin = `http://page.shop.localhost:${server.restPort}`;
  await agent.goto(origin);
  expect(await agent.evaluate("[origin, document.body.innerText]")).toEqual([origin, "Agent"]);
  const url = JSON.stringify(server.consoleUrl);
  const found = await agent.evaluate(`(async () => {
    const outcome = (work) => (async () => work())().catch(({ name }) => name);
    return {
      stored: sessionStorage.length + localStorage.length + document.cookie.length,
      api: await outcome(() => fetch(${url} + "api/v1/issuers").then(({ status }) => status)),
      frame: await outcome(() => new Promise((resolve) => {
        const frame = Object.assign(document.createElement("iframe"), { src: ${url} });
        frame.onload = () => resolve(frame.contentDocument);
        document.body.append(frame);
      })),
    };
  })()`);
  expect(found).toEqual({ stored: 0, api: "TypeError", frame: null });
  expect(await agent.frames()[1]!.content()).not.toContain("main.js");
  const [popup] = await Promise.all([
    agent.waitForEvent("popup"),
    agent.evaluate(`void (window.opened = open(${url}))`),
  ]);
  await popup.getByRole("button", { name: "Log out" }).waitFor();
  expect(await agent.evaluate("opened.closed")).toBe(true);
});

test("the first load is small, and comes from the node alone", async () => {
  const page = await logIn(await openWindow(browser, server.consoleUrl), OPERATOR_TOKEN);
  const entries = await page.evaluate<{ name: string; transferSize: number }[]>(
    "performance.getEntries().filter((entry) => 'transferSize' in entry).map((entry) => entry.toJSON())",
  );
  const bytes = entries.reduce((sum, { transferSize }) => sum + transferSize, 0);
  console.info(`the first load has ${bytes} bytes`);
  expect(entries.filter(({ name }) => !name.startsWith(server.consoleUrl))).toEqual([]);
  expect(entries.map(({ name }) => name)).toContain(`${server.consoleUrl}main.js`);
  expect(bytes).toBeLessThan(250_000);
});

test("works without a login below the path of a proxy, and goes on when its node is lost", async () => {
  const cluster = await TestCluster.start(["a", "b", "c"], ["partitions.count=4"]);
  const client = connect({ endpoint: cluster.node("b").server.endpoint });
  onTestFinished(async () => {
    client.close();
    await cluster.dispose();
  });
  await deploy(client, "shop/page", PAGE);
  let target = cluster.node("a").server.consoleUrl;
  const base = await startProxy(() => target);
  const page = await openWindow(browser, `${base}#/cluster`);
  await expect.poll(() => card(page, "Node a").locator(".owned").count()).toBeGreaterThan(0);
  await cluster.kill("a");
  await textOf(page.getByRole("alert")).toMatch(/The server does not answer/);
  target = cluster.node("b").server.consoleUrl;
  await textOf(card(page, "Node a")).toMatch(/unreachable[^]*Owns 0/);
  await textOf(page.locator("main")).toMatch(/4 of 4 open/);
  expect(await page.getByRole("alert").count()).toBe(0);
  await page.goto(`${base}#/actors/shop/page/a%2Fb`);
  await page.getByRole("button", { name: "Ask" }).click();
  await textOf(page.getByRole("log", { name: "Reply" })).toMatch(/hello/);
  await settled(page);
  await textOf(page.locator(".steps b")).toBe("1");
});
