/**
 * Consistent views of the applied state while another thread writes it. Each view has the rows and
 * the stats of one moment, so the reader knows which revisions it can read.
 */
import type { Revision } from "../../kv/index.ts";
import type { HistoryWindow, ReadFailure } from "../../replica/index.ts";
import type { Engine, EngineIterator, EngineRange } from "../engine.ts";
import { corrupt, decodeRow, type StorageError } from "../errors.ts";
import { PAST_RANGE, type PastPoint, PastVersions } from "../history/past-versions.ts";
import { blankStats, decodeStats, STATS_KEY, type StateStats } from "../meta.ts";

/** The iterators that a read has opened and must close. */
export type Opened = Pick<EngineIterator, "close">[];

/** An open view of old key versions, with the store's revisions as of that view or later. */
export interface OpenedPast {
  readonly versions: PastVersions;
  readonly stats: StateStats;
}

export class StateViews {
  readonly engine: Engine;
  /** Whether any read so far has found sharding metadata in the store. */
  sawSharding = false;
  readonly #batchBytesMax: number;
  readonly #window: HistoryWindow;

  /** Creates views of the stored state, whose iterators read `batchBytesMax` at a time. */
  constructor(engine: Engine, batchBytesMax: number, window: HistoryWindow) {
    this.#window = window;
    this.engine = engine;
    this.#batchBytesMax = batchBytesMax;
  }

  /** Opens one iterator, reads the stats with it, and then seeks to the range. */
  open(
    range: Pick<EngineRange, "start" | "end" | "sharesMemory">,
    opened: Opened,
  ): { readonly rows: EngineIterator; readonly stats: StateStats } {
    const rows = this.engine.iterate({
      start: STATS_KEY,
      end: range.end,
      cached: true,
      sharesMemory: range.sharesMemory ?? false,
      batchBytesMax: this.#batchBytesMax,
    });
    opened.push(rows);
    const [first] = rows.next(1);
    const isStats = first !== undefined && Buffer.compare(first.key, STATS_KEY) === 0;
    rows.seek(range.start);
    return { rows, stats: this.statsOf(isStats ? first.value : undefined) };
  }

  /** Opens a view of old key versions. Call it after reading the current ones, to miss none. */
  openPast(point: PastPoint, opened: Opened): OpenedPast {
    const { rows, stats } = this.open(PAST_RANGE, opened);
    const versions = new PastVersions(this.engine, rows, point);
    opened.push(versions);
    return { versions, stats };
  }

  readStats(): StateStats {
    return this.statsOf(this.engine.getMany([STATS_KEY])[0]);
  }

  lostValue(revision: Revision): StorageError {
    return corrupt(this.engine.path, `a value that can be read at revision ${revision} is missing`);
  }

  /** Decodes the store's stats. Internal readers also see compacted revisions not yet deleted. */
  statsOf(row: Uint8Array | undefined): StateStats {
    if (row === undefined) return blankStats();
    const stats = decodeRow({ path: this.engine.path, key: STATS_KEY }, row, decodeStats);
    this.sawSharding ||= stats.shardingIndex > 0;
    if (this.#window === "retained") stats.compactRevision = stats.retainedRevision;
    return stats;
  }
}

/** Returns why a revision can't be read, or null if it can. */
export function windowFailure(stats: StateStats, revision: Revision): ReadFailure | null {
  if (revision > stats.revision) return "REVISION_IN_FUTURE";
  return revision < stats.compactRevision ? "REVISION_COMPACTED" : null;
}
