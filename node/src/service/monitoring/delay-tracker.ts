/**
 * Measures whether requests have been slow in the last seconds, and what they have waited for. It
 * counts time instead of requests, because slow clients send few requests. Pure.
 */
import { type Delays, workOf } from "@kvcluster/protocol";
import { Stage } from "../../replica/index.ts";
import { type RequestRecord, roundMs, STAGE_NAMES, toStageTimes } from "./request-record.ts";

/** The number of seconds that a report covers. */
export const RECENT_SECONDS = 10;
/** A request is delayed if the store takes this long, plus a millisecond for each unit of work. */
export const DELAYED_MS = 250;
/** Larger requests say nothing about a shard's speed. */
const SMALL_WORK_MAX = 8;
/** A shard's delay is reported once it has had requests in this many seconds. */
const SAMPLES_MIN = 2;

/** The requests that ended in one second. */
interface Second {
  /** Whether a delayed request was in progress. */
  isDelayed: boolean;
  /** The times of the delayed requests. */
  readonly stagesMs: number[];
  readonly shards: Map<number, { requests: number; ms: number }>;
}

/** Returns the lower median, or null without values. */
export function medianOf(values: readonly number[]): number | null {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? null;
}

export class DelayTracker {
  /** By the number of the second on the monotonic clock. */
  readonly #seconds = new Map<number, Second>();

  add(record: RequestRecord): void {
    const { bytes, rows, stagesMs, enteredAtMs } = record;
    const work = workOf({ requests: 1, bytes, rows, rangeMs: 0 });
    const second = Math.floor(enteredAtMs / 1000);
    const timeIn = (stage: Stage): number => stagesMs[stage] ?? 0;
    const storeMs = record.durationMs - timeIn(Stage.receiving) - timeIn(Stage.sending);
    const sums = this.#at(second);
    // Every request may need shard 0, so it belongs to the other shard, if there's only one.
    const shards = record.shards > 1 ? record.shards & ~1 : record.shards;
    if (shards > 0 && (shards & (shards - 1)) === 0 && work <= SMALL_WORK_MAX) {
      const shard = 31 - Math.clz32(shards);
      const sum = sums.shards.get(shard) ?? { requests: 0, ms: 0 };
      sum.requests += 1;
      sum.ms += storeMs - timeIn(Stage.admission) - timeIn(Stage.execution);
      sums.shards.set(shard, sum);
    }
    if (storeMs < DELAYED_MS + work) return;
    for (const [stage, ms] of stagesMs.entries())
      sums.stagesMs[stage] = (sums.stagesMs[stage] ?? 0) + ms;
    const count = Math.min(RECENT_SECONDS, Math.ceil(storeMs / 1000));
    for (let ago = 0; ago < count; ago += 1) this.#at(second - ago).isDelayed = true;
  }

  read(nowMs: number): Delays {
    this.#forgetBefore(Math.floor(nowMs / 1000));
    const seconds = [...this.#seconds.values()];
    const sumOf = (stage: number): number =>
      seconds.reduce((sum, { stagesMs }) => sum + (stagesMs[stage] ?? 0), 0);
    const samples = seconds.flatMap(({ shards }) => [...shards]);
    return {
      seconds: seconds.filter(({ isDelayed }) => isDelayed).length,
      stages: toStageTimes(STAGE_NAMES.map((_, stage) => sumOf(stage))),
      shards: [...Map.groupBy(samples, ([shard]) => shard)]
        .filter(([, own]) => own.length >= SAMPLES_MIN)
        .map(([shard, own]) => {
          const means = own.map(([, { ms, requests }]) => ms / requests);
          return { shard, ms: roundMs(medianOf(means) ?? 0) };
        }),
    };
  }

  #at(second: number): Second {
    const known = this.#seconds.get(second);
    if (known !== undefined) return known;
    this.#forgetBefore(second);
    const sums = { isDelayed: false, stagesMs: [], shards: new Map() };
    this.#seconds.set(second, sums);
    return sums;
  }

  #forgetBefore(now: number): void {
    for (const second of this.#seconds.keys())
      if (second <= now - RECENT_SECONDS) this.#seconds.delete(second);
  }
}
