/**
 * Actors in TypeScript without hooks, and the clients that write to them. Each client asks its actor one number after the
 * other, and knows from the earlier replies what the next one must be.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { bytes, type Wire } from "../support/wire.ts";
import { isLoss } from "./client-stream.ts";

export const DIARY = "diary";
export const FLAG = "ink";
/** With this many keys, both versions of a rollout almost certainly get some. */
const KEYS = ["large", ...Array.from({ length: 15 }, (_, i) => `k${i}`)];
const PAUSE_MS = 20;
const MODULUS = 1_000_003;

/** The actor `large` has 3 MB of variables, which need several frames. A wasteful version needs much more fuel. */
export function diarySource(version: number, isWasteful: boolean): Record<string, string> {
  const source = `
const VERSION = ${version};
const page = (i) => String(i).padEnd(50_000, "-" + i);
const pages = [];
const tally = { count: 0, sum: 0 };
let checkedBy = -1;

export function onMessage(message, ctx) {
  const wanted = ctx.key === "large" ? 60 : 0;
  while (tally.count === 0 && pages.length < wanted) pages.push(page(pages.length));
  const isWhole = pages.length === wanted && (checkedBy === VERSION || pages.every((text, i) => text === page(i)));
  checkedBy = VERSION;
  for (let i = 0; i < ${isWasteful ? 100_000 : 0}; i++);
  tally.count++;
  tally.sum = (tally.sum * 31 + Number(message.text)) % ${MODULUS};
  return JSON.stringify({ version: VERSION, variant: ctx.variant("${FLAG}"), isWhole, ...tally });
}`;
  return { "index.js": source };
}

interface Reply {
  readonly version: number;
  readonly variant?: string;
  readonly isWhole: boolean;
  readonly count: number;
  readonly sum: number;
}

/** Values that every reply must have while no change is in flight. */
export type Expected = Partial<Pick<Reply, "version" | "variant">>;

interface Writer {
  readonly key: string;
  sent: number;
  /** Set while the last number has no answer. It has what was expected when that number was first sent. */
  open: { readonly expected: Expected | undefined } | undefined;
  last: Reply;
  /** The last reply before the actor got its present version. */
  beforeUpgrade: Reply;
  confirmed: Expected | undefined;
}

export class Diaries {
  readonly faults: string[] = [];
  /** Versions that were rolled back with `restore`. An actor that leaves one forgets what it did there. */
  readonly restored = new Set<number>();
  /** Number of times that an actor has answered from another version than before. */
  upgrades = 0;
  #expected: Expected | undefined;
  readonly #writers: Writer[] = KEYS.map((key) => {
    const last = { version: 0, isWhole: true, count: 0, sum: 0 };
    return { key, sent: 0, open: undefined, last, beforeUpgrade: last, confirmed: undefined };
  });

  /** Called before a change with undefined, and with its result when the server has acknowledged it. */
  expect(expected: Expected | undefined): void {
    this.#expected = expected;
  }

  /** True if each actor has answered a message that was sent after the last call of `expect`. */
  get isConfirmed(): boolean {
    return this.#writers.every(({ confirmed }) => confirmed === this.#expected);
  }

  /** Asks until `over` is aborted and all is answered. Aborts it when the server is dead. */
  async run(wire: Wire, over: AbortController): Promise<void> {
    const write = async (writer: Writer): Promise<void> => {
      while (writer.open !== undefined || !over.signal.aborted) {
        if (this.#hasMessage(writer)) await this.#ask(wire, writer);
        await sleep(PAUSE_MS);
      }
    };
    await Promise.all(this.#writers.map((writer) => untilDead(write(writer), over)));
  }

  /** Each message to the large actor costs a large image, so it gets only those that show a change. */
  #hasMessage({ key, sent, open, confirmed }: Writer): boolean {
    if (key !== "large" || sent === 0 || open !== undefined) return true;
    return this.#expected !== undefined && confirmed !== this.#expected;
  }

  async #ask(wire: Wire, writer: Writer): Promise<void> {
    if (writer.open === undefined) writer.sent++;
    const { expected } = (writer.open ??= { expected: this.#expected });
    const { key, sent, last } = writer;
    const message = { receiver: `default/${DIARY}/${key}`, id: `${key}-${sent}`, client: DIARY };
    const answer = await wire.ask({ ...message, content: bytes(String(sent)) });
    const reply = JSON.parse(Buffer.from(answer.reply!.content).toString()) as Reply;
    const hasMoved = reply.version !== last.version;
    const { count, sum } =
      hasMoved && this.restored.has(last.version) ? writer.beforeUpgrade : last;
    const isSettled = expected !== undefined && expected === this.#expected;
    const right = {
      ...reply,
      ...(isSettled && expected),
      isWhole: true,
      count: count + 1,
      sum: (sum * 31 + sent) % MODULUS,
    };
    const [found, wanted] = [JSON.stringify(reply), JSON.stringify(right)];
    if (found !== wanted)
      this.faults.push(`${message.id} was answered with ${found}, not ${wanted}`);
    if (hasMoved) this.upgrades++;
    if (hasMoved) writer.beforeUpgrade = last;
    if (isSettled) writer.confirmed = expected;
    writer.last = reply;
    writer.open = undefined;
  }
}

/** Aborts `over` when the work ends. Does not reject if it ends because the server is dead. */
export async function untilDead(work: Promise<void>, over: AbortController): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!isLoss(error)) throw error;
  } finally {
    over.abort();
  }
}
