/**
 * The names of the actors and agents that were erased after a restored moment. They are kept in pages until the server is resumed.
 *
 * An erasure of a listed name repeats the one that the restore has undone. Another restore must not take it for a new one: its
 * moment may have the first erasure, and then a new actor with that address.
 */
import {
  decodeJson,
  encodeJson,
  JsonRecord,
  type RecordKey,
  type Storage,
} from "../../storage/index.ts";
import type { LaterErasures } from "../contract/pause.ts";
import { DeletionMarks, markIdOf } from "../history/deletion-marks.ts";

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

/** Returns the ids of the tombstones of the listed names. */
export function listedIds(records: Iterable<readonly [string, Uint8Array]>): Set<string> {
  const pages = [...records].filter(([key]) => key.startsWith(PREFIX));
  return new Set(pages.flatMap(([, value]) => decodeJson<string[]>(value).map(markIdOf)));
}

/** Notes in the tombstones which erasures were repeats. Deletes the last page first, so that the rest stays readable after a crash. */
export async function dropLaterErasures(storage: WithRecords): Promise<void> {
  const pages = await storage.records.list(PREFIX);
  const listed = listedIds(pages.map(({ key, value }) => [key, value]));
  const marks = new DeletionMarks(storage);
  const repeats = [...(await marks.read()).marks.keys()].filter((id) => listed.has(id));
  await marks.change(repeats, (mark) => mark && { ...mark, isRepeat: true });
  for (let page = pages.length - 1; page >= 0; page--) {
    await storage.records.delete(`${PREFIX}${page}`, null);
  }
}
