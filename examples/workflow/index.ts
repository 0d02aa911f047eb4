import { type Context, type Message, TerminalError } from "caxton";

interface Order {
  readonly item: string;
  readonly price: number;
  status: "running" | "waiting" | "done" | "cancelled" | "stuck";
  readonly steps: string[];
}

const APPROVAL_FROM_PRICE = 500;
const APPROVAL_MS = 3 * 24 * 60 * 60 * 1000;
const ATTEMPTS_MAX = 5;

// Each order is an actor. Its variables, and the place where its code waits, survive crashes.
let order: Order | undefined;
let decide: ((isApproved: boolean) => void) | undefined;
let finished: Promise<void> | undefined;

/** Takes an order as JSON, or one of the words status, approve and reject. Answers with the order. */
export async function onMessage(message: Message, ctx: Context): Promise<unknown> {
  const word = message.text.trim();
  if (word === "status") return order ?? { status: "unknown" };
  if (word === "approve" || word === "reject") {
    if (order?.status !== "waiting") throw new TerminalError("This order waits for no approval.");
    decide?.(word === "approve");
    await finished;
    return order;
  }
  if (order !== undefined) throw new TerminalError("This order exists already.");
  order = orderOf(message);
  // The sender gets its answer now, and the workflow goes on for as long as it takes.
  ctx.reply(order);
  await (finished = run(order, ctx));
  finished = undefined;
  return undefined;
}

async function run(it: Order, ctx: Context): Promise<void> {
  const undo: string[] = [];
  try {
    await step("reserve", it, ctx);
    undo.unshift("release");
    if (it.price >= APPROVAL_FROM_PRICE && !(await approval(it))) throw new Error("not approved");
    await step("charge", it, ctx);
    undo.unshift("refund");
    await step("ship", it, ctx);
    it.status = "done";
  } catch (reason) {
    // The error ends here. If it left the handler, its turn would be undone, and the status with it.
    ctx.log.warn(`cancelling: ${String(reason)}`);
    try {
      for (const name of undo) await step(name, it, ctx);
      it.status = "cancelled";
    } catch (error) {
      ctx.log.error(error);
      it.status = "stuck";
    }
  }
}

/** Waits for a person. The actor needs no memory of the node meanwhile. */
async function approval(it: Order): Promise<boolean> {
  it.status = "waiting";
  let timer: ReturnType<typeof setTimeout> | undefined;
  const isApproved = await new Promise<boolean>((resolve) => {
    decide = resolve;
    timer = setTimeout(resolve, APPROVAL_MS, false);
  });
  clearTimeout(timer);
  decide = undefined;
  it.status = "running";
  return isApproved;
}

/** Calls the service of agent.yaml, if there is one. Tries again while the service is busy. */
async function step(name: string, it: Order, ctx: Context): Promise<void> {
  const service = ctx.config("service");
  for (let attempt = 1; service !== undefined; attempt++) {
    const { ok, status } = await fetch(`${service}/${name}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ order: ctx.key, item: it.item, price: it.price }),
    });
    if (ok) break;
    const isBusy = status === 429 || status === 503;
    if (!isBusy || attempt === ATTEMPTS_MAX) throw new Error(`${name}: status ${status}`);
    await ctx.sleep(1000 * 2 ** attempt);
  }
  it.steps.push(name);
}

function orderOf(message: Message): Order {
  try {
    const { item, price } = message.json<Record<string, unknown>>();
    if (typeof item === "string" && typeof price === "number" && price > 0) {
      return { item, price, status: "running", steps: [] };
    }
  } catch {
    // Text that is no JSON gets the same answer as a wrong order.
  }
  throw new TerminalError('Send {"item": "desk", "price": 900}, status, approve or reject.');
}
