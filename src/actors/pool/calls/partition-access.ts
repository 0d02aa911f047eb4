/** Sends queries and changes to one partition or to all of them, and builds paginated lists from the answers of all partitions. */
import { pushAll, sum } from "../../../base/collections/long-lists.ts";
import { CaxtonError } from "../../../base/errors.ts";
import { hashAddressText, partitionOf } from "../../message/address.ts";
import type { PartitionAnswers, PartitionCalls, PartitionQuery } from "../cluster-port.ts";
import type { AgentFilter } from "../../contract/agents.ts";
import type { FilteredPageRequest, Page } from "../../contract/pages.ts";
import type { Control } from "../../partition/control.ts";
import type { AddressFilter } from "../../partition/actor-views.ts";

const NO_PAGE_TOKEN = "";
/** Number of items that are read from a partition at once when a filter (`shows`) may hide some of them. */
const FILTERED_BATCH = 1000;
/** Size at which a page takes no further item. A page of the default length with contents of 256 KiB stays below it. */
const PAGE_BYTES = 32 * 1024 * 1024;

type WithoutFields = "agents" | "blobs" | "revisions" | "schedules" | "status" | "waiting";

export class PartitionAccess {
  readonly count: number;
  private readonly calls: PartitionCalls;

  constructor(calls: PartitionCalls, count: number) {
    this.calls = calls;
    this.count = count;
  }

  get ids(): number[] {
    return Array.from({ length: this.count }, (_, partition) => partition);
  }

  of(address: string): number {
    return partitionOf(hashAddressText(address), this.count);
  }

  query<K extends keyof PartitionAnswers>(query: PartitionQuery<K>): Promise<PartitionAnswers[K]> {
    return this.calls.query(query);
  }

  queryAll<K extends WithoutFields>(kind: K): Promise<PartitionAnswers[K][]> {
    return Promise.all(
      this.ids.map((partition) => this.query({ kind, partition } as PartitionQuery<K>)),
    );
  }

  control(partition: number, control: Control): Promise<void> {
    return this.calls.control(partition, control);
  }

  async controlAll(control: Control): Promise<void> {
    await Promise.all(this.ids.map((partition) => this.control(partition, control)));
  }

  /**
   * Returns a page of items, read from one partition after the other. The token for the next page has the partition and
   * the key of the last item on this page. With `bytesOf`, `read` may end its answer with the item that reaches `bytesMax`.
   */
  async page<T>(
    page: FilteredPageRequest<T>,
    read: (partition: number, after: string, max: number, bytesMax: number) => Promise<T[]>,
    keyOf: (item: T) => string,
    bytesOf: (item: T) => number = () => 0,
  ): Promise<Page<T>> {
    let [partition, after] = parsePageToken(page.pageToken);
    const items: T[] = [];
    const { pageSize, shows } = page;
    let bytes = 0;
    while (partition < this.count) {
      const max = shows === undefined ? pageSize - items.length : FILTERED_BATCH;
      const bytesMax = PAGE_BYTES - bytes;
      const found = await read(partition, after, max, bytesMax);
      for (const item of shows === undefined ? found : found.filter(shows)) {
        bytes += bytesOf(item);
        if (items.push(item) === pageSize || bytes >= PAGE_BYTES)
          return { items, nextPageToken: pageTokenOf(partition, keyOf(item)) };
      }
      if (found.length === max || sum(found.map(bytesOf)) >= bytesMax) after = keyOf(found.at(-1)!);
      else [partition, after] = [partition + 1, ""];
    }
    return { items };
  }

  /** Like `page`, but sorts the items by key across all partitions. So it reads from every partition for each page. */
  async sortedPage<T>(
    { pageSize, pageToken, shows }: FilteredPageRequest<T>,
    read: (partition: number, after: string, max: number) => Promise<T[]>,
    keyOf: (item: T) => string,
    isDescending = false,
  ): Promise<Page<T>> {
    let [, after] = parsePageToken(pageToken);
    const items: T[] = [];
    for (let max = pageSize + 1; ; max = Math.max(max, FILTERED_BATCH)) {
      const parts = await Promise.all(this.ids.map((partition) => read(partition, after, max)));
      const found = parts
        .flat()
        .sort((a, b) => (keyOf(a) < keyOf(b) === isDescending ? 1 : -1))
        .slice(0, max);
      pushAll(items, shows === undefined ? found : found.filter(shows));
      if (items.length > pageSize) {
        const nextPageToken = pageTokenOf(0, keyOf(items[pageSize - 1]!));
        return { items: items.slice(0, pageSize), nextPageToken };
      }
      if (found.length < max) return { items };
      after = keyOf(found.at(-1)!);
    }
  }
}

function pageTokenOf(partition: number, after: string): string {
  return Buffer.from(`${String(partition)}:${after}`).toString("base64url");
}

/** Converts a filter by namespace and agent into the address filter that partition queries use. */
export function addressFilter({ namespace, agent }: AgentFilter): AddressFilter {
  if (namespace === undefined) return { prefix: "", agent };
  return { prefix: agent === undefined ? `${namespace}/` : `${namespace}/${agent}/` };
}

function parsePageToken(token: string | undefined): [partition: number, after: string] {
  if (token === undefined || token === NO_PAGE_TOKEN) return [0, ""];
  const match = /^(\d{1,5}):(.*)$/s.exec(Buffer.from(token, "base64url").toString("utf8"));
  if (match === null) {
    throw new CaxtonError("INVALID_ARGUMENT", "The page token was not issued by this server.");
  }
  return [Number(match[1]), match[2]!];
}
