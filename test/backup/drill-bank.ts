/**
 * A bank whose accounts are actors. An account takes the money off, sends it to the other account, and answers. So an
 * acknowledged transfer is on its way between two partitions, where a wrong cut would lose or repeat it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { SeededRandom } from "../../src/base/random.ts";
import type { ClusterClient } from "../crash/cluster-client.ts";

const START = 1000;
const AMOUNT_MAX = 50;
const READS_AT_ONCE = 50;
/** Time for which a restored server may take to deliver the money that was on its way. */
const SETTLE_MS = 60_000;

export const BANK_SOURCE = `
import type { Context, Message } from "caxton";

const account = { balance: ${START}, paid: [] as number[], received: [] as number[] };

export function onMessage({ text }: Message, ctx: Context): string | undefined {
  const [verb, number, amount, to] = text.split(" ");
  if (verb === "report") return JSON.stringify(account);
  if (verb === "take") {
    account.balance += Number(amount);
    account.received.push(Number(number));
    return undefined;
  }
  account.balance -= Number(amount);
  account.paid.push(Number(number));
  ctx.send("default/bank/" + to, "take " + number + " " + amount);
  return "done";
}
`;

interface Account {
  readonly balance: number;
  readonly paid: readonly number[];
  readonly received: readonly number[];
}

interface Transfer {
  readonly begunMs: number;
  acknowledgedMs: number;
}

export interface BankAudit {
  readonly faults: readonly string[];
  readonly transfers: number;
  /** Time of the first acknowledgement of a transfer that the server lacks. Infinity if it has all. */
  readonly firstMissingMs: number;
  /** Time at which the newest transfer that the server has was begun. */
  readonly newestMs: number;
}

export class DrillBank {
  readonly transfers: Transfer[] = [];
  readonly #accounts: number;
  #reads = 0;

  constructor(accounts: number) {
    this.#accounts = accounts;
  }

  get acknowledged(): number {
    return this.transfers.filter(({ acknowledgedMs }) => acknowledgedMs < Infinity).length;
  }

  /** Makes transfers until the client's signal ends it. */
  async run(client: ClusterClient, random: SeededRandom): Promise<never> {
    for (;;) {
      const from = random.below(this.#accounts);
      const to = (from + 1 + random.below(this.#accounts - 1)) % this.#accounts;
      const transfer = { begunMs: Date.now(), acknowledgedMs: Infinity };
      const number = this.transfers.push(transfer) - 1;
      const order = `pay ${number} ${1 + random.below(AMOUNT_MAX)} ${to}`;
      await client.ask(`default/bank/${from}`, order, `transfer-${number}`);
      transfer.acknowledgedMs = Date.now();
    }
  }

  /** Reads all accounts of a server without load, again and again until no money is on its way. */
  async audit(client: ClusterClient): Promise<BankAudit> {
    const deadlineMs = performance.now() + SETTLE_MS;
    for (let pauseMs = 0; ; pauseMs = 100) {
      await sleep(pauseMs);
      const accounts = await this.#read(client);
      const faults = this.#faultsOf(accounts);
      if (faults.length > 0 && performance.now() < deadlineMs) continue;
      const paid = new Set(accounts.flatMap((account) => account.paid));
      let [firstMissingMs, newestMs] = [Infinity, 0];
      for (const [number, { begunMs, acknowledgedMs }] of this.transfers.entries()) {
        if (paid.has(number)) newestMs = Math.max(newestMs, begunMs);
        else firstMissingMs = Math.min(firstMissingMs, acknowledgedMs);
      }
      return { faults, transfers: paid.size, firstMissingMs, newestMs };
    }
  }

  async #read(client: ClusterClient): Promise<Account[]> {
    const accounts: Account[] = [];
    let next = 0;
    const readOn = async (): Promise<void> => {
      while (next < this.#accounts) {
        const report = await client.ask(
          `default/bank/${next++}`,
          "report",
          `read-${this.#reads++}`,
        );
        accounts.push(JSON.parse(report) as Account);
      }
    };
    await Promise.all(Array.from({ length: READS_AT_ONCE }, readOn));
    return accounts;
  }

  #faultsOf(accounts: readonly Account[]): string[] {
    const total = accounts.reduce((sum, { balance }) => sum + balance, 0);
    const paid = accounts.flatMap((account) => account.paid);
    const received = accounts.flatMap((account) => account.received);
    const half = new Set(paid).symmetricDifference(new Set(received)).size;
    const twice = paid.length + received.length - new Set(paid).size - new Set(received).size;
    return [
      ...(total === START * this.#accounts
        ? []
        : [`the total is ${total}, not ${START * this.#accounts}`]),
      ...(half === 0 ? [] : [`${half} transfers have reached only one account`]),
      ...(twice === 0 ? [] : [`${twice} transfers were booked twice`]),
    ];
  }
}
