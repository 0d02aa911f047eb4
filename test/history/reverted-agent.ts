/** An agent for the tests of reverts and forks. */
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { agentManifest } from "../support/teams.ts";

/** Replies with all that it knows. The first word of a message says what it does before. */
export const shopCode = (origin = "http://127.0.0.1:9") => `
let items = [];
let fired = [];
let noise;
export async function onMessage(message, ctx) {
  const [word, rest = ""] = message.text.split(" ");
  if (word === "add") {
    items.push(rest);
    ctx.state.put("item-" + rest, items.length);
  }
  if (word === "drop") ctx.state.delete("item-" + rest);
  if (word === "in") setTimeout(() => void fired.push(rest), Number(rest));
  if (word === "every") setInterval(() => void fired.push("tick"), Number(rest));
  if (word === "sleep") await ctx.sleep(Number(rest));
  if (word === "noise") {
    const numbers = (noise = new Float64Array(Number(rest) / 8));
    for (let i = 0, { length } = numbers; i < length; i++) numbers[i] = 1000 / (i + 3) % 0.001;
  }
  if (word === "order") {
    ctx.send("default/sink/all", "ordered");
    ctx.emit("orders", "ordered");
    await fetch("${origin}/orders", { method: "POST", body: "an order" });
    const wait = ctx.event("paid", { timeoutMs: 1 });
    await wait.message.catch(() => undefined);
    return [wait.path, crypto.randomUUID(), Math.random()];
  }
  return { self: ctx.self, items, fired, keys: ctx.state.list(), noise: noise?.at(-1) };
}
`;

export interface Shop {
  readonly self: string;
  readonly items: string[];
  readonly fired: string[];
  readonly keys: string[];
  readonly noise?: number;
}

export async function deployCode(
  client: CaxtonClient,
  name: string,
  code: string,
  spec: object = {},
) {
  const value = { language: "typescript", files: { "index.ts": code } };
  const manifest = agentManifest(`default/${name}`, spec);
  return client.deploy({ manifest, source: { $case: "bundle", value } });
}

/** Asks the actor one text after the other, and returns its last reply. */
export async function tell(
  client: CaxtonClient,
  address: string,
  ...texts: string[]
): Promise<Shop> {
  let reply = "";
  for (const text of texts) reply = (await client.ask(address, text, { timeoutMs: 60_000 })).text;
  return JSON.parse(reply) as Shop;
}

export const turn = (value: number) => ({ point: { $case: "turn", value } }) as const;
