/** A shop with something to see on each page of the console. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { agentManifest } from "../support/teams.ts";

/** Settings that the shop needs. */
export const SHOP_SETS = ["egress.allowedAddresses=127.0.0.1"];
export const ANNA = "shop/cart/anna";
export const TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736";

/** A second coupon makes the total negative. */
const CART = `
let items: { item: string; cents: number }[] = [];
let coupons: string[] = [];
let total = 0;
export async function onMessage(message, ctx) {
  const { add, cents, coupon, checkout, remind, wait, fail } = message.json();
  ctx.variant("banner");
  if (fail) throw new Error(fail);
  if (add) items.push({ item: add, cents }), (total += cents), ctx.log.info("added", add);
  if (add) ctx.state.put("last", add);
  if (coupon) coupons.push(coupon), (total -= 3000);
  if (remind) setTimeout(() => ctx.send("shop/mail/reminders", "reminder"), 3_600_000);
  if (wait) {
    ctx.write("first part; ");
    await ctx.ask("shop/gate/" + wait, "wait", { timeoutMs: 600_000 });
    return "first part; second part";
  }
  if (checkout) {
    await ctx.ask("shop/payments/main", { total });
    ctx.send("shop/mail/" + checkout, "receipt");
    ctx.outcome("ordered");
  }
  return { total };
}
export const importTimers = () => {};`;

const GATE = `
let open;
export const onMessage = ({ text }) => text === "wait" ? new Promise((resolve) => (open = () => resolve("open"))) : (open(), "opened");`;

const MAIL = `
let sent = 0;
export function onMessage({ text }, ctx) {
  if (text.startsWith("to ") && !ctx.flag("mended")) throw new Error("The mailbox " + text.slice(3) + " is full");
  return String(++sent);
}`;

export function deploy(client: CaxtonClient, agent: string, source: string, spec: object = {}) {
  const value = { language: "typescript", files: { "index.ts": source } };
  const manifest = agentManifest(agent, { attemptsMax: 1, ...spec });
  return client.deploy({ manifest, source: { $case: "bundle", value } });
}

/** Resolves with the function that stops the shop's bank. */
export async function openShop(client: CaxtonClient): Promise<() => void> {
  const bank = createServer((_, response) => response.end('{"paid":true}'));
  await new Promise<void>((resolve) => bank.listen(0, "127.0.0.1", resolve));
  const host = `127.0.0.1:${(bank.address() as AddressInfo).port}`;
  const pay = `export const onMessage = async ({ text }) => (await fetch("http://${host}/charges", { method: "POST", body: text })).text();`;
  const flags = { banner: { split: { plain: 50, bold: 50 } } };
  const schedules = [{ name: "clean-up", cron: "0 3 1 1 *", key: "cleaner", content: "{}" }];
  await deploy(client, "shop/cart", CART, { flags, schedules, quota: { actorsMax: 200 } });
  await deploy(client, "shop/payments", pay, {
    egress: [{ host: `http://${host}`, methods: ["POST"] }],
  });
  await deploy(client, "shop/mail", MAIL);
  await deploy(client, "shop/gate", GATE, { reentrant: true });
  const steps = [
    { add: "Teapot", cents: 2900 },
    { add: "Green tea", cents: 1250 },
    { coupon: "SPRING" },
    { coupon: "SPRING" },
    { add: "Two cups", cents: 1400 },
    { remind: true },
  ];
  for (const step of steps) await client.ask(ANNA, step);
  const headers = { traceparent: `00-${TRACE_ID}-00f067aa0ba902b7-01` };
  await client.ask(
    "shop/cart/ben",
    { add: "Kettle", cents: 4500, checkout: "ben" },
    { id: "order-1", headers },
  );
  return () => void bank.close();
}

/** Leaves dead letters, a quarantined actor, a failed upgrade, a paused rollout and a queue that nobody serves. */
export async function makeTrouble(client: CaxtonClient): Promise<void> {
  for (const n of [1, 2, 3])
    await client.ask(`shop/mail/user-${n % 2}`, `to user${n}@example.org`).catch(() => undefined);
  await client.ask("shop/cart/ben", { fail: "The price list is missing" }).catch(() => undefined);
  await client.actors.forkActor({ address: ANNA, key: "anna-copy" });
  const stock =
    "let count = 0;\nexport const onMessage = ({ text }) => String((count = Number(text)));";
  await deploy(client, "shop/stock", stock);
  await client.ask("shop/stock/tea", "1");
  await client.ask("shop/stock/cups", "1");
  await client.releases.pinActor({ address: "shop/stock/cups" });
  const check = `export const migrations = [{ name: "check", run({ count }) { if (count < 0) throw new Error("The count is negative"); } }];`;
  await deploy(client, "shop/stock", `${stock}\n${check}`);
  await client.ask("shop/stock/cups", "-1");
  await client.releases.unpinActor({ address: "shop/stock/cups" });
  await client.ask("shop/stock/cups", "-2");
  await deploy(client, "shop/mail", `${MAIL}\nexport const edition = 2;`, {
    upgrade: { steps: [{ percent: 25, holdMs: 3_600_000 }] },
  });
  await client.releases.pauseRollout({ namespace: "shop", name: "mail" });
  const billing = `export const onMessage = ({ text }, ctx) => ctx.task("invoices", text, { retryDelayMs: 3_600_000 }).then(() => "");`;
  await deploy(client, "shop/billing", billing);
  await client.send("shop/billing/ben", "Kettle");
  const tried = Promise.withResolvers<undefined>();
  const program = client.serve("shop/invoices", (task) => {
    task.progress({ page: 2 });
    tried.resolve(undefined);
    throw new Error("<b id='it'>ben@example.org</b> has no address");
  });
  await tried.promise;
  await program.stop();
}
