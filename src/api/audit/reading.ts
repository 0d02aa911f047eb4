/** Reads the chains of all nodes: in the order of time for lists, and in the order of each chain for the check. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { ChainCheck, type ChainHead, type ChainReport } from "../../base/audit/chain-check.ts";
import type { AuditRecord } from "../../base/audit/record.ts";
import { type Head, type Records, StoredChain } from "./stored-chain.ts";
import { chainName, KINDS, type Writers } from "./writers.ts";

/** Records that are scanned for one page. A page with a rare filter may therefore be short, or empty. */
const SCANNED_MAX = 20_000;

/** Sequences, by the names of chains. */
export type Positions = Record<string, number>;

export interface Cursor {
  /** The end of each chain when the first page was read. Later records are left out. */
  readonly ends: Positions;
  /** The last position that was scanned. Open entries have the positions after the end. */
  readonly scanned: Positions;
}

export interface AuditQuery {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly matches: (record: AuditRecord) => boolean;
  readonly newestFirst: boolean;
  readonly withOpen: boolean;
  readonly pageSize: number;
}

export interface AuditPage {
  readonly records: AuditRecord[];
  readonly cursor: Cursor;
  readonly isLast: boolean;
}

interface Found {
  readonly position: number;
  readonly record: AuditRecord;
}

export class AuditReader {
  readonly #records: Records;
  readonly #writers: Writers;

  constructor(records: Records, writers: Writers) {
    this.#records = records;
    this.#writers = writers;
  }

  async page(query: AuditQuery, from: Partial<Cursor>): Promise<AuditPage> {
    const ends: Positions = { ...from.ends };
    const scanned: Positions = { ...from.scanned };
    const opening = (await this.#chains()).map(async (chain) => {
      const { value: head } = await chain.head();
      if (from.ends === undefined && head.end.sequence > 0) ends[chain.name] = head.end.sequence;
      const rest = scan(chain, head, ends[chain.name] ?? 0, scanned[chain.name], query);
      return { rest, next: (await rest.next()).value };
    });
    const sources = await Promise.all(opening);
    const sign = query.newestFirst ? -1 : 1;
    const records: AuditRecord[] = [];
    for (let count = 0; ; count++) {
      const [source] = sources
        .filter(({ next }) => next !== undefined)
        .sort((a, b) => sign * (a.next!.record.timeMs - b.next!.record.timeMs));
      if (source === undefined || records.length === query.pageSize || count === SCANNED_MAX) {
        return { records, cursor: { ends, scanned }, isLast: source === undefined };
      }
      const { record, position } = source.next!;
      const isInTime = record.timeMs >= query.sinceMs && record.timeMs < query.untilMs;
      if (isInTime && query.matches(record)) records.push(record);
      scanned[record.chain] = position;
      source.next = (await source.rest.next()).value;
    }
  }

  async verify(kept: readonly ChainHead[]): Promise<ChainReport> {
    const check = new ChainCheck(kept);
    for (const chain of await this.#chains()) await verifyChain(chain, check);
    return check.report();
  }

  async #chains(): Promise<StoredChain[]> {
    return (await this.#writers.all()).flatMap(({ number }) =>
      KINDS.map((kind) => new StoredChain(this.#records, chainName(number, kind))),
    );
  }
}

/** Yields the records of a chain that follow the position `scanned` in the order of the query. */
async function* scan(
  chain: StoredChain,
  head: Head,
  end: number,
  scanned: number | undefined,
  { newestFirst, withOpen, sinceMs, untilMs }: AuditQuery,
): AsyncGenerator<Found, undefined> {
  const [above, below] = newestFirst ? [0, scanned ?? Infinity] : [scanned ?? 0, Infinity];
  const inOrder = <T>(items: T[]): T[] => (newestFirst ? items.reverse() : items);
  const wanted = (found: Found[]): Found[] =>
    inOrder(found.filter(({ position }) => position > above && position < below));
  const chained = (records: AuditRecord[]): Found[] =>
    records
      .filter(({ sequence }) => sequence <= end)
      .map((record) => ({ position: record.sequence, record }));
  const open = withOpen ? openRecords(chain, head) : [];
  const newest = wanted([
    ...chained(chain.recordsOf(head)),
    ...open.map((record, i) => ({ position: end + 1 + i, record })),
  ]);
  if (newestFirst) yield* newest;
  const sealed = head.previous.sequence;
  const segments = above < sealed ? (await chain.index()).value.segments : [];
  const needed = segments.filter(({ last, firstMs, lastMs }, i) => {
    const first = (segments[i - 1]?.last ?? 0) + 1;
    const isInRange = last > above && last <= sealed && first < below && first <= end;
    return isInRange && lastMs >= sinceMs && firstMs < untilMs;
  });
  for (const listed of inOrder(needed)) {
    // The embedded engine reads synchronously, and other calls must not wait for a long scan.
    await nextTurn();
    const segment = await chain.segment(listed);
    if (segment !== undefined) yield* wanted(chained(chain.recordsOf(segment)));
  }
  if (!newestFirst) yield* newest;
}

function openRecords({ name: chain }: StoredChain, { open, records }: Head): AuditRecord[] {
  const earliestMs = records.at(-1)?.timeMs ?? 0;
  const unchained = { chain, sequence: 0, previousHash: "", hash: "" };
  return open
    .map((entry) => ({ ...entry, ...unchained, timeMs: Math.max(entry.timeMs, earliestMs) }))
    .sort((a, b) => a.timeMs - b.timeMs);
}

async function verifyChain(chain: StoredChain, check: ChainCheck): Promise<void> {
  const { name } = chain;
  const index = await chain.index();
  const head = await chain.head();
  if ((await chain.index()).revision !== index.revision) return verifyChain(chain, check);
  const { previous, end } = head.value;
  if (index.isDamaged) check.problem(name, 0, "has an index that can't be read");
  if (head.isDamaged) check.problem(name, 0, "has a head that can't be read");
  else if (end.sequence < index.value.end.sequence) {
    check.problem(name, index.value.end.sequence, "is in a segment, but the head ends before it");
  }
  let { expired } = index.value;
  let isBegun = false;
  for (const listed of [...index.value.segments, undefined]) {
    if (listed !== undefined && listed.last > previous.sequence) continue;
    await nextTurn();
    const segment = listed === undefined ? head.value : await chain.segment(listed);
    if (segment === undefined) {
      // The node may have deleted the segment during this check. Otherwise the next record shows the gap.
      if (listed!.last > (await chain.index()).value.expired) continue;
      expired = listed!.last;
      isBegun = false;
      continue;
    }
    const start = segment.previous;
    if (!isBegun)
      check.begin(name, start.sequence > expired ? { sequence: expired, hash: "" } : start);
    isBegun = true;
    for (const record of chain.recordsOf(segment)) check.add(record);
  }
  check.end(name, end);
}
