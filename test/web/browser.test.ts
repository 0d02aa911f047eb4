/** Pages of agents in a real browser, on three nodes. */
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect as connectTcp, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { build } from "esbuild";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { readAgent } from "../../cli/agent-source.ts";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { CLUSTER_VERSION } from "../../src/base/cluster-version.ts";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { startChromium } from "../support/chromium.ts";
import { TestCluster } from "../support/cluster.ts";
import { type PacedModel, startPacedModel } from "../support/paced-model.ts";
import { agentManifest } from "../support/teams.ts";

const ROOT = join(import.meta.dirname, "../..");
const NODES = ["a", "b", "c"];
const MARKUP = '<img src="x" onerror="throw new Error(1)">';

let cluster: TestCluster;
let client: CaxtonClient;
let browser: Browser;
let model: PacedModel;
const pageErrors: string[] = [];

beforeAll(async () => {
  const sets = ["partitions.count=4", "egress.allowedAddresses=127.0.0.1"];
  [cluster, browser, model] = await Promise.all([
    TestCluster.start(NODES, sets),
    startChromium(),
    startPacedModel(),
  ]);
  client = connect({ endpoint: cluster.node("a").server.endpoint });
  // The routes need the newest cluster version, and each node should own something.
  await vi.waitFor(
    async () => {
      const { clusterVersion, partitions } = (await client.cluster.getCluster({})).cluster!;
      const open = partitions.filter(({ open, nextOwner }) => open && nextOwner === "");
      const owners = new Set(open.map(({ owner }) => owner));
      expect([clusterVersion, open.length, owners.size]).toEqual([CLUSTER_VERSION, 4, 3]);
    },
    { timeout: 60_000 },
  );
});
afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  expect(pageErrors.splice(0)).toEqual([]);
});
afterAll(async () => {
  client.close();
  model.close();
  await Promise.all([browser.close(), cluster.dispose()]);
  removeFolders();
});

const portOf = (node: string): number => cluster.node(node).server.restPort;
const urlOf = (agent: string, port: number): string => `http://${agent}.default.localhost:${port}/`;
const shown = (page: Page, selector: string) =>
  expect.poll(() => page.locator(selector).allTextContents());

/** Opens a window with its own storage. */
async function open(url: string): Promise<Page> {
  const page = await browser.newPage();
  page.on("pageerror", ({ message }) => pageErrors.push(message));
  await page.goto(url);
  return page;
}

/** Resolves when each node serves the agent's page. */
async function deploy(name: string, folder: string): Promise<void> {
  await client.deploy(await readAgent(folder, {}));
  for (const node of NODES) {
    const url = `http://127.0.0.1:${portOf(node)}/agents/default/${name}/`;
    await expect.poll(async () => (await fetch(url)).status).toBe(200);
  }
}

