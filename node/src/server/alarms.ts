/**
 * Alarms report to administrators and the operator that writes fail on a node that is otherwise
 * healthy. Readiness can't: such a node still serves reads, and the deletes that free space.
 */
import type { Alarm } from "@kvcluster/protocol";
import type { ReplicaStatus } from "../replica/index.ts";

/** How often `WriteFailures.sample` must be called. */
export const SAMPLE_MS = 5_000;
/** The number of sampling intervals that are kept, which cover one minute. */
const INTERVALS_MAX = 12;
/** Writes must fail in this many sampling intervals to raise an alarm. An election spans two. */
const FAILING_INTERVALS_MIN = 3;
/** The share of failed writes that raises the alarm, as in the alert KVClusterWritesFailing. */
const FAILED_SHARE_MIN = 0.05;

type Counts = Pick<ReplicaStatus["counters"], "proposalsAccepted" | "proposalsFailed">;

/** Detects writes that keep failing, whatever the cause: a disk that stalls, or overload. */
export class WriteFailures {
  /** The write counts of the recent sampling intervals, oldest first. */
  readonly #intervals: { readonly accepted: number; readonly failed: number }[] = [];
  #last: Counts = { proposalsAccepted: 0, proposalsFailed: 0 };

  /**
   * Records one sampling interval.
   * @param counts totals since the replica started
   */
  sample(counts: Counts): void {
    this.#intervals.push({
      accepted: counts.proposalsAccepted - this.#last.proposalsAccepted,
      failed: counts.proposalsFailed - this.#last.proposalsFailed,
    });
    if (this.#intervals.length > INTERVALS_MAX) this.#intervals.shift();
    this.#last = counts;
  }

  /** True if writes failed repeatedly in the last minute, and the latest ones still did. */
  get isFailing(): boolean {
    const failing = this.#intervals
      .filter(({ accepted, failed }) => accepted + failed > 0)
      .map(({ accepted, failed }) => failed / (accepted + failed) >= FAILED_SHARE_MIN);
    return failing.at(-1) === true && failing.filter(Boolean).length >= FAILING_INTERVALS_MIN;
  }
}

export interface AlarmSources {
  /** Whether the free disk space is below the reserve. */
  readonly isDiskFull: boolean;
  /** Whether a client's writes are rejected because it has used up its share of the disk. */
  readonly isLimitingWriters: boolean;
  readonly areWritesFailing: boolean;
}

const FREE_SPACE = "grow the volume, or delete keys and compact";

/** Returns the most specific alarm, if any. */
export function alarmsOf(sources: AlarmSources): readonly Alarm[] {
  if (sources.isDiskFull) {
    return [
      { code: "DISK_FULL", message: `the disk is full and puts are rejected: ${FREE_SPACE}` },
    ];
  }
  if (sources.isLimitingWriters) {
    const effect = "the disk is almost full, and clients that write a lot are rejected";
    return [{ code: "DISK_LOW", message: `${effect}: ${FREE_SPACE}` }];
  }
  if (!sources.areWritesFailing) return [];
  const message = "writes time out or are rejected: check the load and the latency of the disks";
  return [{ code: "WRITES_FAILING", message }];
}
