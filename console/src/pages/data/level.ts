/**
 * The list of keys in one directory. It loads pages as the user scrolls, and watches for changes.
 * All pages are read at one revision and the watch starts right after it, so no change is missed.
 */
import type { ListPage, WatchedChange } from "@kvcluster/protocol";
import { computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { fetchJson } from "../../api/request.ts";
import { watch } from "../../api/watch.ts";
import { type ByteString, fromJson, inQuery } from "./byte-string.ts";
import { applyChanges, type KnownRows, rowsOf } from "./level-rows.ts";

const PAGE_ROWS = 200;
/** How long changes are batched before rendering, so a busy directory doesn't slow the page. */
const GATHER_MS = 150;
/** If more changes than this await rendering, the key list stops updating until refreshed. */
const GATHERED_MAX = 500;
/** Maximum number of changes that are kept for rows whose pages aren't loaded yet. */
const AHEAD_MAX = 2_000;

export interface LevelState extends KnownRows {
  /** The revision at which the pages are read, or null before the first page. */
  readonly revision: number | null;
  /** The error with which loading the last page failed. */
  readonly error: unknown;
  /** Whether the list still follows changes as they happen. */
  readonly isLive: boolean;
}

const nothing: LevelState = {
  rows: [],
  isComplete: false,
  revision: null,
  error: null,
  isLive: true,
};

export interface LevelOptions {
  /** The prefix of the listed keys: a directory, possibly followed by the start of a name. */
  readonly begin: ByteString;
  readonly at: number | null;
}

export class Level {
  readonly state: Signal<LevelState> = signal(nothing);
  /** Recently changed keys, even unlisted ones, each with the last revision at which it existed. */
  readonly changed: Signal<ReadonlyMap<ByteString, number>> = signal(new Map());
  /** Whether the first page of keys has loaded or failed. Watching starts only after that. */
  readonly hasBegun: ReadonlySignal<boolean> = computed(
    () => this.state.value.revision !== null || this.state.value.error !== null,
  );
  readonly #options: LevelOptions;
  readonly #left = new AbortController();
  #next: string | null = null;
  #isLoading = false;
  #gathered: WatchedChange[] = [];
  #gatheredAt = new Map<ByteString, number>();
  /** Watched changes to keys that aren't loaded yet. They're applied when their page loads. */
  readonly #ahead = new Map<ByteString, WatchedChange>();

  constructor(options: LevelOptions) {
    this.#options = options;
  }

  /** Loads the directory's next page of keys, unless one is already loading. */
  loadMore(): void {
    if (this.#isLoading || this.state.value.isComplete) return;
    this.#isLoading = true;
    this.#load().then(
      () => {
        this.#isLoading = false;
      },
      (error: unknown) => {
        this.#isLoading = false;
        if (!this.#left.signal.aborted) this.#change({ error });
      },
    );
  }

  close(): void {
    this.#left.abort();
  }

  async #load(): Promise<void> {
    const { begin, at } = this.#options;
    const isFirst = this.#next === null;
    const parameters = [
      `prefix=${inQuery(begin)}&delimiter=%2F&limit=${PAGE_ROWS}`,
      ...(this.#next === null ? [] : [`continue=${this.#next}`]),
      ...(at === null || this.#next !== null ? [] : [`revision=${at}`]),
    ];
    const { signal } = this.#left;
    const page = await fetchJson<ListPage>(`/v1/kv?${parameters.join("&")}`, { signal });
    this.#next = page.continue ?? null;
    const isComplete = this.#next === null;
    const known = { rows: [...this.state.value.rows, ...rowsOf(page)], isComplete };
    const rows = applyChanges(known, [...this.#ahead.values()], begin);
    const { revision } = page;
    this.#change({ rows, isComplete, revision, error: null });
    this.#forgetShown();
    if (isFirst && at === null) void this.#follow(revision);
  }

  async #follow(revision: number): Promise<void> {
    const { signal } = this.#left;
    const range = `prefix=${inQuery(this.#options.begin)}`;
    try {
      for await (const delivered of watch(range, { revision: revision + 1, signal })) {
        const { changes } = delivered;
        if (changes.length === 0) continue;
        if (this.#gathered.length === 0) setTimeout(() => this.#apply(), GATHER_MS);
        this.#gathered.push(...changes);
        for (const change of changes) {
          const existedAt = delivered.revision - (change.type === "delete" ? 1 : 0);
          this.#gatheredAt.set(fromJson(change), existedAt);
        }
        if (this.#gathered.length > GATHERED_MAX || this.#ahead.size > AHEAD_MAX) break;
      }
    } catch {
      // If the watch fails, just mark the key list as no longer live. A refresh shows the error.
    }
    if (!signal.aborted) this.#change({ isLive: false });
  }

  #apply(): void {
    const [changes, existedAt] = [this.#gathered, this.#gatheredAt];
    this.#gathered = [];
    this.#gatheredAt = new Map();
    if (this.#left.signal.aborted) return;
    for (const change of changes) this.#ahead.set(fromJson(change), change);
    this.#change({ rows: applyChanges(this.state.value, changes, this.#options.begin) });
    this.changed.value = existedAt;
    this.#forgetShown();
  }

  /** Drops buffered watch changes for the rows already loaded. Keeps those for later pages. */
  #forgetShown(): void {
    const { rows, isComplete } = this.state.value;
    const last = rows.at(-1)?.id ?? "";
    for (const key of this.#ahead.keys()) if (isComplete || key <= last) this.#ahead.delete(key);
  }

  #change(change: Partial<LevelState>): void {
    this.state.value = { ...this.state.value, ...change };
  }
}

/**
 * Loads and watches a directory while the component is mounted.
 * @param options null for none
 */
export function useLevel(options: LevelOptions | null, round = 0): Level | null {
  const { begin = null, at = null } = options ?? {};
  const level = useMemo(
    () => (begin === null ? null : new Level({ begin, at })),
    [begin, at, round],
  );
  useEffect(() => {
    level?.loadMore();
    return () => level?.close();
  }, [level]);
  return level;
}
