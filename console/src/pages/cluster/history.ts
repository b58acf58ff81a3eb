/** Combines the members' metrics into series for charts. Pure. */
import type {
  ClusterHistory,
  LeaderChange,
  MemberHistory,
  MetricName,
  MetricSeries,
} from "@kvcluster/protocol";

/** The metric history of each member, by name. */
export type Histories = ReadonlyMap<string, MemberHistory>;

type Values = readonly (number | null)[];

function joinSeries(before: MetricSeries, next: MetricSeries, fromMs: number): MetricSeries {
  // Drops stored samples that the new response repeats, because responses can overlap.
  const sent = new Set(next.at);
  const kept = [...before.at.entries()].filter(([, at]) => at > fromMs && !sent.has(at));
  const names = Object.keys(next.stats).filter((name): name is MetricName => name in next.stats);
  const join = (name: MetricName): Values => [
    ...kept.map(([i]) => before.stats[name][i] ?? null),
    ...next.stats[name],
  ];
  const joined = Object.fromEntries(names.map((name) => [name, join(name)]));
  return {
    everyMs: next.everyMs,
    at: [...kept.map(([, at]) => at), ...next.at],
    stats: { ...next.stats, ...joined },
  };
}

/** Adds new samples to each member's metric history, and drops those before `fromMs`. */
export function addResponse(
  known: Histories,
  { members }: ClusterHistory,
  fromMs: number,
): Histories {
  const next = new Map(known);
  for (const member of members) {
    const before = known.get(member.name)?.series;
    const isNext = before?.everyMs === member.series.everyMs;
    const series = isNext ? joinSeries(before, member.series, fromMs) : member.series;
    next.set(member.name, { ...member, series });
  }
  return new Map([...next].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Returns the time of the last sample that all responding members have reported. */
export function knownUntil(response: ClusterHistory): number {
  return Math.min(...response.members.map(({ series }) => series.at.at(-1) ?? 0));
}

/** Chart lines resampled to shared timestamps, because members sample at different times. */
export interface Lines {
  /** The shared timestamps, in seconds since 1970. */
  readonly at: readonly number[];
  readonly lines: readonly Values[];
}

export function alignLines(series: readonly MetricSeries[], metric: MetricName): Lines {
  const everyMs = series[0]?.everyMs ?? 1;
  const columns = series.map((one) => {
    const buckets = one.at.map((at) => Math.floor(at / everyMs));
    return new Map(buckets.map((bucket, i) => [bucket, one.stats[metric][i] ?? null]));
  });
  const buckets = [...new Set(columns.flatMap((column) => [...column.keys()]))].sort(
    (a, b) => a - b,
  );
  return {
    at: buckets.map((bucket) => (bucket * everyMs) / 1_000),
    lines: columns.map((column) => buckets.map((bucket) => column.get(bucket) ?? null)),
  };
}

/** Combines several lines into one, which is null only where all of them are. */
export function foldLines({ at, lines }: Lines, fold: (a: number, b: number) => number): Lines {
  const folded = at.map((_, i) =>
    lines.reduce<number | null>((sum, line) => {
      const value = line[i] ?? null;
      return sum === null ? value : value === null ? sum : fold(sum, value);
    }, null),
  );
  return { at, lines: [folded] };
}

export function lastOf(values: Values | undefined): number | null {
  return values?.findLast((value) => value !== null) ?? null;
}

/** Minimum time span of a chart. */
const SHOWN_MS_MIN = 300_000;

/** Returns the start time of the charts, which is later if the nodes started recently. */
export function beginOf(
  known: Histories,
  { lengthMs }: { readonly lengthMs: number },
  nowMs: number,
): number {
  const firsts = Array.from(known.values(), ({ series }) => series.at[0] ?? nowMs);
  const first = Math.min(nowMs - SHOWN_MS_MIN, ...firsts);
  return first < nowMs - 0.9 * lengthMs ? nowMs - lengthMs : first;
}

/** The period during which one member was the leader. */
export interface Tenure {
  readonly term: number;
  readonly leader: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * Returns the periods of leadership, merged from all members' reports. One begins when any member
 * learns of a term's leader, and ends with the next one or when a member reports no leader.
 */
export function tenuresOf(members: readonly MemberHistory[], nowMs: number): readonly Tenure[] {
  const terms = new Map<number, LeaderChange>();
  const ends: number[] = [];
  for (const { leaders } of members) {
    for (const change of leaders) {
      const known = terms.get(change.term);
      if (change.leader === null) ends.push(change.at);
      else if (known === undefined || change.at < known.at) terms.set(change.term, change);
    }
  }
  const begins = [...terms.values()].sort((a, b) => a.term - b.term);
  return begins.map(({ term, leader, at }, i) => {
    const next = begins[i + 1]?.at ?? nowMs;
    const lost = ends.filter((end) => end > at && end < next).sort((a, b) => a - b)[0];
    const isLast = i === begins.length - 1;
    return { term, leader: leader ?? "", fromMs: at, toMs: isLast ? next : (lost ?? next) };
  });
}