async function deployAiChat(): Promise<void> {
  const folder = temporaryFolder();
  cpSync(join(ROOT, "test/agents/fixtures/ai-chat"), folder, { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const [entry, outfile] = [join(folder, "client.ts"), join(folder, "client.txt")];
  await build({ entryPoints: [entry], outfile, bundle: true, minify: true, format: "esm" });
  const manifest = agentManifest("default/ai-chat", {
    reentrant: true,
    config: { url: model.origin },
    egress: [{ host: model.origin, methods: ["POST"] }],
    http: [
      { method: "ANY", path: "/chats/{id}/*", key: "{id}", public: true },
      { method: "GET", path: "/*", public: true },
    ],
  });
  writeFileSync(join(folder, "agent.yaml"), manifest);
  await deploy("ai-chat", folder);
}

test("the AI SDK's client shows an answer word by word, and continues after a reload on any node", async () => {
  await deployAiChat();
  const page = await open(`${urlOf("ai-chat", portOf("a"))}#first`);
  await page.locator("main[data-status=ready]").waitFor({ state: "attached" });
  await page.fill("input", "Count.");
  await page.press("input", "Enter");
  const call = await model.next();
  let answer = "";
  const sayAndSee = async (word: string): Promise<void> => {
    call.say(word);
    await shown(page, "main p").toEqual(["Count.", (answer += word)]);
  };
  for (const word of ["One ", "two "]) await sayAndSee(word);

  await page.reload();
  await shown(page, "main p").toEqual(["Count.", "One two "]);
  await sayAndSee("three ");
  for (const [node, missed] of [
    ["b", "four "],
    ["c", "five "],
  ] as const) {
    await page.goto("about:blank");
    call.say(missed);
    answer += missed;
    await page.goto(`${urlOf("ai-chat", portOf(node))}#first`);
    await sayAndSee("and ");
  }
  call.end();
  await expect.poll(() => page.getAttribute("main", "data-status")).toBe("ready");
  await page.reload();
  await shown(page, "main p").toEqual(["Count.", "One two three four and five and "]);
});

test("the page of the template chat continues after a reload, and shows markup as text", async () => {
  await deploy("chat", join(ROOT, "examples/chat"));
  const page = await open(urlOf("chat", portOf("b")));
  await page.fill("input", MARKUP);
  await page.click("button");
  await page.getByText("That was").waitFor();
  await page.reload();
  await shown(page, "main p").toEqual([MARKUP, expect.stringMatching(/^That was .* I go on\.$/)]);
  await expect.poll(() => page.isEnabled("button")).toBe(true);
});

test("the chat's stop button closes the model's connection after a reload, and the words so far stay", async () => {
  const folder = temporaryFolder();
  cpSync(join(ROOT, "examples/chat"), folder, { recursive: true });
  const manifest = readFileSync(join(folder, "agent.yaml"), "utf8").replace(
    "name: chat",
    "name: stopped",
  );
  const config = `  config: { url: "${model.origin}", model: any }\n  egress: [{ host: "${model.origin}", methods: [POST] }]\n`;
  writeFileSync(join(folder, "agent.yaml"), manifest + config);
  await deploy("stopped", folder);
  const page = await open(urlOf("stopped", portOf("c")));
  await page.fill("input", "Count.");
  await page.click("button");
  const call = await model.next();
  call.say("One ");
  await shown(page, "main p").toEqual(["Count.", "One "]);
  await page.reload();
  call.say("two");
  await shown(page, "main p").toEqual(["Count.", "One two"]);
  const stop = page.getByRole("button", { name: "Stop" });
  await stop.click();
  await call.closed;
  await stop.waitFor({ state: "hidden" });
  expect(await page.locator("output").textContent()).toBe("");
  await page.reload();
  await shown(page, "main p").toEqual(["Count.", "One two"]);
  await expect.poll(() => page.isEnabled("button")).toBe(true);
});

/** Starts a load balancer that takes the first of the nodes that is alive. Resolves with its port. */
async function balancer(nodes: readonly string[]): Promise<number> {
  const server = createServer((socket) => {
    const node = nodes.find((id) => cluster.nodes.has(id))!;
    pipeline(socket, connectTcp(portOf(node), "127.0.0.1"), socket, () => undefined);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Returns each note's text and place. */
async function notesOf(page: Page): Promise<string[]> {
  const notes = (await page.locator(".note").all()).map(
    async (note) =>
      `${await note.locator("textarea").inputValue()} @ ${await note.getAttribute("style")}`,
  );
  return (await Promise.all(notes)).sort();
}

async function addNote(page: Page, x: number, y: number, text: string): Promise<void> {
  await page.mouse.dblclick(x, y);
  await page.keyboard.type(text);
}

test("two windows share a board while the actor's node is killed, and end with the same content", async () => {
  await deploy("room", join(ROOT, "examples/room"));
  const address = "default/room/plans";
  // A first visit creates the actor.
  const visit = await open(`${urlOf("room", portOf("a"))}?board=plans`);
  await shown(visit, "#people .person").toEqual(["Guest (you)"]);
  await visit.goto("about:blank");
  const { partition } = (await client.actors.getActor({ address })).actor!;
  const { owner } = (await client.cluster.getCluster({})).cluster!.partitions[partition]!;
  const [second, third] = NODES.filter((node) => node !== owner) as [string, string];
  // The left window loses its connection too. The right one keeps it.
  const left = await open(`${urlOf("room", await balancer([owner, second]))}?board=plans`);
  const right = await open(`${urlOf("room", portOf(third))}?board=plans`);
  await left.fill("#name", MARKUP.slice(0, 40));
  await left.press("#name", "Enter");
  await shown(right, "#people .person").toEqual(
    expect.arrayContaining([MARKUP.slice(0, 40), "Guest (you)"]),
  );
  await addNote(left, 100, 100, "before");
  await shown(right, ".editors .person").toEqual([MARKUP.slice(0, 40)]);

  await Promise.all([
    left.keyboard.type(", while and after", { delay: 20 }),
    addNote(right, 500, 300, MARKUP),
    cluster.kill(owner),
  ]);
  await addNote(left, 800, 100, "moved");
  await left.mouse.move(830, 110);
  await left.mouse.down();
  await left.mouse.move(900, 500, { steps: 4 });
  await left.mouse.up();

  const texts = async (page: Page) => (await notesOf(page)).map((note) => note.split(" @ ")[0]);
  for (const page of [left, right]) {
    await expect.poll(() => texts(page)).toEqual([MARKUP, "before, while and after", "moved"]);
  }
  const content = await notesOf(left);
  await expect.poll(() => notesOf(right)).toEqual(content);
  expect((await right.locator(".note").last().boundingBox())!.y).toBeGreaterThan(400);
  await shown(right, "#people .person").toHaveLength(2);
  // A new socket gets the board from the actor's memory.
  await right.reload();
  await expect.poll(() => notesOf(right)).toEqual(content);
  await left.goto("about:blank");
  await shown(right, "#people .person").toEqual(["Guest (you)"]);
});
