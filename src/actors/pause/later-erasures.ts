/** The names of the actors and agents that were erased after a restored moment. They are kept in pages until the server is resumed. */
import { encodeJson, JsonRecord, type RecordKey, type Storage } from "../../storage/index.ts";
import type { LaterErasures } from "../contract/pause.ts";

const PREFIX = "restore/erasures/" satisfies RecordKey;
/** Keeps a record below 256 KiB. */
const PAGE_NAMES_MAX = 250;

type WithRecords = Pick<Storage, "records">;

/** Called by every restore. Pages that the records have already stay only if their server was still paused. */
export function addLaterErasures(records: Map<string, Uint8Array>, names: readonly string[]): void {
  const pages = (): string[] => [...records.keys()].filter((key) => key.startsWith(PREFIX));
  if (!records.has("node/pause" satisfies RecordKey))
    for (const key of pages()) records.delete(key);
  let page = pages().length;
  for (let at = 0; at < names.length; at += PAGE_NAMES_MAX) {
    records.set(`${PREFIX}${page++}`, encodeJson(names.slice(at, at + PAGE_NAMES_MAX)));
  }
}

export async function readLaterErasures(
  storage: WithRecords,
  page: number,
): Promise<LaterErasures> {
  const read = async (number: number): Promise<string[] | undefined> =>
    (await new JsonRecord<string[]>(`${PREFIX}${number}`).read(storage)).value;
  return { names: (await read(page)) ?? [], hasMore: (await read(page + 1)) !== undefined };
}

/** Deletes the last page first, so that the rest stays readable after a crash. */
export async function dropLaterErasures({ records }: WithRecords): Promise<void> {
  for (let page = (await records.list(PREFIX)).length - 1; page >= 0; page--) {
    await records.delete(`${PREFIX}${page}`, null);
  }
}
