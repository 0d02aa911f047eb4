import type { Context, Message } from "caxton";

const RECEIVERS = 5;

export async function onMessage(message: Message, ctx: Context): Promise<string> {
  const { asks, width } = JSON.parse(message.text) as { asks: number; width: number };
  let right = 0;
  const ask = async (i: number): Promise<void> => {
    const reply = await ctx.ask(`default/echo/k${i % RECEIVERS}`, String(i), {
      timeoutMs: 120_000,
    });
    if (reply.text === String(i)) right++;
  };
  for (let done = 0; done < asks; done += width) {
    await Promise.all(
      Array.from({ length: Math.min(width, asks - done) }, (_, i) => ask(done + i)),
    );
  }
  return String(right);
}
