/** Adds up the load reports of all members, for `kv top`, the console and the health rules. */
import {
  type ClientLoad,
  type JsonKey,
  type KeyLoad,
  type MemberLoad,
  type SlowRequest,
  type StageTimes,
  type Usage,
  type WatchGroup,
  workOf,
} from "@kvcluster/protocol";

/** The load of a store. All usage is per second. */
export interface LoadSummary {
  readonly total: Usage;
  readonly clients: readonly ClientLoad[];
  readonly prefixes: readonly KeyLoad[];
  readonly keys: readonly KeyLoad[];
  /** The latest first. */
  readonly slow: readonly (SlowRequest & { readonly member: string })[];
  /** The watches that are behind, the furthest first. */
  readonly watches: readonly (WatchGroup & { readonly member: string })[];
}

/** The orders in which the busiest clients and keys can be listed. */
export const loadOrders = ["time", "requests", "bytes", "rows"] as const;
export type LoadOrder = (typeof loadOrders)[number];

const MEASURES = ["requests", "bytes", "rows", "rangeMs", "ms", "conflicts"] as const;
/** A prefix isn't listed if a longer one has this share of its load. */
const COVERED_SHARE = 0.9;

export function showKey({ key, keyBase64 }: JsonKey): string {
  return key ?? (keyBase64 === undefined ? "" : `base64:${keyBase64}`);
}

export function showWatched({ keys, start, end = {} }: WatchGroup): string {
  const first = showKey(start);
  if (keys === "key") return first;
  if (keys === "prefix") return first === "" ? "all keys" : `${first}…`;
  return `${first} to ${showKey(end) || "the last key"}`;
}

export function showClient({ subject, issuer, tenant }: ClientLoad | SlowRequest): string {
  return `${subject || issuer}${tenant === undefined ? "" : ` (${tenant})`}`;
}

/** Formats a rate with a precision that suits its size: `0.4`, `1,250`. */
export function formatRate(rate: number): string {
  return rate.toLocaleString("en-US", { maximumFractionDigits: rate < 10 ? 1 : 0 });
}

/** Returns the stage in which most of the time was spent. */
export function longestStage(...times: readonly StageTimes[]): string {
  const sums = new Map<string, number>();
  for (const [stage, ms] of times.flatMap((one) => Object.entries(one)))
    sums.set(stage, (sums.get(stage) ?? 0) + ms);
  return [...sums].sort(([, a], [, b]) => b - a)[0]?.[0] ?? "";
}

function usageOf(measure: (name: keyof Usage) => number): Usage {
  const [requests = 0, bytes = 0, rows = 0, rangeMs = 0, ms = 0, conflicts = 0] =
    MEASURES.map(measure);
  return { requests, bytes, rows, rangeMs, ms, conflicts };
}

/** Converts rows to rates, and adds up those with the same ID. The busiest gives the other fields. */
function merge<Row extends Usage>(
  members: readonly MemberLoad[],
  rowsOf: (member: MemberLoad) => readonly Row[],
  idOf: (row: Row) => string,
): Row[] {
  const rates = members.flatMap((member) =>
    rowsOf(member).map((row) => ({
      ...row,
      ...usageOf((name) => (1000 * row[name]) / Math.max(1000, member.periodMs)),
    })),
  );
  const merged = new Map<string, Row>();
  for (const row of rates.sort((a, b) => workOf(b) - workOf(a))) {
    const known = merged.get(idOf(row));
    merged.set(idOf(row), known ? { ...known, ...usageOf((at) => known[at] + row[at]) } : row);
  }
  return [...merged.values()];
}

function covers(longer: KeyLoad, prefix: KeyLoad): boolean {
  if (longer === prefix || !prefix.key || !longer.key?.startsWith(prefix.key)) return false;
  return MEASURES.every((name) => longer[name] >= COVERED_SHARE * prefix[name]);
}

export function summarizeLoad(members: readonly MemberLoad[], by: LoadOrder = "time"): LoadSummary {
  const measure = by === "time" ? "ms" : by;
  const order = (a: Usage, b: Usage): number => b[measure] - a[measure] || workOf(b) - workOf(a);
  const idOf = (one: ClientLoad): string => JSON.stringify([one.issuer, one.subject, one.tenant]);
  const [total = usageOf(() => 0)] = merge(
    members,
    (one) => [one.total],
    () => "",
  );
  const prefixes = merge<KeyLoad>(members, (one) => one.prefixes, showKey).sort(order);
  return {
    total,
    clients: merge(members, (one) => one.clients, idOf).sort(order),
    prefixes: prefixes.filter((prefix) => !prefixes.some((longer) => covers(longer, prefix))),
    keys: merge<KeyLoad>(members, (one) => one.keys, showKey).sort(order),
    slow: members
      .flatMap(({ name, slow }) => slow.map((one) => ({ ...one, member: name })))
      .sort((a, b) => b.at - a.at),
    watches: members
      .flatMap(({ name, watches }) => watches.map((one) => ({ ...one, member: name })))
      .filter(({ behind }) => behind > 0)
      .sort((a, b) => b.behind - a.behind),
  };
}
