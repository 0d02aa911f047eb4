/** Fetches pages until `limit` rows are collected. Prints a note if the server has more rows. */
import { pushAll } from "../src/base/collections/long-lists.ts";
import { note } from "./output.ts";

const PAGE_SIZE_MAX = 1000;

export async function collectPages<T>(
  limit: number,
  fetchPage: (
    pageSize: number,
    pageToken: string,
  ) => Promise<{ items: T[]; nextPageToken: string }>,
  moreText = `There are more than ${limit}; raise --limit to see them.`,
): Promise<T[]> {
  const collected: T[] = [];
  let pageToken = "";
  do {
    const pageSize = Math.min(PAGE_SIZE_MAX, limit - collected.length);
    const page = await fetchPage(pageSize, pageToken);
    pushAll(collected, page.items);
    pageToken = page.nextPageToken;
  } while (pageToken !== "" && collected.length < limit);
  if (pageToken !== "") note(moreText);
  return collected;
}
