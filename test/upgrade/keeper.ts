/**
 * An agent in TypeScript whose actors have everything that an upgrade of Caxton must keep: variables that depend on
 * random numbers and on the time, key-value state, timers, and handlers that wait for a reply.
 */
import { manifest, type Wire } from "../support/wire.ts";

const SOURCE = `
import { address, type Context, type Message } from "caxton";

const memory = { count: 0, checksum: 0, waiting: 0, woken: 0 };
let isOpen = false;
let ticks = 0;

export async function onMessage(message: Message, ctx: Context): Promise<string> {
  switch (message.text) {
    case "add":
      memory.count++;
      memory.checksum = (memory.checksum * 31 + Math.floor(Math.random() * 1e6) + Date.now()) % 1e9;
      ctx.state.put("count", String(memory.count));
      break;
    case "wait":
      memory.waiting++;
      await ctx.ask(\`default/\${ctx.agent}/gate\`, "hold", { timeoutMs: 600_000 });
      memory.waiting--;
      memory.woken++;
      break;
    case "hold":
      while (!isOpen) await ctx.sleep(500);
      break;
    case "open":
      isOpen = true;
      break;
    case "tick":
      setInterval(() => ticks++, 200);
      break;
    case "ticks":
      return String(ticks);
    case "fail":
      if (!isOpen) throw new Error("not open yet");
      memory.count++;
      break;
    case "relay":
      // Releases differ in how they pass on escaped keys, half surrogate pairs and asks without a timeout.
      ctx.state.put("half", "\\ud83d");
      return (await ctx.ask(address("default", ctx.agent, "a b~c"), "add")).text;
  }
  return JSON.stringify(memory);
}
`;

export interface KeeperMemory {
  readonly count: number;
  readonly checksum: number;
  /** Number of handlers that wait until the actor with the key `gate` gets the message `open`. */
  readonly waiting: number;
  readonly woken: number;
}

export function deployKeeper(wire: Wire, name: string): Promise<unknown> {
  return wire.deployTypeScript(manifest(name, "{reentrant: true}"), { "index.ts": SOURCE });
}

export async function askKeeper(
  wire: Wire,
  address: string,
  text: "add" | "open" | "relay" | "show" | "tick",
): Promise<KeeperMemory> {
  return JSON.parse(await wire.askText(address, text)) as KeeperMemory;
}
