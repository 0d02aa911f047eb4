/** Checks the chains of the audit log: those in the storage, and those in an export. */
import { type AuditRecord, CHAIN_DAMAGED, hashOf, type Link } from "./record.ts";

/** Problems that a report lists. It counts all. */
const PROBLEMS_MAX = 100;

export interface ChainHead extends Link {
  readonly chain: string;
}

export interface ChainProblem {
  readonly chain: string;
  readonly sequence: number;
  readonly message: string;
}

export interface ChainReport {
  readonly records: number;
  readonly heads: ChainHead[];
  readonly problems: ChainProblem[];
  readonly problemCount: number;
  /** Kept heads that are older than the first record of their chain, and so prove nothing. */
  readonly expiredHeads: ChainHead[];
}

export class ChainCheck {
  readonly #kept: readonly ChainHead[];
  /** For each chain, the sequence before its first record, and its newest record so far. */
  readonly #chains = new Map<string, { readonly after: number; last: Link }>();
  readonly #problems: ChainProblem[] = [];
  #problemCount = 0;
  #records = 0;

  /** `kept` are heads of earlier checks. The chains must still contain them. */
  constructor(kept: readonly ChainHead[]) {
    this.#kept = kept;
  }

  /** States the position that the first record of a chain must follow. Otherwise a chain may begin anywhere. */
  begin(chain: string, start: Link): void {
    this.#chains.set(chain, { after: start.sequence, last: start });
    this.#compareKept(chain, start);
  }

  /** Checks the next record of its chain. */
  add(record: AuditRecord): void {
    const { chain, sequence, previousHash, hash } = record;
    if (!this.#chains.has(chain)) this.begin(chain, { sequence: sequence - 1, hash: previousHash });
    const state = this.#chains.get(chain)!;
    const { last } = state;
    this.#records++;
    if (sequence <= last.sequence) {
      this.problem(chain, sequence, `is out of order: it follows record ${last.sequence}`);
      return;
    }
    if (sequence > last.sequence + 1) this.#missing(chain, last.sequence + 1, sequence - 1);
    else if (hashOf(record) !== hash) this.problem(chain, sequence, "was changed");
    else if (previousHash !== last.hash) {
      this.problem(chain, sequence, "does not follow the record before it: one was replaced");
    }
    if (record.method === CHAIN_DAMAGED) {
      this.problem(chain, sequence, "says that the node found the end of the chain lost");
    }
    state.last = { sequence, hash };
    this.#compareKept(chain, state.last);
  }

  /** States the position at which a chain must end. */
  end(chain: string, end: Link): void {
    const { last } = this.#chains.get(chain)!;
    if (end.sequence > last.sequence) this.#missing(chain, last.sequence + 1, end.sequence);
    else if (end.hash !== last.hash) this.problem(chain, last.sequence, "is not the stored end");
  }

  problem(chain: string, sequence: number, message: string): void {
    if (++this.#problemCount <= PROBLEMS_MAX) this.#problems.push({ chain, sequence, message });
  }

  /** Ends the check. Call it once. */
  report(): ChainReport {
    for (const { chain, sequence } of this.#kept) {
      const last = this.#chains.get(chain)?.last.sequence ?? 0;
      if (sequence > last) this.problem(chain, sequence, `was kept, but the chain ends at ${last}`);
    }
    const heads = [...this.#chains].map(([chain, { last }]) => ({ chain, ...last }));
    return {
      records: this.#records,
      heads: heads.filter(({ sequence }) => sequence > 0),
      problems: this.#problems,
      problemCount: this.#problemCount,
      expiredHeads: this.#kept.filter(
        ({ chain, sequence }) => sequence < (this.#chains.get(chain)?.after ?? 0),
      ),
    };
  }

  #missing(chain: string, first: number, last: number): void {
    this.problem(chain, first, first === last ? "is missing" : `is missing, and all up to ${last}`);
  }

  #compareKept(chain: string, { sequence, hash }: Link): void {
    for (const kept of this.#kept) {
      if (kept.sequence !== sequence || kept.chain !== chain || kept.hash === hash) continue;
      this.problem(chain, sequence, "differs from the kept head: the chain was written again");
    }
  }
}
