/**
 * Finds the busiest clients, prefixes or keys in bounded memory. When the table is full, it drops
 * the less busy half. So a count is a lower bound, and it's exact for a row that has stayed in the
 * busier half, as in Lossy Counting (Manku and Motwani, 2002). Pure.
 */
import type { Usage } from "@kvcluster/protocol";
import { noUsage } from "./request-record.ts";

export const ROWS_MAX = 512;

export type UsageSum = ReturnType<typeof noUsage>;

export interface UsageRow {
  /** The prefix of the tenant whose clients have caused the load, or null. */
  readonly tenant: string | null;
  readonly usage: UsageSum;
}

export function addUsage(sum: UsageSum, usage: Usage, weight = 1): UsageSum {
  sum.requests += weight * usage.requests;
  sum.bytes += weight * usage.bytes;
  sum.rows += weight * usage.rows;
  sum.rangeMs += weight * usage.rangeMs;
  sum.ms += weight * usage.ms;
  sum.conflicts += weight * usage.conflicts;
  return sum;
}

export function totalOf(rows: readonly UsageRow[]): UsageSum {
  return rows.reduce((sum, { usage }) => addUsage(sum, usage), noUsage());
}

/** Sorts rows by their largest share of any measure, the busiest first. */
export function busiest<Row extends UsageRow>(rows: readonly Row[]): Row[] {
  const total = totalOf(rows);
  const ranked = rows.map((row) => {
    const { requests, bytes, rows: scanned, ms } = row.usage;
    const share = Math.max(
      requests / (total.requests || 1),
      bytes / (total.bytes || 1),
      scanned / (total.rows || 1),
      ms / (total.ms || 1),
    );
    return { row, share };
  });
  return ranked.sort((a, b) => b.share - a.share).map(({ row }) => row);
}

/** The usage in the current period and in the one before. */
export class UsageTable<Row extends UsageRow> {
  #current = new Map<string, Row>();
  #previous = new Map<string, Row>();

  /** The number of rows in the current period. */
  get size(): number {
    return this.#current.size;
  }

  get(id: string): Row | undefined {
    return this.#current.get(id);
  }

  insert(id: string, row: Row): Row {
    if (this.#current.size >= ROWS_MAX) this.#prune();
    this.#current.set(id, row);
    return row;
  }

  /** Starts a new period. */
  rotate(): void {
    this.#previous = this.#current;
    this.#current = new Map();
  }

  /** Returns the rows of both periods, the busiest first. */
  read(isVisible: (row: Row) => boolean): Row[] {
    const rows = new Map(this.#previous);
    for (const [id, row] of this.#current) {
      const before = rows.get(id);
      rows.set(id, before === undefined ? row : { ...row, usage: totalOf([before, row]) });
    }
    return busiest([...rows.values()].filter(isVisible));
  }

  /** Keeps the busiest rows of all, and the busiest of each tenant, so that none can hide another. */
  #prune(): void {
    const rows = busiest([...this.#current.values()]);
    const seen = new Map<string | null, number>();
    const ranked = rows.map((row, rank) => {
      const ownRank = seen.get(row.tenant) ?? 0;
      seen.set(row.tenant, ownRank + 1);
      return { row, rank: rank < ROWS_MAX / 4 ? -1 : ownRank };
    });
    const dropped = ranked.sort((a, b) => a.rank - b.rank).slice(ROWS_MAX / 2);
    const isDropped = new Set(dropped.map(({ row }) => row));
    for (const [id, row] of this.#current) if (isDropped.has(row)) this.#current.delete(id);
  }
}
