/** Each actor is one contractor. Its price rises with the jobs that it has. */
import type { Context, Message } from "caxton";

const CENTS_PER_MB: Readonly<Record<string, number>> = { ada: 10, bo: 12, cy: 15 };
const JOBS_MAX = 8;

let jobs = 0;

export async function onMessage(message: Message, ctx: Context): Promise<void> {
  if (message.performative === "cfp") bid(message.json<{ bytes: number }>().bytes, ctx);
  if (message.performative !== "accept-proposal") return;
  const { question, table } = message.json<{ question: string; table: string }>();
  jobs++;
  try {
    const figures = await ctx.task("figures", table);
    ctx.reply(await explain(question, figures.text, ctx), { performative: "inform" });
  } catch (error) {
    // A throw would undo this turn, and with it the change of `jobs` below.
    ctx.reply(String(error), { performative: "failure" });
  } finally {
    jobs--;
  }
}

function bid(bytes: number, ctx: Context): void {
  const cents = Math.ceil((bytes / 1e6) * (CENTS_PER_MB[ctx.key] ?? 20) * (1 + jobs));
  if (jobs < JOBS_MAX) ctx.reply(cents, { performative: "propose" });
  else ctx.reply("", { performative: "refuse" });
}

async function explain(question: string, figures: string, ctx: Context): Promise<string> {
  const messages = [
    { role: "system", content: `Answer in one sentence, from the figures of a table: ${question}` },
    { role: "user", content: figures },
  ];
  const response = await fetch(`${ctx.config("url")!}/chat/completions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ model: ctx.config("model"), messages }),
  });
  if (!response.ok) throw new Error(`the model answers ${response.status}`);
  const { choices } = (await response.json()) as { choices: { message: { content: string } }[] };
  return choices[0]!.message.content;
}
