/** Runs the tasks that a message names, and replies with the sum of their results. Without a queue, it only replies. */
import type { Context, Message } from "caxton";

export async function onMessage(message: Message, ctx: Context): Promise<number> {
  const { queue, numbers } = message.json<{ queue?: string; numbers: number[] }>();
  if (queue === undefined) return 0;
  const results = await Promise.all(numbers.map((n) => ctx.task(queue, { n })));
  return results.reduce((sum, result) => sum + result.json<{ n: number }>().n, 0);
}
