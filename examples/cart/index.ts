import { TerminalError, type Context, type Message } from "caxton";
import { z } from "zod";

const EXPIRES_MS = 30 * 60_000;
const APPROVAL_MS = 10 * 60_000;

const Command = z.discriminatedUnion("do", [
  z.object({ do: z.literal("add"), item: z.string().min(1), cents: z.int().positive() }),
  z.object({ do: z.literal("checkout") }),
  z.object({ do: z.literal("approve"), by: z.string().min(1) }),
]);

let items: { item: string; cents: number }[] = [];
let expiry: ReturnType<typeof setTimeout> | undefined;
let approve: ((by: string) => void) | undefined;

export async function onMessage(message: Message, ctx: Context): Promise<unknown> {
  const command = parse(message);
  expireLater();
  switch (command.do) {
    case "add":
      items.push({ item: command.item, cents: command.cents });
      return { items, total: items.reduce((sum, { cents }) => sum + cents, 0) };
    case "checkout":
      return checkout(ctx);
    case "approve":
      if (approve === undefined) throw new TerminalError("No order waits for approval.");
      approve(command.by);
      return { approved: true };
  }
}

function expireLater(): void {
  clearTimeout(expiry);
  expiry = setTimeout(() => (items = []), EXPIRES_MS);
}

/** Rejects anything that is not a command. The caller gets the reason. */
function parse(message: Message): z.infer<typeof Command> {
  try {
    return Command.parse(message.json());
  } catch (error) {
    throw new TerminalError(error instanceof z.ZodError ? z.prettifyError(error) : "Send JSON.");
  }
}

async function checkout(ctx: Context): Promise<unknown> {
  if (approve !== undefined) throw new TerminalError("An order waits for approval already.");
  const ordered = items;
  items = [];
  const approval = new Promise<string>((resolve) => (approve = resolve));
  const approvedBy = await Promise.race([approval, ctx.sleep(APPROVAL_MS)]);
  approve = undefined;
  if (typeof approvedBy === "string") return { ordered, approvedBy };
  items = [...ordered, ...items];
  return { ordered: [], reason: "Nobody approved in time." };
}

// A new version restarts the expiry.
export const importTimers = expireLater;
