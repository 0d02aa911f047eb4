/** What users do in the console, in a real browser against a real node. The tests run in their order. */
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { problemOf } from "../../src/api/rest/problem.ts";
import { packageFile } from "../../src/base/assets.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import { startChromium } from "../support/chromium.ts";
import { consolePages, settled } from "../support/console.ts";
import { LAUNCHER, type ServerProcess, startServerProcess } from "../support/server.ts";
import { Callers, OPERATOR_TOKEN, WITH_OPERATOR } from "../support/teams.ts";
import { ANNA, deploy, makeTrouble, openShop, SHOP_SETS, TRACE_ID } from "./shop.ts";
import { card, confirm, logIn, openWindow, textOf } from "./windows.ts";

const PAGES = consolePages("shop/cart", "anna", "order-1");
const MARKUP = `<img src=x onerror="throw 1"><b id='it'>$(x)?#%/..`;

const archive = mkdtempSync(join(tmpdir(), "caxton-archive-"));
let browser: Browser;
let server: ServerProcess;
let callers: Callers;
let closeShop: () => void;

beforeAll(async () => {
  const sets = [...SHOP_SETS, `backup.url=${archive}`];
  [browser, server] = await Promise.all([
    startChromium(),
    startServerProcess({ sets, env: WITH_OPERATOR }),
  ]);
  callers = new Callers(server);
  closeShop = await openShop(callers.admin);
  await makeTrouble(callers.admin);
});

afterAll(async () => {
  callers.close();
  closeShop();
  await Promise.all([browser.close(), server.dispose()]);
  rmSync(archive, { recursive: true, force: true });
});

async function open(
  path: string,
  token = OPERATOR_TOKEN,
  options: BrowserContextOptions = {},
): Promise<Page> {
  return logIn(await openWindow(browser, `${server.consoleUrl}#/${path}`, options), token);
}

async function visit(page: Page, path: string): Promise<void> {
  await page.goto(`${server.consoleUrl}#/${path}`);
  await page.evaluate("new Promise(requestAnimationFrame)");
  await settled(page);
}

async function search(page: Page, text: string): Promise<void> {
  await page.locator("main").press("/");
  await page.keyboard.insertText(text);
  await page.keyboard.press("Enter");
}

function inShell(command: string): string {
  const PATH = `${dirname(LAUNCHER)}:${process.env["PATH"]}`;
  const env = {
    ...process.env,
    PATH,
    CAXTON_ENDPOINT: server.endpoint,
    CAXTON_TOKEN: OPERATOR_TOKEN,
  };
  return execFileSync("bash", ["-ec", command], { env, encoding: "utf8" });
}

test.for([
  ["light", 1280],
  ["dark", 400],
] as const)(
  "every page passes axe-core, and fits, in the %s theme at %i pixels",
  async ([colorScheme, width]) => {
    const page = await openWindow(browser, server.consoleUrl, {
      colorScheme,
      viewport: { width, height: 800 },
    });
    await page.evaluate(readFileSync(packageFile("axe-core/axe.min.js"), "utf8"));
    const findings: string[] = [];
    const check = async (name: string): Promise<void> => {
      const found = await page.evaluate<string[]>(`axe.run().then(({ violations }) => violations
      .filter(({ impact }) => impact === "serious" || impact === "critical")
      .flatMap(({ id, nodes }) => nodes.map(({ html }) => id + " " + html)))`);
      if (await page.evaluate("document.documentElement.scrollWidth > innerWidth"))
        found.push("is too wide");
      findings.push(...found.map((each) => `${name}: ${each}`));
    };
    await page.getByLabel("Token").waitFor();
    await check("login");
    await logIn(page, OPERATOR_TOKEN);
    for (const [name, path] of Object.entries({ ...PAGES, past: `${PAGES.actor}?turn=2` })) {
      await visit(page, path);
      await check(name);
    }
    await page.getByRole("button", { name: "Revert" }).click();
    await page.getByText("This takes back").waitFor();
    await check("dialog");
    expect(findings).toEqual([]);
  },
);

