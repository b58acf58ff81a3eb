/** Stores the counted work of each load, and compares two counts. */
import { readFileSync, writeFileSync } from "node:fs";

type Numbers = Readonly<Record<string, number>>;

/** The work of all three nodes for one operation. */
export interface Cost {
  readonly counts: Numbers;
  /** The calls of each function, by file and name. */
  readonly functions: Numbers;
  /** By how much a count may differ between machines. */
  readonly margin?: number;
}

/** The cost of each load, by its name. */
export type Costs = Record<string, Cost>;

const CHANGE_MAX = 0.03;
/** A function with a smaller share of a load's calls isn't stored. */
const SHARE_MIN = 1 / 4000;
const FUNCTIONS_NAMED = 12;

function rounded(value: number): number {
  return value >= 1000 ? Math.round(value) : Number(value.toPrecision(3));
}

function readTable(name: keyof Cost): ReadonlyMap<string, Numbers> {
  const lines = readFileSync(new URL(`${name}.tsv`, import.meta.url), "utf8").split("\n");
  const [[, ...loads] = [], ...rows] = lines.filter(Boolean).map((line) => line.split("\t"));
  const column = (at: number) => rows.map(([item, ...cells]) => [item, Number(cells[at])]);
  return new Map(loads.map((load, at) => [load, Object.fromEntries(column(at))]));
}

export function readCosts(): Costs {
  const functions = readTable("functions");
  return Object.fromEntries(
    Array.from(readTable("counts"), ([load, counts]) => [
      load,
      { counts, functions: functions.get(load) ?? {} },
    ]),
  );
}

/** Writes counts.tsv and functions.tsv, each with a column for each load. */
export function writeCosts(costs: Costs): void {
  const all = Object.values(costs);
  for (const name of ["counts", "functions"] as const) {
    const items = all.flatMap((cost) => {
      const least = name === "counts" ? 0 : SHARE_MIN * (cost.counts["calls"] ?? 0);
      return Object.entries(cost[name]).flatMap(([item, value]) => (value > least ? item : []));
    });
    const rows = [...new Set(items)]
      .sort()
      .map((item) => [item, ...all.map((cost) => rounded(cost[name][item] ?? 0))]);
    const lines = [[name, ...Object.keys(costs)], ...rows].map((row) => `${row.join("\t")}\n`);
    writeFileSync(new URL(`${name}.tsv`, import.meta.url), lines.join(""));
  }
}

function changesOf(before: Numbers, after: Numbers) {
  return Object.keys({ ...before, ...after }).map((name) => {
    const [from, to] = [before[name] ?? 0, rounded(after[name] ?? 0)];
    return { from, to, text: `${name}: ${from} → ${to}` };
  });
}

/**
 * Describes each count that has changed by 3 % or more, and the functions that grew the most. A
 * count that has fallen must be stored too, or it could rise again unnoticed.
 */
export function compareCosts(stored: Costs, counted: Costs): readonly string[] {
  return Object.entries(counted).flatMap(([load, after]) => {
    const before = stored[load] ?? { counts: {}, functions: {} };
    const changes = changesOf(before.counts, after.counts).filter(
      ({ from, to }) =>
        Math.abs(to - from) > (after.margin ?? 0) && Math.abs(to - from) >= CHANGE_MAX * from,
    );
    const lines = changes.map(({ text }) => `${load}, ${text}`);
    if (changes.every(({ from, to }) => to < from)) return lines;
    const grown = changesOf(before.functions, after.functions)
      .filter(({ from, to }) => to > from)
      .sort((one, other) => other.to - other.from - (one.to - one.from));
    return [...lines, ...grown.slice(0, FUNCTIONS_NAMED).map(({ text }) => `    ${text}`)];
  });
}
