/**
 * Consistent views of the applied state, for readers over an engine that another thread writes:
 * rows, and the figures of the same moment that say which revisions can be read.
 */
import type { KeyRange, Revision } from "../../kv/index.ts";
import type { HistoryWindow, ReadFailure } from "../../replica/index.ts";
import { decodeRow } from "../decoding.ts";
import type { Engine, EngineIterator } from "../engine.ts";
import { corrupt, type StorageError } from "../errors.ts";
import { PAST_RANGE, PastVersions } from "../history/past-versions.ts";
import { blankFigures, decodeFigures, FIGURES_KEY, type StateFigures } from "../meta.ts";

/** What a reader has opened and must close. */
export type Opened = Pick<EngineIterator, "close">[];

/** The past, and figures that are no older than any row of it. */
export interface OpenedPast {
  readonly versions: PastVersions;
  readonly figures: StateFigures;
}

export class StateViews {
  readonly engine: Engine;
  readonly #batchBytesMax: number;
  readonly #window: HistoryWindow;

  /** @param batchBytesMax bytes that a walk reads at a time */
  constructor(engine: Engine, batchBytesMax: number, window: HistoryWindow) {
    this.#window = window;
    this.engine = engine;
    this.#batchBytesMax = batchBytesMax;
  }

  /** One iterator: the figures first, then placed at the range, both of the same moment. */
  open(
    range: KeyRange,
    opened: Opened,
  ): { readonly rows: EngineIterator; readonly figures: StateFigures } {
    const rows = this.engine.iterate({
      start: FIGURES_KEY,
      end: range.end,
      cached: true,
      batchBytesMax: this.#batchBytesMax,
    });
    opened.push(rows);
    const [first] = rows.next(1);
    const isFigures = first !== undefined && Buffer.compare(first.key, FIGURES_KEY) === 0;
    rows.seek(range.start);
    return { rows, figures: this.figuresOf(isFigures ? first.value : undefined) };
  }

  /** To be called after the records were read that it starts from (see `PastVersions`). */
  openPast(revision: Revision, opened: Opened): OpenedPast {
    const { rows, figures } = this.open(PAST_RANGE, opened);
    const versions = new PastVersions(this.engine, rows, revision);
    opened.push(versions);
    return { versions, figures };
  }

  readFigures(): StateFigures {
    return this.figuresOf(this.engine.getMany([FIGURES_KEY])[0]);
  }

  lostValue(revision: Revision): StorageError {
    return corrupt(this.engine.path, `a value that can be read at revision ${revision} is missing`);
  }

  /** Their compact revision is where the window of these views begins. */
  figuresOf(row: Uint8Array | undefined): StateFigures {
    if (row === undefined) return blankFigures();
    const figures = decodeRow({ path: this.engine.path, key: FIGURES_KEY }, row, decodeFigures);
    if (this.#window === "retained") figures.compactRevision = figures.retainedRevision;
    return figures;
  }
}

/** Why a revision can't be read; null if it can. */
export const windowFailure = (figures: StateFigures, revision: Revision): ReadFailure | null => {
  if (revision > figures.revision) return "REVISION_IN_FUTURE";
  return revision < figures.compactRevision ? "REVISION_COMPACTED" : null;
};