test("a viewer can use every page, sees no contents, and is told what a change needs", async () => {
  const page = await open("", await callers.token("viewer", "viewer", "*"));
  const shown: Record<keyof typeof PAGES, RegExp> = {
    overview: /shop\/cart[^]*Who talks to whom[^]*shop\/payments/,
    attention:
      /Dead letters \(4\)[^]*needs contents.read[^]*anna-copy[^]*stock\/cups[^]*Halted rollout of shop\/mail/,
    agents: /shop\/mail\s+running\s+rollout paused/,
    agent: /Versions[^]*current[^]*of 200/,
    actors: /anna\s+idle[^]*anna-copy\s+quarantined[^]*ben/,
    flags: /banner[^]*plain\s+50 %/,
    schedules: /clean-up\s+0 3 1 1 \*/,
    agent_log: /needs the permission contents.read/,
    actor: /Turns\s+6[^]*needs the permission contents.read[^]*A timer, fires in/,
    actor_log: /needs the permission contents.read/,
    trace: /contents.read[^]*PERMISSION_DENIED/,
    queues: /shop\/invoices\s+unserved\s+1/,
    queue: /unserved[^]*needs the permission contents.read/,
    nodes: /4 of 4 open/,
    supervisors: /worker[^]*partition 0/,
    backups: /current/,
    quotas: /Namespace shop/,
    audit: /audit.read[^]*PERMISSION_DENIED/,
  };
  for (const [name, path] of Object.entries(PAGES)) {
    await visit(page, path);
    await textOf(page.locator("main")).toMatch(shown[name as keyof typeof PAGES]);
    expect(await page.content(), name).not.toMatch(/Teapot|SPRING|example\.org/);
  }
  await visit(page, "attention");
  await page.getByRole("button", { name: "Promote" }).click();
  await textOf(page.getByRole("dialog")).toMatch(
    /agents.deploy for shop\/mail[^]*caxton rollout promote shop\/mail/,
  );
  expect(await page.getByRole("dialog").getByRole("button", { name: "Promote" }).isDisabled()).toBe(
    true,
  );
});

test("a user who may view only some keys finds them, and their trouble", async () => {
  const page = await open("", await callers.token("anna", "reader", "shop/cart/an*"));
  await card(page, "Your keys").getByRole("link", { name: "shop/cart/an" }).click();
  await textOf(page.locator("tbody a")).toBe("anna\nanna-copy");
  const listed = inShell(await page.locator(".command code").innerText());
  expect(listed.match(/shop\S+/g)!.toSorted()).toEqual([ANNA, `${ANNA}-copy`]);
  await visit(page, "attention");
  await textOf(card(page, "Quarantined")).toMatch(/anna-copy/);
  await textOf(page.locator("main")).not.toMatch(/Nothing needs|price list|cups/);
});

test("finds the turn that broke a cart, forks the cart there, and reverts it", async () => {
  const page = await open("");
  await search(page, "cart/anna");
  await page.getByLabel("Expression").fill("total < 0");
  await page.getByRole("button", { name: "Find the turn" }).click();
  await textOf(page.getByRole("log", { name: "Result" })).toBe("It becomes true with turn 4.");
  await textOf(page.locator("del")).toBe('["SPRING"]\n1150');
  await textOf(page.locator("ins")).toBe('["SPRING","SPRING"]\n-1850');
  await textOf(page.locator('.steps [aria-current="true"]')).toMatch(
    /"coupon":"SPRING"[^]*"total":-1850/,
  );
  await page.getByRole("slider").press("ArrowLeft");
  await page.getByLabel("Expression").fill("total");
  await page.keyboard.press("Enter");
  await expect.poll(() => page.url()).toMatch(/turn=3/);
  await page.reload();
  await textOf(page.getByRole("log", { name: "Result" })).toBe("1150");

  await page.getByRole("button", { name: "Fork" }).click();
  await page.getByLabel("Key of the new actor").fill("at 3");
  await page.getByRole("dialog").getByRole("button", { name: "Fork", disabled: false }).click();
  await textOf(page.locator("h1")).toBe("at 3");
  await textOf(card(page, "Variables")).toMatch(/total 1150/);
  expect(await confirm(page, "Delete")).toBe("caxton actor delete 'shop/cart/at 3'");
  await expect(callers.admin.actors.getActor({ address: "shop/cart/at 3" })).rejects.toMatchObject({
    code: "ACTOR_NOT_FOUND",
  });

  await visit(page, `${PAGES.actor}?turn=3`);
  expect(await confirm(page, "Revert to turn 3")).toBe(
    `caxton actor revert ${ANNA} --to 3 --if-turn 6`,
  );
  await textOf(page.locator(".toast")).toContain(`To undo it: caxton actor revert ${ANNA} --to 6`);
  await textOf(page.locator("ins")).toMatch(/1150/);
  expect((await callers.admin.ask(ANNA, {})).json()).toEqual({ total: 1150 });
});

