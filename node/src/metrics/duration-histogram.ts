/**
 * A histogram whose recording is a few additions to numbers in an array. prom-client's costs an
 * order of magnitude more, because it hashes the labels again at every observation; three nodes on
 * two cores pay that for each request. What it prints equals what prom-client prints.
 */

/** Observations since start, by duration. */
export interface Durations {
  /** Ascending upper bounds in seconds. */
  readonly bounds: readonly number[];
  /** One more than there are bounds. */
  readonly cells: readonly number[];
}

export interface DurationHistogram {
  /** What is no duration (below zero after a clock was set back) counts as zero. */
  observe(seconds: number): void;
  /** Observations since start. */
  count(): number;
  /** For comparing two moments. */
  read(): Durations;
  /** The lines of the text format for this one set of labels, without HELP and TYPE. */
  render(): readonly string[];
}

/** Upper bounds in seconds: half a millisecond for a cached read, ten seconds for a lost quorum. */
export const requestBuckets: readonly number[] = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** For disk and state machine: a fast SSD syncs in 0.1 ms, a stalled disk takes seconds. */
export const storageBuckets: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** As the text format wants label values: backslash, quote and line break escaped. */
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
  /** Ascending upper bounds in seconds; +Inf is added. */
  readonly buckets: readonly number[];
}): DurationHistogram {
  const { name, buckets } = options;
  // Not cumulative here: an observation touches one cell, and rendering adds them up.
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

/** HELP and TYPE of a histogram, then its lines. */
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
