/** Calls a model without a pause, and asks the next of the listed actors to do the same. */
import type { Context, Message } from "caxton";

export async function onMessage({ text }: Message, ctx: Context): Promise<void> {
  const [url = "", next, ...others] = text.split(" ");
  const call = async (): Promise<never> => {
    for (;;) await (await fetch(`${url}/${ctx.key}`)).text();
  };
  await Promise.all([call(), next && ctx.ask(next, [url, ...others].join(" "))]);
}