test("shows a reply as it streams, and what the actor waits for meanwhile", async () => {
  const page = await open("actors/shop/cart/new");
  await page.getByLabel("Content").fill('{"wait":"door"}');
  await page.getByRole("button", { name: "Ask" }).click();
  const reply = page.getByRole("log", { name: "Reply" }).locator("pre");
  await textOf(reply).toBe("first part; ");
  await textOf(card(page, "Waits for")).toMatch(
    /its handler for console-\w+ from operator[^]*A reply or an event, fails in/,
  );
  await callers.admin.ask("shop/gate/door", "open");
  await textOf(reply).toBe("first part; second part");
  await textOf(card(page, "Waits for")).toMatch(/Nothing but its next message/);
});

test("cancels an open handler after a confirmation, and shows that in the history", async () => {
  const address = "shop/cart/stopped";
  const asking = callers.admin.ask(address, { wait: "shut" }, { id: "stop-me" });
  const failure = expect(asking).rejects.toMatchObject({ code: "MESSAGE_CANCELLED" });
  const isOpen = async () => (await callers.admin.actors.getActor({ address })).waits.length > 0;
  await expect.poll(isOpen).toBe(true);
  const page = await open(`actors/${address}`);
  await card(page, "Waits for").getByRole("button", { name: "Cancel message" }).click();
  const dialog = page.getByRole("dialog");
  await textOf(dialog).toContain(`caxton message cancel ${address} stop-me --sender operator`);
  await dialog.getByRole("button", { name: "Cancel message" }).click();
  await failure;
  await page.getByText("Cancelled stop-me.").waitFor();
  await textOf(page.locator("main")).toContain("the code learns that its message is cancelled");
  await visit(page, "traces/stop-me");
  await textOf(page.locator("main")).toContain(`cancel ${address}`);
});

test("a second click repeats a message after an error of the node, and sends a new one after a verdict", async () => {
  const page = await open("actors/shop/cart/clicked");
  const answers = [
    "INTERNAL",
    "AGENT_SUSPENDED",
    "PERMISSION_DENIED",
    "AGENT_FAILED",
    "AGENT_TRAPPED",
  ] as const;
  const ids: string[] = [];
  await page.route(/messages:ask/, (route) => {
    const code = answers[ids.push((route.request().postDataJSON() as { id: string }).id) - 1]!;
    const json = problemOf(new CaxtonError(code, `Failed with ${code}.`), TRACE_ID);
    return route.fulfill({ status: json.status, contentType: "application/problem+json", json });
  });
  for (const code of answers) {
    await page.getByRole("button", { name: "Ask" }).click();
    await page.getByText(`Failed with ${code}.`).waitFor();
  }
  expect(ids.map((id) => id === ids[0])).toEqual([true, true, true, true, false]);
});

test("many tabs can wait for replies, although a browser has six connections", async () => {
  const first = await open("");
  const tabs: Page[] = [];
  for (const key of ["a", "b", "c", "d"]) {
    const tab = await first.context().newPage();
    await visit(tab, `actors/shop/cart/tab-${key}`);
    await tab.getByLabel("Content").fill(JSON.stringify({ wait: `tab-${key}` }));
    await tab.getByRole("button", { name: "Ask" }).click();
    await textOf(tab.getByRole("log", { name: "Reply" })).toMatch(/first part/);
    tabs.push(tab);
  }
  for (const [at, key] of ["a", "b", "c", "d"].entries()) {
    await callers.admin.ask(`shop/gate/tab-${key}`, "open");
    await textOf(tabs[at]!.getByRole("log", { name: "Reply" })).toMatch(/first part; second part/);
    const { actor } = await callers.admin.actors.getActor({ address: `shop/cart/tab-${key}` });
    expect(actor!.turns).toBe(2);
  }
});

