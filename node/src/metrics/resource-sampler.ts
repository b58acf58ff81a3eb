/**
 * Samples a node's processor, disk and links every second, for `kv check`. It reports medians, so
 * that one bad second blames nothing.
 */
import { readFileSync } from "node:fs";
import type { Resources } from "@kvcluster/protocol";
import type { EngineStats } from "../replica/index.ts";
import { medianOf, RECENT_SECONDS } from "../service/index.ts";

/** A node's counters since its start, and its current round trips. Times are in milliseconds. */
export interface Reading {
  readonly atMs: number;
  /** The time for which the main thread has run, and for which it has waited for a processor. */
  readonly cpuMs: number;
  readonly runQueueMs: number;
  /** The number of samples of the event loop's delay, and their sum. */
  readonly loop: { readonly samples: number; readonly delayMs: number };
  readonly syncs: number;
  readonly syncMs: number;
  readonly engine: EngineStats | null;
  readonly links: Resources["links"];
}

/** The number of readings in which a link must be slow. They cover two pings. */
const LINK_READINGS = 5;
/** Timers that are this late within a second, without any work, show a freeze. */
const FREEZE_MS = 200;

/** Reads the main thread's times. Only Linux reports the wait, which includes cgroup throttling. */
export function readThreadTimes(): Pick<Reading, "cpuMs" | "runQueueMs"> {
  const { user, system } = process.threadCpuUsage();
  const cpuMs = (user + system) / 1000;
  try {
    const [, waitedNs] = readFileSync("/proc/self/schedstat", "utf8").split(" ");
    return { cpuMs, runQueueMs: Number(waitedNs) / 1e6 };
  } catch {
    return { cpuMs, runQueueMs: Number.NaN };
  }
}

/** Returns by how much a counter has grown between two readings. NaN if it's unknown. */
type Growth = (counter: (reading: Reading) => number | undefined) => number;

function round(value: number): number {
  return Number(Math.max(0, value).toPrecision(3));
}

export class ResourceSampler {
  readonly #readings: Reading[] = [];

  get latest(): Reading | undefined {
    return this.#readings.at(-1);
  }

  add(reading: Reading): void {
    if (this.#readings.push(reading) > RECENT_SECONDS) this.#readings.shift();
  }

  read(): Omit<Resources, "zone" | "loopStallMs"> {
    const shareOf = (ms: (growth: Growth) => number): number =>
      Math.min(1, this.#median((growth) => ms(growth) / growth(({ atMs }) => atMs)) ?? 0);
    const cpuMs = (growth: Growth): number => growth((one) => one.cpuMs);
    const delayMs = (growth: Growth): number => growth(({ loop }) => loop.delayMs);
    const stalledMs = (growth: Growth): number => growth(({ engine }) => engine?.stalledMs);
    const hits = (growth: Growth): number => growth(({ engine }) => engine?.cache?.hits);
    const freezes = this.#series((of) => delayMs(of) - cpuMs(of)).filter((ms) => ms >= FREEZE_MS);
    const isStopped = this.#readings.slice(-3).every(({ engine }) => engine?.isStopped);
    return {
      cpuShare: shareOf(cpuMs),
      // A frozen process or machine is in no run queue, but its timers are late without any work.
      cpuWaitShare: shareOf((growth) =>
        Math.max(growth((one) => one.runQueueMs) || 0, delayMs(growth) - cpuMs(growth)),
      ),
      frozenMs: freezes.length < 2 ? 0 : Math.round(freezes.reduce((sum, ms) => sum + ms)),
      loopDelayMs: this.#median((of) => delayMs(of) / of(({ loop }) => loop.samples)) ?? 0,
      syncMs: this.#median((of) => of((one) => one.syncMs) / of((one) => one.syncs)),
      // RocksDB counts a stall only when it ends.
      writeStallShare: isStopped && this.latest ? 1 : shareOf(stalledMs),
      compactionDebtBytes: this.latest?.engine?.compactionDebtBytes ?? 0,
      cacheHitShare: this.#median(
        (of) => hits(of) / (hits(of) + of(({ engine }) => engine?.cache?.misses)),
      ),
      links: this.#links(),
    };
  }

  /** Returns the median of a measure over the seconds that have it, or null if fewer than two do. */
  #median(measure: (growth: Growth) => number): number | null {
    const values = this.#series(measure);
    return values.length < 2 ? null : medianOf(values);
  }

  #series(measure: (growth: Growth) => number): readonly number[] {
    return this.#readings.flatMap((after, at) => {
      const before = this.#readings[at - 1];
      const value = before && measure((of) => Number(of(after)) - Number(of(before)));
      return value !== undefined && Number.isFinite(value) ? [round(value)] : [];
    });
  }

  /** Returns the shortest round trips, because a busy node also delays a ping. */
  #links(): Resources["links"] {
    const samples = this.#readings.slice(-LINK_READINGS).flatMap(({ links }) => links);
    return [...Map.groupBy(samples, ({ name }) => name)]
      .filter(([, own]) => own.length === LINK_READINGS)
      .map(([name, own]) => ({
        name,
        roundTripMs: round(Math.min(...own.map((one) => one.roundTripMs))),
      }));
  }
}
