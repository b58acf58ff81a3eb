/**
 * A fast histogram: recording only adds to numbers in an array. prom-client's histogram costs ten
 * times as much, because it hashes the labels at every observation, and each request is observed.
 * The output is identical to prom-client's.
 */

/** A histogram of the durations observed since startup. */
export interface Durations {
  /** The buckets' upper bounds in seconds, ascending. */
  readonly bounds: readonly number[];
  /** The count in each bucket. There is one more bucket than there are bounds. */
  readonly cells: readonly number[];
}

export interface DurationHistogram {
  /** Records a duration. An invalid one, such as a negative one, counts as zero. */
  observe(seconds: number): void;
  /** Returns the number of observations since startup. */
  count(): number;
  /** Returns a copy of the bucket counts, for comparing two points in time. */
  read(): Durations;
  /** Renders this label set's lines in the Prometheus text format, without HELP and TYPE. */
  render(): readonly string[];
}

/** Request latency buckets in seconds, from 0.5 ms (a cached read) to 10 s (a lost quorum). */
export const requestBuckets: readonly number[] = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** Storage latency buckets in seconds: a fast SSD syncs in 0.1 ms, a stalled disk in seconds. */
export const storageBuckets: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** Escapes backslashes, quotes and line breaks in a Prometheus label value. */
function escapeLabel(value: string): string {
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}

function formatLabels(labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}="${escapeLabel(value)}"`)
    .join(",");
}

export function createDurationHistogram(options: {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The buckets' upper bounds in seconds, ascending. A +Inf bucket is added. */
  readonly buckets: readonly number[];
}): DurationHistogram {
  const { name, buckets } = options;
  // These counts aren't cumulative: an observation touches one bucket, and rendering sums them.
  const cells = new Float64Array(buckets.length + 1);
  const labels = formatLabels(options.labels);
  const bounds = Float64Array.from(buckets);
  let sum = 0;
  let count = 0;

  function renderBuckets(): string[] {
    const prefix = labels === "" ? "" : `,${labels}`;
    let below = 0;
    return [...cells].map((cell, i) => {
      below += cell;
      const bound = i < buckets.length ? String(buckets[i]) : "+Inf";
      return `${name}_bucket{le="${bound}"${prefix}} ${below}`;
    });
  }

  return {
    observe: (seconds) => {
      const duration = Number.isFinite(seconds) ? Math.max(seconds, 0) : 0;
      let at = 0;
      while (at < bounds.length && duration > (bounds[at] ?? 0)) at += 1;
      cells[at] = (cells[at] ?? 0) + 1;
      sum += duration;
      count += 1;
    },
    count: () => count,
    read: () => ({ bounds: buckets, cells: [...cells] }),
    render: () => {
      const suffix = labels === "" ? "" : `{${labels}}`;
      return [...renderBuckets(), `${name}_sum${suffix} ${sum}`, `${name}_count${suffix} ${count}`];
    },
  };
}

/** Renders a histogram's HELP and TYPE lines, followed by its samples. */
export function renderHistograms(
  doc: { readonly name: string; readonly help: string },
  histograms: Iterable<DurationHistogram>,
): string {
  return [
    `# HELP ${doc.name} ${doc.help}`,
    `# TYPE ${doc.name} histogram`,
    ...[...histograms].flatMap((histogram) => histogram.render()),
  ].join("\n");
}
