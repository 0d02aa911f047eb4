/**
 * Answers questions with a model that may search the documentation and open tickets. Each user has an actor. Its memory is
 * the conversation: an ordinary variable, which survives crashes. The agent also serves its web page.
 */
import type { Context, Message, Socket } from "caxton";
import { Exchange, showAll } from "./exchanges.ts";
import { askModel, type Call, type Said } from "./model.ts";
import page from "./page.html";

/** Number of messages that the model gets again with each question. */
const REMEMBERED_MAX = 40;
const APPROVAL_MS = 7 * 86_400_000;
const INSTRUCTIONS =
  "You help users of Caxton. Search the documentation before you answer, and name the page. Open a ticket only if the user asks for one.";

const tool = (name: string, description: string, parameter: string) => ({
  type: "function",
  function: {
    name,
    description,
    parameters: {
      type: "object",
      properties: { [parameter]: { type: "string" } },
      required: [parameter],
    },
  },
});
const TOOLS = [
  tool("search", "Search the documentation of Caxton.", "words"),
  tool(
    "open_ticket",
    "Open a ticket for the makers of Caxton. The user has to approve it.",
    "title",
  ),
];

let conversation: Said[] = [{ role: "system", content: INSTRUCTIONS }];
const tickets: string[] = [];
/** Gives the user's decision to the exchange with this id. */
const deciders = new Map<number, (answer: string) => void>();

export default {
  fetch: () => new Response(page, { headers: { "content-type": "text/html; charset=utf-8" } }),
};

/** A page gets everything again when it connects, so a reload loses nothing. */
export function onOpen(socket: Socket): void {
  showAll(socket);
}

export async function onSocketMessage(_: Socket, message: Message, ctx: Context): Promise<void> {
  const { question, id, decision } = message.json<Readonly<Record<string, unknown>>>();
  if (typeof question === "string") {
    // The page shows the failure.
    await converse(question, ctx).catch((error: unknown) => ctx.log.error(error));
  } else deciders.get(Number(id))?.(String(decision));
}

export function onMessage(message: Message, ctx: Context): Promise<string> | string {
  return message.text === "tickets" ? tickets.join("\n") : converse(message.text, ctx);
}

async function converse(question: string, ctx: Context): Promise<string> {
  const exchange = new Exchange(question, ctx);
  try {
    const answer = await answerTo(question, exchange);
    exchange.end("done", answer);
    return answer;
  } catch (error) {
    exchange.end("failed", error instanceof Error ? error.message : String(error));
    // A turn that fails is undone. This wait ends the one that has told the pages.
    await ctx.sleep(0);
    throw error;
  }
}

async function answerTo(question: string, exchange: Exchange): Promise<string> {
  // Other questions may come while this one waits for a model or a person.
  const talk: Said[] = [...conversation, { role: "user", content: question }];
  for (;;) {
    const said = await askModel(talk, TOOLS, exchange);
    talk.push(said);
    if (said.tool_calls === undefined || said.tool_calls.length === 0) {
      const [instructions, ...before] = conversation;
      const now: Said[] = [...before, { role: "user", content: question }, said];
      conversation = [instructions!, ...now.slice(-REMEMBERED_MAX)];
      return said.content ?? "";
    }
    for (const call of said.tool_calls) {
      talk.push({ role: "tool", tool_call_id: call.id, content: await run(call, exchange) });
    }
  }
}

async function run({ function: called }: Call, exchange: Exchange): Promise<string> {
  let given: { words?: string; title?: string };
  try {
    given = JSON.parse(called.arguments) as typeof given;
  } catch {
    // Small models make such mistakes, and can correct them.
    return "The arguments have to be JSON.";
  }
  if (called.name === "open_ticket") return openTicket(given.title ?? "", exchange);
  exchange.step(`Searching for: ${given.words ?? ""}`);
  return (await exchange.ctx.ask("default/library/docs", { search: given.words ?? "" })).text;
}

/** The user decides on the page, or with a POST to the path of the event. */
async function openTicket(title: string, exchange: Exchange): Promise<string> {
  const { ctx, id } = exchange;
  const decided = new AbortController();
  const approval = ctx.event("approval", { timeoutMs: APPROVAL_MS, signal: decided.signal });
  ctx.state.put("approval", { title, path: approval.path });
  exchange.awaitApproval(title);
  const answer = await new Promise<string>((decide) => {
    deciders.set(id, decide);
    // The event fails if nobody answers in time.
    approval.message.then(
      ({ text }) => decide(text),
      () => decide("no"),
    );
  });
  decided.abort();
  deciders.delete(id);
  ctx.state.delete("approval");
  exchange.endApproval(answer === "yes");
  if (answer !== "yes") return "The user does not want this ticket.";
  tickets.push(title);
  return `Opened ticket ${tickets.length}: ${title}`;
}
