import type { Context, Message } from "caxton";

const SECOND = "default/round-trip/second";

export async function onMessage({ receiver, content }: Message, ctx: Context): Promise<Uint8Array> {
  if (receiver === SECOND) return content;
  return (await ctx.ask(SECOND, content, { timeoutMs: 600_000 })).content;
}
