/**
 * Limits historical reads to revisions at which this shard owned the keys (kv/shard/fence.ts). At
 * other revisions its history is incomplete, and a read there could look like corruption.
 *
 * The writer thread can change the ownership during a read. So a read assumes the last known
 * ownership, and its result or error counts only if that is unchanged afterwards.
 */
import {
  type EventPosition,
  isVisibleEvent,
  type KeySpan,
  type Revision,
  readCeiling,
  type ShardState,
  toBound,
  toInterval,
  toRevision,
} from "../../kv/index.ts";
import type {
  EventsResult,
  GetResult,
  HistoryWindow,
  ScanResult,
  ShardPosition,
} from "../../replica/index.ts";
import { decodeRow } from "../errors.ts";
import { decodeSettings, SETTINGS_KEY, STATS_KEY } from "../meta.ts";
import type { StateViews } from "./state-views.ts";

export interface FencedRead extends KeySpan {
  /** The revision to read, or null for the latest. If null, recheck afterward who owns the keys. */
  readonly revision: Revision | null;
}

export class ReadFence {
  readonly #views: Readonly<Record<HistoryWindow, StateViews>>;
  #state: ShardState | null = null;
  #stateIndex = 0;

  constructor(views: Readonly<Record<HistoryWindow, StateViews>>) {
    this.#views = views;
  }

  position(): ShardPosition {
    const views = this.#views.visible;
    let stats = views.readStats();
    if (stats.shardingIndex !== this.#stateIndex) {
      const { engine } = views;
      const [row, settings = new Uint8Array(0)] = engine.getMany([STATS_KEY, SETTINGS_KEY]);
      stats = views.statsOf(row);
      const location = { path: engine.path, key: SETTINGS_KEY };
      this.#state = decodeRow(location, settings, decodeSettings).sharding ?? null;
      this.#stateIndex = stats.shardingIndex;
    }
    const { appliedIndex: index, revision, compactRevision } = stats;
    return { index, revision, compactRevision, stateIndex: this.#stateIndex, state: this.#state };
  }

  get(read: FencedRead, run: (ceiling: number) => GetResult): GetResult {
    for (;;) {
      const ceiling = this.#ceiling(read);
      try {
        const result = ceiling === null ? this.#rejection() : run(ceiling);
        if (this.#stillHolds(read, ceiling)) return result;
      } catch (error) {
        if (this.#stillHolds(read, ceiling)) throw error;
      }
    }
  }

  async scan(read: FencedRead, run: (ceiling: number) => Promise<ScanResult>): Promise<ScanResult> {
    for (;;) {
      const ceiling = this.#ceiling(read);
      try {
        const result = ceiling === null ? this.#rejection() : await run(ceiling);
        if (this.#stillHolds(read, ceiling)) return result;
      } catch (error) {
        if (this.#stillHolds(read, ceiling)) throw error;
      }
    }
  }

  /** Removes watch events that clients must not see, such as those of keys on another shard. */
  filter(from: EventPosition, result: EventsResult): EventsResult {
    const state = this.#refresh();
    if (state === null || result.type === "compacted") return result;
    if (from.revision < state.floor)
      return { type: "compacted", revision: toRevision(state.floor) };
    const events = result.events.filter(({ key, revision }) =>
      isVisibleEvent(state, toBound(key), revision),
    );
    return { ...result, events };
  }

  /** Returns the shard's current state. For an unsharded store, it reads nothing. */
  #refresh(): ShardState | null {
    const { visible, retained } = this.#views;
    return visible.sawSharding || retained.sawSharding ? this.position().state : null;
  }

  #ceiling(read: FencedRead): number | null {
    if (this.#state === null || read.revision === null) return Number.POSITIVE_INFINITY;
    return readCeiling(this.#state, toInterval(read), read.revision);
  }

  #stillHolds(read: FencedRead, ceiling: number | null): boolean {
    return read.revision === null || this.#refresh() === null || this.#ceiling(read) === ceiling;
  }

  #rejection(): Extract<GetResult, { readonly type: "failed" }> {
    const { revision } = this.#views.visible.readStats();
    return { type: "failed", code: "REVISION_COMPACTED", revision };
  }
}
