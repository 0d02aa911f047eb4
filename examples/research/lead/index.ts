/** Each actor leads one study. It finds a worker for each document with the Contract Net protocol: call for bids, award, result. */
import type { Context, Message } from "caxton";

interface Study {
  readonly question: string;
  /** Tables in CSV, by name. */
  readonly documents: Readonly<Record<string, string>>;
}

interface Bid {
  readonly worker: string;
  readonly cents: number;
}

interface Finding extends Bid {
  readonly document: string;
  readonly text: string;
}

const WORKERS = ["ada", "bo", "cy"].map((key) => `default/worker/${key}`);
const BID_MS = 30_000;
const JOB_MS = 3_600_000;
const APPROVAL_MS = 3 * 86_400_000;

export async function onMessage(message: Message, ctx: Context): Promise<unknown> {
  const study = message.json<Study>();
  const say = (step: string, more: object = {}): void =>
    ctx.state.put("status", JSON.stringify({ step, ...more }));
  // Stops the other workers if one job fails. A cancellation of this message reaches them by itself.
  const jobsEnded = new AbortController();
  let findings: Finding[] | undefined;
  try {
    say("working");
    findings = await research(study, ctx, jobsEnded.signal);
    const approval = ctx.event("approval", { timeoutMs: APPROVAL_MS });
    say("waiting", { findings, path: approval.path });
    await approval.message;
    // From here on, a cancellation could come too late for the database. It takes effect only after `cancelGraceMs`.
    const report = { question: study.question, findings };
    // A message with the same id files no second report, however late it comes.
    const rules = { attemptsMax: Infinity, idempotencyKey: `${ctx.key}/${message.id}` };
    await ctx.shield(() => ctx.task("archive", report, rules));
    say("filed", { findings });
  } catch (error) {
    // The error ends here. If it left the handler, its turn would be undone, and the status with it.
    jobsEnded.abort();
    say(ctx.signal.aborted ? "cancelled" : "failed", { findings, reason: String(error) });
  }
  return undefined;
}

async function research(study: Study, ctx: Context, signal: AbortSignal): Promise<Finding[]> {
  const jobs: Promise<Finding>[] = [];
  // One award after the other, so that each bid counts the jobs that its worker has by then.
  for (const [document, table] of Object.entries(study.documents)) {
    const bid = await bestBid(table.length, ctx);
    const options = { performative: "accept-proposal", timeoutMs: JOB_MS, signal, cancel: true };
    const done = ctx.ask(bid.worker, { question: study.question, table }, options);
    const job = done.then(({ performative, text }) => {
      if (performative !== "inform") throw new Error(`${document}: ${text}`);
      return { ...bid, document, text };
    });
    // Promise.all reports a failure, also one that comes during a later round of bids.
    job.catch(() => undefined);
    jobs.push(job);
  }
  return Promise.all(jobs);
}

async function bestBid(bytes: number, ctx: Context): Promise<Bid> {
  const options = { performative: "cfp", timeoutMs: BID_MS };
  const answers = await Promise.allSettled(WORKERS.map((to) => ctx.ask(to, { bytes }, options)));
  ctx.signal.throwIfAborted();
  const [best, ...others] = answers
    .flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []))
    .filter(({ performative }) => performative === "propose")
    .map((proposal) => ({ worker: proposal.sender, cents: proposal.json<number>() }))
    .sort((a, b) => a.cents - b.cents);
  if (best === undefined) throw new Error(`No worker bids for ${bytes} bytes.`);
  for (const { worker } of others) ctx.send(worker, "", { performative: "reject-proposal" });
  return best;
}