test("marks the one entry of a map or a set that has changed", async () => {
  const source = `const seen = new Set(), sizes = new Map(), last = { at: new Date(0), none: undefined };
    export function onMessage({ text }) {
      if (seen.delete(text)) sizes.delete(text);
      else seen.add(text), sizes.set(text, text.length);
      return last.at.toISOString();
    }`;
  await deploy(callers.admin, "shop/shelf", source);
  const [first, second] = ["a", "b"].map((letter) => letter.repeat(40));
  for (const text of [first, second, first]) await callers.admin.ask("shop/shelf/one", text!);
  const page = await open("actors/shop/shelf/one");
  await textOf(page.locator(".changed")).toBe(`"${first}"\n"${first}" 40`);
  await textOf(card(page, "Variables")).toContain(
    '{"at":1970-01-01T00:00:00.000Z,"none":undefined}',
  );
});

test("pages through a long history, and shows only failures on request", async () => {
  const address = "shop/cart/long";
  await callers.admin.ask(address, { fail: "the oldest step" }).catch(() => undefined);
  await Promise.all(
    Array.from({ length: 44 }, (_, n) =>
      callers.admin.ask(address, { add: `item ${n}`, cents: 1 }),
    ),
  );
  const page = await open(`actors/${address}`);
  const turns = new Set<string>();
  for (const newest of ["44", "25", "6"]) {
    if (newest !== "44") await page.getByRole("link", { name: "Older" }).click();
    await textOf(page.locator(".steps b").first()).toBe(newest);
    for (const turn of await page.locator(".steps b").allInnerTexts()) turns.add(turn);
  }
  expect(turns.size).toBe(44);
  await page.getByLabel("Only failures").check();
  await expect.poll(() => page.locator(".steps b").count()).toBe(0);
  await textOf(page.locator(".steps")).toMatch(/dead letter\s+Error: the oldest step/);
});

test("one field finds an agent, the start of a key, a message and a trace", async () => {
  const page = await open("");
  await search(page, "payments");
  await textOf(page.locator("h1")).toBe("shop/payments");
  await search(page, "shop/cart/ann");
  await textOf(page.locator("tbody a")).toBe("anna\nanna-copy");
  await search(page, "cups");
  await textOf(page.locator("h1")).toBe("cups");
  await search(page, "nothing-has-this-id");
  await textOf(page.locator("main")).toMatch(/No message, conversation or trace/);
  for (const id of ["order-1", TRACE_ID]) {
    await search(page, id);
    await textOf(page.locator("h1")).toBe(id);
    await textOf(page.locator(".spans .label")).toMatch(
      /cart\/ben[^]*payments\/main[^]*POST http:\S+\/charges[^]*mail\/ben/,
    );
  }
  await page.locator(".spans summary").first().click();
  await page.getByRole("link", { name: "Show its turn" }).first().click();
  await expect.poll(() => page.url()).toMatch(/actors\/shop\/cart\/ben\?turn=\d$/);
});

test("retries the dead letters of one error, and releases a quarantined actor", async () => {
  const page = await open("attention");
  await callers.admin.flags.setFlag({
    namespace: "shop",
    agent: "mail",
    name: "mended",
    variant: "true",
  });
  const group = card(page, "Dead letters")
    .getByRole("listitem")
    .filter({ hasText: "3 messages to shop/mail" });
  expect(await confirm(group, "Retry 3")).toMatch(
    /^for id in \S+ \S+ \S+; do caxton dead-letter retry "\$id"; done$/,
  );
  await textOf(page.getByRole("status")).toMatch(/Retried 3 dead letters/);
  await textOf(card(page, "Dead letters")).not.toMatch(/shop\/mail/);
  expect((await callers.admin.ask("shop/mail/user-1", "count")).text).toBe("3");
  await textOf(card(page, "Dead letters")).toMatch(/The price list is missing/);
  const [old] = (await callers.admin.deadLetters.listDeadLetters({})).deadLetters;
  await callers.admin.deadLetters.dropDeadLetter({ id: old!.id });
  await callers.admin.ask("shop/cart/ben", { fail: "Another error" }).catch(() => undefined);
  await page.getByRole("button", { name: "load it again" }).click();
  await textOf(card(page, "Dead letters")).toMatch(/Another error/);
  await textOf(card(page, "Failed upgrades")).toMatch(/shop\/stock\/cups[^]*The count is negative/);
  expect(await confirm(card(page, "Quarantined"), "Release")).toBe(
    "caxton actor release shop/cart/anna-copy",
  );
  await expect.poll(() => card(page, "Quarantined").count()).toBe(0);
});

