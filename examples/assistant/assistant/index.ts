/**
 * Answers questions with a model that may search the documentation and open tickets. Each user has an actor. Its memory is
 * the conversation: an ordinary variable, which survives crashes.
 */
import type { Context, Message } from "caxton";
import { askModel, type Call, type Said } from "./model.ts";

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

export async function onMessage(message: Message, ctx: Context): Promise<string> {
  if (message.text === "tickets") return tickets.join("\n");
  // Other questions may come while this one waits for a model or a person.
  const talk: Said[] = [...conversation, { role: "user", content: message.text }];
  for (;;) {
    const said = await askModel(talk, TOOLS, ctx);
    talk.push(said);
    if (said.tool_calls === undefined || said.tool_calls.length === 0) {
      const [instructions, ...before] = conversation;
      const now: Said[] = [...before, { role: "user", content: message.text }, said];
      conversation = [instructions!, ...now.slice(-REMEMBERED_MAX)];
      return said.content ?? "";
    }
    for (const call of said.tool_calls) {
      talk.push({ role: "tool", tool_call_id: call.id, content: await run(call, ctx) });
    }
  }
}

async function run({ function: called }: Call, ctx: Context): Promise<string> {
  let given: { words?: string; title?: string };
  try {
    given = JSON.parse(called.arguments) as typeof given;
  } catch {
    // Small models make such mistakes, and can correct them.
    return "The arguments have to be JSON.";
  }
  if (called.name === "open_ticket") return openTicket(given.title ?? "", ctx);
  ctx.write(`Searching for: ${given.words ?? ""}\n`);
  return (await ctx.ask("default/library/docs", { search: given.words ?? "" })).text;
}

async function openTicket(title: string, ctx: Context): Promise<string> {
  const approval = ctx.event("approval", { timeoutMs: APPROVAL_MS });
  ctx.state.put("approval", { title, path: approval.path });
  ctx.write("Waiting for your approval\n");
  let answer = "";
  try {
    answer = (await approval.message).text;
  } catch {
    // Nobody answered in time.
  }
  ctx.state.delete("approval");
  if (answer !== "yes") return "The user does not want this ticket.";
  tickets.push(title);
  return `Opened ticket ${tickets.length}: ${title}`;
}
