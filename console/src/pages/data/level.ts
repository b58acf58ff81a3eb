/**
 * One directory as it's shown: loads page after page as the user scrolls, and follows its changes.
 * All pages are of one revision, and changes begin right after it, so that nothing is missed.
 */
import type { ListPage, WatchedChange } from "@kvcluster/protocol";
import { computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { fetchJson } from "../../api/request.ts";
import { watch } from "../../api/watch.ts";
import { type ByteString, fromJson, inQuery } from "./byte-string.ts";
import { applyChanges, type KnownRows, rowsOf } from "./level-rows.ts";

const PAGE_ROWS = 200;
/** Changes are shown together, so that a busy directory doesn't keep the browser busy. */
const GATHER_MS = 150;
/** Above this rate of changes, the list stops following them until it's refreshed. */
const GATHERED_MAX = 500;
/** Changes of rows that no page has shown yet. */
const AHEAD_MAX = 2_000;

export interface LevelState extends KnownRows {
  /** Of the pages; null: none is here yet. */
  readonly revision: number | null;
  /** Why the last page can't be read. */
  readonly error: unknown;
  /** False: what changes now isn't shown. */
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
  /** What all keys begin with: a directory, maybe with the beginning of a name. */
  readonly begin: ByteString;
  readonly at: number | null;
}

export class Level {
  readonly state: Signal<LevelState> = signal(nothing);
  /** Keys that have just changed, shown or not, and the last revision at which they existed. */
  readonly changed: Signal<ReadonlyMap<ByteString, number>> = signal(new Map());
  /** Changes before the first page are never reported. False: it has neither come nor failed. */
  readonly hasBegun: ReadonlySignal<boolean> = computed(
    () => this.state.value.revision !== null || this.state.value.error !== null,
  );
  readonly #options: LevelOptions;
  readonly #left = new AbortController();
  #next: string | null = null;
  #isLoading = false;
  #gathered: WatchedChange[] = [];
  #gatheredAt = new Map<ByteString, number>();
  /** By key. Pages are of an older revision: these changes come on top. */
  readonly #ahead = new Map<ByteString, WatchedChange>();

  constructor(options: LevelOptions) {
    this.#options = options;
  }

  /** Loads the next page unless one is on its way. */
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
      // The list says that it isn't live any more; reading it again shows why.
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

  /** Keeps the changes behind the last row that is known. */
  #forgetShown(): void {
    const { rows, isComplete } = this.state.value;
    const last = rows.at(-1)?.id ?? "";
    for (const key of this.#ahead.keys()) if (isComplete || key <= last) this.#ahead.delete(key);
  }

  #change(change: Partial<LevelState>): void {
    this.state.value = { ...this.state.value, ...change };
  }
}

/** The directory as long as the component shows it. @param options null: none */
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
