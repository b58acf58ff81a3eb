/** Reads all keys below a prefix at one revision, page by page. */
import type { ListItem, ListPage } from "@kvcluster/protocol";
import { fetchRetrying } from "../../api/request.ts";
import { type ByteString, inQuery } from "./byte-string.ts";

const PAGE_ROWS = 1_000;

/**
 * Yields the pages of a prefix.
 * @param at the revision, or null for the current one
 */
export async function* listAll(prefix: ByteString, at: number | null): AsyncGenerator<ListItem> {
  let rest = at === null ? "" : `&revision=${at}`;
  for (;;) {
    const page = await fetchRetrying<ListPage>(
      `/v1/kv?prefix=${inQuery(prefix)}&limit=${PAGE_ROWS}${rest}`,
    );
    yield* page.items;
    if (page.continue === undefined) return;
    rest = `&continue=${page.continue}`;
  }
}

/** Returns the revision at which a prefix would be listed. Fails if `at` can't be read. */
export async function readableRevision(prefix: ByteString, at: number | null): Promise<number> {
  const path = `/v1/kv?prefix=${inQuery(prefix)}&limit=1&keysOnly=true`;
  return (await fetchRetrying<ListPage>(at === null ? path : `${path}&revision=${at}`)).revision;
}
