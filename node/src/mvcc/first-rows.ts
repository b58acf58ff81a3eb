/** Reads a range of few rows as a whole, such as the leases. Scans of keys have turns instead. */
import type { KeyRange } from "../kv/index.ts";
import type { Engine, EngineRow } from "./engine.ts";

/** Rows that are read at a time. */
const ROWS_MAX = 1000;

/** The first `max` rows of a range. */
export function firstRows(engine: Engine, range: KeyRange, max: number): readonly EngineRow[] {
  const rows = engine.iterate(range);
  const found: EngineRow[] = [];
  try {
    while (found.length < max) {
      const batch = rows.next(Math.min(max - found.length, ROWS_MAX));
      if (batch.length === 0) break;
      found.push(...batch);
    }
  } finally {
    rows.close();
  }
  return found;
}
