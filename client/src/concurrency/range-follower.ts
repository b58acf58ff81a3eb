/**
 * Keeps a copy of a range current: lists it, and watches from that revision. After a compaction or
 * a replaced cluster, it lists again and reports the differences as changes.
 */

import { toBase64 } from "../encoding.ts";
import type { Entry } from "../entries.ts";
import { KVClientError } from "../errors.ts";
import type { EntryPage } from "../http/decode-documents.ts";
import type { CallOptions } from "../options.ts";
import { pause } from "../pause.ts";
import type { KeyRange, ListOptions } from "../requests.ts";
import { type KeyChange, type RevisionChanges, resumeAfter, type WatchOptions } from "../watch.ts";
import type { Store } from "./store.ts";

/** The entries of a range, indexed by the string that `idOf` makes of each key. */
export type Entries = ReadonlyMap<string, Entry>;

/** The entries of a watched key range at one revision, and the changes that led to them. */
export interface RangeView extends RevisionChanges {
  readonly entries: Entries;
}

/** Pause before a range is listed again. */
const RELIST_MS = 500;

/** Converts a key to a string for use in a Map, which would compare byte arrays by identity. */
export function idOf(key: Uint8Array): string {
  return toBase64(key);
}

/**
 * Yields all entries of a key range, and again after each change, until the signal fires. The map
 * of entries is updated in place. `timeoutMs` limits only the initial read.
 * @throws KVClientError if the initial read fails, or the caller loses its permission
 */
export async function* followRange(
  client: Store,
  range: KeyRange,
  { onStatus = () => undefined, ...options }: CallOptions & Pick<WatchOptions, "onStatus">,
): AsyncGenerator<RangeView, void, void> {
  const { signal = new AbortController().signal } = options;
  const entries = new Map<string, Entry>();
  let listed = await listRange(client, range, options);
  while (!signal.aborted) {
    let { revision } = listed;
    const changes = differences(entries, listed.entries);
    for (const change of changes) apply(entries, change);
    yield { revision, changes, entries };
    try {
      for await (const delivered of client.watch({
        ...range,
        ...resumeAfter(listed),
        onStatus,
        signal,
      })) {
        revision = delivered.revision;
        yield { revision, changes: delivered.changes.map((one) => apply(entries, one)), entries };
      }
    } catch (error) {
      if (!isCompacted(error)) throw error;
      listed = await listAgain(client, range, signal);
    }
  }
}

function isCompacted(error: unknown): boolean {
  return error instanceof KVClientError && error.code === "REVISION_COMPACTED";
}

export interface Listed extends Pick<EntryPage, "revision" | "clusterId"> {
  readonly entries: Entries;
}

/** Reads all pages of a range at one revision. */
export async function listRange(
  client: Store,
  range: KeyRange,
  options: ListOptions,
): Promise<Listed> {
  const entries = new Map<string, Entry>();
  let listed: Listed = { revision: 0, clusterId: null, entries };
  for await (const page of client.pages({ ...range, ...options })) {
    listed = { revision: page.revision, clusterId: page.clusterId, entries };
    for (const entry of page.entries) entries.set(idOf(entry.key), entry);
  }
  return listed;
}

/** Lists the range again, and retries for as long as the cluster is unavailable. */
async function listAgain(client: Store, range: KeyRange, signal: AbortSignal): Promise<Listed> {
  for (;;) {
    try {
      return await listRange(client, range, { signal });
    } catch (error) {
      const canResume = error instanceof KVClientError && error.retryable;
      if (signal.aborted || !(canResume || isCompacted(error))) throw error;
      await pause(RELIST_MS, signal);
    }
  }
}

/**
 * Applies a change to the entries.
 * @returns the change, with the key's previous entry
 */
function apply(entries: Map<string, Entry>, change: KeyChange): KeyChange {
  const id = idOf(change.key);
  const previous = entries.get(id) ?? null;
  if (change.entry === null) entries.delete(id);
  else entries.set(id, change.entry);
  return { ...change, previous };
}

/** Returns the changes that turn one set of entries into another. */
export function differences(from: Entries, to: Entries): readonly KeyChange[] {
  const changes: KeyChange[] = [];
  for (const [id, previous] of from) {
    if (to.has(id)) continue;
    changes.push({ type: "delete", key: previous.key, entry: null, created: false, previous });
  }
  for (const [id, entry] of to) {
    const previous = from.get(id) ?? null;
    if (previous !== null && isSame(previous, entry)) continue;
    const created = previous?.createRevision !== entry.createRevision;
    changes.push({ type: "put", key: entry.key, entry, created, previous });
  }
  return changes;
}

/** Compares entries, including values: a recreated cluster may reuse a revision. */
function isSame(one: Entry, other: Entry): boolean {
  return one.modRevision === other.modRevision && toBase64(one.value) === toBase64(other.value);
}