test("resumes and promotes a rollout", async () => {
  const page = await open("agents/shop/mail");
  const rollout = card(page, "Rollout");
  await textOf(rollout).toMatch(/paused[^]*step 1 of \d: 25 % of the keys/);
  await confirm(rollout, "Resume");
  await textOf(rollout).toMatch(/running/);
  expect(await confirm(rollout, "Promote")).toBe("caxton rollout promote shop/mail");
  await textOf(rollout).toMatch(/promoted/);
  const { version } = (await callers.admin.releases.getRollout({ namespace: "shop", name: "mail" }))
    .rollout!;
  await textOf(card(page, "Versions")).toMatch(new RegExp(`${version.slice(0, 12)}\\s+current`));
});

test("says why an actor keeps its old code, and forgets a deleted actor's turns", async () => {
  const address = "shop/clock/one";
  // An upgrade by these functions passes no timers on.
  const source = `export function onMessage() { setTimeout(() => {}, 3_600_000); return "set"; }
    export const exportState = () => 0, importState = () => {};`;
  await deploy(callers.admin, "shop/clock", source, { flags: { loud: true } });
  await callers.admin.ask(address, "private");
  const page = await open(`actors/${address}`);
  await textOf(page.locator(".steps")).toMatch(/private/);
  const { promise: replaced, resolve } = Promise.withResolvers<undefined>();
  await page.route(/clock\/one$/, (route) => replaced.then(() => route.continue()));
  await callers.admin.actors.deleteActor({ address });
  await callers.admin.ask(address, "successor");
  resolve(undefined);
  await textOf(page.locator(".steps")).toMatch(/successor/);
  await deploy(callers.admin, "shop/clock", source.replace('set"', 'new"'), {
    flags: { loud: true },
  });
  await textOf(page.locator(".notice")).toMatch(/still runs an old version[^]*it has timers/);
  await visit(page, "agents/shop/clock/flags");
  await textOf(card(page, "loud")).toMatch(/true 100 %[^]*nothing to compare/);
});

test("a rollout that was rolled back can be hidden, but the next one shows", async () => {
  const { admin } = callers;
  const upgrade = {
    steps: [{ percent: 50, holdMs: 3_600_000 }],
    rollbackIf: { failedPercentAbove: 1, messagesMin: 1 },
  };
  await deploy(admin, "shop/risky", `export const onMessage = () => "good";`);
  const page = await open("attention");
  const halted = card(page, "Halted rollout of shop/risky");
  for (const edition of [1, 2]) {
    await deploy(admin, "shop/risky", `export function onMessage() { throw ${edition}; }`, {
      upgrade,
    });
    await expect
      .poll(async () => {
        for (let n = 0; n < 20; n++) await admin.send(`shop/risky/${n}`, "");
        return halted.allInnerTexts();
      })
      .toEqual([expect.stringContaining("rolled")]);
    await halted.getByRole("button", { name: "Hide" }).click();
    await page.reload();
    await settled(page);
    expect(await halted.count()).toBe(0);
  }
  await visit(page, "agents/shop/risky");
  await confirm(
    card(page, "Versions").getByRole("row").filter({ hasText: "rolled" }).first(),
    "Run again",
  );
  await expect(admin.ask("shop/risky/again", "")).rejects.toMatchObject({ code: "AGENT_FAILED" });
});

test("changes the weights of a flag, and runs a schedule", async () => {
  const page = await open(PAGES.flags);
  await page.getByRole("button", { name: "Change weights" }).click();
  await page.getByLabel("plain").fill("90");
  await page.keyboard.press("Enter");
  await textOf(page.getByRole("alert")).toMatch(/100[^]*INVALID_ARGUMENT/);
  await page.getByLabel("bold").fill("10");
  await page.keyboard.press("Enter");
  await textOf(card(page, "banner")).toMatch(/plain 90 %, bold 10 %/);
  await visit(page, PAGES.schedules);
  await confirm(page, "Run now");
  await textOf(card(page, "Schedules")).toMatch(/ s ago/);
});

