/** Measures how soon the console shows each page of a large server, and what five open consoles cost the ring. */
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import type { Browser, Page } from "playwright-core";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { startChromium } from "../../test/support/chromium.ts";
import { consolePages, SETTLED, settled } from "../../test/support/console.ts";
import { median } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { deployRing, ringAddress, ringMessage, startRing } from "../harness/ring.ts";
import { turnsAtRest } from "../harness/turns.ts";
import { eachConcurrently, Wire } from "../harness/wire.ts";
import type { RingLoadOptions } from "./options.ts";
import { startRingServer } from "./ring-run.ts";

export interface ConsoleOptions extends RingLoadOptions {
  readonly actors: number;
  readonly turns: number;
  readonly rounds: number;
}

const CART = `let items: string[] = [];
let added = 0;
export function onMessage(message) {
  items = [...items.slice(-4), message.text];
  added++;
}`;
/** Runs in the page, because Playwright looks only twice a second. */
const TIMER = `new MutationObserver(() => {
  if (document.querySelector(${JSON.stringify(SETTLED)}) === null) globalThis.shownMs = undefined;
  else globalThis.shownMs ??= performance.now();
}).observe(document, { subtree: true, childList: true, attributes: true });`;
const CALLS_AT_ONCE = 2000;
const PAGE_LOADS = 5;
const WARM_UP_MS = 10_000;
/** The ring has as many as in `tell-durable`. The others rest. */
const RING_ACTORS_MAX = 1000;

export async function consoles(
  options: ConsoleOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const { directory, actors, turns, inFlight, say } = options;
  const server = await startRingServer(join(directory, "console"), { cores: 1 });
  const [wire, client] = [new Wire(server.endpoint), connect({ endpoint: server.endpoint })];
  const browser = await startChromium();
  try {
    say(`making ${actors} actors, and one with ${turns} turns`);
    await fill(wire, client, options);
    const url = (await client.node.getStatus({})).consoleUrl!;
    const cart = consolePages("default/cart", "long", "last");
    const ring = consolePages("default/bench", "0", "last");
    const pages = { ...ring, actor: cart.actor, middle_turn: `${cart.actor}?turn=${turns >> 1}` };
    const figures: Record<string, number> = {};
    for (const [name, path] of Object.entries(pages)) {
      const times: number[] = [];
      while (times.length < PAGE_LOADS) times.push(await timeToShow(browser, `${url}#/${path}`));
      say(`${name}: ${times.map(Math.round).join(", ")} ms`);
      // This load has to start the inspector's thread.
      if (name === "actor") figures["actor_first_ms"] = times[0]!;
      figures[`${name}_ms`] = median(times);
    }
    const load = { inFlight, fromMs: 0, stopMs: Number.MAX_SAFE_INTEGER };
    await startRing(wire, { ...load, actors: Math.min(actors, RING_ACTORS_MAX) });
    await wait(WARM_UP_MS);
    const open = [ring.overview, ring.attention, ring.agent, ring.actors, cart.actor];
    const [without, watched] = await rates(
      browser,
      open.map((path) => `${url}#/${path}`),
      client,
      options,
    );
    Object.assign(figures, { messages_per_second: without, watched_messages_per_second: watched });
    return { figures, ratios: { watched_of_unwatched: watched / without } };
  } finally {
    wire.close();
    client.close();
    await Promise.all([browser.close(), server.kill()]);
  }
}

async function fill(
  wire: Wire,
  client: CaxtonClient,
  { language, actors, turns }: ConsoleOptions,
): Promise<void> {
  await deployRing(wire, language, "durable");
  const manifest = JSON.stringify({
    apiVersion: "caxton/v1",
    kind: "Agent",
    metadata: { name: "cart" },
  });
  await wire.deploy(manifest, {
    $case: "bundle",
    value: { language: "typescript", files: { "index.ts": CART } },
  });
  const kept = ringMessage({ actors, fromMs: 0, stopMs: 0, copies: 1, sendsLeft: 0 });
  await eachConcurrently(actors, CALLS_AT_ONCE, async (i) => {
    await client.send(ringAddress(i), kept);
  });
  await eachConcurrently(turns - 1, CALLS_AT_ONCE, async (i) => {
    await client.send("default/cart/long", `item ${i}`);
  });
  await client.send("default/cart/long", "last", { id: "last" });
  await turnsAtRest(wire);
}

async function opened(page: Page, url: string): Promise<Page> {
  await page.goto(url);
  await settled(page);
  const [failure] = await page.getByRole("alert").allTextContents();
  if (failure !== undefined) throw new Error(`${url} shows: ${failure}`);
  return page;
}

/** Includes the download of the console, because each window has an empty cache. */
async function timeToShow(browser: Browser, url: string): Promise<number> {
  const page = await browser.newPage();
  await page.addInitScript(TIMER);
  await opened(page, url);
  const tookMs = await page.evaluate<number>("shownMs");
  await page.close();
  return tookMs;
}

/** Returns the ring's mean rates without and with the open pages. They take turns, because the machine's speed drifts. */
async function rates(
  browser: Browser,
  urls: readonly string[],
  client: CaxtonClient,
  { rounds, seconds, say }: ConsoleOptions,
): Promise<[number, number]> {
  const handled = async (): Promise<[count: number, atMs: number]> => {
    const { agents } = await client.agents.getActivity({});
    return [agents.find(({ name }) => name === "bench")!.messagesHandled, performance.now()];
  };
  const rate = async (): Promise<number> => {
    const [before, fromMs] = await handled();
    await wait(seconds * 1000);
    const [after, toMs] = await handled();
    return (1000 * (after - before)) / (toMs - fromMs);
  };
  const means: [number, number] = [0, 0];
  for (let round = 1; round <= rounds; round++) {
    const without = await rate();
    const pages = await Promise.all(urls.map(async (url) => opened(await browser.newPage(), url)));
    const watched = await rate();
    await Promise.all(pages.map((page) => page.close()));
    say(
      `round ${round}: ${Math.round(without)} messages/s, and ${Math.round(watched)} with consoles`,
    );
    means[0] += without / rounds;
    means[1] += watched / rounds;
  }
  return means;
}
