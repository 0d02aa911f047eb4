/**
 * Accounts between which clients move money. The accounts are actors in different partitions. A clerk, another actor, asks
 * one account to pay and then the other one to take the money, so a node can be lost between the two.
 */
import type { SeededRandom } from "../../src/base/random.ts";
import type { ClusterClient } from "./cluster-client.ts";

export const BANK = "bank";

const ACCOUNTS = 10;
const START = 100;
const AMOUNT_MAX = 40;

/** Returns the source of a revision. Each revision takes over the balances of the previous one. */
export function bankSource(revision: number): string {
  return `
import type { Context, Message } from "caxton";

let balance = ${START};

/** To an account: \`pay <amount>\`, \`take <amount>\` or \`balance\`. To a clerk: \`move <amount> <from> <to>\`. */
export async function onMessage({ text }: Message, ctx: Context): Promise<string> {
  const [verb, words, from, to] = text.split(" ");
  const amount = Number(words);
  if (verb === "move") {
    const ask = async (account: string, what: string) =>
      (await ctx.ask("default/${BANK}/" + account, what, { timeoutMs: 600_000 })).text;
    if ((await ask(from!, "pay " + words)) === "refused") return "refused";
    return ask(to!, "take " + words);
  }
  if (verb === "revision") return "${revision}";
  if (verb === "balance") return String(balance);
  if (verb === "pay" && amount > balance) return "refused";
  balance += verb === "take" ? amount : -amount;
  return "done";
}

export const exportState = (): number => balance;
export const importState = (state: number): void => void (balance = state);
`;
}

export class Bank {
  readonly #expected = Array<number>(ACCOUNTS).fill(START);
  moved = 0;

  /** Runs a client with a clerk of its own while `more` returns true. Resolves when its last transfer is answered. */
  async run(
    name: string,
    client: ClusterClient,
    random: SeededRandom,
    more: () => boolean,
  ): Promise<void> {
    for (let n = 1; more(); n++) {
      const from = random.below(ACCOUNTS);
      const to = (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS;
      const amount = 1 + random.below(AMOUNT_MAX);
      const order = `move ${amount} account-${from} account-${to}`;
      const answer = await client.ask(`default/${BANK}/${name}`, order, `${name}-${n}`);
      if (answer === "refused") continue;
      this.moved++;
      this.#expected[from]! -= amount;
      this.#expected[to]! += amount;
    }
  }

  /** Compares the balances with the answers. Called when all transfers are answered. */
  async faults(client: ClusterClient): Promise<string[]> {
    const balances: number[] = [];
    for (let account = 0; account < ACCOUNTS; account++) {
      const address = `default/${BANK}/account-${account}`;
      balances.push(Number(await client.ask(address, "balance", `balance-${account}`)));
    }
    return balanceFaults(balances, this.#expected);
  }
}

/** Returns a text for each account with a wrong balance, and one if money was lost or created. */
export function balanceFaults(balances: readonly number[], expected: readonly number[]): string[] {
  const sumOf = (amounts: readonly number[]): number => amounts.reduce((sum, each) => sum + each);
  const faults = balances.flatMap((balance, account) =>
    balance === expected[account]
      ? []
      : [`account ${account} has ${balance}, not ${expected[account]!}`],
  );
  const [total, before] = [sumOf(balances), sumOf(expected)];
  return total === before ? faults : [...faults, `all accounts have ${total}, not ${before}`];
}