test("leads from a queue that nobody serves to its tasks and their actors, until a program serves it", async () => {
  await callers.admin.send("shop/billing/anna", "Teapot");
  const page = await open("attention");
  const unserved = card(page, "Queues that nobody serves");
  await unserved.getByRole("link", { name: "shop/invoices" }).click();
  await textOf(card(page, "Oldest tasks")).toMatch(
    /billing\/ben\s+backoff[^]*\{"page":2\}\s.*<b id='it'>ben@example.org<\/b> has no address/,
  );
  await page.getByRole("link", { name: "shop/billing/ben" }).click();
  await card(page, "Waits for").getByRole("link", { name: "invoices" }).click();
  const program = callers.admin.serve("shop/invoices", () => "", { slots: 7 });
  onTestFinished(() => program.stop());
  await textOf(card(page, "Now")).toMatch(/invoices\s+served\s+1\s.*\s0\s+1\s+7/);
  await visit(page, "attention");
  expect(await unserved.count()).toBe(0);
  await callers.admin.ask("shop/billing/anna", "Cups");
  await visit(page, "actors/shop/billing/anna?turn=2");
  await page.getByRole("button", { name: "Revert" }).click();
  await textOf(page.getByRole("dialog")).toMatch(/0 HTTP calls, 1 task and[^]*task invoices/);
});

test("shows rates while messages flow", async () => {
  const page = await open("");
  await expect
    .poll(async () => {
      await callers.admin.ask("shop/cart/ben", { checkout: "ben" });
      return page.locator("main").innerText();
    })
    .toMatch(/Messages\s+[1-9][^]*Latency\s+[\d.]+ m?s[^]*Memory\s+\d+ MiB[^]*\d\/s/);
});

test("keys, messages, errors and log lines with HTML stay text, also in commands", async () => {
  const address = `shop/cart/${MARKUP}`;
  await callers.admin.ask(address, { add: MARKUP, cents: 1 }, { id: "<b>id</b>" });
  // A change is in the audit log at once.
  await callers.admin.releases.pinActor({ address });
  await callers.admin.ask(address, { fail: MARKUP }).catch(() => undefined);
  const page = await open("");
  const { actor, actor_log, actors, agent_log, attention, trace, audit } = consolePages(
    "shop/cart",
    MARKUP,
    "<b>id</b>",
  );
  for (const path of [actor, actor_log, actors, agent_log, attention, trace, audit]) {
    await visit(page, path);
    await textOf(page.locator("main")).toContain(MARKUP);
    expect(await page.locator("main img, #it").count()).toBe(0);
  }
  await visit(page, actor);
  await page.getByLabel("Content").fill(JSON.stringify({ add: "it's \u202E$HOME", cents: 1 }));
  for (const command of await page.locator(".command code").allInnerTexts())
    inShell(command.replace("EXPRESSION", "total"));
  // An open page follows new turns only while it loads them quickly.
  for (const path of [actors, actor]) await visit(page, path);
  await textOf(card(page, "Variables")).toContain("it's \u202E$HOME");
});

test("offers no change of an actor whose key a proxy has altered", async () => {
  const page = await open("");
  await page.route(/cart\/%2Fanna/, (route) =>
    route.continue({ url: route.request().url().replace("%2F", "") }),
  );
  await visit(page, "actors/shop/cart/%2Fanna");
  await textOf(page.getByRole("alert")).toMatch(/a proxy has changed the path/);
  expect(await page.getByRole("button", { name: "Delete" }).count()).toBe(0);
});

test("the commands of all pages are those of the command line", async () => {
  const page = await open("");
  for (const path of [
    PAGES.actors,
    PAGES.flags,
    PAGES.trace,
    PAGES.queues,
    PAGES.queue,
    PAGES.nodes,
    PAGES.supervisors,
    PAGES.quotas,
    `${PAGES.audit}?refused=1`,
  ]) {
    await visit(page, path);
    expect(inShell(await page.locator(".command code").innerText()), path).not.toBe("");
  }
});

test("shows an actor near its memory limit, until the limit is raised", async () => {
  const source = `const kept = []; export const onMessage = () => kept.push(new Uint8Array(12 << 20));`;
  const limit = (memoryPagesMax: number) =>
    deploy(callers.admin, "shop/photos", source, { limits: { memoryPagesMax } });
  await limit(256);
  await callers.admin.ask("shop/photos/anna", "");
  const page = await open("attention");
  const near = card(page, "Actors near their memory limit");
  await textOf(near).toMatch(/\(1\)[^]*shop\/photos\/anna[^]*has used most of its memory/);
  await limit(512);
  await expect.poll(() => near.count(), { timeout: 20_000 }).toBe(0);
});
